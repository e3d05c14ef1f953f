package node

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"sierradb/commands/resp3"
	"sierradb/node/internal/router"
)

// scanBackward returns the payloads of all pages of an EPSCAN with a filter, and how many pages had none.
func (c *talker) scanBackward(t *testing.T, options ...string) (payloads []string, empty int) {
	t.Helper()
	for start := "+"; ; {
		page := c.do(slices.Concat([]string{"EPSCAN", "{t}", start, "-"}, options)...)
		events, _ := page.Get("events")
		for _, ev := range events.Elems {
			payloads = append(payloads, textOf(ev, "payload"))
		}
		if len(events.Elems) == 0 {
			empty++
		}
		hasMore, _ := page.Get("has_more")
		next, goesOn := page.Get("next_start")
		if more, _ := hasMore.Bool(); more != goesOn {
			t.Fatalf("from %s: %.200s", start, page.String())
		}
		if !goesOn {
			return payloads, empty
		}
		start = strconv.FormatInt(next.Int, 10)
	}
}

func TestBackward_Pages(t *testing.T) {
	c := openFiltered(t, 2)
	var want []string
	for i := range 300 {
		c.send("EAPPEND", "{t}log-1", "Invoiced", "TAG", "invoice", "PAYLOAD", strconv.Itoa(i))
		c.send("EAPPEND", "{t}log-2", "Invoiced", "TAG", "invoice") // the index can't tell the two streams apart
		want = slices.Insert(want, 0, strconv.Itoa(i))
	}
	for range 600 {
		c.next()
	}
	const size = 1 << 20
	for range router.PassedMax/size + 1 {
		c.do("EAPPEND", "{t}scans", "Scanned", "PAYLOAD", strings.Repeat("x", size))
	}
	for _, count := range []string{"1", "7", "1000"} {
		got, _ := c.scanBackward(t, "PREFIX", "{t}log-1", "TAG", "invoice", "COUNT", count)
		if !slices.Equal(got, want) {
			t.Errorf("COUNT %s: got %v", count, got)
		}
	}
	if _, empty := c.scanBackward(t, "TAG", "invoice"); empty != 0 {
		t.Error("a page is empty, although the index rules out the large events")
	}
	if got, empty := c.scanBackward(t, "PREFIX", "{t}log-1"); empty != 1 || !slices.Equal(got, want) {
		t.Errorf("without the index: %d empty pages, and the payloads %v", empty, got)
	}
}

func TestBackward_NextSequence(t *testing.T) {
	c := openFiltered(t, 1)
	f := func(command string, wantEvents int, wantNext int64) {
		t.Helper()
		page := c.do(strings.Fields("EPSCAN {t} " + command)...)
		events, _ := page.Get("events")
		next, _ := page.Get("next_sequence")
		if len(events.Elems) != wantEvents || next.Kind != resp3.KindInt || next.Int != wantNext {
			t.Errorf("%s: got %s, want %d events and next_sequence %d", command, page.String(), wantEvents, wantNext)
		}
	}
	f("+ - TAG a", 0, 0)
	var ids []string
	for _, tag := range []string{"a", "a", "a", "b"} {
		ids = append(ids, textOf(c.do("EAPPEND", "{t}log", "Told", "TAG", tag), "event_id"))
	}
	f("+ - TAG a", 3, 4)
	f("+ - COUNT 0 TAG a", 0, 4)
	f("+ - TAG none", 0, 4)
	f("+ 2 TAG a", 1, 4)
	f("+ 18446744073709551615 TAG a", 0, 4)
	f("1 - TAG a", 2, 2)
	f("99 - TAG a OR TAG b", 4, 4)
	c.do("EERASE", ids[2])
	f("+ - TAG a", 2, 4)
	f("+ - EVENTS $erased", 1, 4)
	c.do("ETRIM", "{t}log", "MAXLEN", "0")
	f("+ - TAG a", 0, 4)
	c.send("EPSCAN", "{t}", "-", "+", "TAG", "a")
	if got := c.next(); !strings.Contains(got.Text(), "use EPREAD") {
		t.Errorf("a forward range with a filter: %s", got.String())
	}
}
