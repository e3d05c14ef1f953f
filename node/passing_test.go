package node

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/node/internal/router"
)

func openFiltered(t *testing.T, buckets int) *talker {
	db, err := Open(t.TempDir(), Options{Buckets: buckets, Partitions: 8, SegmentSize: 16 << 20, Memory: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return connect(t, db)
}

func textOf(v resp3.Value, name string) string {
	field, _ := v.Get(name)
	return field.Text()
}

// readAll returns the payloads of all pages of a read, how many pages had none, and the last position.
func (c *talker) readAll(t *testing.T, from []string, options ...string) (payloads []string, empty int, at string) {
	t.Helper()
	for more := true; more; from = []string{at} {
		page := c.do(slices.Concat([]string{"EPREAD", "*", "FROM"}, from, options)...)
		events, _ := page.Get("events")
		for _, ev := range events.Elems {
			payloads = append(payloads, strings.TrimSpace(textOf(ev, "payload")))
		}
		if len(events.Elems) == 0 {
			empty++
		}
		hasMore, _ := page.Get("has_more")
		more, _ = hasMore.Bool()
		at = textOf(page, "position")
	}
	return payloads, empty, at
}

// TestFilter_Pages: the wanted events are so large that a reply has to borrow memory, and its query begins again.
func TestFilter_Pages(t *testing.T) {
	c := openFiltered(t, 2)
	var want []string
	const events = 3000
	for i := range events {
		stream, name, payload := "sensor-"+strconv.Itoa(i%50), "Paid", ""
		if i%50 == 7 {
			stream, payload = "order-"+strconv.Itoa(i%9), strconv.Itoa(i)+strings.Repeat(" ", 40000)
			want = append(want, strconv.Itoa(i))
			if i%150 == 7 {
				name, want = "Placed", want[:len(want)-1]
			}
		}
		c.send("EAPPEND", stream, name, "PAYLOAD", payload)
	}
	for range events {
		c.next()
	}
	slices.Sort(want)
	for _, count := range []string{"1", "7", "1000"} {
		got, _, at := c.readAll(t, []string{"0"}, "PREFIX", "order-", "EVENTS", "Refunded,Paid", "COUNT", count)
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("COUNT %s finds %q, expected %q", count, got, want)
		}
		c.do("EPREAD", "*", "FROM", at, "EVENTS", "Paid,Refunded", "PREFIX", "order-")
		for _, wider := range [][]string{nil, {"PREFIX", "order-"}} {
			c.send(append([]string{"EPREAD", "*", "FROM", at}, wider...)...)
			if v := c.next(); !strings.HasPrefix(v.Text(), "INVALIDARG ") {
				t.Errorf("a read with %q goes on from there: %s", wider, v.String())
			}
		}
	}
}

func TestFilter_PageEndsAfterPassingOver(t *testing.T) {
	c := openFiltered(t, 1)
	for range router.PassedMax>>20 + 2 {
		c.do("EAPPEND", "video", "Frame", "PAYLOAD", strings.Repeat("p", 1<<20))
	}
	c.do("EAPPEND", "video-1", "Ended", "PAYLOAD", "the end", "TAG", "last")
	// The index has terms for all of these filters but the first.
	for filter, want := range map[string]int{
		"EVENTS Ended,$erased": 1, "PREFIX video-": 0, "EVENTS Ended": 0, "TAG other OR TAG last": 0,
	} {
		got, empty, _ := c.readAll(t, []string{"0"}, append(strings.Fields(filter), "BLOCK", "0")...)
		if !slices.Equal(got, []string{"the end"}) || empty != want {
			t.Errorf("%s: %q came after %d empty pages, expected %d", filter, got, empty, want)
		}
	}
}

// TestFilter_OtherFilterAtTheSamePlace: a connection remembers the sequences at which its last page has ended. With a
// filter they stand before skipped events, which a read without the filter must not get from that place on.
func TestFilter_OtherFilterAtTheSamePlace(t *testing.T) {
	c := openFiltered(t, 1)
	for i, words := range []string{"a Old", "a Old", "b Wanted", "a Wanted"} {
		c.do(slices.Concat([]string{"EAPPEND"}, strings.Fields(words), []string{"PAYLOAD", strconv.Itoa(i)})...)
	}
	at := textOf(c.do("EPREAD", "*", "FROM", "0", "COUNT", "3"), "position")
	c.do("EPREAD", "*", "FROM", "0", "EVENTS", "Wanted", "COUNT", "1")
	if got, _, _ := c.readAll(t, []string{at}); !slices.Equal(got, []string{"3"}) {
		t.Errorf("got %q", got)
	}
}

// TestFilter_Group: a group skips by the index, and still counts the trimmed events that it would have wanted.
func TestFilter_Group(t *testing.T) {
	c := openFiltered(t, 1)
	for i := range 300 {
		c.do("EAPPEND", "order-"+strconv.Itoa(i%3), []string{"Paid", "Seen"}[min(i%100, 1)])
	}
	c.do("ETRIM", "order-0", "MINVERSION", "1")
	c.do("EGROUP", "CREATE", "g", "FROM", "0", "PREFIX", "order-", "EVENTS", "Paid")
	c.do(append([]string{"EGACK", "g"}, c.take("order-1@33 Paid, order-2@66 Paid", "COUNT", "10")...)...)
	c.wantState("missed", 1)
	c.wantState("lag", 0)
}

func TestFilter_SubscriberHearsOfItsPosition(t *testing.T) {
	c := openFiltered(t, 2)
	c.do("EAPPEND", "{a,b}", "Paid")
	appended := textOf(c.do("EAPPEND", "{a,b}", "Placed", "WITHPOSITION"), "position")
	c.subscribe("EPSUB", "{a,b}", "FROM", "0", "EVENTS", "Paid", "WINDOW", "5")
	for _, kind := range []string{"message", "passed"} {
		push := c.next().Elems
		reached, err := event.Reached(push[len(push)-1].Text(), appended)
		if push[0].Text() != kind || reached != (kind == "passed") || err != nil {
			t.Fatalf("expected %s, got %v, which has reached the last append: %v, %v", kind, push, reached, err)
		}
	}
}

func TestFromTime(t *testing.T) {
	c := openFiltered(t, 2)
	c.do("CLIENT", "SETNAME", event.ImportName)
	const events = 40
	for i := range events {
		c.do("EAPPEND", "s"+strconv.Itoa(i%7), "Ticked", "TIMESTAMP", strconv.Itoa(100+i/2*10), "PAYLOAD", strconv.Itoa(i))
	}
	for since := 0; since < 320; since += 5 {
		var want []string
		for i := range events {
			if 100+i/2*10 >= since {
				want = append(want, strconv.Itoa(i))
			}
		}
		got, _, _ := c.readAll(t, []string{"TIME", strconv.Itoa(since)}, "COUNT", "9")
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("from %d on: %q, expected %q", since, got, want)
		}
	}
}
