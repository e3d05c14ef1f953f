package groups

import (
	"slices"
	"strconv"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/coordinator"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

// A group of its own is moved, gets other prefixes, and is asked about single events (rule D12). A move takes back what
// the model of the other groups relies on, so this group has a worker and a model of its own: see check_moves.go.

const movedName = "moved"

// movedGroup is what is known of that group.
type movedGroup struct {
	*Team
	rand      *actor.Rand
	timing    *groupModel       // has only the name, and the delay or AFTER DUE
	pauseEnd  int64             // in the newest catalog
	moves     []*event.Group    // the settings by the number of their move
	confirmed int               // the number of a move that all buckets have confirmed
	runEnds   map[uint64]uint64 // by the number of a run: the step at which all buckets had begun it
	jobs      map[*model.Record]*movedJob
	dealtIn   map[event.Receipt]int // the move under which a receipt was handed out
	parksIn   map[event.StreamKey]bool
	leaders   map[int]tableAt // the table of the highest term that was opened last, by bucket
	applied   map[int]int     // the move of the newest progress, by bucket
}

type tableAt struct {
	node int
	term uint64
}

// movedJob is what has become of one event. The numbers are 1 + that of a move, and 0 stands for never.
type movedJob struct {
	ackedIn, doneIn int
	isParked        bool
	runs            map[int]string // by move
}

func (g *movedGroup) job(r *model.Record) *movedJob {
	if g.jobs[r] == nil {
		g.jobs[r] = &movedJob{runs: make(map[int]string)}
	}
	return g.jobs[r]
}

// newMovedGroup returns nil for a run that has no such group. The limit of memory allows for two groups.
func (t *Team) newMovedGroup() *movedGroup {
	r := actor.NewRand(actor.Mix(t.w.Plan.Seed) + 0x961)
	if len(t.demands) > 1 || t.w.Knobs.OldFormat || r.Chance(1, 3) {
		return nil
	}
	d := &demand{
		name: movedName, prefixes: []string{"s"}, filters: [][]model.FilterItem{anyEvent}, timeout: actor.Second,
		tries: 1000, onPark: world.Choose(r, holdsByDefault, alwaysOvertakes),
	}
	switch r.Intn(3) {
	case 0:
		d.after = world.Choose(r, 50*actor.Millisecond, 1500*actor.Millisecond)
		t.w.LongestDelay = max(t.w.LongestDelay, d.after)
	case 1:
		d.byDueTime = true
		t.hasJobs = true
		t.w.DueGroupPrefix = new("") // an update adds another prefix
	}
	return &movedGroup{
		Team: t, rand: r, timing: &groupModel{Group: &event.Group{Name: movedName}, demand: d},
		runEnds: make(map[uint64]uint64), jobs: make(map[*model.Record]*movedJob), dealtIn: make(map[event.Receipt]int),
		parksIn: make(map[event.StreamKey]bool), leaders: make(map[int]tableAt), applied: make(map[int]int),
	}
}

// waits says whether the run has the group, and its deliveries depend on the time.
func (g *movedGroup) waits() bool { return g != nil && g.timing.demand.waits() }

func (g *movedGroup) has(id uint32) bool { return g != nil && len(g.moves) > 0 && g.moves[0].ID == id }

// send sends a command on a line of its own, and passes a reply that is no error to then.
func (g *movedGroup) send(then func(*world.Line, resp3.Value), words ...string) {
	l := g.w.Lines.Dial(g.rand)
	g.w.Sched.After(5*actor.Second, l.Close)
	l.Send(func(reply resp3.Value) {
		if then != nil && !reply.IsError() && !g.w.GroupsDropped && !g.w.Model.SkipsAfterLoss() {
			then(l, reply)
		}
	}, words...).OfScenario = true
}

// act does something as a worker or an operator, again and again until the workers of a round stop.
func (g *movedGroup) act(round int) {
	if g == nil || round != g.round || g.reliable {
		return
	}
	g.w.Sched.After(world.Choose(g.rand, 20*actor.Millisecond, 200*actor.Millisecond), func() { g.act(round) })
	switch n := g.rand.Intn(22); {
	case len(g.moves) == 0:
		g.send(nil, g.timing.demand.create()...)
	case n < 2:
		g.move()
	case n == 2:
		g.send(nil, "EGROUP", world.Choose(g.rand, "REPLAY", "DISCARD"), movedName, "ALL")
	case n == 3:
		g.send(nil, "EGROUP", "UPDATE", movedName, "PREFIX", "s", "PREFIX", world.Choose(g.rand, "s1", "{"), "FORCE")
	case n == 4:
		g.send(g.replayOne, "EGROUP", "PARKED", movedName)
	case n == 5:
		g.send(nil, "EGROUP", "PAUSE", movedName, "FOR", "300")
	case n < 13:
		g.askState()
	default:
		g.send(g.work, "EGREAD", movedName, "w", "COUNT", "10", "BLOCK", "100")
	}
}

// replayOne replays one event of a list of parked events.
func (g *movedGroup) replayOne(_ *world.Line, list resp3.Value) {
	if events := world.FieldList(&list, "events"); len(events) > 0 {
		g.send(nil, "EGROUP", "REPLAY", movedName, world.FieldText(new(world.Choose(g.rand, events...)), "receipt"))
	}
}

func (g *movedGroup) move() {
	since := strconv.FormatInt(g.w.Time.TrueTime(g.w.Sched.Now())-int64(g.rand.Intn(3000)), 10)
	words := slices.Concat(
		[]string{"EGROUP", "MOVE", movedName, "FROM"},
		world.Choose(g.rand, []string{"0"}, []string{"LATEST"}, []string{"TIME", since}, []string{"TIME", since}),
		world.Choose(g.rand, nil, nil, []string{"AGAIN", "a"}, []string{"AGAIN", "b"}),
		world.Choose(g.rand, nil, nil, nil, []string{"DISCARD"}, []string{"DRYRUN"}),
	)
	next := len(g.moves)
	g.send(func(*world.Line, resp3.Value) {
		if slices.Contains(words, "DRYRUN") {
			return
		}
		if len(g.moves) <= next {
			g.w.Violate(model.Violated("D12 moved", "%q is answered OK, and the catalog has no move", words))
			return
		}
		g.confirmed = max(g.confirmed, next)
		if run := g.moves[next].Move.RunNumber; g.runEnds[run] == 0 {
			g.runEnds[run] = g.w.Model.Step
		}
	}, words...)
}

// work answers for the events of a reply, at once or so late that a move may come in between.
func (g *movedGroup) work(l *world.Line, reply resp3.Value) {
	failed := make(map[event.StreamKey]bool)
	wait := world.Choose(g.rand, 1, 1, 500*actor.Millisecond)
	var orders [][]string
	for _, ev := range world.FieldList(&reply, "events") {
		text := world.FieldText(&ev, "receipt")
		receipt, _ := event.ParseReceipt([]byte(text))
		r := g.w.Model.RecordOf(receipt.Ref)
		move, isKnown := g.dealtIn[receipt]
		if !isKnown || failed[r.StreamKey()] {
			continue
		}
		job := g.job(r)
		if run := world.FieldText(&ev, "run"); run != job.runs[move] {
			g.w.Violate(model.Violated("D12 run", "%s was dealt in the run %q, and comes with %q", r.Name, job.runs[move], run))
		}
		failed[r.StreamKey()] = !g.reliable && g.rand.Chance(1, 6)
		switch {
		case !failed[r.StreamKey()]:
			job.ackedIn = max(job.ackedIn, move+1)
			orders = append(orders, []string{"EGACK", movedName, text})
		case g.rand.Chance(1, 2):
			job.isParked = true
			g.parksIn[r.StreamKey()] = true
			orders = append(orders, []string{"EGFAIL", movedName, text, "PARK"})
		default:
			orders = append(orders, []string{"EGFAIL", movedName, text, "DELAY", "700"})
		}
	}
	g.w.Sched.After(wait, func() {
		for _, words := range orders {
			l.Send(nil, words...).OfScenario = true
		}
	})
}

// askState asks for the state of some event, and checks the answer.
func (g *movedGroup) askState() {
	records := world.Choose(g.rand, g.w.Model.Partitions...).Records
	if len(records) == 0 {
		return
	}
	r, moves := world.Choose(g.rand, records...), len(g.moves)
	g.send(func(_ *world.Line, reply resp3.Value) {
		if !g.sharesID(r) {
			g.w.Violate(g.checkState(r, world.FieldText(&reply, "state"), moves))
		}
	}, "EGROUP", "STATE", movedName, "EVENT", r.ID.String())
}

// sharesID says whether another event has the same id, which only has to be unique in its partition.
func (g *movedGroup) sharesID(r *model.Record) bool {
	for _, p := range g.w.Model.Partitions {
		if slices.ContainsFunc(p.Records, func(other *model.Record) bool { return other != r && other.ID == r.ID }) {
			return true
		}
	}
	return false
}

// finish demands that the group delivers all that its moves ask for.
func (g *movedGroup) finish() {
	if g == nil || len(g.moves) == 0 {
		return
	}
	w := g.w
	g.ask("EGROUP", "UPDATE", movedName, "ONPARK", "OVERTAKE")
	for least, since := -1, w.Sched.Now(); !w.Over() && !w.Model.SkipsAfterLoss(); w.Pass(200 * actor.Millisecond) {
		var open []*model.Record
		for _, p := range w.Model.Partitions {
			open = append(open, slices.DeleteFunc(slices.Clone(p.Records), func(r *model.Record) bool {
				return !g.isOwed(r, len(g.moves)-1)
			})...)
		}
		switch {
		case len(open) == 0:
			return
		case len(open) != least:
			least, since = len(open), w.Sched.Now()
		case w.Sched.Now()-since > drainMax:
			w.Violate(model.Violated("D12 moved", "group %s does not deliver %v", movedName, namesOf(open)))
		}
		g.send(nil, "EGROUP", "RESUME", movedName)
		g.send(nil, "EGROUP", "REPLAY", movedName)
		g.send(g.work, "EGREAD", movedName, "w", "COUNT", "50")
	}
}

// observe takes the facts of the group, and reports whether a fact is one of these.
func (g *movedGroup) observe(m *world.Machine, observed any) bool {
	switch f := observed.(type) {
	case *coordinator.Opened:
		if g.has(f.Group) && f.Term >= g.leaders[int(f.Bucket)].term {
			g.leaders[int(f.Bucket)] = tableAt{m.Index, f.Term}
		}
		return g.has(f.Group)
	case *coordinator.Dealing:
		if g.has(f.Group) {
			g.w.Violate(g.checkDeal(m, f))
		}
		return g.has(f.Group)
	case *coordinator.Spared:
		return g.has(f.Group)
	}
	return false
}
