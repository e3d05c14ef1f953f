package console

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
)

func TestTheIDOfARequestOpensItsEvent(t *testing.T) {
	s, request := newSite(t, ""), uuid.New()
	s.get("event?id="+request.String(), 404, "correlation id")
	_, err := s.db.OnceForRequest(request).Commit(t.Context(), client.NewEvent{Stream: "order-1", Name: "Placed"})
	check(t, err)
	s.get("?prefix="+request.String(), 200, "event?id="+request.String(), "search?correlation="+request.String())
	s.get("event?id="+request.String(), 200, "Placed")
}

// transactionOn returns the events that the page of an event lists as its transaction.
func transactionOn(page string) (events []string) {
	for _, table := range found(page, `(?s)<table aria-label="Transaction">(.*?)</table>`) {
		events = found(table, `<td><a href="event\?([^"]*)"`)
	}
	return events
}

func TestEvent_ShowsItsTransaction(t *testing.T) {
	s := newSite(t, "some # read={9}b*,{9}a*\nexact # read={9}a,other*")
	streams := []string{"{9}a", "{9}hidden", "{9}b", "{9}a", "{9}hidden"}
	s.append(client.NewEvent{Stream: "{9}a", Name: "Before"})
	var events []client.NewEvent
	for _, id := range streams {
		events = append(events, client.NewEvent{Stream: id, Name: "Placed"})
	}
	_, err := s.db.AppendAll(t.Context(), events...)
	check(t, err)
	s.append(client.NewEvent{Stream: "{9}a", Name: "After"})

	var all []string
	for i, version := range []uint64{1, 0, 0, 2, 1} {
		all = append(all, strings.TrimPrefix(stream{ID: streams[i]}.EventLink(version), "event?"))
	}
	for user, want := range map[string][]string{
		"admin": all, "some": {all[0], all[2], all[3]}, "exact": {all[0], all[3]},
	} {
		for _, own := range want {
			page := s.as(user).get("/event?"+own, 200, "together with other events")
			if got := transactionOn(page); !slices.Equal(got, want) || user != "admin" && strings.Contains(page, "hidden") {
				t.Errorf("on the page of %s, %s sees %v, want %v", own, user, got, want)
			}
		}
		for _, version := range []uint64{0, 3} {
			s.as(user).get(stream{ID: "{9}a"}.EventLink(version), 200, "The transaction has no other event")
		}
	}
}

func TestEvent_LeadsThroughALongTransaction(t *testing.T) {
	s := newSite(t, "")
	const length = 2*rowsMax + 20
	_, err := s.db.AppendAll(t.Context(), slices.Repeat([]client.NewEvent{{Stream: "a", Name: "E"}}, length)...)
	check(t, err)
	for version, label := range map[int]string{0: "Later events", length - 1: "Earlier events"} {
		var listed []string
		for page := range strings.SplitSeq(s.walk(fmt.Sprint("/event?stream=a&version=", version), label), "<!doctype") {
			listed = append(listed, transactionOn(page)...)
		}
		wantEachOnce(t, slices.Compact(slices.Sorted(slices.Values(listed))), length)
	}
}

func TestEvent_ShowsBothOfItsTimes(t *testing.T) {
	s := newSite(t, "")
	id := s.append(client.NewEvent{Stream: "a", Name: "E", Time: time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)})
	e, _, err := s.db.Get(t.Context(), uuid.MustParse(id))
	check(t, err)
	s.get("/event?id="+id, 200, "2020-01-01 00:00:00.000", e.CommitTime.UTC().Format("2006-01-02 15:04:05.000"))
}

func TestEvent_ShowsItsStateInEachGroup(t *testing.T) {
	s := newSite(t, "mailer # read=* groups=done")
	create := func(name string, more ...any) {
		s.do(append([]any{"EGROUP", "CREATE", name, "FROM", "0", "TIMEOUT", 3600000}, more...)...)
	}
	for _, name := range []string{"done", "leased", "parked", "discarded", "delayed", "paused", "idle"} {
		create(name)
	}
	create("later", "AFTER", 3600000)
	create("other-stream", "PREFIX", "cart-")
	create("other-name", "EVENTS", "Sent")
	s.append(client.NewEvent{Stream: "order-1", Name: "Placed"})
	s.do("EGACK", "done", s.take("done"))
	s.take("leased")
	s.park("parked", "REASON", "<no such customer>")
	s.park("discarded")
	s.do("EGROUP", "DISCARD", "discarded", "ALL")
	s.do("EGFAIL", "delayed", s.take("delayed"), "DELAY", 3600000, "REASON", "busy")
	s.do("EGROUP", "PAUSE", "paused")
	s.append(client.NewEvent{Stream: "order-1", Name: "Paid"})

	f := func(version int, want map[string][]string) {
		t.Helper()
		page := s.get(fmt.Sprint("/event?stream=order-1&version=", version), 200, "!other-stream", "!other-name")
		for name, parts := range want {
			row := strings.Join(found(page, `(?s)href="group\?name=`+name+`">(.*?)</tr>`), "")
			if slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(row, part) }) {
				t.Errorf("version %d: the row of %s lacks one of %q: %s", version, name, parts, row)
			}
		}
	}
	f(0, map[string][]string{
		"done": {"has acknowledged"}, "leased": {"The worker", ">worker<"}, "discarded": {"has given it up"},
		"parked":  {"<no such customer>", "EGROUP REPLAY parked ", "EGROUP DISCARD parked "},
		"delayed": {"comes again in", "busy", "EGROUP RETRY delayed "}, "paused": {"EGROUP RESUME paused"},
		"idle": {"No worker has taken it"}, "later": {"due"},
	})
	f(1, map[string][]string{
		"parked": {"holds back its stream"}, "leased": {"An earlier event", "#pending"},
		"paused": {"The group is paused", "EGROUP RESUME paused"},
	})
	s.as("mailer").get("/event?stream=order-1&version=0", 200, "name=done", "!name=parked", "!no such customer")
}

func TestEvent_AsksOnlyTheGroupsThatSelectIt(t *testing.T) {
	s := newSite(t, "")
	selecting := [][]any{
		{}, {"EVENTS", "Paid,Placed"}, {"TAG", "gift"}, {"PREFIX", "cart-", "PREFIX", "order-"},
		{"EVENTS", "Paid", "OR", "EVENTS", "Placed", "TAG", "gift"},
	}
	others := [][]any{
		{"EVENTS", "Paid,Sent"}, {"TAG", "gift", "TAG", "late"}, {"PREFIX", "cart-", "PREFIX", "user-"},
		{"PREFIX", "cart-", "TAG", "gift"}, {"EVENTS", "Paid", "OR", "EVENTS", "Placed", "TAG", "late"},
	}
	for i, filter := range slices.Concat(selecting, others) {
		s.do(append([]any{"EGROUP", "CREATE", i, "FROM", "0"}, filter...)...)
	}
	id := s.append(client.NewEvent{Stream: "order-1", Name: "Placed", Tags: []string{"gift"}})
	if got := found(s.get("/event?id="+id, 200), `group\?name=(\d+)"><bdi`); strings.Join(got, "") != "01234" {
		t.Errorf("the page lists the groups %v", got)
	}
	defer func(was time.Duration) { turnTime = was }(turnTime)
	turnTime = 0
	s.get("/event?id="+id, 200, fmt.Sprintf("leaves out %d groups", len(selecting)))
}

func TestEvent_CanBeDownloaded(t *testing.T) {
	s := newSite(t, "app # read=order-*")
	e := client.NewEvent{Stream: "a", Name: "E", Payload: bytes.Repeat([]byte("<p>\xff"), 1<<18), Metadata: []byte(`{}`)}
	id := s.append(e)
	links := found(s.get("/event?id="+id, 200), `href="(download[^"]*)"`)
	for i, name := range []string{"payload.bin", "metadata.json"} {
		answer := s.open(links[i], "text/html")
		got, err := io.ReadAll(answer.Body)
		check(t, err)
		isFile := answer.Header.Get("Content-Disposition") == fmt.Sprintf(`attachment; filename="%s-%s"`, id, name)
		if !bytes.Equal(got, [][]byte{e.Payload, e.Metadata}[i]) || !isFile {
			t.Errorf("%s: got %d bytes with %v", name, len(got), answer.Header)
		}
		s.as("app").get(links[i], 403)
		s.as("").get(links[i], 401)
	}
}

func TestEventName_BreaksOnlyBetweenWords(t *testing.T) {
	const want = `<bdi dir="ltr">Shop.<wbr>Cart<wbr>Filled_<wbr>v2&lt;<mark>\u202e</mark>A</bdi>`
	if got := eventName("Shop.CartFilled_v2<\u202eA"); got != want {
		t.Errorf("got %s", got)
	}
}
