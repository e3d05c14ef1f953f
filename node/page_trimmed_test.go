package node

import (
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sierradb/commands/resp3"
)

// wantTrimmed sends EPREAD with some words and WITHTRIMMED, and demands the field trimmed, or with "" its absence.
func (c *talker) wantTrimmed(want, words string) resp3.Value {
	c.t.Helper()
	page := c.want("", "EPREAD "+words+" WITHTRIMMED")
	if got, exists := page.Get("trimmed"); got.Text() != want || exists != (want != "") {
		c.t.Errorf("EPREAD %s reports the stream %q, want %q", words, got.Text(), want)
	}
	return page
}

// appendMany gives a stream so many events with a name that a reader of other names gets to skip them by the index.
func (c *talker) appendMany(stream, name string) {
	c.t.Helper()
	c.want("", "EMAPPEND {"+stream+"}", slices.Repeat([]string{stream, name}, 200)...)
}

// compact returns once all deleted content has left the segments and the index.
func (c *talker) compact() {
	c.t.Helper()
	end := c.endPosition()
	for {
		if done, _ := c.want("", "EDELETED "+end+" NOW").Get("done"); done.Int == 1 {
			return
		}
		runtime.Gosched()
	}
}

func TestWithTrimmed_IsTheSameBeforeAndAfterCompactionAndRestart(t *testing.T) {
	dir, o := t.TempDir(), Options{Buckets: 2, Partitions: 2, SegmentSize: 1 << 20}
	db, err := Open(dir, o)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { db.Close() }()
	c := connect(t, db)
	ids := make(map[string]string) // of the first event
	for _, stream := range []string{
		"trimmed-1", "forgotten-1", "late-1", "partly-1", "erased-1", "erased-2", "kept-1",
		"snapshot-{a}", "{App}snapshots-1",
	} {
		ids[stream] = textOf(c.want("", "EAPPEND "+stream+" Other"), "event_id")
		c.appendMany(stream, "Other")
		c.want("", "EAPPEND "+stream+" Wanted TAG t")
	}
	for _, deletion := range []string{
		"ETRIM trimmed-1 MINVERSION 2", "ETRIM forgotten-1 MINVERSION 2 ERASE",
		"ETRIM late-1 MINVERSION 2", "ETRIM late-1 MINVERSION 2 ERASE",
		"ETRIM partly-1 MINVERSION 2", "ETRIM partly-1 MINVERSION 1 ERASE",
		"EERASE " + ids["erased-1"], "ETRIM erased-1 MINVERSION 1", "ETRIM erased-2 MINVERSION 1",
		"ETRIM snapshot-{a} MAXLEN 1", "ETRIM {App}snapshots-1 MAXLEN 1",
	} {
		c.want("", deletion)
	}
	c.wantTrimmed("erased-2", "* FROM 0 COUNT 5000 PREFIX erased-")
	c.want("", "EERASE "+ids["erased-2"]) // it is trimmed

	check := func() {
		t.Helper()
		for _, items := range []string{"", " EVENTS Wanted", " TAG t OR EVENTS None", " EVENTS None PACKED WITHPOSITIONS"} {
			for prefix, want := range map[string]string{
				"trimmed-": "trimmed-1", "trim": "trimmed-1", "partly-": "partly-1", "forgotten-": "", "late-": "",
				"erased-": "", "snapshot-": "", "{App}": "", "kept-": "", "trimmed-2": "",
			} {
				c.wantTrimmed(want, "* FROM 0 COUNT 5000 PREFIX none- PREFIX "+prefix+items)
			}
			for key, want := range map[string]string{"{trimmed-1}": "trimmed-1", "{partly-1}": "partly-1", "{kept-1}": ""} {
				c.wantTrimmed(want, key+" FROM 0 COUNT 5000"+items)
				c.wantTrimmed(want, key+","+key+" FROM 0 COUNT 5000"+items)
			}
		}
		if page := c.want("", "EPREAD * FROM 0 COUNT 5000"); textOf(page, "trimmed") != "" {
			t.Error("a read without WITHTRIMMED has the field")
		}
	}
	check()
	c.compact()
	check()
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	if db, err = Open(dir, o); err != nil {
		t.Fatal(err)
	}
	c = connect(t, db)
	check()
}

func TestWithTrimmed_ReportsWhatLiesBetweenTheStartAndThePosition(t *testing.T) {
	c := openFiltered(t, 2)
	for _, stream := range []string{"{k}a", "{k}b", "{k}c", "{k}d", "{k}e"} {
		c.want("", "EAPPEND "+stream+" E")
	}
	at := textOf(c.wantTrimmed("", "* FROM 0 COUNT 1"), "position")
	c.want("", "ETRIM {k}a MAXLEN 0")
	c.want("", "ETRIM {k}c MAXLEN 0")
	for _, want := range []string{"", "{k}c", "", ""} { // the pages have b, d, e and nothing
		c.wantTrimmed("", "* FROM "+at+" COUNT 0")
		at = textOf(c.wantTrimmed(want, "* FROM "+at+" COUNT 1"), "position")
	}
	c.wantTrimmed("{k}a", "* FROM 0")
	c.wantTrimmed("", "* FROM LATEST")
	for from, want := range []string{"{k}a", "{k}c", "{k}c", ""} {
		c.wantTrimmed(want, "{k} FROM "+strconv.Itoa(from))
	}
}

// A read without the word begins behind the expired events, and its connection remembers that.
func TestWithTrimmed_Expiries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, err := Open(t.TempDir(), Options{Buckets: 2, Partitions: 2, JournalSize: -1})
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		c := connect(t, db)
		c.want("", "EKEEP PREFIX log- MAXAGE 1000")
		c.appendMany("log-1", "Other")
		c.appendMany("kept-{log-1}", "Other")
		<-time.After(time.Minute)
		for _, filter := range []string{"PREFIX log-", "PREFIX log-1 EVENTS None", "PREFIX l EVENTS None", "EVENTS None"} {
			at := textOf(c.want("", "EPREAD * FROM 0 COUNT 0 "+filter), "position")
			c.wantTrimmed("log-1", "* FROM "+at+" "+filter)
			c.wantTrimmed("log-1", "{log-1} FROM 0 "+filter)
		}
		c.wantTrimmed("", "* FROM 0 PREFIX kept- EVENTS None")
	})
}

func TestWithTrimmed_DoesNotWait(t *testing.T) {
	c := openFiltered(t, 2)
	stream := strings.Repeat("s", 255)
	c.want("", "EAPPEND "+stream+" E")
	c.want("", "ETRIM "+stream+" MAXLEN 0")
	c.wantTrimmed(stream, "* FROM 0 BLOCK 0 RESUME")
	c.wantTrimmed(stream, "{"+stream+"} FROM 0 BLOCK 0")
}
