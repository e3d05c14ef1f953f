package node

import (
	"slices"
	"strconv"
	"strings"
	"testing"
)

// parked returns the receipts of all parked events of group g, and these as "stream cause reason", in order.
func (c *talker) parked() (receipts map[string]string, list []string) {
	receipts = make(map[string]string)
	for from, more := int64(0), true; more; {
		page := c.do("EGROUP", "PARKED", "g", "FROM", strconv.FormatInt(from, 10), "COUNT", "100")
		events, _ := page.Get("events")
		for _, ev := range events.Elems {
			receipts[textOf(ev, "stream_id")] = textOf(ev, "receipt")
			list = append(list, strings.TrimSpace(textOf(ev, "stream_id")+" "+textOf(ev, "cause")+" "+textOf(ev, "reason")))
		}
		next, _ := page.Get("next")
		flag, _ := page.Get("has_more")
		from = next.Int
		more, _ = flag.Bool()
	}
	slices.Sort(list)
	return receipts, list
}

func (c *talker) wantParked(want ...string) map[string]string {
	c.t.Helper()
	receipts, got := c.parked()
	if !slices.Equal(got, want) {
		c.t.Fatalf("parked are %q, expected %q", got, want)
	}
	c.wantState("parked", int64(len(want)))
	return receipts
}

// park appends an event to a stream, and parks it with a reason. It returns the id and the worker's receipt.
func (c *talker) park(stream, reason string) (id, receipt string) {
	id = textOf(c.do("EAPPEND", stream, "Made"), "event_id")
	receipt = c.take(stream+"@0 Made", "BLOCK", "0")[0]
	c.do("EGFAIL", "g", receipt, "PARK", "REASON", reason)
	return id, receipt
}

func (c *talker) wantCount(want int64, words ...string) {
	c.t.Helper()
	if got := c.do(words...).Int; got != want {
		c.t.Fatalf("%q returns %d, expected %d", words, got, want)
	}
}

func TestGroup_ParkedSingly(t *testing.T) {
	c := openFiltered(t, 2)
	c.do("EGROUP", "CREATE", "g", "FROM", "0", "ONPARK", "OVERTAKE")
	long := strings.Repeat("x", 1023)
	c.park("a", "no\r\nmail")
	erased, _ := c.park("b", "Alice")
	_, late := c.park("c", "")
	c.park("d", long+"ü")
	c.park("e", "five")
	receipts := c.wantParked("a failed no\r\nmail", "b failed Alice", "c failed", "d failed "+long, "e failed five")
	c.wantCount(1, "EGROUP", "DISCARD", "g", receipts["d"])
	c.wantCount(0, "EGROUP", "REPLAY", "g", receipts["d"])
	c.wantCount(1, "EGACK", "g", late)
	c.wantCount(0, "EGACK", "g", late)
	c.wantCount(1, "EGROUP", "REPLAY", "g", receipts["e"], receipts["e"])
	c.do("EERASE", erased)
	c.wantParked("a failed no\r\nmail", "b failed")
	c.do("EGFAIL", "g", c.take("e@0 Made")[0], "REASON", "again", "PARK")
	c.wantParked("a failed no\r\nmail", "b failed", "e failed again")
	c.wantCount(3, "EGROUP", "DISCARD", "g", "ALL")
	c.wantCount(0, "EGROUP", "REPLAY", "g")
	c.wantParked()
	c.wantState("lag", 0)
}

func TestGroup_ParkedForEachCause(t *testing.T) {
	c := openFiltered(t, 1)
	c.do("EGROUP", "CREATE", "g", "FROM", "0", "TRIES", "1", "ONPARK", "OVERTAKE")
	c.do("EAPPEND", "a", "Made")
	gone := connect(t, c.db)
	gone.take("a@0 Made", "BLOCK", "0")
	c.db.Disconnect(gone.id)
	_, late := c.park("b", "Alice")
	c.do("EGROUP", "UPDATE", "g", "TIMEOUT", "1")
	c.do("EAPPEND", "c", "Made")
	c.do("EAPPEND", "c", "Sent")
	c.take("c@0 Made", "COUNT", "1", "BLOCK", "0")
	c.do("EGROUP", "UPDATE", "g", "TIMEOUT", "3600000")
	c.take("c@1 Sent", "BLOCK", "0")
	for list := []string(nil); len(list) < 3; {
		_, list = c.parked()
	}
	c.wantParked("a disconnected", "b failed Alice", "c timeout")
	c.wantCount(1, "EGACK", "g", late)
	c.wantCount(2, "EGROUP", "REPLAY", "g")
}

// TestGroup_ManyParked: a list has more records than are read at a time, and as many gaps as it may.
func TestGroup_ManyParked(t *testing.T) {
	c := openFiltered(t, 1)
	c.do("ECLUSTER", "UPGRADE")
	c.do("EGROUP", "CREATE", "g", "FROM", "0")
	const events = 2100
	words := []string{"EMAPPEND", "{t}"}
	for i := range events {
		words = append(words, strconv.Itoa(i)+"{t}", "Made")
		if i%100 == 99 {
			c.do(words...)
			words = words[:2]
		}
	}
	for parked := 0; parked < events; {
		receipts, _ := dealtIn(c.do("EGREAD", "g", "w", "COUNT", "100", "BLOCK", "0"))
		for _, r := range receipts {
			c.send("EGFAIL", "g", r, "PARK", "REASON", "why")
		}
		for range receipts {
			parked += int(c.next().Int)
		}
	}
	receipts, list := c.parked()
	if len(list) != events || slices.ContainsFunc(list, func(s string) bool { return !strings.HasSuffix(s, " why") }) {
		t.Fatalf("%d events are listed, or one has no reason", len(list))
	}
	words = []string{"EGROUP", "DISCARD", "g"}
	for i := 1; i < events; i += 2 {
		words = append(words, receipts[strconv.Itoa(i)+"{t}"])
	}
	c.send(words...)
	if !strings.HasPrefix(c.next().Text(), "TOOLARGE") {
		t.Fatal("a list has more gaps than a progress can name")
	}
	c.wantCount(100, append(words[:3:3], words[len(words)-100:]...)...)
	_, list = c.parked()
	if len(list) != events-100 {
		t.Errorf("%d events are listed", len(list))
	}
	for from, left := "0", int64(events-100); left > 0; { // each page goes on behind the events that are gone
		page := c.do("EGROUP", "PARKED", "g", "FROM", from, "COUNT", "50")
		some, _ := dealtIn(page)
		if len(some) == 0 {
			t.Fatalf("the pages end with %d events left", left)
		}
		next, _ := page.Get("next")
		from, left = strconv.FormatInt(next.Int, 10), left-c.do(append(words[:3:3], some...)...).Int
	}
}

func TestGroup_Missed(t *testing.T) {
	c := openFiltered(t, 1)
	for _, stream := range []string{"a", "a", "b", "a2", "a2", "a3"} {
		c.do("EAPPEND", stream, "Made")
	}
	c.do("ETRIM", "a", "MAXLEN", "0")
	c.do("ETRIM", "b", "MAXLEN", "0")
	c.do("EGROUP", "CREATE", "g", "FROM", "0", "PREFIX", "a")
	c.wantState("missed", 2)
	c.do("ETRIM", "a2", "MAXLEN", "1")
	c.wantState("missed", 3)
	c.do("ETRIM", "a2", "MAXLEN", "0")
	c.do("EGACK", "g", c.take("a3@0 Made")[0])
	c.do("ETRIM", "a3", "MAXLEN", "0")
	c.wantState("missed", 4)
	c.park("a4", "")
	c.do("ETRIM", "a4", "MAXLEN", "0")
	c.wantCount(1, "EGROUP", "REPLAY", "g")
	c.do("EAPPEND", "a5", "Made")
	c.do("EGACK", "g", c.take("a5@0 Made", "BLOCK", "0")[0])
	for lag := int64(1); lag > 0; {
		v, _ := c.do("EGROUP", "STATE", "g").Get("lag")
		lag = v.Int
	}
	c.wantState("missed", 5)
	c.wantState("lag", 0)
}

func TestGroup_ParkedEventHoldsItsStream(t *testing.T) {
	c := openFiltered(t, 2)
	c.do("EGROUP", "CREATE", "g", "FROM", "0")
	c.park("a", "")
	erased, _ := c.park("b", "")
	c.do("EAPPEND", "a", "Sent")
	c.do("EAPPEND", "b", "Forgotten")
	c.take("")
	c.wantState("held", 2)
	c.do("EGROUP", "UPDATE", "g", "ONPARK", "OVERTAKE")
	c.park("c", "")
	c.do("EAPPEND", "c", "Sent")
	c.take("c@1 Sent")
	c.do("EERASE", erased)
	c.take("b@1 Forgotten")
	c.wantCount(1, "EGROUP", "REPLAY", "g", c.wantParked("a failed", "c failed")["a"])
	c.do("EGACK", "g", c.take("a@0 Made")[0])
	c.take("a@1 Sent")
	c.wantState("held", 0)
}

func TestUpgrade_NamesTheGroupsThatBeginToHold(t *testing.T) {
	c, _ := openUpgraded(t, 2, 10)
	c.want("", "EGROUP CREATE g PREFIX job-")
	const refusal = "UNAVAILABLE bucket is unavailable: ONPARK needs format 8: send ECLUSTER UPGRADE"
	c.want(refusal, "EGROUP CREATE other PREFIX job- ONPARK HOLD")
	c.want(refusal, "EGROUP UPDATE g ONPARK OVERTAKE")
	c.park("job-1", "")
	if got := c.do("ECLUSTER", "UPGRADE").Text(); !strings.HasPrefix(got, "OK: ") || !strings.Contains(got, `: "g";`) {
		t.Errorf("the upgrade is answered %q", got)
	}
	if got := c.do("ECLUSTER", "UPGRADE").Text(); got != "OK" {
		t.Errorf("its repetition is answered %q", got)
	}
	c.park("job-2", "")
	c.do("EAPPEND", "job-2", "Sent")
	c.do("EAPPEND", "job-1", "Sent")
	c.take("job-1@1 Sent")
	c.wantState("held", 1)
}
