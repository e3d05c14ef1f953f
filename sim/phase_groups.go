package sim

import (
	"slices"
	"strconv"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/plan"
	"sierradb/sim/rights"
)

// With the knob Workers, groups consume what the clients append while the faults strike. After that they have a phase
// of their own, with faults that are aimed at them. In its end each event must be done or parked.

// team is the workers of a run, and what is known of their groups.
type team struct {
	w      *World
	rand   *actor.Rand
	wishes []*wish
	round  int // see worker.round

	reliable    bool // workers fail nothing but poison
	cured       bool // nor that
	stuck       bool // they delay stuckStream for an hour
	upgrades    bool // workers raise the store to format 5
	upgradeSent bool // one has begun to

	groups map[uint32]*groupModel // by ID
	made   []*groupModel
	places map[[2]int]event.Place // by bucket and index, of most entries: reading them from a disk takes too long
	seen   []int                  // by bucket: own events that were checked
}

// wish is the settings of a group.
type wish struct {
	name, prefix string
	timeout      actor.Instant
	tries        int
}

func (g *wish) create() []string {
	return []string{
		"EGROUP", "CREATE", g.name, "PREFIX", g.prefix, "TIMEOUT", strconv.Itoa(int(g.timeout / actor.Millisecond)),
		"TRIES", strconv.Itoa(g.tries),
	}
}

const stuckStream = "s1-stuck"

// newTeam returns nil for a run without workers. Old programs can't be in a cluster that has groups.
func newTeam(w *World) *team {
	if w.knobs.Workers == 0 || w.hasOldVersions() {
		return nil
	}
	r := actor.NewRand(actor.Mix(w.plan.Seed) + 0x960)
	t := &team{
		w: w, rand: r, groups: make(map[uint32]*groupModel), places: make(map[[2]int]event.Place),
		seen: make([]int, w.knobs.Buckets), upgrades: r.Chance(3, 4),
	}
	w.hasGroups = true
	w.observers = append(w.observers, t.observe)
	// The index has terms only for the last two prefixes.
	prefixes := choose(r, []string{""}, []string{"s1"}, []string{"s", "s1"}, []string{"s", choose(r, "s1-", "{s0}")})
	for i, prefix := range prefixes {
		t.wishes = append(t.wishes, &wish{
			name: "g" + strconv.Itoa(i), prefix: prefix, tries: choose(r, 1, 2, 3, 5, 20),
			timeout: choose(r, 200*actor.Millisecond, actor.Second, 8*actor.Second),
		})
	}
	return t
}

// begin sends the workers to work.
func (t *team) begin() {
	if t == nil {
		return
	}
	for i := range max(t.w.knobs.Workers, len(t.wishes)) {
		(&worker{team: t, name: "w" + strconv.Itoa(i), group: t.wishes[i%len(t.wishes)], round: t.round}).connect()
	}
}

// end sends them home.
func (t *team) end() {
	if t == nil {
		return
	}
	t.round++
	t.w.closeLines()
}

// demandProgress demands that reliable workers get through all events, with the faults of the liveness phase.
func (t *team) demandProgress() {
	if t == nil || t.w.over() || t.w.model.lostAny() {
		return
	}
	t.reliable = true
	t.begin()
	for _, g := range t.made {
		t.await(g, "with a healthy majority", func(r *Record) bool { return g.fate(r).mayBeParked() }, nil)
	}
	t.end()
	t.reliable = false
}

// drill runs the phase of the groups. It returns false when the run is over.
func (t *team) drill() bool {
	w := t.w
	if w.over() || w.model.lostAny() {
		return !w.over()
	}
	w.counters.Add("runs with groups", 1)
	t.stuck = t.rand.Chance(1, 2)
	t.update(choose(t.rand, t.wishes...))
	t.begin()
	for i := 0; t.stuck && i < 8; i++ {
		t.produce(stuckStream, 10)
	}
	for n := 0; n < 30 && !w.over(); n++ {
		t.produce("s"+strconv.Itoa(8+t.rand.Intn(6)), t.rand.Range(1, 4))
		if w.plan.Mode != "calm" && t.rand.Chance(1, 8) {
			t.strike()
		}
		w.pass(choose(t.rand, actor.Millisecond, 30*actor.Millisecond, 300*actor.Millisecond))
	}
	if w.net != nil {
		w.net.Heal()
	}
	if t.reliable = true; !w.over() && w.awaitStart() {
		t.finish()
	}
	t.end()
	w.pass(actor.Second)
	return !w.over()
}

// update raises the settings of a group whose workers are at home. What its leaders do before they have heard of that
// is right by the old settings, by which the model goes until the reply.
func (t *team) update(g *wish) {
	t.ask(g.create()...)
	g.timeout, g.tries = 2*g.timeout, g.tries+2
	t.ask(append([]string{"EGROUP", "UPDATE", g.name}, g.create()[5:]...)...)
	for _, made := range t.made {
		if made.Name == g.name {
			made.Timeout, made.Tries = g.timeout, g.tries
		}
	}
}

// produce appends events to a stream, or fails to.
func (t *team) produce(stream string, n int) {
	w, l := t.w, t.dial()
	if l == nil {
		return
	}
	ap := w.model.register(&Append{Key: homeOf(stream), Attempts: []Attempt{&Request{CallAt: w.sched.Now()}}})
	words := []string{"EMAPPEND", "{" + stream + "}"}
	for i := range n {
		ev := event.NewEvent{Stream: stream, Name: plan.EventName(ap.N, i)}
		ap.Events, words = append(ap.Events, ev), append(words, ev.Stream, ev.Name)
	}
	w.model.sizes.add(ap)
	l.send(func(resp3.Value) { l.close() }, words...)
}

// strike lets something befall the leader of a bucket.
func (t *team) strike() {
	w := t.w
	m := w.members[0]
	if len(w.machines) > 1 {
		m = w.leaderOf(t.rand.Intn(w.knobs.Buckets))
	}
	until := w.sched.Now() + choose(t.rand, 300*actor.Millisecond, 2*actor.Second)
	switch how := t.rand.Intn(4); {
	case !m.up():
	case how == 0 && t.rand.Chance(1, 2):
		if m = choose(t.rand, w.members...); !m.stopping {
			m.stop()
		}
	case len(w.machines) == 1 || how == 0:
		m.kill("while it serves groups")
		m.rebootIn(m.downtime())
	case how == 1:
		m.logf("the node is cut off")
		w.net.Isolate(m.index, until)
	case how == 2:
		w.net.Stutter(t.other(m).index, m.index, w.sched.Now(), until, 7*actor.Millisecond)
	default:
		w.net.Cut(m.index, t.other(m).index, until)
	}
	w.settledAt = 0
}

func (t *team) other(m *machine) *machine {
	return t.w.nextMember(m, 1+t.rand.Intn(max(len(t.w.members)-1, 1)))
}

// drainMax is how long reliable workers may go without finishing any event: a lease may have to end.
const drainMax = 30 * actor.Second

// finish demands that the groups get through all events, also beside a stream that is delayed, that they know what is
// parked, and that this is done after a replay.
func (t *team) finish() {
	w := t.w
	for _, wish := range t.wishes {
		t.ask(wish.create()...)
	}
	for _, g := range t.made {
		t.await(g, "beside a stream that is delayed", func(r *Record) bool {
			return r.Stream == stuckStream || g.fate(r).mayBeParked() ||
				g.mayBeClogged(w.model.bucketOf(r.Partition), w.model) && w.excuse("window full of a delayed stream")
		}, nil)
	}
	t.stuck = false
	for _, g := range t.made {
		for !w.over() {
			listed := t.checkParked(g, t.drain(g))
			if t.cured || w.over() {
				break
			}
			t.cured = true
			t.unpark(g, listed)
			t.ask("EGROUP", "REPLAY", g.Name)
		}
		t.cured = false
	}
	t.end()
	w.groupsDropped = true
	for _, g := range t.made {
		t.ask("EGROUP", "DROP", g.Name)
		if reply := t.ask("EGREAD", g.Name, "late"); !w.over() && !reply.IsError() {
			w.violate(violated("replies", "group %s is dropped, and EGREAD is answered %s", g.Name, reply.String()))
		}
	}
}

// mayBeClogged says whether the smallest window may be full of the delayed stream: events before one that is finished
// can't be left in the log.
func (g *groupModel) mayBeClogged(bucket int, m *Model) bool {
	if len(g.stuck) == 0 || m.bucketOf(g.stuck[0].Partition) != bucket {
		return false
	}
	return slices.ContainsFunc(m.partitions[g.stuck[0].Partition].records, func(r *Record) bool {
		return r.Stream == stuckStream && r.Version >= 3 && (g.fate(r).mayBeDone() || g.fate(r).parkWished)
	})
}

// ask repeats a command until it succeeds, or is refused for good.
func (t *team) ask(words ...string) resp3.Value {
	w := t.w
	for end := w.sched.Now() + drainMax; !w.over(); w.pass(100 * actor.Millisecond) {
		l := t.dial()
		o := l.send(nil, words...)
		w.runUntil(end, func() bool { return o.done || l.lost() })
		if l.close(); o.succeeded() || o.code() == "NOTFOUND" || o.meetsParkedLimit() {
			return o.reply
		}
		if w.sched.Now() >= end {
			w.violate(violated("D8 liveness", "%s is answered %s, though all faults are over", o, o.reply.String()))
		}
	}
	return resp3.Value{}
}

// open returns the events that a group wants, but for those that are processed or excused.
func (t *team) open(g *groupModel, excused func(*Record) bool) (open []*Record) {
	for _, p := range t.w.model.partitions {
		for _, r := range p.records {
			if g.wants(r) && !g.fate(r).mayBeDone() && !r.trimmed.happened() && !excused(r) {
				open = append(open, r)
			}
		}
	}
	return open
}

// await waits until no event is open, or, if there is lag, until that returns 0.
func (t *team) await(g *groupModel, when string, excused func(*Record) bool, lag func() int) {
	w := t.w
	w.checked("D12 nothing lost")
	for least, since := -1, w.sched.Now(); !w.over(); w.pass(300 * actor.Millisecond) {
		open := t.open(g, excused)
		left := len(open)
		if lag != nil {
			left = lag()
		}
		switch {
		case left == 0:
			return
		case left != least:
			least, since = left, w.sched.Now()
		case w.sched.Now()-since > drainMax+2*actor.Instant(g.Tries)*g.Timeout:
			w.violate(violated("D12 nothing lost", "group %s does not get on %s: %d events are left; not processed are %v",
				g.Name, when, left, namesOf(open)))
		}
	}
}

func namesOf(records []*Record) (names []string) {
	for _, r := range records[:min(len(records), 10)] {
		names = append(names, r.Stream+"@"+strconv.Itoa(int(r.Version)))
	}
	return names
}

// drain waits until a group has no lag, and returns how many events it says are parked.
func (t *team) drain(g *groupModel) (parked int) {
	t.await(g, "in the end", func(*Record) bool { return false }, func() int {
		for _, h := range g.stuck {
			h.fate.failures = []*order{new(order)} // of which nobody knows when it counts
			t.ask("EGFAIL", g.Name, h.receipt)     // this ends its delay, unless the leader changes within a second
		}
		state := t.ask("EGROUP", "STATE", g.Name)
		parked = int(field64(&state, "parked"))
		return int(field64(&state, "lag"))
	})
	return parked
}

// groupVisit draws a command for a group, for the phase with users.
func (w *World) groupVisit() *order {
	name, prefix, needs := "of-a", "{u}a", rights.ListA
	if w.rand.Chance(1, 2) {
		name, prefix, needs = "of-all", "", rights.Anything
	}
	return readVisit(needs, choose(w.rand, []string{"EGROUP", "CREATE", name, "PREFIX", prefix, "FROM", "LATEST"},
		[]string{"EGROUP", "CREATE", name, "PREFIX", prefix, "FROM", "LATEST"}, []string{"EGROUP", "PARKED", name},
		[]string{"EGREAD", name, "visitor", "BLOCK", "300"}, []string{"EGROUP", "REPLAY", name})...)
}
