package commands

import (
	"strings"
	"testing"

	"sierradb/core/access"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
)

// usersOf makes users whose password is pw.
func usersOf(t testing.TB, text string) access.Policy {
	t.Helper()
	users, err := access.Parse(strings.ReplaceAll(text, "#", access.HashOf("pw").String()) + "\n")
	if err != nil {
		t.Fatal(err)
	}
	return access.Policy{Users: users}
}

func guarded(t *testing.T, set *Set, p access.Policy) *harness {
	o := Options{Policy: new(access.Current)}
	o.Policy.Set(p)
	return newHarness(t, set, newFakeStore(), o)
}

func (h *harness) setPolicy(p access.Policy) {
	h.s.o.Policy.Set(p)
	h.step(actor.Event{Kind: status.PolicyChanged})
	h.settle()
}

// wantBegin sends a command, and demands how its reply begins.
func (h *harness) wantBegin(line, want string) {
	h.t.Helper()
	if got := h.do(strings.Fields(line)...); !strings.HasPrefix(got, want) {
		h.t.Errorf("%.50s: %q, want %q", line, got, want)
	}
}

// TestRights_Examples runs all examples without a login, and as users without the right or without the stream.
func TestRights_Examples(t *testing.T) {
	policy := usersOf(t, "none #\nother # read=other write=other\nall # read=* write=* admin=yes")
	for _, m := range Builtin().All() {
		for _, line := range m.Spec.Examples {
			for _, user := range []string{"", "none", "other", "all"} {
				h := guarded(t, Builtin(), policy)
				h.do("AUTH", user, "pw")
				h.input(line + "\r\n")
				want := m.Spec.Flags&(Read|Write) != 0 || line == "CLIENT LIST" || strings.HasPrefix(line, "CLIENT KILL") ||
					m.Spec.Name == "SLOWLOG"
				code := "-NOPERM"
				if user == "" {
					code, want = "-NOAUTH", !strings.Contains("AUTH QUIT RESET", m.Spec.Name)
				}
				// Only the store knows the prefix of a group, and the stream of an event id.
				if user == "other" && (m.Spec.Group == "group" || m.Spec.Name == "EGET") {
					h.settle()
					h.store.started = nil
				}
				got := strings.HasPrefix(string(h.out), code)
				if got != (want && user != "all") || got && len(h.store.started) > 0 {
					t.Errorf("%s as %q: %q, and the store got %q", line, user, h.out, h.store.started)
				}
			}
		}
	}
}

func TestRights_Condition(t *testing.T) {
	h := guarded(t, Builtin(), usersOf(t, "default read={a}* write=*\nblind # write=*"))
	const refused = "-NOPERM UNLESS needs the right to read"
	h.wantBegin("ETAPPEND UNLESS TAG t {a} {a}s Made", refused)
	h.wantBegin("ETAPPEND UNLESS PREFIX {a} PREFIX {b} TAG t {a} {a}s Made", refused)
	h.wantBegin("ETAPPEND UNLESS PREFIX {a} TAG t {a} {a}s Made", "*10")
	h.wantBegin("AUTH blind pw", "+OK")
	h.wantBegin("ETAPPEND UNLESS PREFIX {a} TAG t {a} {a}s Made", refused)
	h.wantBegin("ETAPPEND {a} {a}s Made TAG t", "*10")
	if len(h.store.started) != 2 {
		t.Errorf("the store got %q", h.store.started)
	}
}

// A right for one stream covers no prefix, not even one with the same text, since other streams may begin with that.
func TestRights_StreamIsNoPrefix(t *testing.T) {
	const ofPrefix, ofStream = true, false
	for line, namesPrefix := range map[string]bool{
		"EKEEP PREFIX {a}1":                                  ofPrefix,
		"EKEEP PREFIX {a}1 MAXLEN 1":                         ofPrefix,
		"EKEEP PREFIX {a}1 MAXAGE 1000 STRICT":               ofPrefix,
		"EKEEP PREFIX {a}1 MAXLEN 1 DRYRUN":                  ofPrefix,
		"ESTREAMS PREFIX {a}1":                               ofPrefix,
		"EPSCAN {a} + - PREFIX {a}1":                         ofPrefix,
		"EPREAD * FROM 0 PREFIX {a}1":                        ofPrefix,
		"EPSUB * PREFIX {a}1":                                ofPrefix,
		"ETAPPEND UNLESS PREFIX {a}1 TAG t {a} {a}1 Created": ofPrefix,
		"EKEEP STREAM {a}1":                                  ofStream,
		"EKEEP STREAM {a}1 MAXLEN 1":                         ofStream,
		"EKEEP STREAM {a}1 MAXLEN 1 DRYRUN":                  ofStream,
		"ETRIM {a}1 MAXLEN 0":                                ofStream,
		"ESCAN {a}1 - +":                                     ofStream,
		"EREAD {a}1 FROM 0":                                  ofStream,
		"ESUB {a}1":                                          ofStream,
	} {
		// The user of each right has all other rights without limit, so that those can't hide a wrong check.
		isRefused := func(pattern string) (refused bool) {
			for _, rights := range []string{"read=" + pattern + " delete=*", "read=* delete=" + pattern} {
				h := guarded(t, Builtin(), usersOf(t, "default write=* "+rights))
				h.do("HELLO", "3")
				reply := h.do(strings.Fields(line)...)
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

func TestRights_ModuleThatNamesNone(t *testing.T) {
	set, m := Builtin(), XLast
	m.Spec.Right = Spec{}.Right
	set.Add(m)
	h := guarded(t, set, usersOf(t, "default read=* write=*\nadmin # read=a admin=yes"))
	h.wantBegin("XLAST a", "-NOPERM user default may not run XLAST, which needs admin=yes")
	h.wantBegin("AUTH admin pw", "+OK")
	h.wantBegin("XLAST a", "$-1")
	h.wantBegin("XLAST b", "-NOPERM user admin may not read b, but has read=a")
	h.wantBegin("EKEEP STREAM a MAXLEN 1 DRYRUN", "*16")
	h.wantBegin("EKEEP PREFIX a MAXLEN 1 DRYRUN", "-NOPERM user admin may not read")
}

func TestRights_DryRunNamesOnlyListedGroups(t *testing.T) {
	f := func(rights string, isNamed bool) {
		t.Helper()
		h := guarded(t, Builtin(), usersOf(t, "default delete=* "+rights))
		got := h.do("EKEEP", "PREFIX", "ab", "MAXAGE", "1000", "DRYRUN")
		if !strings.Contains(got, "missed_by") || strings.Contains(got, "expire") != isNamed {
			t.Errorf("with %s, the reply is %q", rights, got)
		}
	}
	f("read=a* groups=expire", true)
	f("read=a* groups=other", false)
	f("read=ab* groups=expire", false)
}

func TestLogin(t *testing.T) {
	h := guarded(t, Builtin(), usersOf(t, "default # read=a"))
	h.wantBegin("NOSUCH", "-NOAUTH")
	h.wantBegin("HELLO 3 AUTH default wrong", "-WRONGPASS")
	h.wantBegin("AUTH pw", "+OK")
	h.wantBegin("AUTH wrong", "-WRONGPASS")
	h.wantBegin("ESUB b", "-NOPERM")
	h.wantBegin("ESVER a", "$-1") // neither HELLO nor AUTH nor ESUB has changed the connection
	h.wantBegin("ECHO "+strings.Repeat("x", 17<<10), "$17408")
	h.wantBegin("RESET", "+RESET")
	h.wantBegin("ESVER a", "-NOAUTH")
	h.setPolicy(usersOf(t, "other #"))
	if !h.closed {
		t.Error("RESET lets a connection outlive its user")
	}
}

func TestLogin_KillFindsEarlierUser(t *testing.T) {
	h := guarded(t, Builtin(), usersOf(t, "app # read=a\nlow #"))
	h.input(lines("HELLO 3 AUTH app pw\nESUB a\nAUTH low pw"))
	if filter := (status.ClientFilter{User: "app"}); !filter.Matches(h.s.describe()) {
		t.Error("the subscription of app hides behind another login")
	}
}

func TestRights_PositionWithoutEvents(t *testing.T) {
	h := guarded(t, Builtin(), usersOf(t, "default read=a"))
	h.wantBegin("EPREAD * FROM LATEST COUNT 0", "*6")
	h.wantBegin("EPREAD * FROM LATEST COUNT 1", "-NOPERM")
	h.wantBegin("EREAD b FROM LATEST COUNT 0", "-NOPERM")
}

func TestLogin_LimitsBefore(t *testing.T) {
	for _, input := range []string{"*11\r\n", "*2\r\n$4\r\nAUTH\r\n$16385\r\n", strings.Repeat("x", 17<<10)} {
		h := guarded(t, Builtin(), usersOf(t, "app #"))
		h.input(input)
		if !h.closed || !strings.HasPrefix(string(h.out), "-NOAUTH") {
			t.Errorf("%.30q: %q, closed: %t", input, h.out, h.closed)
		}
	}
}

func TestLogin_Revoked(t *testing.T) {
	h := guarded(t, Builtin(), usersOf(t, "app # read=a write=a"))
	h.do("HELLO", "3", "AUTH", "app", "pw")
	h.do("ESUB", "a")
	h.input(lines("EREAD a FROM 0 BLOCK 0\nEAPPEND a Late"))
	h.setPolicy(usersOf(t, "app # read=* write=a\nnew #"))
	if h.closed || len(h.out) > 0 {
		t.Fatalf("more rights end something: %q", h.out)
	}
	h.setPolicy(usersOf(t, "app # write=a"))
	if strings.Count(string(h.out), errRevoked.Error()) != 3 || !h.closed || len(h.store.streams) > 0 {
		t.Errorf("the subscription, the read and the append behind it end with %q, closed: %t", h.out, h.closed)
	}
}

func TestPolicy_Undecided(t *testing.T) {
	for want, p := range map[string]access.Policy{
		"*12": {}, "-UNAVAILABLE": {Unavailable: event.ErrUnavailable}, "-DENIED": {Denied: Errorf(Denied, "no users")},
	} {
		h := guarded(t, Builtin(), access.Policy{Users: access.Everybody, Undecided: true})
		h.wantBegin("ECLUSTER", "*")
		early := h.do("EAPPEND", "a", "Early")
		p.Users = access.Everybody
		h.setPolicy(p)
		if early != "" || !strings.HasPrefix(string(h.out), want) {
			t.Errorf("an append gets %q and then %q, want %s", early, h.out, want)
		}
	}
}

// TestRights_RequestsOfModules makes requests through a module whose Spec asks for no right.
func TestRights_RequestsOfModules(t *testing.T) {
	group := func(op event.GroupOp, name string) *event.Query {
		g := &event.GroupRequest{Op: op, Group: event.Group{Name: name}, Consumer: "w"}
		return &event.Query{Selection: event.Selection{Kind: event.UseGroup, Limit: 1}, Group: g, Sink: discard{}}
	}
	var q *event.Query
	set := Builtin()
	set.Add(scripted("ASK", 0, func(c *Call) { c.Query(q) }, func(c *Call) {
		if !c.Failed(q.Err) {
			c.BulkString(c.User().Name)
		}
	}))
	// All groups of the fake store have the prefix order-.
	h := guarded(t, set, usersOf(t, "app # read=order-* groups=orders\nother # read=other"))
	h.wantBegin("AUTH app pw", "+OK")
	f := func(query *event.Query, want string) {
		t.Helper()
		q = query
		h.wantBegin("ASK", want)
	}
	f(group(event.ReadGroup, "orders"), "$3\r\napp")
	f(group(event.ReadGroup, "audit"), `-NOPERM user app may not use group "audit"`)
	f(group(event.DropGroup, "orders"), "-NOPERM user app may not drop a group")
	f(&event.Query{Selection: event.Selection{Kind: event.ListClients}, Status: new(status.ClientsRequest)},
		"-NOPERM user app may not list or close")
	f(&event.Query{Selection: event.Selection{Kind: event.AcceptLoss}, Status: new(status.Survey)},
		"-NOPERM user app may not change the cluster")

	stricter := group(event.ReadGroup, "orders")
	stricter.Group.Refusal = func(string) error { return Errorf(NoPerm, "not today") }
	f(stricter, "-NOPERM not today")

	h.wantBegin("AUTH other pw", "+OK")
	f(group(event.ReadGroup, "orders"), `-NOPERM user other may not read all streams of group "orders"`)
	laxer := group(event.ReadGroup, "orders")
	laxer.Group.Refusal = func(string) error { return nil }
	f(laxer, "-NOPERM user other may not read")
}

// TestRights_ListOfGroupsBeforeLogin: the request still holds the answer that an earlier user of the connection got.
func TestRights_ListOfGroupsBeforeLogin(t *testing.T) {
	list := &event.GroupRequest{Op: event.ListGroups, Groups: []*event.Group{{Name: "billing"}}}
	m := scripted("X", 0, func(c *Call) {
		c.Query(&event.Query{Selection: event.Selection{Kind: event.UseGroup}, Group: list})
	}, (*Call).OK)
	m.Spec.Right = NeedsNothing
	set := Builtin()
	set.Add(m)
	guarded(t, set, usersOf(t, "reader # read=*")).wantBegin("X", "-NOAUTH")
}

func TestRights_Inspect(t *testing.T) {
	// All groups of the fake store have the prefix order-.
	h := guarded(t, Builtin(), usersOf(t, "default read=order-* inspect=bill*\nblind # read=other inspect=*"))
	const receipt = "RAAAAAABAAAAAAAAAAAAAAAAAAAAAAAB"
	for _, line := range []string{
		"EGREAD billing w", "EGROUP CREATE billing PREFIX order-", "EGROUP UPDATE billing TRIES 1", "EGROUP REPLAY billing",
		"EGROUP DISCARD billing ALL", "EGACK billing " + receipt, "EGFAIL billing " + receipt,
		"EGEXTEND billing " + receipt, "EGRELEASE billing " + receipt, "EGROUP RETRY billing ALL",
	} {
		h.wantBegin(line, `-NOPERM user default may only inspect group "billing"`)
	}
	h.wantBegin("EGROUP STATE audit", `-NOPERM user default may not use group "audit"`)
	if len(h.store.started) > 0 {
		t.Errorf("the store got %q", h.store.started)
	}
	h.wantBegin("EGROUP PARKED billing", "*")
	h.wantBegin("EGROUP PENDING billing", "*")
	h.wantBegin("EGROUP CONSUMERS billing", "*")
	h.wantBegin("AUTH blind pw", "+OK")
	h.wantBegin("EGROUP PARKED billing", "-NOPERM user blind may not read all streams")
}

func TestRights_NamesThePatternForSnapshots(t *testing.T) {
	f := func(own, stream, want string) {
		t.Helper()
		ask := func(patterns, line string) string {
			h := guarded(t, Builtin(), usersOf(t, "u # read="+patterns+" write="+patterns+" delete="+patterns))
			h.do("AUTH", "u", "pw")
			return h.do(strings.Fields(line)...)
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
