package sim

import (
	"slices"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/plan"
	"sierradb/sim/rights"
)

// visitor is a client of the phase with users. Its replies are judged by who may get them; what they show of the log is
// the business of the other clients.
type visitor struct {
	*line
	since  int               // which of m.files was in use when it connected
	logins []rights.Login    // all that it has had according to its replies, the present one last
	subs   map[string]*order // by the id of their subscription
}

func command(words ...string) *order { return &order{words: words} }

func readVisit(t rights.Targets, words ...string) *order {
	return &order{words: words, needs: rights.Rights{Read: t}}
}

func adminVisit(words ...string) *order {
	return &order{words: words, needs: rights.Rights{Admin: true}}
}

func logIn(l rights.Login) *order {
	return &order{words: []string{"HELLO", "3", "AUTH", l.Name, l.Password}, becomes: l}
}

// visit connects a visitor.
func (m *machine) visit() *visitor {
	v := &visitor{
		line: m.openLine(), since: m.fileInUse, logins: []rights.Login{rights.Anonymous},
		subs: make(map[string]*order),
	}
	m.visitors = append(m.visitors, v)
	return v
}

// send sends a pipeline.
func (v *visitor) send(visits ...*order) {
	for _, c := range visits {
		c.since = v.m.fileInUse
		v.m.subscriptionsAsked[v.id]++ // any may be one, for the bounds of mailboxes
	}
	v.write(visits...)
}

// ask sends a pipeline, and returns its last command once that is answered.
func (v *visitor) ask(visits ...*order) *order {
	w := v.m.w
	v.send(visits...)
	w.runUntil(w.sched.Now()+serveMax, func() bool { return len(v.waiting) == 0 || v.closed })
	if len(v.waiting) > 0 {
		w.violate(violated("D8 liveness", "%s of %s is not answered", v.waiting[0], v.id))
	}
	return visits[len(visits)-1]
}

// sessionOutput takes the effects of a step of the session.
func (v *visitor) sessionOutput(out *actor.Effects) {
	w := v.m.w
	answered := func(c *order) {
		c.login = v.logins[len(v.logins)-1]
		w.violate(v.checkReply(c))
	}
	if !v.read(out.Output, answered, func(push resp3.Value) { w.violate(v.checkPush(push)) }) {
		return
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
	v.m.visitors = slices.DeleteFunc(v.m.visitors, func(o *visitor) bool { return o == v })
	v.disconnect()
}

// drawVisit draws a command, together with the rights that the manual says it needs.
func (w *World) drawVisit() *order {
	r := w.rand
	if w.hasGroups && r.Chance(1, 4) {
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
		return choose(r, logIn(login), &order{words: []string{"AUTH", login.Name, login.Password}, becomes: login},
			&order{words: []string{"AUTH", login.Password}, becomes: rights.Login{Name: "default", Password: login.Password}},
			&order{words: []string{"RESET"}, becomes: rights.Anonymous})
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
func (w *World) appendVisit(streams ...int) *order {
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
		Key: homeOf("{u}"), Attempts: []Attempt{&Request{CallAt: w.sched.Now()}},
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
