package session

import (
	"slices"
	"strings"
	"testing"

	"sierradb/commands"
	"sierradb/commands/internal/sessiontest"
	"sierradb/core/access"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/status"
)

func guarded(t *testing.T, set *commands.Set, p access.Policy) *harness {
	return newHarness(t, set, sessiontest.NewStore(), sessiontest.WithPolicy(p))
}

func (h *harness) setPolicy(p access.Policy) {
	h.s.o.Policy.Set(p)
	h.Step(actor.Event{Kind: status.PolicyChanged})
	h.Settle()
}

// TestRights_Examples runs all examples without a login, and as users without the right or without the stream.
func TestRights_Examples(t *testing.T) {
	policy := sessiontest.UsersOf(t, "none #\nother # read=other write=other\nall # read=* write=* admin=yes")
	for _, m := range commands.Builtin().All() {
		for _, line := range m.Spec.Examples {
			for _, user := range []string{"", "none", "other", "all"} {
				h := guarded(t, commands.Builtin(), policy)
				h.Do("AUTH", user, "pw")
				h.Input(line + "\r\n")
				want := m.Spec.Flags&(commands.Read|commands.Write) != 0 || line == "CLIENT LIST" || strings.HasPrefix(line,
					"CLIENT KILL") ||
					m.Spec.Name == "SLOWLOG"
				code := "-NOPERM"
				if user == "" {
					code, want = "-NOAUTH", !strings.Contains("AUTH QUIT RESET", m.Spec.Name)
				}
				// Only the store knows the prefix of a group, and the stream of an event id.
				if user == "other" && (m.Spec.Group == "group" || m.Spec.Name == "EGET") {
					h.Settle()
					h.Store.Started = nil
				}
				got := strings.HasPrefix(string(h.Out), code)
				if got != (want && user != "all") || got && len(h.Store.Started) > 0 {
					t.Errorf("%s as %q: %q, and the store got %q", line, user, h.Out, h.Store.Started)
				}
			}
		}
	}
}

func TestRights_Condition(t *testing.T) {
	h := guarded(t, commands.Builtin(), sessiontest.UsersOf(t, "default read={a}* write=*\nblind # write=*"))
	const refused = "-NOPERM UNLESS needs the right to read"
	h.WantBegin("ETAPPEND UNLESS UNCHECKED TAG t {a} {a}s Made", refused)
	h.WantBegin("ETAPPEND UNLESS UNCHECKED PREFIX {a} PREFIX {b} TAG t {a} {a}s Made", refused)
	h.WantBegin("ETAPPEND UNLESS PREFIX {a} TAG t {a} {a}s Made TAG t", "*10")
	h.WantBegin("AUTH blind pw", "+OK")
	h.WantBegin("ETAPPEND UNLESS PREFIX {a} TAG t {a} {a}s Made TAG t", refused)
	h.WantBegin("ETAPPEND {a} {a}s Made TAG t", "*10")
	if len(h.Store.Started) != 2 {
		t.Errorf("the store got %q", h.Store.Started)
	}
}

// A right for one stream covers no prefix, not even one with the same text, since other streams may begin with that.
func TestRights_StreamIsNoPrefix(t *testing.T) {
	const ofPrefix, ofStream = true, false
	for line, namesPrefix := range map[string]bool{
		"EKEEP PREFIX {a}1":                                        ofPrefix,
		"EKEEP PREFIX {a}1 MAXLEN 1":                               ofPrefix,
		"EKEEP PREFIX {a}1 MAXAGE 1000 STRICT":                     ofPrefix,
		"EKEEP PREFIX {a}1 MAXLEN 1 DRYRUN":                        ofPrefix,
		"ESTREAMS PREFIX {a}1":                                     ofPrefix,
		"EPSCAN {a} + - PREFIX {a}1":                               ofPrefix,
		"EPREAD * FROM 0 PREFIX {a}1":                              ofPrefix,
		"EPSUB * PREFIX {a}1":                                      ofPrefix,
		"ETAPPEND UNLESS PREFIX {a}1 TAG t {a} {a}1 Created TAG t": ofPrefix,
		"EKEEP STREAM {a}1":                                        ofStream,
		"EKEEP STREAM {a}1 MAXLEN 1":                               ofStream,
		"EKEEP STREAM {a}1 MAXLEN 1 DRYRUN":                        ofStream,
		"ETRIM {a}1 MAXLEN 0":                                      ofStream,
		"ESCAN {a}1 - +":                                           ofStream,
		"EREAD {a}1 FROM 0":                                        ofStream,
		"ESUB {a}1":                                                ofStream,
	} {
		// The user of each right has all other rights without limit, so that those can't hide a wrong check.
		isRefused := func(pattern string) (refused bool) {
			for _, rights := range []string{"read=" + pattern + " delete=*", "read=* delete=" + pattern} {
				h := guarded(t, commands.Builtin(), sessiontest.UsersOf(t, "default write=* "+rights))
				h.Do("HELLO", "3")
				reply := h.Do(strings.Fields(line)...)
				if strings.HasPrefix(reply, "-SYNTAX") {
					t.Fatalf("%s: %q", line, reply)
				}
				refused = refused || strings.HasPrefix(reply, "-NOPERM")
			}
			return refused
		}
		for pattern, want := range map[string]bool{"{a}1*": false, "{a}1": namesPrefix, "{a}": true, "{a}10*": true} {
			if isRefused(pattern) != want {
				t.Errorf("%s with a right for %s should be refused: %t", line, pattern, want)
			}
		}
	}
}

func TestRights_DryRunNamesOnlyListedGroups(t *testing.T) {
	f := func(rights string, isNamed bool) {
		t.Helper()
		h := guarded(t, commands.Builtin(), sessiontest.UsersOf(t, "default delete=* "+rights))
		got := h.Do("EKEEP", "PREFIX", "ab", "MAXAGE", "1000", "DRYRUN")
		if !strings.Contains(got, "missed_by") || strings.Contains(got, "expire") != isNamed {
			t.Errorf("with %s, the reply is %q", rights, got)
		}
	}
	f("read=a* groups=expire", true)
	f("read=a* groups=other", false)
	f("read=ab* groups=expire", false)
}

func TestRights_ReaderTakesNoJobs(t *testing.T) {
	f := func(rights string, format event.StoreFormat, mayWork bool) {
		t.Helper()
		for line, works := range map[string]bool{
			"EGREAD billing me": true, "EGROUP CREATE billing FROM 0": true, "EGROUP REPLAY billing": true,
			"EGROUP STATE billing": false, "EGROUP LIST": false,
		} {
			store := sessiontest.NewStore()
			store.StoreFormat = format
			h := newHarness(t, commands.Builtin(), store, sessiontest.WithPolicy(sessiontest.UsersOf(t, "default "+rights)))
			got := h.Do(strings.Fields(line)...)
			if isRefused := strings.HasPrefix(got, "-NOPERM"); isRefused != (works && !mayWork) ||
				isRefused != (len(store.Started) == 0) {
				t.Errorf("with %s in format %d, %s gets %q", rights, format, line, got)
			}
		}
	}
	f("read=*", event.Format8, false)
	f("read=* admin=no rate=100", event.Format8, false)
	f("read=*", event.Format7, true)
	for _, right := range []string{"groups=billing", "write=a", "delete=a", "admin=yes"} {
		f("read=* "+right, event.Format8, true)
	}
}

func TestLogin(t *testing.T) {
	h := guarded(t, commands.Builtin(), sessiontest.UsersOf(t, "default # read=a"))
	h.WantBegin("NOSUCH", "-NOAUTH")
	h.WantBegin("HELLO 3 AUTH default wrong", "-WRONGPASS")
	h.WantBegin("AUTH pw", "+OK")
	h.WantBegin("AUTH wrong", "-WRONGPASS")
	h.WantBegin("ESUB b", "-NOPERM")
	h.WantBegin("ESVER a", "$-1") // neither HELLO nor AUTH nor ESUB has changed the connection
	h.WantBegin("ECHO "+strings.Repeat("x", 17<<10), "$17408")
	h.WantBegin("RESET", "+RESET")
	h.WantBegin("ESVER a", "-NOAUTH")
	h.setPolicy(sessiontest.UsersOf(t, "other #"))
	if !h.Closed {
		t.Error("RESET lets a connection outlive its user")
	}
}

func TestLogin_KillFindsEarlierUser(t *testing.T) {
	h := guarded(t, commands.Builtin(), sessiontest.UsersOf(t, "app # read=a\nlow #"))
	h.Input(sessiontest.Lines("HELLO 3 AUTH app pw\nESUB a\nAUTH low pw"))
	if filter := (status.ClientFilter{User: "app"}); !filter.Matches(h.s.describe()) {
		t.Error("the subscription of app hides behind another login")
	}
}

func TestRights_PositionWithoutEvents(t *testing.T) {
	h := guarded(t, commands.Builtin(), sessiontest.UsersOf(t, "default read=a"))
	h.WantBegin("EPREAD * FROM LATEST COUNT 0", "*6")
	h.WantBegin("EPREAD * FROM LATEST COUNT 1", "-NOPERM")
	h.WantBegin("EREAD b FROM LATEST COUNT 0", "-NOPERM")
}

func TestLogin_LimitsBefore(t *testing.T) {
	for _, input := range []string{"*11\r\n", "*2\r\n$4\r\nAUTH\r\n$16385\r\n", strings.Repeat("x", 17<<10)} {
		h := guarded(t, commands.Builtin(), sessiontest.UsersOf(t, "app #"))
		h.Input(input)
		if !h.Closed || !strings.HasPrefix(string(h.Out), "-NOAUTH") {
			t.Errorf("%.30q: %q, closed: %t", input, h.Out, h.Closed)
		}
	}
}

func TestLogin_Revoked(t *testing.T) {
	h := guarded(t, commands.Builtin(), sessiontest.UsersOf(t, "app # read=a write=a"))
	h.Do("HELLO", "3", "AUTH", "app", "pw")
	h.Do("ESUB", "a")
	h.Input(sessiontest.Lines("EREAD a FROM 0 BLOCK 0\nEAPPEND a Late"))
	h.setPolicy(sessiontest.UsersOf(t, "app # read=* write=a\nnew #"))
	if h.Closed || len(h.Out) > 0 {
		t.Fatalf("more rights end something: %q", h.Out)
	}
	h.setPolicy(sessiontest.UsersOf(t, "app # write=a"))
	if strings.Count(string(h.Out), errRevoked.Error()) != 3 || !h.Closed || len(h.Store.Streams) > 0 {
		t.Errorf("the subscription, the read and the append behind it end with %q, closed: %t", h.Out, h.Closed)
	}
}

func TestPolicy_Undecided(t *testing.T) {
	for want, p := range map[string]access.Policy{
		"*12": {}, "-UNAVAILABLE": {Unavailable: event.ErrUnavailable},
		"-DENIED": {Denied: commands.Errorf(commands.Denied, "no users")},
	} {
		h := guarded(t, commands.Builtin(), access.Policy{Users: access.Everybody, Undecided: true})
		h.WantBegin("ECLUSTER", "*")
		early := h.Do("EAPPEND", "a", "Early")
		p.Users = access.Everybody
		h.setPolicy(p)
		if early != "" || !strings.HasPrefix(string(h.Out), want) {
			t.Errorf("an append gets %q and then %q, want %s", early, h.Out, want)
		}
	}
}

// TestRights_RequestsOfModules makes requests through a module whose Spec asks for no right.
func TestRights_RequestsOfModules(t *testing.T) {
	group := func(op event.GroupOp, name string) *event.Query {
		g := &event.GroupRequest{Op: op, Group: event.Group{Name: name}, Consumer: "w"}
		return &event.Query{Selection: event.Selection{Kind: event.UseGroup, Limit: 1}, Group: g,
			Sink: sessiontest.Discard{}}
	}
	var q *event.Query
	set := commands.Builtin()
	set.Add(sessiontest.Scripted("ASK", 0, func(c *commands.Call) { c.Query(q) }, func(c *commands.Call) {
		if !c.Failed(q.Err) {
			c.BulkString(c.User().Name)
		}
	}))
	// All groups of the fake store have the prefix order-.
	h := guarded(t, set, sessiontest.UsersOf(t, "app # read=order-* groups=orders\nother # read=other groups=*"))
	h.WantBegin("AUTH app pw", "+OK")
	f := func(query *event.Query, want string) {
		t.Helper()
		q = query
		h.WantBegin("ASK", want)
	}
	f(group(event.ReadGroup, "orders"), "$3\r\napp")
	f(group(event.ReadGroup, "audit"), `-NOPERM user app may not use group "audit"`)
	f(group(event.DropGroup, "orders"), "-NOPERM user app may not drop a group")
	f(&event.Query{Selection: event.Selection{Kind: event.ListClients}, Status: new(status.ClientsRequest)},
		"-NOPERM user app may not list or close")
	f(&event.Query{Selection: event.Selection{Kind: event.UseFailures}, Status: new(status.FailuresRequest)},
		"-NOPERM user app may not see or report the failures of other users")
	f(&event.Query{Selection: event.Selection{Kind: event.AcceptLoss}, Status: new(status.Survey)},
		"-NOPERM user app may not change the cluster")

	stricter := group(event.ReadGroup, "orders")
	stricter.Group.Refusal = func(string) error { return commands.Errorf(commands.NoPerm, "not today") }
	f(stricter, "-NOPERM not today")

	h.WantBegin("AUTH other pw", "+OK")
	f(group(event.ReadGroup, "orders"), `-NOPERM user other may not read all streams of group "orders"`)
	laxer := group(event.ReadGroup, "orders")
	laxer.Group.Refusal = func(string) error { return nil }
	f(laxer, "-NOPERM user other may not read")
}

// TestRights_ListOfGroupsBeforeLogin: the request still holds the answer that an earlier user of the connection got.
func TestRights_ListOfGroupsBeforeLogin(t *testing.T) {
	list := &event.GroupRequest{Op: event.ListGroups, Groups: []*event.Group{{Name: "billing"}}}
	m := sessiontest.Scripted("X", 0, func(c *commands.Call) {
		c.Query(&event.Query{Selection: event.Selection{Kind: event.UseGroup}, Group: list})
	}, (*commands.Call).OK)
	m.Spec.Right = commands.NeedsNothing
	set := commands.Builtin()
	set.Add(m)
	guarded(t, set, sessiontest.UsersOf(t, "reader # read=*")).WantBegin("X", "-NOAUTH")
}

func TestRights_Inspect(t *testing.T) {
	// All groups of the fake store have the prefix order-.
	h := guarded(t, commands.Builtin(), sessiontest.UsersOf(t,
		"default read=order-* inspect=bill*\nblind # read=other inspect=*"))
	const receipt = "RAAAAAABAAAAAAAAAAAAAAAAAAAAAAAB"
	for _, line := range []string{
		"EGREAD billing w", "EGROUP CREATE billing PREFIX order-", "EGROUP UPDATE billing TRIES 1", "EGROUP REPLAY billing",
		"EGROUP DISCARD billing ALL", "EGACK billing " + receipt, "EGFAIL billing " + receipt,
		"EGEXTEND billing " + receipt, "EGRELEASE billing " + receipt, "EGROUP RETRY billing ALL",
	} {
		h.WantBegin(line, `-NOPERM user default may only inspect group "billing"`)
	}
	h.WantBegin("EGROUP STATE audit", `-NOPERM user default may not use group "audit"`)
	if len(h.Store.Started) > 0 {
		t.Errorf("the store got %q", h.Store.Started)
	}
	h.WantBegin("EGROUP PARKED billing", "*")
	h.WantBegin("EGROUP PENDING billing", "*")
	h.WantBegin("EGROUP CONSUMERS billing", "*")
	h.WantBegin("AUTH blind pw", "+OK")
	h.WantBegin("EGROUP PARKED billing", "-NOPERM user blind may not read all streams")
}

func TestRights_Readers(t *testing.T) {
	// The Spec of this module asks for no right, so only the check of the request can refuse it.
	set := commands.Builtin()
	var q *event.Query
	set.Add(sessiontest.Scripted("ASK", 0, func(c *commands.Call) { c.Query(q) }, func(c *commands.Call) {
		if !c.Failed(q.Err) {
			c.OK()
		}
	}))
	for rights, seesReaders := range map[string]bool{
		"admin=yes": true, "read=* inspect=*": true, "read=* groups=*": true, "read=* groups=a inspect=*": true,
		"read=*": true, "": false, "inspect=*": false, "read=a* inspect=*": false, "read=* inspect=a*": false,
		"read=* groups=a*": false, `read=* inspect="\*"`: false, "write=* delete=*": false,
	} {
		h := guarded(t, set, sessiontest.UsersOf(t, "default "+rights))
		f := func(line string, isAllowed bool, needs string) {
			t.Helper()
			got := h.Do(strings.Fields(line)...)
			isRefused := strings.HasPrefix(got, "-NOPERM") && strings.HasSuffix(got, "which needs "+needs+"\r\n")
			if isAllowed && got[0] == '-' || !isAllowed && !isRefused {
				t.Errorf("with %q, %s gets %q", rights, line, got)
			}
		}
		request := &status.ClientsRequest{AllNodes: true}
		q = &event.Query{Selection: event.Selection{Kind: event.ListClients}, Status: request}
		for _, line := range []string{"ECLUSTER READERS", "ASK"} {
			f(line, seesReaders, "admin=yes or both read=* and inspect=*")
		}
		request = &status.ClientsRequest{AllNodes: true, Kill: &status.ClientFilter{User: "app"}}
		q = &event.Query{Selection: event.Selection{Kind: event.KillClients}, Status: request}
		for _, line := range []string{"CLIENT LIST", "CLIENT CONSUMERS", "ECLUSTER CLIENTS", "ASK"} {
			f(line, rights == "admin=yes", "admin=yes")
		}
	}
}

func TestRights_NamesThePatternForSnapshots(t *testing.T) {
	f := func(own, stream, want string) {
		t.Helper()
		ask := func(patterns, line string) string {
			h := guarded(t, commands.Builtin(), sessiontest.UsersOf(t,
				"u # read="+patterns+" write="+patterns+" delete="+patterns))
			h.Do("AUTH", "u", "pw")
			return h.Do(strings.Fields(line)...)
		}
		for _, line := range []string{"ESVER " + stream, "EAPPEND " + stream + " Snapshot", "ETRIM " + stream + " MAXLEN 0"} {
			refusal := ask(own, line)
			_, got, _ := strings.Cut(strings.TrimSpace(refusal), "add the pattern ")
			if !strings.HasPrefix(refusal, "-NOPERM") || got != want {
				t.Errorf("%s with %s: %q, want the pattern %q", line, own, refusal, want)
			} else if want != "" && !strings.HasPrefix(line, "ETRIM") && strings.HasPrefix(ask(own+","+got, line), "-NOPERM") {
				t.Errorf("%s is refused with the pattern %s, too", line, got)
			}
		}
	}
	f("order-*,account-*", "snapshot-{account-1}", "snapshot-{account-*")
	f("account-1", "snapshot-{account-1}", "snapshot-{account-1}")
	f("{acme}*", "snapshot-{acme}order-1", "snapshot-{acme}*")
	f("order-*", "snapshot-order-{7}", "snapshot-order-*")
	f("account-1", "snapshot-{account-12}", "")
	f("account-*", "snapshot-{order-1}", "")
	f("account-*", "order-1", "")
}

// deletionHooks collects the users that the log names for deletions.
type deletionHooks struct {
	actor.NoHooks
	users []string
}

func (h *deletionHooks) Observe(observed any) {
	if deletion, ok := observed.(*fact.DeletionRecorded); ok {
		h.users = append(h.users, deletion.User)
	}
}

func TestRights_LogNamesTheSenderOfADeletion(t *testing.T) {
	h := guarded(t, commands.Builtin(), sessiontest.UsersOf(t, "ada # write=* delete=*\nbob # read=*"))
	hooks := new(deletionHooks)
	h.Env.Hooks = hooks
	h.WantBegin("AUTH ada pw", "+OK")
	h.Do("EAPPEND", "orders", "Made")
	h.Input(sessiontest.Lines("ETRIM orders MAXLEN 0\nAUTH bob pw"))
	h.Settle()
	if !slices.Equal(hooks.users, []string{"ada"}) {
		t.Errorf("the log names %q, want ada", hooks.users)
	}
}
