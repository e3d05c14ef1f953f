package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func (c *talker) endPosition() string {
	c.t.Helper()
	return textOf(c.want("", "EPREAD * FROM LATEST COUNT 0"), "position")
}

// wantDeleted lists the deletions behind a position, in pages of several sizes. Each entry is written STREAM/VERSION,
// and that of an erasure with a final "!".
func (c *talker) wantDeleted(want, since, options string) {
	c.t.Helper()
	for _, count := range []int{1, 2, 1000} {
		var got []string
		for at := since; at != ""; {
			page := c.want("", fmt.Sprintf("ESTREAMS DELETED %s COUNT %d%s", at, count, options))
			streams, _ := page.Get("streams")
			for _, s := range streams.Elems {
				version, _ := s.Get("stream_version")
				entry := fmt.Sprintf("%s/%d", textOf(s, "stream_id"), version.Int)
				if _, isErased := s.Get("erased"); isErased {
					entry += "!"
				}
				got = append(got, entry)
			}
			at = textOf(page, "next")
		}
		slices.Sort(got)
		if strings.Join(got, " ") != want {
			c.t.Errorf("pages of %d list %q, want %q", count, got, want)
		}
	}
}

func TestListDeleted_TrimsAndErasures(t *testing.T) {
	c := openFiltered(t, 2)
	beginning := c.endPosition()
	ids := make(map[string]string) // of the last event
	for _, stream := range slices.Repeat([]string{"a-1", "a-2", "a-3", "b-1", "b-2", "b-3"}, 3) {
		ids[stream] = textOf(c.want("", "EAPPEND "+stream+" E"), "event_id")
	}
	c.want("", "ETRIM a-1 MAXLEN 2")
	since := c.endPosition()
	c.wantDeleted("", since, "")
	for _, deletion := range []string{
		"ETRIM a-2 MAXLEN 0", "ETRIM a-3 MAXLEN 9", "EERASE " + ids["b-1"], "ETRIM b-2 MINVERSION 2 ERASE",
		"EERASE " + ids["b-3"],
	} {
		c.want("", deletion)
	}
	for range 2 {
		c.wantDeleted("a-2/2 b-1/2! b-2/1! b-3/2!", since, "")
		c.wantDeleted("a-1/0 a-2/2", beginning, " PREFIX a-")
		c.compact()
	}
}

// Each expiry lists only what it adds to the previous one, however many other records lie between them.
func TestListDeleted_Expiries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, err := Open(t.TempDir(), Options{Buckets: 2, Partitions: 8, JournalSize: -1})
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		c := connect(t, db)
		c.want("", "EKEEP PREFIX fast- MAXAGE 10000")
		c.want("", "EKEEP PREFIX slow- MAXAGE 20000")
		for version := range 3 {
			since := c.endPosition()
			for _, stream := range []string{"fast-1", "fast-2", "slow-1", "slow-2", "kept-1"} {
				c.want("", "EAPPEND "+stream+" E")
			}
			for range 40 {
				c.want("", "ETRIM kept-1 MINVERSION 0")
			}
			<-time.After(30 * time.Second)
			c.wantDeleted(fmt.Sprintf("fast-1/%d fast-2/%[1]d slow-1/%[1]d slow-2/%[1]d", version), since, "")
			c.wantDeleted(fmt.Sprintf("slow-2/%d", version), since, " PREFIX slow-2")
		}
	})
}

func TestListDeleted_Refusals(t *testing.T) {
	c, other := openFiltered(t, 2), openFiltered(t, 2)
	end := c.endPosition()
	c.want("WRONGPOS", "ESTREAMS DELETED "+other.endPosition())
	c.want("SYNTAX", "ESTREAMS DELETED "+end+" AFTER a")
	for _, wrong := range []string{"0", end + ".", end + ".0.0", end + ".0.0.0.0.0.0.0", end + ".99.0.0.0.0.0"} {
		c.want("INVALIDARG", "ESTREAMS DELETED "+wrong)
	}
}
