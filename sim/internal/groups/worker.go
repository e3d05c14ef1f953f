package groups

import (
	"slices"
	"strconv"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/internal/world"
)

// worker is a consumer of a group. It fails events, leaves them unanswered, is late, and loses its connection.
type worker struct {
	*Team
	name  string
	group *demand
	line  *world.Line
	round int // counts the times that it was sent to work; it stops when that is not the team's
}

// connect has the worker connect whenever it has no line.
func (k *worker) connect() {
	if k.round != k.Team.round {
		k.line.Close()
		return
	}
	k.w.Sched.After(100*actor.Millisecond, k.connect)
	if !k.line.Lost() {
		return
	}
	l := k.dial()
	k.line = l
	words := []string{"EGROUP", "LIST"}
	if k.needsCreate(k.group) {
		words = k.group.create()
		if k.w.Strict && k.modelOf(k.group.name) != nil && k.rand.Chance(1, 2) { // as a deployed worker of 0.11.0 does
			words = k.group.createWithoutStart()
		}
	}
	o := l.Send(func(reply resp3.Value) { k.goOn(l, reply.IsError()) }, words...)
	o.OfScenario = k.group.changes // an update may overtake it
}

// goOn reads again, or after an error goes to another node.
func (k *worker) goOn(l *world.Line, failed bool) {
	if failed {
		l.Close()
		return
	}
	if k.rand.Chance(1, 20) {
		k.blunder(l)
	} else if k.careless(15) {
		k.meddle(l)
	} else if k.rand.Chance(1, 20) {
		name := k.group.name
		l.Send(func(state resp3.Value) { k.w.Violate(k.checkPosition(name, &state)) }, "EGROUP", "STATE", name)
	} else if k.retries && k.careless(15) {
		k.retrySome(l)
	}
	words := []string{
		"EGREAD", k.group.name, k.name, "COUNT", strconv.Itoa(world.Choose(k.rand, 1, 3, 10, world.WorkerCountMax)),
	}
	if k.rand.Chance(3, 4) {
		words = append(words, "BLOCK", world.Choose(k.rand, "30", "500", "3000", "0"))
	}
	asked := k.w.Model.Step
	l.Send(func(reply resp3.Value) {
		got, v := k.received(l, words, asked, &reply)
		pause := actor.Instant(k.rand.Uint64n(uint64(10 * actor.Millisecond)))
		k.w.Violate(v)
		if len(got) > 0 && k.stalls && k.group.timeout <= stallTimeoutMax {
			k.stall(l, got, k.w.Sched.Now()+2*k.group.timeout, k.rand.Chance(1, 2))
			return
		}
		if len(got) == 0 {
			pause *= 20
		} else if k.careless(15) {
			pause = min(k.group.timeout, actor.Second) * 3 / 2
			k.w.Sched.After(world.Choose(k.rand, pause/2, pause/2, pause-1), func() { got = k.renew(l, got) }) // or too late
		}
		k.w.Sched.After(pause, func() {
			if k.round == k.Team.round && !l.Lost() {
				k.process(l, got)
				k.goOn(l, reply.IsError() && k.rand.Chance(1, 3))
			}
		})
	}, words...)
}

// renew may keep the leases of a slow worker alive. It returns the events that are still to be processed.
func (k *worker) renew(l *world.Line, got []*handed) []*handed {
	sent := k.w.Sched.Now()
	switch how := k.rand.Intn(3); {
	case k.round != k.Team.round || l.Lost():
	case how == 0:
		k.extend(l, got)
	case how == 1 && !got[0].isPoison() && got[0].Stream != stuckStream:
		o := k.ack(l, got[0])
		confirm := o.Then
		o.Then = func(reply resp3.Value) {
			confirm(reply)
			if reply.Int > 0 {
				got[0].renewed(sent, k.w.Sched.Now())
			}
		}
		return got[1:]
	default:
		k.inspectLease(l, got[0])
	}
	return got
}

// extend renews the leases of some events.
func (k *worker) extend(l *world.Line, got []*handed) {
	words, sent := []string{"EGEXTEND", k.group.name}, k.w.Sched.Now()
	for _, h := range got {
		words = append(words, h.receipt)
	}
	noteRenewal(got, l.Send(func(reply resp3.Value) {
		if !reply.IsError() {
			k.w.Violate(k.checkExtended(got, sent, &reply))
		}
	}, words...))
}

func noteRenewal(of []*handed, o *world.Order) {
	for _, h := range of {
		h.lease.renewals = append(h.lease.renewals, o)
	}
}

// stallTimeoutMax is the longest timeout of a group whose workers stall. Longer ones would take most of a run.
const stallTimeoutMax = 2 * actor.Second

// stall keeps events unanswered until a time. Meanwhile the worker either extends its leases again and again, or only
// looks at what is pending, so that its leases have to end.
func (k *worker) stall(l *world.Line, got []*handed, until actor.Instant, extends bool) {
	k.w.Sched.After(k.group.timeout/3, func() {
		switch {
		case k.round != k.Team.round || l.Lost():
			return
		case k.w.Sched.Now() >= until:
			k.process(l, got)
			k.goOn(l, false)
			return
		case extends:
			k.extend(l, got)
		default:
			k.inspectLease(l, got[0])
		}
		k.stall(l, got, until, extends)
	})
}

func (k *worker) careless(oneIn int) bool { return !k.reliable && k.rand.Chance(1, oneIn) }

// process works on the events of a reply, and says how that went.
func (k *worker) process(l *world.Line, got []*handed) {
	if len(got) > 0 && k.careless(25) {
		l.Close()
		return
	}
	lastOnly := k.rand.Chance(1, 2)
	failed := make(map[*lease]*world.Order)
	var done []*handed
	for _, h := range got {
		switch before := failed[h.lease]; {
		case before != nil && k.careless(3): // against the manual; what has failed must come again all the same
			h.lease.overtakes(before, h)
			k.ack(l, h)
		case before != nil:
		case h.Stream == stuckStream && k.stuck:
			failed[h.lease], h.fate.g.stuck = k.fail(l, h, "DELAY", "3600000"), append(h.fate.g.stuck, h)
		case h.Stream == parkedStream+k.group.name && h.Version == 0:
			failed[h.lease] = k.fail(l, h, "PARK")
		case h.tries == 1 && k.careless(40): // so long that the leader may change meanwhile
			failed[h.lease] = k.fail(l, h, "DELAY", "4000")
		case h.isPoison() && !k.cured || k.careless(20):
			failed[h.lease] = k.fail(l, h, world.Choose(k.rand, nil, nil, []string{"DELAY", "20"}, []string{"DELAY", "300"},
				[]string{"PARK"})...)
		case k.careless(25):
			failed[h.lease] = k.release(l, h)
		case k.group.pauses && k.careless(40): // as a handler does whose provider is down
			k.pause(l, h.fate.g, "FOR", world.Choose[int64](k.rand, 30, 500))
			failed[h.lease] = k.release(l, h)
		case k.careless(60):
			l.Close()
			return
		default:
			h.fate.processed = true
			if lastOnly {
				done = slices.DeleteFunc(done, func(o *handed) bool { return o.lease == h.lease })
			}
			done = append(done, h)
		}
	}
	if len(done) == 0 || k.group.timeout <= actor.Second && k.careless(20) {
		return
	}
	if k.careless(10) { // by way of another connection, and another node
		other := k.dial()
		k.w.Sched.After(actor.Second, other.Close)
		k.ack(other, done...)
	}
	k.ack(l, done...)
}

func (k *worker) ack(l *world.Line, done ...*handed) *world.Order {
	words := []string{"EGACK", k.group.name}
	for _, h := range done {
		words, h.fate.processed = append(words, h.receipt), true
		h.lease.release(0, h.nth+1)
		for _, o := range h.lease.events[:h.nth+1] {
			o.acked = true
		}
	}
	o := l.Send(func(reply resp3.Value) {
		for _, h := range done {
			if !reply.IsError() {
				h.confirmed(l)
			}
		}
	}, words...)
	noteRenewal(done, o)
	return o
}

func (k *worker) fail(l *world.Line, h *handed, how ...string) *world.Order {
	h.lease.release(h.nth, len(h.lease.events))
	o := l.Send(nil, slices.Concat([]string{"EGFAIL", k.group.name, h.receipt}, how, k.newReason(h))...)
	h.failed, h.fate.failures = true, append(h.fate.failures, o)
	if len(how) == 1 {
		h.fate.parkDemanded = true
	} else if len(how) == 2 {
		h.fate.g.delayed[h.StreamKey()] = true
		millis, _ := strconv.Atoi(how[1])
		d := delay{since: k.w.Sched.Now(), until: k.w.Sched.Now() + actor.Instant(millis)*actor.Millisecond, by: o}
		o.Then = func(reply resp3.Value) {
			if reply.Int == 1 {
				h.delayConfirmed(d)
			}
		}
		if k.rand.Chance(1, 3) {
			k.inspectDelay(l, h, d)
		}
	}
	if k.w.Knobs.Deletes() && k.careless(4) { // the group has the event, and finds out when it hands it out again
		k.w.Stir(k.rand, "ETRIM", h.Stream, "MINVERSION", strconv.Itoa(int(h.Version)+1), "PARTITION_KEY", h.Key.String())
	}
	return o
}

// release gives an event back untried, with the later ones of its stream. It may ask for a wait.
func (k *worker) release(l *world.Line, h *handed) *world.Order {
	h.lease.release(h.nth, len(h.lease.events))
	h.untried = true
	words := []string{"EGRELEASE", k.group.name}
	d := delay{since: k.w.Sched.Now()}
	if k.rand.Chance(1, 2) {
		millis := world.Choose(k.rand, 20, 300, 4000)
		words = append(words, "DELAY", strconv.Itoa(millis))
		d.until = d.since + actor.Instant(millis)*actor.Millisecond
	}
	d.by = l.Send(func(reply resp3.Value) {
		h.free = !reply.IsError() && h.isLeased(k.w.Sched.Now())
		if h.free && d.until > 0 && h.isOpen() {
			h.delayConfirmed(d)
		}
	}, append(words, h.receipt)...)
	if d.until > 0 {
		h.fate.g.delayed[h.StreamKey()] = true
		h.fate.failures = append(h.fate.failures, d.by)
	}
	return d.by
}

// blunder sends a command that must be refused, or one that changes nothing for the checkers.
func (k *worker) blunder(l *world.Line) {
	name, stray := k.group.name, string((&event.Receipt{Group: 1, Lease: 1}).Append(nil))
	foreign := event.Position{Cluster: 1, Places: make([]event.Place, k.w.Knobs.Buckets)}
	huge := strings.Repeat("e", 250)
	for i := range 20 {
		huge += "," + strconv.Itoa(i) + huge[:250]
	}
	wrong := [][]string{
		{"SYNTAX", "EGROUP", "STATE"}, {"SYNTAX", "EGREAD", name}, {"SYNTAX", "EGACK", name},
		{"SYNTAX", "EGFAIL", name, stray, "PARK", "DELAY", "1"},
		{"SYNTAX", "EGEXTEND", name}, {"INVALIDARG", "EGEXTEND", name, "7"}, {"NOTFOUND", "EGEXTEND", "none", stray},
		{"SYNTAX", "EGRELEASE", name}, {"INVALIDARG", "EGRELEASE", name, "7"}, {"NOTFOUND", "EGRELEASE", name, stray},
		{"INVALIDARG", "EGROUP", "CREATE", name, "TRIES", "999"}, {"INVALIDARG", "EGREAD", name, "x", "COUNT", "0"},
		{"INVALIDARG", "EGACK", name, "7"}, {"INVALIDARG", "EGFAIL", name, stray[1:]},
		{"NOTFOUND", "EGROUP", "DROP", "none"}, {"NOTFOUND", "EGREAD", "none", "x"}, {"NOTFOUND", "EGACK", name, stray},
		{"NOTFOUND", "EGFAIL", "none", stray}, {"WRONGPOS", "EGROUP", "CREATE", "none", "FROM", foreign.String()},
		{"WRONGPOS", "EREAD", "none", "FROM", foreign.String()}, {"WRONGPOS", "ESUB", "none", "FROM", foreign.String()},
		{"WRONGPOS", "EPSUB", "*", "FROM", foreign.String()},
		{"SYNTAX", "EGROUP", "DISCARD", name}, {"NOTFOUND", "EGROUP", "REPLAY", name, stray},
		{"SYNTAX", "EGROUP", "RETRY", name}, {"NOTFOUND", "EGROUP", "RETRY", name, stray},
		{"SYNTAX", "EGROUP", "MOVE", name, "DISCARD"}, {"INVALIDARG", "EGRELEASE", name, "DELAY", "-1", stray},
		{"INVALIDARG", "EGROUP", "MOVE", name, "FROM", "TIME", "1800000000"}, {"NOTFOUND", "EGROUP", "CONSUMERS", "none"},
		{"SYNTAX", "EGROUP", "PAUSE", name, "FOR"}, {"INVALIDARG", "EGROUP", "PAUSE", name, "UNTIL", "1800000000"},
		{"", "EGROUP", "LIST"}, {"", "EGROUP", "PARKED", name, "COUNT", "3"},
	}
	if k.w.Knobs.SegmentSize <= 4<<10 && k.w.Knobs.BulkMax == 0 && k.w.Knobs.MemoryBudget == 0 {
		wrong = append(wrong, []string{"TOOLARGE", "EGROUP", "CREATE", "none", "FROM", "0", "EVENTS", huge})
	}
	if !k.reliable {
		wrong = append(wrong, []string{"", "EGROUP", "REPLAY", name}, []string{"", "EGROUP", "REPLAY", name})
	}
	words := world.Choose(k.rand, wrong...)
	if !k.w.Knobs.OldFormat && k.rand.Chance(1, 8) {
		words = []string{"INVALIDARG", "EGROUP", "CREATE", "none"}
	}
	if !strings.HasSuffix(words[1], "SUB") {
		l.Send(nil, words[1:]...).Expect = words[0]
	} else if own := k.Team.dial(); own != nil { // in RESP2, nothing may be sent behind a subscription
		own.Send(func(resp3.Value) { own.Close() }, words[1:]...).Expect = words[0]
	}
}
