package node

import (
	"slices"
	"strconv"
	"strings"
	"testing"
)

// drain acknowledges all events of a group, and returns their stream ids in ascending order.
func (c *talker) drain(group string) []string {
	c.t.Helper()
	var streams []string
	for {
		events, _ := c.do("EGREAD", group, "w", "COUNT", "1000").Get("events")
		for _, ev := range events.Elems {
			streams = append(streams, textOf(ev, "stream_id"))
			c.do("EGACK", group, textOf(ev, "receipt"))
		}
		if lag, _ := c.do("EGROUP", "STATE", group).Get("lag"); lag.Int == 0 {
			slices.Sort(streams)
			return streams
		}
	}
}

func (c *talker) wantDrained(group string, want ...string) {
	c.t.Helper()
	if got := c.drain(group); !slices.Equal(got, want) {
		c.t.Errorf("group %s delivers %q, expected %q", group, got, want)
	}
}

func TestGroup_UpdateFilter(t *testing.T) {
	c := openFiltered(t, 2)
	c.want("", "EGROUP CREATE g FROM 0 PREFIX o- EVENTS Paid TIMEOUT 3600000")
	c.want("", "EAPPEND o-1 Paid")
	leased := c.take("o-1@0 Paid")[0]
	c.want("", "EAPPEND o-2 Paid")
	c.send("EGROUP", "UPDATE", "g", "EVENTS", "Paid,PaidV2")
	// A transaction of so many events lets the feed use the index. It does not wait for the reply to the update.
	c.send(strings.Fields("EMAPPEND {o-3} o-3 PaidV2" + strings.Repeat(" o-3 Sent", 20))...)
	if updated, appended := c.next(), c.next(); updated.IsError() || appended.IsError() {
		t.Fatalf("answered %s and %s", &updated, &appended)
	}
	c.want("", "EAPPEND other PaidV2")
	if n := c.do("EGACK", "g", leased).Int; n != 1 {
		t.Errorf("the lease from before the update counts for %d events", n)
	}
	c.wantDrained("g", "o-2", "o-3")
	c.want("", "EGROUP CREATE g FROM 0 PREFIX o- EVENTS PaidV2,Paid TIMEOUT 3600000")
	c.want("INVALIDARG", "EGROUP CREATE g FROM 0 PREFIX o- EVENTS Paid TIMEOUT 3600000")

	c.want("", "EGROUP UPDATE g TAG eu")
	c.want("", "EAPPEND o-4 Paid")
	c.want("", "EAPPEND o-5 Sent TAG eu")
	c.wantDrained("g", "o-5")
	c.want("", "EGROUP UPDATE g ALLEVENTS")
	c.want("", "EAPPEND o-6 Sent")
	c.wantDrained("g", "o-6")
	c.wantState("timeout_ms", 3600000)
}

func TestGroup_UpdateDropsTagsOnlyOnPurpose(t *testing.T) {
	c := openFiltered(t, 2)
	for _, filter := range []string{"EVENTS Lost OR TAG eu", "EVENTS Paid TAG eu"} {
		c.want("", "EGROUP CREATE g FROM 0 "+filter)
		refusal := c.want("INVALIDARG", "EGROUP UPDATE g EVENTS Paid,Sent TRIES 9")
		if !strings.Contains(refusal.Text(), "DROPTAGS") {
			t.Errorf("the update of %s is answered %s", filter, &refusal)
		}
		c.want("", "EGROUP CREATE g FROM 0 "+filter) // nothing has changed
		c.want("", "EGROUP DROP g")
	}
	c.want("", "EGROUP CREATE g FROM 0 EVENTS Paid TAG eu")
	c.want("", "EGROUP UPDATE g TRIES 9")
	c.want("", "EGROUP UPDATE g EVENTS Lost OR EVENTS Paid,Sent TAG eu")
	c.want("", "EAPPEND a Sent TAG eu")
	c.want("", "EAPPEND b Sent TAG us")
	c.wantDrained("g", "a")
	for range 2 {
		c.want("", "EGROUP UPDATE g EVENTS Sent DROPTAGS")
	}
	c.want("", "EAPPEND c Sent TAG us")
	c.want("", "EAPPEND d Paid TAG eu")
	c.wantDrained("g", "c")
	c.want("", "EGROUP CREATE g FROM 0 EVENTS Sent TRIES 9")
}

func TestGroup_UpdatePrefixes(t *testing.T) {
	c := openFiltered(t, 2)
	c.want("", "EGROUP CREATE g FROM 0 PREFIX a- PREFIX b- EVENTS Paid TAG eu")
	c.want("", "EGROUP UPDATE g PREFIX b- PREFIX a- EVENTS Paid,Sent TAG eu")
	c.want("", "EGROUP UPDATE g PREFIX c-")
	c.want("", "EGROUP CREATE g FROM 0 PREFIX c- EVENTS Paid,Sent TAG eu")
	c.want("", "EGROUP UPDATE g PREFIX a- PREFIX b-")
	c.want("INVALIDARG", "EGROUP UPDATE g PREFIX a- PREFIX b- EVENTS Paid")
	c.want("", "EGROUP CREATE g FROM 0 PREFIX a- PREFIX b- EVENTS Paid,Sent TAG eu")
	c.want("", "EGROUP UPDATE g PREFIX a- PREFIX b- ALLEVENTS")
	c.want("", "EGROUP CREATE g FROM 0 PREFIX a- PREFIX b-")

	c.want("", "EGROUP CREATE all FROM 0")
	c.want("", "EGROUP UPDATE all PREFIX a- EVENTS Paid")
	c.want("", "EGROUP UPDATE all EVENTS Paid PREFIX", "")
	c.want("", "EGROUP CREATE all FROM 0 EVENTS Paid")
}

func TestGroup_UpdateDropsJobsOnlyWithForce(t *testing.T) {
	const refusal = "INVALIDARG STRICT: the new filter would drop unfinished jobs"
	park := func(c *talker) string {
		receipt := c.take("b-1@0 Paid")[0]
		c.want("", "EGFAIL g "+receipt+" PARK")
		return receipt
	}
	for name, job := range map[string]struct {
		group, event string
		prepare      func(*talker)
	}{
		"ready":    {},
		"leased":   {prepare: func(c *talker) { c.take("b-1@0 Paid") }},
		"failed":   {prepare: func(c *talker) { c.want("", "EGFAIL g "+c.take("b-1@0 Paid")[0]+" DELAY 3600000") }},
		"parked":   {prepare: func(c *talker) { park(c) }},
		"replayed": {group: " ONPARK OVERTAKE", prepare: func(c *talker) { park(c); c.want("", "EGROUP REPLAY g") }},
		"delayed":  {group: " AFTER 3600000"},
		"due":      {group: " AFTER DUE", event: " DUE 9000000000000"},
	} {
		t.Run(name, func(t *testing.T) {
			c := openFiltered(t, 2)
			c.want("", "EGROUP CREATE g FROM 0 PREFIX a- PREFIX b- PREFIX c- TIMEOUT 3600000"+job.group)
			c.add("b-1 Paid" + job.event)
			if job.prepare != nil {
				job.prepare(c)
			}
			c.want(refusal, "EGROUP UPDATE g PREFIX a- PREFIX c-")
			c.want(refusal, "EGROUP UPDATE g EVENTS Sent")
			c.want(refusal, "EGROUP UPDATE g TAG eu")
			c.want("", "EGROUP UPDATE g PREFIX a- PREFIX b- EVENTS Paid,Sent") // the job stays
			c.want("", "EGROUP UPDATE g PREFIX a- FORCE")
			c.want("", "EGROUP UPDATE g PREFIX a-")
		})
	}
}

func TestGroup_UpdateCountsHeldJobsAndNoFinishedOnes(t *testing.T) {
	c := openFiltered(t, 1)
	c.want("", "EGROUP CREATE g FROM 0 EVENTS Made,Paid,Sent")
	c.add("a Paid")
	c.add("b Made")
	receipts := c.take("a@0 Paid, b@0 Made")
	c.want("", "EGFAIL g "+receipts[0]+" PARK")
	c.want("", "EGACK g "+receipts[1])
	c.add("a Sent")
	c.want("INVALIDARG STRICT: the new filter would drop", "EGROUP UPDATE g EVENTS Made,Paid")
	c.want("", "EGROUP UPDATE g EVENTS Paid,Sent")
}

func TestGroup_DroppedPrefixBlocksNoWorker(t *testing.T) {
	admin, users := openWithUsers(t, "worker read=a-* groups=g")
	admin.want("", "EGROUP CREATE g PREFIX a- PREFIX b- FROM 0")
	admin.add("b-1 Made")
	admin.want("", "EGRELEASE g "+admin.take("b-1@0 Made")[0])
	admin.want("", "EGROUP UPDATE g PREFIX a- FORCE")
	users[0].take("")
	admin.wantState("lag", 0)
	admin.add("a-1 Made")
	users[0].take("a-1@0 Made")
}

func TestGroup_Refilter(t *testing.T) {
	c := openFiltered(t, 2)
	c.want("", "EGROUP CREATE g FROM 0 EVENTS Paid")
	c.want("", "EAPPEND a PaidV2")
	c.want("", "EAPPEND a Paid")
	c.wantDrained("g", "a")
	at := textOf(c.do("EGROUP", "STATE", "g"), "position")
	c.want("", "EAPPEND b PaidV2")
	for _, line := range []string{"EPREAD * EVENTS PaidV2 FROM", "EGROUP CREATE new EVENTS PaidV2 FROM"} {
		if refusal := c.want("INVALIDARG", line, at); !strings.Contains(refusal.Text(), "REFILTER") {
			t.Errorf("%s is answered %s", line, &refusal)
		}
	}
	c.want("", "EGROUP CREATE new EVENTS PaidV2 FROM", at, "REFILTER")
	c.wantDrained("new", "b")
	converted := textOf(c.want("", "EPREAD * EVENTS PaidV2 COUNT 0 REFILTER FROM", at), "position")
	if _, got := dealtIn(c.want("", "EPREAD * EVENTS PaidV2 FROM", converted)); got != "b@0 PaidV2" {
		t.Errorf("the reader gets %q", got)
	}
	c.want("INVALIDARG", "EPREAD * REFILTER FROM", textOf(c.want("", "EPREAD 0,1 FROM 0 EVENTS Paid"), "position"))
}

func TestGroup_TagsAndPrefixes(t *testing.T) {
	c := openFiltered(t, 2)
	for _, line := range []string{
		"a-1 Paid TAG eu TAG vip", "a-2 Paid TAG eu", "a-3 Sent TAG eu TAG vip", "b-1 Lost", "b-2 Lost", "c-1 Lost",
	} {
		c.want("", "EAPPEND "+line)
	}
	c.want("", "ETRIM b-2 MAXLEN 0")
	c.want("", "EGROUP CREATE g FROM 0 PREFIX a- PREFIX b- EVENTS Paid TAG eu TAG vip OR EVENTS Lost")
	c.want("", "EGROUP CREATE g FROM 0 PREFIX b- PREFIX a- EVENTS Lost OR TAG vip TAG eu EVENTS Paid")
	c.want("INVALIDARG", "EGROUP CREATE g FROM 0 PREFIX a- PREFIX b- EVENTS Paid TAG eu OR EVENTS Lost")
	c.wantDrained("g", "a-1", "b-1")
	c.wantState("missed", 1)
	filter, _ := c.do("EGROUP", "STATE", "g").Get("filter")
	words := []string{"EGROUP", "CREATE", "g", "FROM", "0"}
	for _, word := range filter.Elems {
		words = append(words, word.Text())
	}
	c.do(words...)
}

// pending returns the pending events of group g as "stream state consumer tries cause reason", and their receipts.
func (c *talker) pending() (list []string, receipts map[string]string) {
	receipts = make(map[string]string)
	for from, more := int64(0), true; more; {
		page := c.do("EGROUP", "PENDING", "g", "FROM", strconv.FormatInt(from, 10), "COUNT", "2")
		events, _ := page.Get("events")
		for _, ev := range events.Elems {
			tries, _ := ev.Get("tries")
			list = append(list, strings.Join([]string{
				textOf(ev, "stream_id"), textOf(ev, "state"), textOf(ev, "consumer"), strconv.FormatInt(tries.Int, 10),
				textOf(ev, "cause"), textOf(ev, "reason"),
			}, "/"))
			receipts[textOf(ev, "stream_id")] = textOf(ev, "receipt")
		}
		next, _ := page.Get("next")
		flag, _ := page.Get("has_more")
		from = next.Int
		more, _ = flag.Bool()
	}
	slices.Sort(list)
	return list, receipts
}

func (c *talker) wantPending(want ...string) map[string]string {
	c.t.Helper()
	got, receipts := c.pending()
	if !slices.Equal(got, want) {
		c.t.Fatalf("pending are %q, expected %q", got, want)
	}
	return receipts
}

func TestGroup_PendingAndRetry(t *testing.T) {
	c := openFiltered(t, 2)
	c.want("", "EGROUP CREATE g FROM 0 TIMEOUT 3600000")
	ids := make(map[string]string)
	for _, stream := range []string{"a", "b", "c", "d"} {
		ids[stream] = textOf(c.do("EAPPEND", stream, "Made"), "event_id")
		c.do("EGFAIL", "g", c.take(stream + "@0 Made")[0], "DELAY", "3600000", "REASON", "no "+stream)
	}
	c.want("", "EAPPEND a Sent")
	c.want("", "EMAPPEND {e} e Made e Sent")
	c.take("e@0 Made, e@1 Sent")
	c.do("EERASE", ids["c"])
	c.want("", "ETRIM d MAXLEN 0")
	receipts := c.wantPending("a/delayed//1/failed/no a", "b/delayed//1/failed/no b", "c/delayed//1/failed/",
		"e/leased/w/1//")
	c.want("INVALIDARG", "EGACK g", receipts["e"])
	if n := c.do("EGROUP", "RETRY", "g", receipts["e"], receipts["b"], receipts["b"]).Int; n != 1 {
		t.Errorf("RETRY has ended %d delays", n)
	}
	c.take("b@0 Made")
	c.do("EGFAIL", "g", receipts["c"], "PARK")
	c.wantPending("a/delayed//1/failed/no a", "b/leased/w/2/failed/no b", "e/leased/w/1//")
	if n := c.do("EGROUP", "RETRY", "g", "ALL").Int; n != 1 {
		t.Errorf("RETRY ALL has ended %d delays", n)
	}
	c.take("a@0 Made", "COUNT", "1")
}

func TestGroups_Reports(t *testing.T) {
	db, err := OpenMemory(Options{Buckets: 2, Partitions: 8})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	c := connect(t, db)
	for i := range describedAtOnce {
		c.do("EGROUP", "CREATE", strconv.Itoa(i), "FROM", "0", "PREFIX", "other-")
	}
	c.want("", "EGROUP CREATE last FROM 0 PREFIX a- PREFIX b-")
	c.want("", "EAPPEND b-1 Made")
	reports := db.Groups(t.Context())
	if len(reports) != describedAtOnce+1 {
		t.Fatalf("%d groups are reported", len(reports))
	}
	if r := reports[describedAtOnce]; r.Name != "last" || r.Lag != 1 || !slices.Equal(r.OtherPrefixes, []string{"b-"}) {
		t.Errorf("the last report is %+v", r)
	}
}
