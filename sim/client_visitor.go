package sim

import (
	"slices"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/plan"
	"sierradb/sim/rights"
)

// visitor is a client of the phase with users. It has one connection, which loses and delays nothing. Its replies are
// judged by who may get them; what they show of the log is the business of the other clients.
type visitor struct {
	m       *machine
	id      actor.ID
	gone    bool
	since   int               // which of m.files was in use when it connected
	logins  []rights.Login    // all that it has had according to its replies, the present one last
	waiting []*visit          // in order
	subs    map[string]*visit // by the id of their subscription
}

// visit is a command of a visitor.
type visit struct {
	words   []string
	needs   rights.Rights
	becomes rights.Login // of AUTH, HELLO and RESET
	append  *Append

	since  int          // which of the machine's files was in use when it was sent
	login  rights.Login // that it was run with; it is known with the reply
	reply  resp3.Value
	pushes int
}

func (v *visit) String() string { return strings.Join(v.words, " ") }

// code is that of its error, or "".
func (v *visit) code() string {
	if !v.reply.IsError() {
		return ""
	}
	code, _, _ := strings.Cut(v.reply.Text(), " ")
	return code
}

func command(words ...string) *visit { return &visit{words: words} }

func readVisit(t rights.Targets, words ...string) *visit {
	return &visit{words: words, needs: rights.Rights{Read: t}}
}

func adminVisit(words ...string) *visit {
	return &visit{words: words, needs: rights.Rights{Admin: true}}
}

func logIn(l rights.Login) *visit {
	return &visit{words: []string{"HELLO", "3", "AUTH", l.Name, l.Password}, becomes: l}
}

// visit connects a visitor.
func (m *machine) visit() *visitor {
	v := &visitor{
		m: m, id: m.node.Connect(), since: m.fileInUse, logins: []rights.Login{rights.Anonymous},
		subs: make(map[string]*visit),
	}
	m.visitors = append(m.visitors, v)
	return v
}

// send sends a pipeline.
func (v *visitor) send(visits ...*visit) {
	var input []byte
	for _, c := range visits {
		c.since = v.m.fileInUse
		v.m.subscriptionsAsked[v.id]++ // any may be one, for the bounds of mailboxes
		v.m.logf("%s -> %s", v.id, c)
		input = append(input, encodeRequest(argv(c.words...))...)
	}
	v.waiting = append(v.waiting, visits...)
	v.m.process.Post(v.id, actor.Event{Kind: actor.Input, Body: input})
}

// ask sends a pipeline, and returns its last command once that is answered.
func (v *visitor) ask(visits ...*visit) *visit {
	w := v.m.w
	v.send(visits...)
	w.runUntil(w.sched.Now()+serveMax, func() bool { return len(v.waiting) == 0 || v.gone })
	if len(v.waiting) > 0 {
		w.violate(violated("D8 liveness", "%s of %s is not answered", v.waiting[0], v.id))
	}
	return visits[len(visits)-1]
}

// sessionOutput takes what the session has written, which is whole frames.
func (v *visitor) sessionOutput(out *actor.Effects) {
	w := v.m.w
	if n := len(out.Output); n > 0 {
		v.m.process.Post(v.id, actor.Event{Kind: actor.Sent, Token: uint64(n)})
	}
	for rest := slices.Clone(out.Output); len(rest) > 0; {
		value, n, err := resp3.Parse(rest)
		if err != nil || n == 0 || value.Kind != resp3.KindPush && len(v.waiting) == 0 {
			w.violate(violated("replies", "%s writes %.100q, expected a push, or the reply to a command", v.id, rest))
			return
		}
		if rest = rest[n:]; value.Kind == resp3.KindPush {
			w.violate(v.checkPush(value))
			continue
		}
		c := v.waiting[0]
		v.waiting, c.reply, c.login = v.waiting[1:], value, v.logins[len(v.logins)-1]
		v.m.logf("%s <- %s %s", v.id, c.words[0], c.code())
		w.violate(v.checkReply(c))
	}
	if out.Hangup {
		if !out.Abort {
			w.violate(v.checkHangup())
		}
		v.leave()
	}
}

// leave closes the connection.
func (v *visitor) leave() {
	m, n := v.m, v.m.node
	v.gone = true
	m.visitors = slices.DeleteFunc(m.visitors, func(o *visitor) bool { return o == v })
	m.w.sched.After(0, func() {
		if m.node == n {
			n.Disconnect(v.id)
		}
	})
}

// drawVisit draws a command, together with the rights that the manual says it needs.
func (w *World) drawVisit() *visit {
	r := w.rand
	if w.team != nil && r.Chance(1, 4) {
		return w.groupVisit()
	}
	i, j := r.Intn(len(rights.Streams)), r.Intn(len(rights.Streams))
	a, b, login := rights.Streams[i], rights.Streams[j], rights.DrawLogin(r)
	switch r.Intn(10) {
	case 0:
		return w.appendVisit(i)
	case 1:
		return w.appendVisit(i, j)
	case 2:
		return choose(r, logIn(login), &visit{words: []string{"AUTH", login.Name, login.Password}, becomes: login},
			&visit{words: []string{"AUTH", login.Password}, becomes: rights.Login{Name: "default", Password: login.Password}},
			&visit{words: []string{"RESET"}, becomes: rights.Anonymous})
	case 3, 4:
		if i == j {
			return choose(r, readVisit(rights.Anything, "EPSUB", "*"), readVisit(rights.ListA, "EPSUB", "*", "PREFIX", "{u}a"),
				readVisit(rights.Anything, "EPSUB", "*", "EVENTS", "e1.0"))
		}
		return readVisit(1<<i|1<<j, "ESUB", a, b)
	case 5:
		return readVisit(1<<i, "EREAD", a, "FROM", "LATEST", "BLOCK", "300")
	case 6:
		return choose(r, command("PING"), command("ECLUSTER"), command("CLIENT", "SETNAME", "x"),
			adminVisit("client", "list"),
			adminVisit("CLIENT", "KILL", "USER", "nobody"), adminVisit("EKEEP"),
			choose(r, adminVisit("ETRIM", a+"-none", "MAXLEN", "0"), adminVisit("EERASE", homeOf(a).String())))
	case 7:
		return readVisit(rights.Anything, choose(r, []string{"EPSEQ", "0"}, []string{"EPSCAN", "0", "-", "+", "COUNT", "1"},
			[]string{"EGET", homeOf(a).String()}, []string{"EPREAD", "*", "FROM", "LATEST"},
			[]string{"ESTREAMS", "COUNT", "1"})...)
	}
	return choose(r, readVisit(1<<i, "ESVER", a), readVisit(1<<i, "ESCAN", a, "-", "+"),
		readVisit(1<<i, "EREAD", a, "FROM", "0"),
		readVisit(rights.ListU, "EPREAD", choose(r, "*", "{u}"), "FROM", "0", "PREFIX", "{u}"),
		readVisit(rights.ListA, "ESTREAMS", "PREFIX", "{u}a"), readVisit(rights.ListU, "ESTREAMS", "PREFIX", "{u}"))
}

// appendVisit makes a transaction with an event for each of some of rights.Streams.
func (w *World) appendVisit(streams ...int) *visit {
	c := command("EAPPEND")
	if len(streams) > 1 {
		c = command("EMAPPEND", "{u}")
	}
	// No event has the tag. Before a login, a command of more than ten words would end the connection.
	if w.knobs.Tags > 0 && len(streams) == 1 && w.rand.Chance(2, 3) {
		c = choose(w.rand, readVisit(rights.Anything, "ETAPPEND", "UNLESS", "TAG", "none", "{u}"),
			readVisit(rights.ListA, "ETAPPEND", "UNLESS", "PREFIX", "{u}a", "TAG", "none", "{u}"),
			readVisit(rights.ListU, "ETAPPEND", "UNLESS", "PREFIX", "{u}", "TAG", "none", "{u}"))
	}
	c.append = w.model.register(&Append{
		Key: homeOf("{u}"), Attempts: []*Request{{CallAt: w.sched.Now(), Outcome: Pending}},
	})
	for i, s := range streams {
		ev := event.NewEvent{Stream: rights.Streams[s], Name: plan.EventName(c.append.N, i)}
		c.append.Events, c.words = append(c.append.Events, ev), append(c.words, ev.Stream, ev.Name)
		c.needs.Write |= 1 << s
	}
	w.model.sizes.add(c.append)
	for _, m := range w.members {
		m.fileAtAppend[c.append.N] = m.fileInUse
	}
	return c
}
