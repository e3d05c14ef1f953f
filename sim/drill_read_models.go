package sim

import (
	"cmp"
	"slices"
	"strconv"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

// Read models on nodes that lack some buckets rely on polls and on kept cursors (decision 0263). The usual checks of a
// page judge the order and the freshness of what they get. This file makes the situations in which those could fail.

const readModelsDrill = "read-models"

// A liveModel reads all partitions page by page, on one connection.
type liveModel struct {
	client *world.Client
	block  int    // milliseconds; 0: its pages don't wait
	at     string // the position of its last page
	pages  int    // that have had all events
	isOver func() bool

	fullPages int // of the present wait, with events and has_more
}

func (w *runner) startReadModel(node, block int, isOver func() bool) *liveModel {
	r := &liveModel{client: w.AddClient(node), block: block, isOver: isOver}
	r.client.Dialogue = r
	r.client.Wake(0)
	return r
}

// Next implements [world.Dialogue].
func (r *liveModel) Next(g *world.Gen) *world.Request {
	from := g.World.Positions.Known[r.at]
	isExcused := r.at != "" && from == nil // nobody knows what the position of such a page means
	if r.isOver() || isExcused || g.World.Model.SkipsAfterLoss() {
		return nil
	}
	const count = 100
	req := g.NewRead("EPREAD", event.Selection{Kind: event.PullEvents, Limit: count})
	req.Pulled = &world.Pulled{Text: r.at, From: from}
	req.Args = world.Argv("EPREAD", "*", "FROM", cmp.Or(r.at, "0"), "COUNT", strconv.Itoa(count))
	if r.block > 0 {
		req.Blocks, req.BlockFor = true, actor.Instant(r.block)*actor.Millisecond
		req.Args = append(req.Args, world.Argv("BLOCK", strconv.Itoa(r.block))...)
	}
	return req
}

// Answered implements [world.Dialogue].
func (r *liveModel) Answered(_ *world.World, req *world.Request) *model.Violation {
	if req.Succeeded() {
		r.at = world.FieldText(&req.Reply, "position")
		if !world.FieldBool(&req.Reply, "has_more") {
			r.pages++
		} else if len(world.FieldList(&req.Reply, "events")) > 0 {
			r.fullPages++
		}
	}
	return nil
}

// slowChain appends the links of a chain with the pauses of an ordinary client, so that they last through the faults.
type slowChain struct{ isOver func() bool }

// Next implements [world.Dialogue].
func (c slowChain) Next(g *world.Gen) *world.Request {
	if c.isOver() {
		return nil
	}
	return appendLink(g, g.Intn(g.Knobs.Buckets))
}

// Answered implements [world.Dialogue].
func (slowChain) Answered(*world.World, *world.Request) *model.Violation { return nil }

// runReadModels starts read models that follow a chain while faults strike and replicas move.
func (w *runner) runReadModels() {
	if w.Knobs.Drill != readModelsDrill || w.Plan.Script != nil || w.HasScenario {
		return
	}
	end := w.Sched.Now() + 8*actor.Second
	isOver := func() bool { return w.Healed || w.Sched.Now() >= end }
	for _, block := range []int{0, 100, 1000, 1000} {
		w.startReadModel(w.AnyMachine().Index, block, isOver)
	}
	writer := w.AddClient(w.AnyMachine().Index)
	writer.Dialogue = slowChain{isOver}
	writer.Wake(0)
}

// A readerDrill has read models on the node that lacks the most buckets.
type readerDrill struct {
	*runner
	node   *world.Machine
	remote []int // the buckets that it lacks
	writer *world.Client
	models []*liveModel
	isOver bool // the read models end
}

func (w *runner) drillReadModels(*world.Client) {
	if !w.IsSpread() || !w.Operator.AwaitSettled() || w.Model.SkipsAfterLoss() || len(w.Holders(0)) < 3 {
		return
	}
	d := &readerDrill{runner: w}
	for _, m := range w.Members {
		var remote []int
		for bucket := range w.Knobs.Buckets {
			if !m.Holds(bucket) {
				remote = append(remote, bucket)
			}
		}
		if len(remote) > len(d.remote) {
			d.node, d.remote = m, remote
		}
	}
	if d.node == nil {
		return
	}
	for _, c := range w.Clients { // their subscriptions would count as messages of the read models
		c.Disconnect()
		c.Resubscribe = nil
	}
	d.writer = w.AddClient(w.NextMember(d.node, 1).Index)
	d.countMessages()
	d.addModels(100) // alone at first, since the polls of others would hide that it has left one out
	d.loseFrames()
	d.addModels(0, 1000)
	subscriber := d.AddClient(d.node.Index)
	subscriber.Queue = []*world.Request{subscriber.Gen.Understood("EPSUB", "*", "FROM", "LATEST")}
	d.RunClient(subscriber, "D8 liveness", "EPSUB is not answered")
	d.loseFrames()
	d.delayAnswers()
	d.deposeLeader()
	subscriber.Disconnect()
	d.endModels()
}

// addModels starts a read model for each BLOCK, and waits until their connections keep cursors.
func (d *readerDrill) addModels(blocks ...int) {
	for _, block := range blocks {
		d.models = append(d.models, d.startReadModel(d.node.Index, block, func() bool { return d.isOver }))
	}
	d.awaitModels("catch up", func(r *liveModel) bool { return r.pages >= 2 })
}

func (d *readerDrill) endModels() {
	d.isOver = true
	d.awaitModels("get their last pages", func(r *liveModel) bool { return r.client.Done() })
	d.models, d.isOver = nil, false
}

func (d *readerDrill) awaitModels(what string, isDone func(*liveModel) bool) {
	areDone := func() bool { return !slices.ContainsFunc(d.models, func(r *liveModel) bool { return !isDone(r) }) }
	// So many pages take less than world.ServeMax, with the pauses of a client.
	const pagesInTime = 100
	isSlow := func(r *liveModel) bool { return !isDone(r) && r.fullPages <= pagesInTime }
	for _, r := range d.models {
		r.fullPages = 0
	}
	began := d.Sched.Now()
	d.RunUntil(began+world.ServeMax, areDone)
	if !d.Over() && !areDone() && !slices.ContainsFunc(d.models, isSlow) && d.Excuse("hundreds of pages") {
		d.RunUntil(began+4*world.ServeMax, areDone)
	}
	if !d.Over() && !areDone() {
		d.Violate(model.Violated("D8 liveness", "the read models of node %d don't %s", d.node.Index, what))
	}
}

func (d *readerDrill) appendTo(bucket int) {
	d.writer.Queue = []*world.Request{appendLink(&d.writer.Gen, bucket)}
	d.RunClient(d.writer, "D8 liveness", "an append of a chain is not answered")
}

// loseFrames lets polls pass, but not the events of a remote bucket. An effect of those follows in any bucket.
func (d *readerDrill) loseFrames() {
	const lossTime = 400 * actor.Millisecond
	for _, pause := range []actor.Instant{0, lossTime} {
		cause := world.Choose(d.Rand, d.remote...)
		d.SettledAt = 0
		d.Net.CutBulk(d.LeaderOf(cause).Index, d.node.Index, d.Sched.Now()+lossTime)
		d.appendTo(cause)
		d.Pass(pause)
		d.appendTo(d.Rand.Intn(d.Knobs.Buckets))
		d.Pass(3 * lossTime)
	}
}

// delayAnswers lets causes and their effects follow each other while the answers of a remote bucket are on their way.
func (d *readerDrill) delayAnswers() {
	const delay = 150 * actor.Millisecond // polls still succeed
	cause := world.Choose(d.Rand, d.remote...)
	until := d.Sched.Now() + 3*actor.Second
	d.SettledAt = 0
	d.Net.Slow(d.LeaderOf(cause).Index, d.node.Index, until, delay)
	for d.Sched.Now() < until && !d.Over() {
		d.appendTo(cause)
		d.appendTo(d.Rand.Intn(d.Knobs.Buckets))
	}
}

// deposeLeader cuts the leader of a remote bucket off from its followers. For a while it still answers as the leader.
func (d *readerDrill) deposeLeader() {
	bucket := world.Choose(d.Rand, d.remote...)
	old, until := d.LeaderOf(bucket), d.Sched.Now()+3*actor.Second
	d.SettledAt = 0
	for _, m := range d.Holders(bucket) {
		if m != old {
			d.Net.Cut(old.Index, m.Index, until)
			d.Net.Cut(m.Index, old.Index, until)
		}
	}
	d.RunUntil(until, func() bool { return d.LeaderOf(bucket) != old })
	d.writer = d.AddClient(d.LeaderOf(bucket).Index)
	d.appendTo(bucket)
	d.Pass(max(until-d.Sched.Now(), 0))
	d.AwaitLeaders()
}
