package node

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"sierradb/commands/resp3"
)

// dealtIn returns the receipts of a reply, and its events as "stream@version name".
func dealtIn(page resp3.Value) (receipts []string, events string) {
	list, _ := page.Get("events")
	var names []string
	for _, ev := range list.Elems {
		version, _ := ev.Get("stream_version")
		receipts = append(receipts, textOf(ev, "receipt"))
		names = append(names, textOf(ev, "stream_id")+"@"+strconv.FormatInt(version.Int, 10)+" "+textOf(ev, "event_name"))
	}
	return receipts, strings.Join(names, ", ")
}

// take reads from group g, and wants some events.
func (c *talker) take(want string, options ...string) []string {
	c.t.Helper()
	if want != "" && !slices.Contains(options, "BLOCK") { // a coordinator waits only a moment for a slow disk
		options = append(options, "BLOCK", "60000")
	}
	receipts, got := dealtIn(c.do(append([]string{"EGREAD", "g", "w"}, options...)...))
	if got != want {
		c.t.Fatalf("EGREAD returns %q, expected %q", got, want)
	}
	return receipts
}

func (c *talker) wantState(name string, want int64) {
	c.t.Helper()
	if got, _ := c.do("EGROUP", "STATE", "g").Get(name); got.Int != want {
		c.t.Errorf("%s is %d, expected %d", name, got.Int, want)
	}
}

// TestGroup_Deletions deletes events that the group has read ahead.
func TestGroup_Deletions(t *testing.T) {
	c := openFiltered(t, 1)
	var id string
	for _, stream := range []string{"a", "a", "b", "a"} {
		id = textOf(c.do("EAPPEND", stream, "Made", "PAYLOAD", "secret"), "event_id")
	}
	c.do("EGROUP", "CREATE", "g", "FROM", "0")
	c.wantState("lag", 4)
	c.do("ETRIM", "a", "MINVERSION", "1")
	c.do("ETRIM", "b", "MAXLEN", "0")
	c.do("EERASE", id)
	receipts := c.take("a@1 Made, a@2 $erased")
	if n := c.do("EGACK", "g", receipts[1]).Int; n != 2 {
		t.Errorf("the last receipt counts for %d events", n)
	}
	c.wantState("lag", 0)
}

// TestGroup_Pipeline: commands that are sent at once see what the earlier ones have done.
func TestGroup_Pipeline(t *testing.T) {
	c := openFiltered(t, 2)
	lines := []string{
		"EAPPEND a Made", "EGROUP CREATE g FROM 0", "EGREAD g w", "EGROUP DROP g", "EGREAD g w",
		"EGROUP CREATE g FROM LATEST", "EGROUP CREATE g TRIES 9", "EAPPEND a Sent", "EGREAD g w BLOCK 0",
	}
	for _, line := range lines {
		c.send(strings.Fields(line)...)
	}
	var got, receipts []string
	for range lines {
		reply := c.next()
		some, events := dealtIn(reply)
		code, _, _ := strings.Cut(reply.Text(), " ")
		got, receipts = append(got, code+events), append(receipts, some...)
	}
	want := []string{"", "OK", "a@0 Made", "OK", "NOTFOUND", "OK", "INVALIDARG", "", "a@1 Sent"}
	if !slices.Equal(got, want) {
		t.Fatalf("replies: %q", got)
	}
	c.send("EGACK", "g", receipts[0])
	if !strings.HasPrefix(c.next().Text(), "NOTFOUND") {
		t.Error("a receipt of the earlier group is taken")
	}
	other := connect(t, c.db)
	other.do("EGROUP", "DROP", "g")
	other.do("EGROUP", "CREATE", "g", "FROM", "0")
	c.take("a@0 Made, a@1 Sent")
}

// TestGroup_ClosedConnection: its events go to a consumer who waits, long before the time-out.
func TestGroup_ClosedConnection(t *testing.T) {
	c := openFiltered(t, 2)
	c.do("EAPPEND", "a", "Made")
	c.do("EGROUP", "CREATE", "g", "FROM", "0", "TIMEOUT", "3600000")
	c.take("a@0 Made")
	other := connect(t, c.db)
	other.take("")
	other.send("EGREAD", "g", "w", "BLOCK", "0")
	c.db.Disconnect(c.id)
	if _, got := dealtIn(other.next()); got != "a@0 Made" {
		t.Errorf("the other consumer gets %q", got)
	}
}

func TestGroup_MarksSuspectsOnRequest(t *testing.T) {
	c := openFiltered(t, 1)
	c.do("EAPPEND", "a", "Made")
	c.do("EGROUP", "CREATE", "g", "FROM", "0")
	for i, options := range []string{" WITHSUSPECT", "", " WITHSUSPECT"} {
		crashing := connect(t, c.db)
		events, _ := crashing.want("", "EGREAD g w BLOCK 60000"+options).Get("events")
		if mark, has := events.Elems[0].Get("suspect"); has != (i == 2) {
			t.Errorf("in try %d with the options %q, suspect is %s", i+1, options, &mark)
		}
		c.db.Disconnect(crashing.id)
	}
}

// TestGroup_LargeEvents: replies have to borrow memory, and end at reply.max_bytes. No event loses a try by that.
func TestGroup_LargeEvents(t *testing.T) {
	c := openFiltered(t, 2)
	const events = 12
	for i := range events {
		c.do("EAPPEND", strconv.Itoa(i), "Made", "PAYLOAD", strings.Repeat("x", 1<<20))
	}
	c.do("EGROUP", "CREATE", "g", "FROM", "0", "TRIES", "1")
	for got := 0; got < events; {
		receipts, _ := dealtIn(c.do("EGREAD", "g", "w", "COUNT", "100", "BLOCK", "0"))
		if len(receipts) > 7 {
			t.Fatalf("a reply has %d events of 1 MiB", len(receipts))
		}
		got += int(c.do(append([]string{"EGACK", "g"}, receipts...)...).Int)
	}
	c.wantState("lag", 0)
	c.wantState("parked", 0)
}

func TestGroup_LagWithoutTrimmedEvents(t *testing.T) {
	c := openFiltered(t, 1)
	for _, stream := range []string{"a", "a", "b"} {
		c.do("EAPPEND", stream, "Made")
	}
	c.do("EGROUP", "CREATE", "g", "FROM", "0")
	c.wantState("lag", 3)
	c.do("ETRIM", "a", "MAXLEN", "0")
	c.wantState("lag", 1)
}

func TestGroup_UpdateKeepsProgress(t *testing.T) {
	c := openFiltered(t, 2)
	c.do("EAPPEND", "a", "Made")
	c.do("EAPPEND", "a", "Sent")
	c.do("EGROUP", "CREATE", "g", "FROM", "0", "TRIES", "1")
	c.do("EGACK", "g", c.take("a@0 Made", "COUNT", "1")[0])
	c.do("EGROUP", "UPDATE", "g", "TRIES", "2")
	c.do("EGROUP", "UPDATE", "g", "TIMEOUT", "3600000")
	c.wantState("tries", 2)
	receipt := c.take("a@1 Sent")[0]
	if timeout, _ := c.do("EGEXTEND", "g", receipt).Get("timeout_ms"); timeout.Int != 3600000 {
		t.Errorf("the lease lasts %d ms", timeout.Int)
	}
	if tries, _ := c.do("EGEXTEND", "g", receipt).Get("tries"); tries.Int != 2 {
		t.Errorf("the group has %d tries", tries.Int)
	}
	c.do("EGFAIL", "g", receipt)
	c.take("a@1 Sent")
}

// TestGroup_Position: the open events stand in the middle of a transaction, and at the beginning of one.
func TestGroup_Position(t *testing.T) {
	c := openFiltered(t, 2)
	c.do("EMAPPEND", "{a}", "a", "Made", "a", "Sent")
	c.do("EAPPEND", "a", "Paid")
	c.do("EGROUP", "CREATE", "g", "FROM", "0", "PREFIX", "a")
	receipts := c.take("a@0 Made, a@1 Sent, a@2 Paid")
	for i, want := range []string{"a@0 Made, a@1 Sent, a@2 Paid", "a@1 Sent, a@2 Paid", "a@2 Paid", ""} {
		at, next := textOf(c.do("EGROUP", "STATE", "g"), "position"), "next-"+strconv.Itoa(i)
		c.do("EGROUP", "CREATE", next, "PREFIX", "a", "FROM", at)
		_, dealt := dealtIn(c.do("EGREAD", next, "w"))
		if _, read := dealtIn(c.do("EPREAD", "*", "FROM", at, "PREFIX", "a")); dealt != want || read != want {
			t.Errorf("after %d events, a new group gets %q and a reader %q", i, dealt, read)
		}
		c.do("EGACK", "g", receipts[min(i, 2)])
	}
}

func TestGroup_ExtendAndRelease(t *testing.T) {
	c := openFiltered(t, 2)
	c.do("EAPPEND", "a", "Made")
	c.do("EAPPEND", "a", "Sent")
	c.do("EGROUP", "CREATE", "g", "FROM", "0", "TRIES", "1", "TIMEOUT", "3600000")
	receipts := c.take("a@0 Made, a@1 Sent")
	c.do("EGRELEASE", "g", receipts[1])
	held, _ := c.do("EGEXTEND", "g", receipts[0], receipts[1]).Get("receipts")
	if len(held.Elems) != 1 || held.Elems[0].Text() != receipts[0] {
		t.Errorf("the consumer has %s, expected the first event", held.String())
	}
	c.do("EGRELEASE", "g", receipts[0])
	c.take("a@0 Made, a@1 Sent")
	c.wantState("parked", 0)
}

func TestGroup_ANewOneMustSayWhereItStarts(t *testing.T) {
	c := openFiltered(t, 2)
	c.want(`INVALIDARG the new group "mail" must say where it starts`, "EGROUP CREATE mail PREFIX order-")
	c.want("NOTFOUND", "EGROUP STATE mail")
	c.want("", "EGROUP CREATE mail PREFIX order- FROM LATEST")
	c.want("", "EGROUP CREATE mail PREFIX order-")
	c.want(`INVALIDARG group "mail" exists with`, "EGROUP CREATE mail PREFIX cart-")
}

func TestFromTime_RefusesSeconds(t *testing.T) {
	c := openFiltered(t, 2)
	for _, command := range []string{"EGROUP CREATE mail", "EREAD a", "EPREAD *", "ESUB a", "EPSUB *"} {
		c.want("INVALIDARG FROM TIME takes milliseconds", command+" FROM TIME 1800000000")
	}
	for _, millis := range []string{"0", "999999999", "10000000000", "1800000000000"} {
		c.want("", "EPREAD * FROM TIME "+millis)
	}
}
