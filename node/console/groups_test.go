package console

import (
	"fmt"
	"net/url"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"sierradb/client"
)

func (s site) do(words ...any) client.Value {
	s.t.Helper()
	reply, err := s.db.Do(s.t.Context(), words...)
	check(s.t, err)
	return reply
}

// take leases the next event of a group, and returns its receipt.
func (s site) take(group string) string {
	s.t.Helper()
	return textOf(field(s.do("EGREAD", group, "worker", "COUNT", 1, "BLOCK", 60000), "events").Elems[0], "receipt")
}

// park parks the next event of a group, with further words for EGFAIL.
func (s site) park(group string, more ...any) {
	s.t.Helper()
	s.do(append([]any{"EGFAIL", group, s.take(group), "PARK"}, more...)...)
}

func TestGroup(t *testing.T) {
	s := newSite(t, "")
	s.get("/groups", 200, "There are no groups")
	s.get("/group", 400)
	s.get("/group?name=none", 404)
	const name = "<b>&from=1"
	path := "/group?name=" + url.QueryEscape(name)
	s.do("EGROUP", "CREATE", name, "FROM", "0", "PREFIX", "order-", "EVENTS", "Placed", "TIMEOUT", 3600000, "TRIES", 7,
		"ONPARK", "OVERTAKE")
	s.get(path, 200, "&lt;b&gt;", "!<b>", "order-</bdi>*", "Placed", "3,600,000 ms", "There are no parked events.")
	var last string
	for range rowsMax + 3 {
		last = s.append(client.NewEvent{Stream: "order-1", Name: "Placed"})
	}
	s.park(name)
	s.get(path, 200, "failed", "No reason is stored.")

	await := s.live(path)
	for i := range rowsMax + 2 {
		s.park(name, "REASON", fmt.Sprintf("<i>reason %d\r\u202e", i))
	}
	await("&lt;i&gt;reason 48<mark>")
	all := s.walk(path, "Next")
	if got := found(all, `&lt;i&gt;reason (\d+)`); len(got) != rowsMax+2 || strings.ContainsAny(all, "\r\u202e") {
		t.Errorf("the pages have the reasons %v", got)
	}
	s.do("EERASE", last)
	all = s.walk(path, "Next")
	if strings.Contains(all, "reason 51") || !strings.Contains(all, "erased with its event") {
		t.Error("the reason of an erased event is shown")
	}

	s.append(client.NewEvent{Stream: "order-2", Name: "Placed"})
	s.do("EGREAD", name, "<u>worker", "BLOCK", 60000)
	s.get(path, 200, "&lt;u&gt;worker", "1 event")
	s.get("/groups", 200, "&lt;b&gt;", "<strong>53</strong>")
	s.do("EGROUP", "DROP", name)
	await("There is no group")
}

func TestGroup_PausedAndHeld(t *testing.T) {
	s := newSite(t, "")
	const path = "/group?name=g"
	s.do("EGROUP", "CREATE", "g", "FROM", "0")
	s.get(path, 200, "!is paused", "!hold back")
	s.append(client.NewEvent{Stream: "order-1", Name: "Placed"})
	s.park("g")
	s.do("EGROUP", "PAUSE", "g")
	s.append(client.NewEvent{Stream: "order-1", Name: "Paid"})
	s.get(path, 200, "until somebody resumes it", "EGROUP RESUME g", "hold back 1 stream", "It has 1 later event")
	s.do("EGROUP", "RESUME", "g")
	s.do("EGROUP", "PAUSE", "g", "UNTIL", time.Date(2200, 1, 2, 3, 4, 5, 0, time.UTC).UnixMilli())
	s.get(path, 200, "paused until <time>2200-01-02 03:04:05")

	s.do("EGROUP", "RESUME", "g")
	s.do("EGROUP", "UPDATE", "g", "ONPARK", "OVERTAKE")
	s.append(client.NewEvent{Stream: "order-2", Name: "Placed"})
	s.park("g")
	s.append(client.NewEvent{Stream: "order-2", Name: "Paid"})
	holds := found(s.get(path, 200), `(?s)id="holds">(.*?)</p>`)[0]
	if got := found(holds, `stream=([\w-]+)`); !slices.Equal(got, []string{"order-1"}) {
		t.Errorf("the held streams are %v", got)
	}
}

func TestGroup_OffersWholeCommandsAndSaysWhoMaySendThem(t *testing.T) {
	s := newSite(t, "desk # read=* inspect=*\nreader # read=*\n"+
		"other # read=* groups=h inspect=g\nworker # read=* groups=g")
	s.do("EGROUP", "CREATE", "g", "FROM", "0")
	for i := range 2 {
		s.append(client.NewEvent{Stream: fmt.Sprint("order-", i), Name: "Placed"})
		s.park("g", "REASON", "Traceback:\r\n  line 7\nKeyError")
	}
	for i := range 2 {
		s.append(client.NewEvent{Stream: fmt.Sprint("cart-", i), Name: "Filled"})
		s.do("EGFAIL", "g", s.take("g"), "DELAY", 3600000)
	}
	s.do("EGROUP", "PAUSE", "g")
	s.as("worker").get("/group?name=g", 200, "--user worker --askpass EGROUP REPLAY g ALL", "EGROUP DISCARD g ALL",
		"EGROUP RETRY g ALL", "EGROUP RESUME g", "!may not send", "Traceback:\n  line 7\nKeyError")
	for _, user := range []string{"desk", "reader", "other"} {
		for _, path := range []string{"/group?name=g", "/event?stream=order-1&version=0"} {
			s.as(user).get(path, 200, "You may not send", "--user USER --askpass EGROUP REPLAY g ", "!--user "+user)
		}
	}
}

func TestGroup_SaysThatItHasNoWorker(t *testing.T) {
	s := newSite(t, "")
	s.do("EGROUP", "CREATE", "g", "FROM", "0", "TIMEOUT", 3600000)
	s.get("/group?name=g", 200, "!has no worker")
	s.append(client.NewEvent{Stream: "order-1", Name: "Placed"})
	s.get("/group?name=g", 200, "has no worker")
	s.take("g")
	s.get("/group?name=g", 200, "!has no worker")
}

// The position of a group that overtakes stays behind a replayed event.
func TestGroup_NamesAReplayedEventAsItsOldest(t *testing.T) {
	s := newSite(t, "")
	s.do("EGROUP", "CREATE", "g", "FROM", "0", "ONPARK", "OVERTAKE")
	for _, name := range []string{"flow-a", "flow-b", "flow-c"} {
		s.append(client.NewEvent{Stream: name, Name: "Placed"})
		if name == "flow-b" {
			s.park("g")
		} else {
			s.do("EGACK", "g", s.take("g"))
		}
	}
	s.do("EGROUP", "REPLAY", "g")
	for groupOf(s.do("EGROUP", "STATE", "g")).Behind < 2*ageSlack {
		runtime.Gosched()
	}
	s.append(client.NewEvent{Stream: "flow-z", Name: "Fresh"})
	for end := time.Now().Add(time.Minute); time.Now().Before(end); { // on a machine that stalls, the page names no event
		if strings.Contains(s.get("/group?name=g", 200, "!flow-z", "!flow-a", "!flow-c"), "stream=flow-b") {
			return
		}
	}
	t.Error("the page does not name flow-b")
}

func TestGroup_Pending(t *testing.T) {
	s := newSite(t, "")
	const path = "/group?name=g"
	s.do("EGROUP", "CREATE", "g", "FROM", "0", "TIMEOUT", 3600000)
	s.get(path, 200, "No consumer is connected.", "No event is leased or delayed.")
	var last string
	for i := range rowsMax + 1 {
		last = s.append(client.NewEvent{Stream: fmt.Sprint("order-", i), Name: "Placed"})
		e := field(s.do("EGREAD", "g", "<u>worker", "BLOCK", 60000), "events").Elems[0]
		s.do("EGFAIL", "g", field(e, "receipt").Text(), "DELAY", 3600000, "REASON", fmt.Sprintf("<i>reason %d\u202e", i))
	}
	s.get(path, 200, "&lt;u&gt;worker", "!<i>", "!\u202e", "delayed</span> for 59\u00a0min")
	s.do("EERASE", last)
	all := s.walk(path, "More")
	if got := found(all, `&lt;i&gt;reason (\d+)`); len(got) != rowsMax || !strings.Contains(all, "erased with its event") {
		t.Errorf("the pages have the reasons %v", got)
	}
	s.do("EGROUP", "RETRY", "g", "ALL")
	s.do("EGREAD", "g", "<b>other", "COUNT", 1, "BLOCK", 60000)
	s.get(path, 200, "leased</span>", "&lt;b&gt;other", "!delayed</span>")
}

func TestGroups_SeveralPrefixes(t *testing.T) {
	s := newSite(t, "orders # read=order-*\nboth # read=order-*,secret-*")
	s.do("EGROUP", "CREATE", "mixed", "FROM", "0", "PREFIX", "order-", "PREFIX", "secret-",
		"TAG", "<b>", "OR", "EVENTS", "Paid")
	s.as("both").get("/group?name=mixed", 200, "secret-</bdi>*", "&lt;b&gt;", "Paid")
	s.as("both").get("/groups", 200, "secret-</bdi>*", "&lt;b&gt;", "Paid")
	s.as("orders").get("/groups", 200, "!mixed")
	s.as("orders").get("/group?name=mixed", 403, "!secret-")
}

func TestGroups_Pages(t *testing.T) {
	s := newSite(t, "")
	for i := range rowsMax + 1 {
		s.do("EGROUP", "CREATE", fmt.Sprint("g", i), "FROM", "0")
	}
	s.get("/groups", 200, "!name=g9\"")
	if got := found(s.walk("/groups", "Next"), `href="group\?name=(\w+)"`); len(got) != rowsMax+1 {
		t.Errorf("the pages have the groups %v", got)
	}
}

func TestGroups_Rights(t *testing.T) {
	s := newSite(t, "orders # read=order-*\nmailer # read=* groups=mail-*\nwriter # write=*")
	s.do("EGROUP", "CREATE", "billing", "FROM", "0", "PREFIX", "order-")
	s.do("EGROUP", "CREATE", "mail-out", "FROM", "0", "PREFIX", "secret-")
	s.as("orders").get("/groups", 200, "billing", "!mail-out", "!secret-")
	s.as("orders").get("/group?name=mail-out", 403, "!secret-")
	s.as("mailer").get("/groups", 200, "mail-out", "!billing")
	s.as("mailer").get("/group?name=billing", 403, "!order-")
	s.as("writer").get("/groups", 403)
	s.as("").get("/groups", 401)
	s.as("").get("/group?name=billing", 401)
}

func TestGroup_Delays(t *testing.T) {
	s := newSite(t, "")
	s.do("EGROUP", "CREATE", "expire", "FROM", "0", "AFTER", 3600000)
	s.do("EGROUP", "CREATE", "charge", "FROM", "0")
	s.get("/group?name=expire", 200, "Delivers after", "none waits")
	s.append(client.NewEvent{Stream: "order-1", Name: "Placed"})
	e := field(s.do("EGREAD", "charge", "worker", "BLOCK", 60000), "events").Elems[0]
	s.do("EGRELEASE", "charge", "DELAY", 3600000, field(e, "receipt").Text())
	s.get("/group?name=charge", 200, ">waiting<", "!>delayed<", "!Delivers after", "!is full")
	s.get("/groups", 200, ">after ")
	s.live("/group?name=expire")("</time> UTC")
}
