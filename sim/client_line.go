package sim

import (
	"slices"
	"strings"

	"sierradb/commands"
	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/node"
	"sierradb/sim/coverage"
	"sierradb/sim/rights"
	"sierradb/sim/sched"
)

// line is a connection that loses and delays nothing: that of a worker, of whoever looks after the workers, of a client
// of a scenario, or of a [visitor].
type line struct {
	m       *machine
	node    *node.Node
	id      actor.ID
	closed  bool
	stopped bool // its node has told the session to end
	spared  bool // which it has done
	waiting []*order
}

// order is a command on a line.
type order struct {
	words  []string
	expect string            // the code with which it must be refused, if any
	then   func(resp3.Value) // is not called if the line is lost; may be nil
	done   bool
	doneAt actor.Instant
	reply  resp3.Value

	ofScenario bool // any code that its command declares may be right

	// The other fields are those of a visitor's command.
	needs   rights.Rights
	becomes rights.Login // of AUTH, HELLO and RESET
	append  *Append
	since   int          // which of the machine's files was in use when it was sent
	login   rights.Login // that it was run with; it is known with the reply
	pushes  int
}

func (o *order) String() string { return shorten(strings.Join(o.words, " ")) }

// code is the first word of an error reply, "" for any other reply.
func (o *order) code() string { return errorCode(o.reply) }

// succeeded says whether the command got a reply that is no error.
func (o *order) succeeded() bool { return o.done && !o.reply.IsError() }

// meetsParkedLimit says whether a replay or a discard was refused for a reason that the manual names.
func (o *order) meetsParkedLimit() bool {
	return o.words[0] == "EGROUP" && slices.ContainsFunc([]string{"ECLUSTER UPGRADE", " gaps", "more replayed events"},
		func(why string) bool { return o.reply.IsError() && strings.Contains(o.reply.Text(), why) })
}

func (m *machine) openLine() *line { return &line{m: m, node: m.node, id: m.node.Connect()} }

// dial connects to any node that is up, or returns nil.
func (w *World) dial(r *actor.Rand) *line {
	m := w.members[r.Intn(len(w.members))]
	if !m.up() || m.off || m.faulty {
		return nil
	}
	l := m.openLine()
	w.dialled[session{m.process, m.process.Life, l.id}] = true
	if w.lines = append(slices.DeleteFunc(w.lines, (*line).lost), l); r.Chance(1, 2) {
		l.send(nil, "HELLO", "3")
	}
	return l
}

func (t *team) dial() *line { return t.w.dial(t.rand) }

// session names one of any life of any process.
type session struct {
	process *sched.Process
	life    int
	id      actor.ID
}

// hasDialled says whether an actor is the session of a line, even of one that is lost.
func (w *World) hasDialled(p *sched.Process, id actor.ID) bool {
	return id.Role == actor.Session && w.dialled[session{p, p.Life, id}]
}

// lost says whether the line is closed, or its process has ended. A nil line is lost.
func (l *line) lost() bool { return l == nil || l.closed || l.m.node != l.node }

// send sends a command, unless the line is lost. then gets the reply, and may be nil.
func (l *line) send(then func(resp3.Value), words ...string) *order {
	o := &order{words: words, then: then}
	if !l.lost() {
		l.write(o)
	}
	return o
}

// write hands the session a pipeline in one piece.
func (l *line) write(orders ...*order) {
	var input []byte
	for _, o := range orders {
		l.m.logf("%s -> %s", l.id, o)
		input = append(input, encodeRequest(argv(o.words...))...)
	}
	l.waiting = append(l.waiting, orders...)
	l.m.process.Post(l.id, actor.Event{Kind: actor.Input, Body: input})
}

// read takes what the session has written, which is whole frames. It hands each command that is answered to answered,
// and each push to pushed, which is nil if the line expects none. It returns false if the output is neither.
func (l *line) read(output []byte, answered func(*order), pushed func(resp3.Value)) bool {
	w := l.m.w
	if n := len(output); n > 0 {
		l.m.process.Post(l.id, actor.Event{Kind: actor.Sent, Token: uint64(n)})
	}
	for rest := slices.Clone(output); len(rest) > 0 && !l.closed; {
		value, n, err := resp3.Parse(rest)
		isPush := pushed != nil && value.Kind == resp3.KindPush
		if err != nil || n == 0 || !isPush && len(l.waiting) == 0 {
			expected := "the reply to a command"
			if pushed != nil {
				expected = "a push, or " + expected
			}
			w.violate(violated("replies", "%s writes %.100q, expected %s", l.id, rest, expected))
			return false
		}
		rest = rest[n:]
		if isPush {
			pushed(value)
			continue
		}
		o := l.waiting[0]
		l.waiting = l.waiting[1:]
		o.done = true
		o.doneAt = w.sched.Now()
		o.reply = value
		l.m.logf("%s <- %s %s", l.id, o.words[0], o.code())
		answered(o)
	}
	return true
}

// close closes the line, unless it is lost.
func (l *line) close() {
	if !l.lost() {
		l.disconnect()
	}
}

// disconnect closes the line, and tells the node in a step of its own.
func (l *line) disconnect() {
	l.closed = true
	l.m.w.sched.After(0, func() {
		if l.m.node == l.node {
			l.node.Disconnect(l.id)
		}
	})
}

// closeLines closes all lines that were dialled.
func (w *World) closeLines() {
	for _, l := range w.lines {
		l.close()
	}
}

// stopLines tells the sessions of a node that it stops.
func (w *World) stopLines(m *machine) {
	for _, l := range w.lines {
		if l.m == m && !l.lost() {
			l.stopped = true
			m.process.Post(l.id, actor.Event{Kind: actor.Stop})
		}
	}
}

// lineOf returns the line of a session, or nil.
func (w *World) lineOf(m *machine, id actor.ID) *line {
	i := slices.IndexFunc(w.lines, func(l *line) bool { return l.m == m && l.id == id && l.node == m.node })
	if i < 0 {
		return nil
	}
	return w.lines[i]
}

// sessionOutput takes the effects of a step of the session.
func (l *line) sessionOutput(out *actor.Effects) {
	w := l.m.w
	answered := func(o *order) {
		w.violate(w.checkCode(o))
		if o.then != nil {
			o.then(o.reply)
		}
	}
	if !l.read(out.Output, answered, nil) {
		return
	}
	if out.Hangup || out.Abort {
		l.spared = l.spared || l.stopped && !l.closed && out.Hangup
		l.close()
	}
}

// checkCode checks the code of a reply.
func (w *World) checkCode(o *order) *Violation {
	code := o.code()
	spec, known := w.commands.Lookup([]byte(o.words[0]))
	if !known {
		return violated("replies", "%s is no command of the nodes", o)
	}
	if code != "" {
		w.counters.Add(coverage.Answer(o.words[0], code), 1)
	}
	mistake := code == "SYNTAX" || code == "INVALIDARG" || code == "NOTFOUND" || code == "WRONGPOS" || code == "TOOLARGE"
	switch {
	case code == o.expect || w.model.lostAny() || o.meetsParkedLimit():
	case code != "" && !slices.ContainsFunc(spec.Spec.Errors, func(c commands.Code) bool { return string(c) == code }):
		if !strings.Contains(o.reply.Text(), "limits.memory") {
			return violated("replies", "%s is answered %s, a code that it does not declare", o, o.reply.String())
		}
	case o.ofScenario:
	case code == "" || mistake && !w.groupsDropped || w.plan.Mode == "calm" && !w.isSpread() && !w.healed:
		return violated("I15 errors", "%s is answered %s, expected %q", o, shorten(o.reply.String()), o.expect)
	}
	return nil
}
