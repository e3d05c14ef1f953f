package console

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/core/access"
	"sierradb/internal/health"
)

func TestConsumers_WorstFirstWithTheirEvents(t *testing.T) {
	s := newSite(t, "app # read=order-*\nblind # admin=yes")
	lacking := s.append(client.NewEvent{Stream: "order-1", Name: "<Poison>"})
	s.append(client.NewEvent{Stream: "order-1", Name: "Paid"})
	s.do("EGROUP", "CREATE", "a-quiet", "FROM", "0", "PREFIX", "secret-")
	s.do("EGROUP", "CREATE", "billing", "FROM", "0", "PREFIX", "order-")
	s.park("billing")
	read := func(name string) *client.Client {
		db, err := client.New(client.Options{Addr: "local:0", Dial: s.dial, User: "admin", Password: "secret", Name: name})
		check(t, err)
		_, err = db.Do(t.Context(), "EPREAD", "*", "FROM", "0")
		check(t, err)
		return db
	}
	defer read("sales:probe").Close()
	// The node hears of a closed connection a little later, and a busy machine can make a list incomplete.
	await := func(viewer site, path string, parts ...string) string {
		t.Helper()
		for end := time.Now().Add(2 * time.Minute); ; {
			check(t, read("<sales>").Close())
			page := viewer.get(path, 200)
			wrong := slices.IndexFunc(append(parts, "!incomplete"), func(part string) bool {
				text, not := strings.CutPrefix(part, "!")
				return strings.Contains(page, text) == not
			})
			if wrong < 0 {
				return page
			}
			if time.Now().After(end) {
				t.Fatalf("%s: want a complete list with %q in\n%s", path, parts, page)
			}
		}
	}
	page := await(s, "consumers", "keeps reconnecting", "2 events", "It lacks the transaction", "First parked",
		"own log", "#transaction", "&lt;Poison&gt;",
		"version=0", "!sales:probe", "not connected")
	got := found(page, `<th scope="row">(?:<b>|<a [^>]*>)<bdi dir="ltr">([^<]*)`)
	if want := []string{"<sales>", "billing", "a-quiet"}; !slices.Equal(got, want) {
		t.Errorf("the consumers are %q, want %q", got, want)
	}
	await(s, "/", "&lt;sales&gt;", "1 parked", "!a-quiet", "!Nothing needs")
	for _, path := range []string{"/", "/consumers"} {
		s.as("app").get(path, 200, "billing", "admin=yes", "!sales", "!a-quiet")
		await(s.as("blind"), path, "event?id="+lacking)
		s.as("blind").get(path, 200, "!Poison", "!billing")
	}
}

func TestConsumers_AReadModelThatFailsHasItsCauseAndRemedy(t *testing.T) {
	s := newSite(t, "blind # admin=yes")
	s.append(client.NewEvent{Stream: "order-1", Name: "Placed"})
	poison := s.append(client.NewEvent{Stream: "order-1", Name: "Poison"})
	db, err := client.New(client.Options{Addr: "local:0", Dial: s.dial, User: "admin", Password: "secret", Name: "sales"})
	check(t, err)
	defer db.Close()
	report := func(words ...any) {
		_, err := db.Do(t.Context(), append([]any{"CLIENT", "REPORT"}, words...)...)
		check(t, err)
	}
	report("STUCK", poison, "KeyError at <stdin>:41")
	for _, path := range []string{"/", "/consumers"} {
		s.get(path, 200, "It fails on the transaction", "version=1", "KeyError at &lt;stdin&gt;:41", "!own log",
			"log has a ready SQL statement")
	}
	s.as("blind").get("/consumers", 200, "event?id="+poison, "KeyError", "!Poison", "!order-1")
	report("INCOMPLETE")
	s.get("/consumers", 200, "stopped with <code>INCOMPLETE", "allow deleted events", "!KeyError")
	report("OK")
	s.get("/consumers", 200, "!sales")
}

func TestConsumers_ShowReadersToWhoeverMayInspectAll(t *testing.T) {
	s := newSite(t, "oncall # read=* inspect=*\ndesk # read=order-* inspect=*\nmailer # read=* groups=mail")
	poison := s.append(client.NewEvent{Stream: "order-1", Name: "Poison"})
	db, err := client.New(client.Options{Addr: "local:0", Dial: s.dial, User: "admin", Password: "secret", Name: "sales"})
	check(t, err)
	defer db.Close()
	_, err = db.Do(t.Context(), "CLIENT", "REPORT", "STUCK", poison, "KeyError")
	check(t, err)
	for _, path := range []string{"/", "/consumers"} {
		s.as("oncall").get(path, 200, "sales", "It fails on the transaction", "KeyError", "!Nothing needs", "!a user needs")
		for _, user := range []string{"desk", "mailer"} {
			s.as(user).get(path, 200, "<code>read=*</code>", "<code>inspect=*</code>", "!sales", "!KeyError")
		}
	}
}

func TestConsumers_AGroupThatIsBehindNamesItsEvent(t *testing.T) {
	s := newSite(t, "app # read=order-*")
	for _, name := range []string{"Placed", "Paid", "Paid"} {
		s.append(client.NewEvent{Stream: "order-1", Name: name})
	}
	v := s.as("app").visit()
	for i, filter := range [][]any{
		{"EVENTS", "Paid"}, {"EVENTS", "Paid,Sent,a,,b"}, {"EVENTS", "Paid", "OR", "TAG", "gift"},
	} {
		s.do(append([]any{"EGROUP", "CREATE", i, "FROM", "0", "PREFIX", "order-"}, filter...)...)
		g := groupOf(s.do("EGROUP", "STATE", i))
		g.Behind, g.readAt = groupWaitMax, time.Now().Add(groupWaitMax)
		check(t, v.turn(t.Context(), func(ctx context.Context) error {
			g.findFirst(ctx, v)
			return nil
		}))
		if g.first == nil || g.first.Version != 1 {
			t.Errorf("with the filter %v, the group lacks %+v", filter, g.first)
		}
		list := consumerList{groups: groupStates{List: []group{g}}}
		list.rank(client.Value{})
		html, err := frame{Name: "consumers", Page: &consumersPage{Consumers: list}}.execute("content")
		check(t, err)
		if !strings.Contains(string(html), "It has no worker") {
			t.Errorf("the page does not name the cause:\n%s", html)
		}
	}
}

func TestGroup_NoButtonSeemsToPauseIt(t *testing.T) {
	s := newSite(t, "")
	s.do("EGROUP", "CREATE", "billing", "FROM", "0")
	s.get("/group?name=billing", 200, ">Freeze page</button>", "!>Pause</button>")
}

func TestConsumers_ShowPausesAndHeldStreams(t *testing.T) {
	s := newSite(t, "")
	s.do("EGROUP", "CREATE", "billing", "FROM", "0")
	s.do("EGROUP", "PAUSE", "billing")
	s.get("/", 200, "name=billing", "paused until somebody resumes it", "!Nothing needs", "!caught up")
	s.get("/groups", 200, ">paused<")
	s.do("EGROUP", "RESUME", "billing")
	s.append(client.NewEvent{Stream: "order-1", Name: "Placed"})
	s.park("billing")
	s.get("/", 200, "1 stream held", "!>paused<")
}

// visit returns one of the site's user.
func (s site) visit() *visit {
	v := &visit{users: func() *access.Users { return s.node.Policy().Users }}
	v.options = client.Options{Addr: "local:0", Name: clientName, User: s.user, Password: "secret", Connections: 1}
	v.options.Dial = v.counting(s.dial)
	s.t.Cleanup(v.disconnect)
	return v
}

// A slow node must not make a list of groups look shorter, or healthier, than it is.
func TestGroups_SayWhichStatesTheyLack(t *testing.T) {
	s := newSite(t, "")
	for i := range 6 {
		s.do("EGROUP", "CREATE", fmt.Sprint("g", i), "FROM", "0")
	}
	s.append(client.NewEvent{Stream: "order-1", Name: "Placed"})
	s.park("g5")
	v, p := s.visit(), new(groupsPage)
	for unread := 5; unread >= 0; unread-- {
		check(t, v.turn(t.Context(), func(ctx context.Context) error {
			v.events = turnEvents // the turn is spent after one group
			return p.load(ctx, v)
		}))
		page, err := frame{Name: "groups", Page: p}.execute("content")
		check(t, err)
		says := strings.Contains(string(page), fmt.Sprintf("The state of %d of 6 groups", unread))
		if len(found(string(page), `name=(g\d)`)) != 6 || says != (unread > 0) {
			t.Fatalf("with %d states to read, the page is\n%s", unread, page)
		}
	}
	if p.States.List[5].Parked != 1 {
		t.Errorf("the last group is %+v", p.States.List[5])
	}
}

func TestConsumers_NeverLookWellWithoutProof(t *testing.T) {
	for want, l := range map[string]consumerList{
		"Node 2 is silent.":              {gaps: []string{"node 2 is silent"}},
		"readers are not known: late":    {readersPart: part{Trouble: "late"}},
		"groups is not known: no leader": {groupsPart: part{Trouble: "no leader"}},
		"1 of 1 group has not been read": {groups: groupStates{List: []group{{Name: "g", IsUnread: true}}}},
	} {
		l.rank(client.Value{})
		l.noteLacks()
		overview := &overviewPage{Verdict: verdict{Verdict: health.Verdict{Grade: health.Healthy}}, Consumers: l}
		for name, p := range map[string]page{"overview": overview, "consumers": &consumersPage{Consumers: l}} {
			html, err := frame{Name: name, Page: p}.execute("content")
			check(t, err)
			got := string(html)
			if !strings.Contains(got, want) || strings.Contains(got, "Nothing needs") || strings.Contains(got, "caught up") {
				t.Errorf("%s should say %q:\n%s", name, want, got)
			}
		}
	}
}

func TestGroup_IsReadAgainWhenTimeAloneChangesIt(t *testing.T) {
	for _, c := range []struct {
		state client.GroupState
		want  bool
	}{
		{client.GroupState{}, false},
		{client.GroupState{Lag: 1, Pending: 1}, true},
		{client.GroupState{Lag: 1, Behind: groupWaitMax - time.Second}, true},
		{client.GroupState{Lag: 1, Behind: groupWaitMax}, false},
		{client.GroupState{Due: time.Second}, true},
		{client.GroupState{Lag: 1, Due: 24 * time.Hour}, false},
	} {
		if g := (group{GroupState: c.state, readAt: time.Now().Add(-time.Minute)}); g.mayHaveChanged() != c.want {
			t.Errorf("%+v may have changed in a minute: want %v", c.state, c.want)
		}
	}
}

func TestConsumers_GroupsThatHaveMissedEvents(t *testing.T) {
	var l consumerList
	// Each group is read twice.
	add := func(name string, first, second client.GroupState) *group {
		g := group{IsUnread: true}
		g.update(group{Name: name, GroupState: first})
		g.update(group{Name: name, GroupState: second})
		l.groups.List = append(l.groups.List, g)
		return &l.groups.List[len(l.groups.List)-1]
	}
	expect := func(name string, want []string, parts ...string) {
		t.Helper()
		l.rank(client.Value{})
		pages := map[string]page{"overview": &overviewPage{Consumers: l}, "consumers": &consumersPage{Consumers: l}}
		html, err := frame{Name: name, Page: pages[name]}.execute("content")
		check(t, err)
		got := string(html)
		lacks := func(part string) bool { return !strings.Contains(got, part) }
		rows := found(got, `<th scope="row"><a [^>]*><bdi dir="ltr">([^<]*)`)
		if !slices.Equal(rows, want) || slices.ContainsFunc(parts, lacks) || !lacks("Nothing needs") {
			t.Errorf("%s should have the rows %q, and %q:\n%s", name, want, parts, got)
		}
	}
	add("well", client.GroupState{}, client.GroupState{Lag: 5})
	add("earlier", client.GroupState{Missed: 99}, client.GroupState{Missed: 99})
	expect("overview", nil, "name=earlier", "(99 missed)")

	add("parks", client.GroupState{}, client.GroupState{Parked: 1})
	g := add("misses", client.GroupState{Missed: 1}, client.GroupState{Missed: 7})
	g.update(group{Name: g.Name, GroupState: g.GroupState})
	expect("overview", []string{"misses", "parks"}, "7 missed", "count grew", "(99 missed)", "outside its filter")
	expect("consumers", []string{"misses", "parks", "earlier", "well"}, "outside its filter")

	g.missedAt = g.missedAt.Add(-missesShown)
	expect("overview", []string{"parks"}, "(7 missed)")

	for i := range 10 {
		add(fmt.Sprint("g", i), client.GroupState{Missed: 1}, client.GroupState{Missed: 1})
	}
	expect("overview", []string{"parks"}, "12 groups", ">more</a>")
}

func TestConsumers_ListAReaderWithADefaultName(t *testing.T) {
	s := newSite(t, "")
	s.append(client.NewEvent{Stream: "order-1", Name: "Placed"})
	for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); { // a busy machine can make a list incomplete
		s.do("EPREAD", "*", "FROM", "0")
		if strings.Contains(s.get("consumers", 200, "<code>sierradb-</code>", "<code>:probe</code>"), ">sierradb-go<") {
			return
		}
	}
	t.Error("the page does not list sierradb-go")
}

func TestOverview_NoticesThatAGroupMissesEvents(t *testing.T) {
	s := newSite(t, "")
	s.do("EGROUP", "CREATE", "billing", "FROM", "0", "PREFIX", "order-")
	await := s.live("/")
	await("Nothing needs attention")
	for range 3 {
		s.append(client.NewEvent{Stream: "order-1", Name: "Placed"})
	}
	s.do("ETRIM", "order-1", "MAXLEN", 1)
	s.do("EGREAD", "billing", "worker", "BLOCK", 60_000)
	await("count grew")
	s.live("/")("missed)") // a new page does not know when that was
}
