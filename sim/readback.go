package sim

import (
	"cmp"
	"slices"
	"strconv"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/workload"
	"sierradb/sim/internal/world"
)

// This file has the phases of healing and reading back. After the liveness phase the faults end on all nodes, which
// must serve without a restart. In a run with drills, the second burst follows. Then all nodes restart at once, and
// everything in the model is read back: by partition, by stream and by id, page by page.

// heal ends the faults of the plan. The nodes of the minority are marked as faulty, and are not healed.
func (w *runner) heal(minority []*world.Machine) {
	w.Healed, w.SettledAt = true, 0
	w.Logf("the faults end")
	w.Checkers.Deletions.LiftDeletionLimit()
	for _, m := range w.Machines {
		m.Faulty, m.Faults.CutAfterBoot = slices.Contains(minority, m), nil
		if !m.Faulty {
			m.Heal()
		}
	}
	if w.Net != nil {
		w.Net.Heal()
	}
	for _, c := range w.Clients {
		if c.Conn != nil && (c.Conn.Machine.Faulty || c.HoldsOut()) {
			c.Disconnect()
		}
		c.ToMake = 0
		c.Scheduled = nil
		c.Retries = nil
		c.Queue = nil
		c.Dialogue = nil
		c.ReadsNothingUntil = 0
		c.Rivalry = world.Rivalry{}
		c.Wake(0)
	}
}

// repairOnlyReplica repairs the disk of a single node and restarts the node, if it needs that. It returns false if
// corruption remains, because the node has written over the corrupt place. The run then demands right answers, but no
// service.
func (w *runner) repairOnlyReplica() bool {
	m := w.Machines[0]
	if m.IsCorrupt() || m.IsHurt() {
		m.Restart()
	}
	return w.AwaitStart() && !w.BeyondRepair
}

// healMinority heals the faulty nodes, demands service from them, and lets the cluster settle. It returns false when
// the run is over.
func (w *runner) healMinority() bool {
	var minority []*world.Machine
	for _, m := range w.Machines {
		if m.Faulty {
			m.Heal()
			minority = append(minority, m)
		}
	}
	if w.Net != nil {
		w.Net.Heal()
	}
	return w.demandService(minority) && (!w.IsSpread() || w.Operator.Settle()) && w.AwaitStart()
}

// healAll heals the minority too, tries the loss of a zone, runs the second burst if the run has drills, and ends all
// connections. It returns false when the run is over.
func (w *runner) healAll() bool {
	if !w.healMinority() || !w.Upgrader.DemandUpgrade() || !w.loseZone() {
		return false
	}
	w.RunUntil(w.Sched.Now()+world.ServeMax, w.ClientsDone)
	burst := !w.BeyondRepair && w.Knobs.Drills
	if burst {
		w.Pass(2 * actor.Second) // what clients left in queues is done
		w.runSecondBurst()
	}
	w.Checkers.Flow.DemandFlowSettled()
	w.Archive.CatchUp()
	if !w.Over() {
		w.endConnections(burst && w.Rand.Chance(2, 3))
	}
	return !w.Over()
}

// readBack restarts all nodes and reads everything. It returns false when the run is over.
func (w *runner) readBack() bool {
	if !w.restart() || !w.Operator.EndDemotions() {
		return false
	}
	c := w.AddClient(w.AnyMachine().Index)
	return (w.BeyondRepair || w.demandService(w.Machines[c.At:c.At+1])) && w.chainBesideSlowLink() &&
		w.readEverything(c) && w.compareReadings() && w.checkFiles()
}

// checkFiles compares the logs of all nodes with each other, and the indexes with the logs: those of all nodes in a run
// with drills, and those of one node in a third of the other runs.
func (w *runner) checkFiles() bool {
	sample := w.Rand.Intn(3 * len(w.Members))
	for i, m := range w.Members {
		if w.Knobs.Drills || i == sample {
			w.Checkers.Files.CheckIndexes(m)
		}
	}
	if len(w.Machines) > 1 && !w.Over() {
		w.AwaitLeaders() // all nodes have caught up
		w.Violate(w.Checkers.Files.CheckSegments())
	}
	return !w.Over()
}

// readEverything reads all events by scans, and then by their ids. An unacknowledged append that lands later may never
// be read. To save time, a run without drills reads by id only a sample of the events that the scans have shown.
func (w *runner) readEverything(c *world.Client) bool {
	read := func(queue []*world.Request) bool {
		for i, req := range queue {
			req.NoExcuse, req.Pipelined = !w.BeyondRepair, i%min(w.Knobs.Depth, 16) > 0
		}
		c.Queue = slices.Clone(queue)
		return w.RunClient(c, "D8 liveness", "reading everything back does not end")
	}
	w.ReadBackFrom = w.Model.Step
	var scans, gets []*world.Request
	for _, req := range readBackRequests(&c.Gen) {
		if req.Selection.Kind == event.GetEvent {
			gets = append(gets, req)
		} else {
			scans = append(scans, req)
		}
	}
	if !read(scans) {
		return false
	}
	// Porcupine does not judge a scan of events that are deleted later, and a retention policy may delete them at any
	// time.
	hasRules := slices.ContainsFunc(w.Model.Buckets, func(b *model.BucketLog) bool { return len(b.RulesNow()) > 0 })
	shown := make(map[string]bool)
	for _, req := range scans {
		for _, e := range world.FieldList(&req.Reply, "events") {
			shown[world.FieldText(&e, "event_id")] = req.Pulled == nil && !w.Model.MeetsDeleted(&req.Selection)
		}
	}
	return read(slices.DeleteFunc(gets, func(req *world.Request) bool {
		return !w.Knobs.Drills && !hasRules && shown[req.Selection.ID.String()] && w.Rand.Chance(7, 8)
	}))
}

// restart ends the process of each member, in a way that the seed chooses, and waits until all have started again.
func (w *runner) restart() bool {
	for _, m := range w.Members {
		m.Restart()
	}
	return w.AwaitStart()
}

// readBackRequests makes reads that show everything: each partition in pages, and every event by its id. It reads all
// streams in a run with drills, and some in the others.
func readBackRequests(g *world.Gen) []*world.Request {
	var ops []*world.Request
	m := g.World.Model
	limit := g.Range(1, 40)
	count := world.Argv("COUNT", strconv.Itoa(limit))
	page := func(n int, make func(r world.ScanRange) *world.Request) {
		for from := 0; from == 0 || from < n; from += limit {
			ops = append(ops, make(world.RangeUpwards(uint64(from), event.NoVersion)))
		}
	}
	for i, p := range m.Partitions {
		id := event.PartitionID(i)
		page(len(p.Records), func(r world.ScanRange) *world.Request {
			return g.Epscan(id, strconv.Itoa(i), r, limit, count)
		})
		ops = append(ops, workload.DrawLastSequence(g, id, strconv.Itoa(i)))
		seen := make(map[event.StreamKey]bool)
		for _, r := range p.Records {
			name := event.StreamKey{Key: r.Key, ID: r.Stream}
			ops = append(ops, workload.DrawGet(g, r.ID))
			if len(m.ByID[r.ID]) > 1 { // EGET may show another event, and the page above may have ended early
				at := uint64(r.Sequence)
				ops = append(ops, g.Epscan(id, strconv.Itoa(i), world.RangeUpwards(at, at), limit, count))
			}
			if seen[name] {
				continue
			}
			seen[name] = true
			if !g.World.Knobs.Drills && len(seen) > 2 && g.Chance(3, 4) {
				continue
			}
			ops = append(ops, g.Esver(name, true))
			page(len(m.Streams[name].Records), func(r world.ScanRange) *world.Request {
				return workload.DrawScan(g, name, true, r, limit, count)
			})
		}
	}
	// This position may have been handed out before a restore.
	if text, at := workload.ExactPosition(g); at != nil && at.Partitions == nil {
		req := g.NewRead("EPREAD", event.Selection{Kind: event.PullEvents, Limit: limit},
			append(world.Argv("EPREAD", "*", "FROM", text), count...)...)
		req.Pulled = &world.Pulled{From: at, Text: text}
		ops = append(ops, req)
	}
	return ops
}

// runSecondBurst lets all clients make more requests after all faults have ended, a quarter as many as in the first
// phase, which is the first burst. The second burst exposes a node that is alive but takes no appends, or that has
// missed a wake-up. No fault excuses an error, and all requests must be answered in time.
func (w *runner) runSecondBurst() bool {
	w.InSecondBurst = true
	w.Checkers.Delivery.WatchForStalls()
	for _, c := range w.Clients[:w.Knobs.Clients] {
		c.ToMake = w.Knobs.Requests / 4
		c.Wake(0)
	}
	w.Checked("D8 liveness")
	w.RunUntil(w.Sched.Now()+world.ServeMax+actor.Instant(w.Knobs.Requests/4)*actor.Second, w.ClientsDone)
	if w.Violation == nil && !w.ClientsDone() {
		w.Violate(model.Violated("D8 liveness", "the second burst does not end: %s", w.NameUnfinished()))
	}
	if w.Violation == nil {
		w.Checkers.Delivery.FinishSubscriptions(true)
	}
	w.InSecondBurst = false
	w.Counters.Add("second bursts", 1)
	return w.Violation == nil
}

// endConnections ends all connections: the node stops in order, or the clients
// disconnect.
func (w *runner) endConnections(stop bool) {
	w.Leaving = true
	w.Counters.Add("watches at the end", uint64(w.Checkers.Delivery.CountWatches()))
	if stop {
		w.stopNode()
		return
	}
	w.disconnectClients()
}

// stopNode stops a node in order while all of its clients wait for events: subscriptions get
// a message, reads an answer. Then the node starts again.
func (w *runner) stopNode() {
	m := w.Members[w.Plan.Seed%uint64(len(w.Members))]
	for _, c := range w.Clients {
		if cn := c.Conn; cn != nil && !cn.Closing && cn.Machine == m {
			cn.Send(blockingRead(&c.Gen))
			w.Pass(w.Checkers.Delivery.DeliveryMax(cn, 0))
		}
	}
	life := m.Process.Life
	m.Stop()
	w.Checked("D8 liveness")
	w.RunUntil(w.Sched.Now()+world.ServeMax, func() bool { return m.Process.Life != life && m.Up() })
	if w.Violation == nil && (m.Process.Life == life || !m.Up()) {
		w.Violate(model.Violated("D8 liveness", "the node does not stop and start again within %s",
			model.Seconds(world.ServeMax)))
	}
	w.AwaitLeaders()
}

// blockingRead makes a read that waits until the node stops.
func blockingRead(g *world.Gen) *world.Request {
	const beyond = 1 << 40
	req := g.NewRead("EPREAD", event.Selection{Kind: event.ScanPartition, From: beyond, To: event.NoVersion,
		Limit: g.Knobs.ScanCount}, world.Argv("EPREAD", "0", "FROM", strconv.Itoa(beyond), "BLOCK", "0")...)
	req.Blocks = true
	return req
}

// readServerMax is how long a read server keeps watching a bucket for the sessions of another node that is gone.
const readServerMax = 5 * actor.Second

// disconnectClients disconnects all clients and demands that no replica watches
// anything for them.
func (w *runner) disconnectClients() {
	for _, c := range w.Clients {
		c.Resubscribe = nil
		c.Disconnect()
	}
	if w.HasGroups {
		return // coordinators watch for their groups
	}
	deadline := w.Sched.Now() + 100*actor.Millisecond + world.LatencyMax(w.Knobs, 0, 0)
	if len(w.Machines) > 1 {
		deadline += readServerMax + w.Net.Longest()
	}
	w.Checked("D5 watches")
	w.RunUntil(deadline, func() bool { return w.Checkers.Delivery.CountWatches() == 0 })
	if w.Violation == nil {
		w.Violate(world.CheckWatches(w.Checkers.Delivery.CountWatches()))
		w.Checkers.Flow.DemandMemoryReturned(deadline)
	}
}

// askCluster checks the reply to ECLUSTER STATE twice: in a cluster without faults, and after the death of a node.
func (w *runner) askCluster(c *world.Client) bool {
	asked := w.Machines[c.At]
	dead := w.NextMember(asked, 1)
	ask := func(down *world.Machine) bool {
		since := w.Sched.Now()
		// The nodes may balance their leaderships at any time, so one reply may show buckets between two leaders.
		var between []int
		var seenAt actor.Instant
		for settled := false; !settled; {
			w.Pass(500 * actor.Millisecond)
			w.Checked("S26 cluster")
			req := &world.Request{Workload: w.WorkloadOf("ECLUSTER"), Args: world.Argv("ECLUSTER", "STATE"), NoExcuse: true}
			// Late messages of a leader that is gone keep the others waiting.
			settled = w.Sched.Now() > since+world.HeardWithin+w.Net.Longest()
			if settled && (down == nil || !down.Process.Alive()) { // somebody may have started it again
				req.WantReply = func(r *resp3.Value) bool {
					if between == nil && leaderless(r) != nil {
						between, seenAt = leaderless(r), w.Sched.Now()
						settled = false
					} else if wrong := cmp.Or(w.wrongInState(r, down), w.notHandedOver(between, seenAt)); wrong != "" {
						w.Violate(model.Violated("S26 cluster", "%s: node %d says %s", wrong, asked.Index, r))
					}
					return true
				}
			}
			c.Queue = []*world.Request{req}
			if !w.RunClient(c, "D8 liveness", "ECLUSTER is not answered") {
				return false
			}
		}
		return true
	}
	if !ask(nil) {
		return false
	}
	dead.Kill("to be missed")
	ok := ask(dead)
	dead.Boot()
	w.AwaitLeaders()
	return ok && w.Violation == nil
}

// wrongInState says what is wrong in a reply to ECLUSTER STATE of a cluster that has settled, or "".
func (w *runner) wrongInState(state *resp3.Value, down *world.Machine) string {
	if wrong := w.Checkers.Status.WrongInCluster(state, down); wrong != "" {
		return wrong
	}
	return w.Checkers.Status.WrongLag(state, down)
}

// leaderless returns the buckets that have no leader in a reply to ECLUSTER STATE.
func leaderless(state *resp3.Value) (buckets []int) {
	for _, b := range world.FieldList(state, "buckets") {
		if leader, _ := b.Get("leader"); leader.IsNull() {
			buckets = append(buckets, int(world.Field64(&b, "bucket")))
		}
	}
	return buckets
}

// notHandedOver names a bucket that a node has shown without a leader at an instant, though its leader has not changed
// around then. It returns "" if there is none.
func (w *runner) notHandedOver(buckets []int, seenAt actor.Instant) string {
	for _, b := range buckets {
		leaders := w.Model.Buckets[b].Leaders
		if leaders[len(leaders)-1].Since < seenAt-world.HeardWithin-w.Net.Longest() {
			return "bucket " + strconv.Itoa(b) + " has kept its leader, and the reply before showed none"
		}
	}
	return ""
}

// compareReadings reads everything from 0 on two nodes with different COUNT. The events with ticks that were stored
// before the first reading have to come in the same order both times. It returns false when the run is over.
func (w *runner) compareReadings() bool {
	if w.Knobs.Buckets == 1 || w.Plan.Script != nil || w.BeyondRepair || w.Model.SkipsOrder() {
		return true
	}
	before, node := w.Model.Step, w.AnyMachine().Index
	first := w.readInOrder(node, 1000, before)
	second := w.readInOrder(w.Members[w.Rand.Intn(len(w.Members))].Index, w.Rand.Range(7, 60), before)
	places, last := make(map[*model.Record]int), -1
	for i, r := range first {
		places[r] = i
	}
	for _, r := range second {
		if i, ok := places[r]; ok { // a retention policy may have deleted events in between
			w.Checked("D13 same")
			if i < last {
				w.Violate(model.Violated("D13 same", "one reading from 0 has %s before %s, another one after it",
					r.Append, first[last].Append))
			}
			last = i
		}
	}
	return !w.Over()
}

// readInOrder returns the events with ticks that were stored before a step, as pages of a node show them.
func (w *runner) readInOrder(node, count int, before uint64) (records []*model.Record) {
	c := w.AddClient(node)
	for from, more := "0", true; more && !w.Over(); {
		req := c.Gen.NewRead("EPREAD", event.Selection{Kind: event.PullEvents, Limit: count},
			world.Argv("EPREAD", "*", "FROM", from, "COUNT", strconv.Itoa(count))...)
		req.Pulled, req.NoExcuse = (&world.Pulled{}), true
		if from != "0" {
			req.Pulled.From, req.Pulled.Text = w.Positions.Best(from), from
		}
		c.Queue = []*world.Request{req}
		if !w.RunClient(c, "D8 liveness", "a page is not answered") || !req.Succeeded() {
			break
		}
		records = append(records, slices.DeleteFunc(req.Pulled.Got, func(r *model.Record) bool {
			return r.Rank == 0 || r.Step >= before
		})...)
		value, _ := req.Reply.Get("has_more")
		more, _ = value.Bool()
		from = world.FieldText(&req.Reply, "position")
	}
	return records
}
