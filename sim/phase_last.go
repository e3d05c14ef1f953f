package sim

import (
	"slices"
	"strconv"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/plan"
)

// After the liveness phase all nodes heal, and serve without a restart. Then all of them crash at once, and everything
// in the model is read back: by partition, by stream and by id, page by page.

// serveMax is how much virtual time a node has to start, or to answer, when all faults are over.
const serveMax = 20 * actor.Second

// heal ends the faults of the plan. The nodes of a minority get no further help.
func (w *World) heal(minority []*machine) {
	w.healed, w.settledAt = true, 0
	w.logf("the faults end")
	w.liftDeletionLimit()
	for _, m := range w.machines {
		if m.faulty, m.cutAfterBoot = slices.Contains(minority, m), nil; !m.faulty {
			m.heal()
		}
	}
	if w.net != nil {
		w.net.Heal()
	}
	for _, c := range w.clients {
		if c.conn != nil && (c.conn.machine.faulty || c.holdsOut()) {
			c.disconnect()
		}
		c.toMake, c.scheduled, c.retries, c.queue, c.dialogue, c.readsNothingUntil, c.rivalry = 0, nil, nil, nil, nil, 0,
			rivalry{}
		c.wake(0)
	}
}

// holdsOut says whether the client itself would keep its connection from getting on: it reads nothing for long, or
// waits for events that may never come.
func (c *Client) holdsOut() bool {
	return c.w.knobs.NeverReads && c.n == 0 || c.readsNothingUntil > c.w.sched.Now()+2*actor.Second ||
		slices.ContainsFunc(c.conn.waiting, func(req *Request) bool { return req.Blocks && req.BlockFor == 0 })
}

// heal ends all faults of a machine. Only a restart ends a sync that hangs.
func (m *machine) heal() {
	now := m.w.sched.Now()
	m.emptyDisk()
	m.process.Pause(0)
	if n := len(m.pauses); n > 0 {
		m.pauses[n-1].until = min(m.pauses[n-1].until, now+actor.Second)
	}
	if m.process.Alive() && (m.syncsHang || m.syncEndsAt > now+actor.Second) {
		m.kill("to end a sync that hangs")
	}
	m.faulty, m.syncsHang, m.goneUntil, m.stalledUntil = false, false, 0, min(m.stalledUntil, now+actor.Second)
	m.rebootIn(m.downtime())
}

// repairOnlyCopy restarts a node alone on a repaired disk, if that is damaged. It returns false if damage stays,
// because the node has written over it: then the run demands right answers, but no service.
func (w *World) repairOnlyCopy() bool {
	m := w.machines[0]
	if m.isCorrupt() || m.isHurt() {
		m.restart()
	}
	return w.awaitStart() && !w.beyondRepair
}

// healAll heals the minority, too. It returns false when the run is over.
func (w *World) healAll() bool {
	var minority []*machine
	for _, m := range w.machines {
		if m.faulty {
			m.heal()
			minority = append(minority, m)
		}
	}
	if w.net != nil {
		w.net.Heal()
	}
	if !w.demandService(minority) || w.isSpread() && !w.settle() || !w.awaitStart() {
		return false
	}
	w.runUntil(w.sched.Now()+serveMax, w.clientsDone)
	burst := !w.beyondRepair && w.knobs.Drills
	if burst {
		w.pass(2 * actor.Second) // what clients left in queues is done
		w.runSecondBurst()
	}
	if !w.over() {
		w.endConnections(burst && w.rand.Chance(2, 3))
	}
	return !w.over()
}

// readBack restarts all nodes and reads everything. It returns false when the run is over.
func (w *World) readBack() bool {
	if !w.restart() {
		return false
	}
	c := w.addClient(w.anyMachine().index)
	return (w.beyondRepair || w.demandService(w.machines[c.at:c.at+1])) && w.chainBesideSlowLink() &&
		w.readEverything(c) && w.compareReadings() && w.checkFiles()
}

// checkFiles compares the logs of all nodes with each other, and the indexes with the logs: those of all nodes in a run
// with drills, and those of one node in a third of the other runs.
func (w *World) checkFiles() bool {
	sample := w.rand.Intn(3 * len(w.members))
	for i, m := range w.members {
		if w.knobs.Drills || i == sample {
			w.checkIndexes(m)
		}
	}
	if len(w.machines) > 1 && !w.over() {
		w.awaitLeaders() // all nodes have caught up
		w.violate(w.checkSegments())
	}
	return !w.over()
}

// readEverything reads all events. What is appended later and not acknowledged might never be seen. Of the events that
// the scans have shown, a run without drills gets only some by their ids, too.
func (w *World) readEverything(c *Client) bool {
	read := func(queue []*Request) bool {
		for i, req := range queue {
			req.NoExcuse, req.Pipelined = !w.beyondRepair, i%min(w.knobs.Depth, 16) > 0
		}
		c.queue = slices.Clone(queue)
		return w.runClient(c, "D8 liveness", "reading everything back does not end")
	}
	w.readBackFrom = w.model.step
	var scans, gets []*Request
	for _, req := range c.gen.readBack() {
		if req.Selection.Kind == event.GetEvent {
			gets = append(gets, req)
		} else {
			scans = append(scans, req)
		}
	}
	if !read(scans) {
		return false
	}
	// Porcupine does not judge a scan of events that are deleted later, as a rule may do at any time.
	hasRules := slices.ContainsFunc(w.model.buckets, func(b *bucketLog) bool { return len(b.rulesNow()) > 0 })
	shown := make(map[string]bool)
	for _, req := range scans {
		for _, e := range fieldList(&req.Reply, "events") {
			shown[fieldText(&e, "event_id")] = req.Pulled == nil && !w.model.meetsDeleted(&req.Selection)
		}
	}
	return read(slices.DeleteFunc(gets, func(req *Request) bool {
		return !w.knobs.Drills && !hasRules && shown[req.Selection.ID.String()] && w.rand.Chance(7, 8)
	}))
}

// restart ends all processes in some way and starts the next ones.
func (w *World) restart() bool {
	for _, m := range w.members {
		m.restart()
	}
	return w.awaitStart()
}

// awaitStart waits until all nodes serve.
func (w *World) awaitStart() bool {
	allUp := func() bool { return !slices.ContainsFunc(w.members, func(m *machine) bool { return !m.up() }) }
	w.runUntil(w.sched.Now()+serveMax, allUp)
	if w.checked("D8 liveness"); !allUp() {
		w.violate(violated("D8 liveness", "the node does not start within %s", seconds(serveMax)))
	}
	w.awaitMended()
	w.awaitLeaders()
	if m := w.machines[0]; len(w.machines) == 1 && m.isHurt() && !w.over() {
		if w.beyondRepair, m.neglected = true, true; !w.excuse("damage beyond repair") {
			w.violate(violated("D8 recovery", "a bucket is not whole, though nothing is wrong with the disk"))
		}
	}
	return !w.over()
}

// restart ends the process in some way. The next one starts soon; that of a node alone on a repaired disk.
func (m *machine) restart() {
	if m.process.Alive() && m.rand.Chance(1, 5) {
		m.kill("for the last phase")
		m.rebootIn(m.downtime())
	} else if m.process.Alive() {
		m.cutPower(&plan.Fault{Kind: plan.Power, Node: m.index, Cut: m.lastCut()}, "for the last phase")
	}
	if len(m.w.machines) == 1 {
		m.repair("last phase")
	}
}

// lastCut draws what a power cut of the last phase keeps.
func (m *machine) lastCut() string {
	cut := plan.DrawCut(m.rand)
	switch m.w.knobs.LastCuts {
	case "nothing":
		return "keeps-all"
	case "whole":
		if cut != "keeps-all" {
			return "loses-all"
		}
	}
	return cut
}

// runClient lets a client make the requests in its queue.
func (w *World) runClient(c *Client, property, what string) bool {
	c.wake(0)
	w.checked(property)
	w.runUntil(w.sched.Now()+serveMax+actor.Instant(len(c.queue))*actor.Second, c.finished)
	if w.violation == nil && !c.finished() {
		w.violate(violated(property, "%s: %d requests are left", what, len(c.queue)))
	}
	return !w.over()
}

// askAgain lets a client repeat a request before all others that it has to make.
func (c *Client) askAgain(req *Request) {
	again := &Request{Workload: req.Workload, Args: req.Args, Selection: req.Selection, Deletion: req.Deletion,
		Pulled: req.Pulled}
	if req.Append != nil {
		again = c.gen.attempt(req.Append)
	}
	again.NoExcuse = true
	c.queue = slices.Insert(c.queue, 0, again)
}

// appendToEachBucket makes one append for each bucket, to streams whose names begin with prefix.
func (g *Gen) appendToEachBucket(prefix string) []*Request {
	var ops []*Request
	done := make([]bool, g.knobs.Buckets)
	for n := 0; n < 10_000; n++ {
		stream := prefix + strconv.Itoa(n)
		key := homeOf(stream)
		b := g.w.model.bucketOf(route.PartitionOf(key, g.knobs.Partitions))
		if done[b] {
			continue
		}
		done[b] = true
		ap := g.w.model.register(&Append{
			Key: key, Events: []event.NewEvent{{Stream: stream, Expected: event.Expected{Kind: event.Empty}}},
		})
		ap.Events[0].Name = plan.EventName(ap.N, 0)
		req := g.attempt(ap)
		req.NoExcuse = true
		ops = append(ops, req)
		if len(ops) == g.knobs.Buckets {
			break
		}
	}
	return ops
}

// readBack makes reads that show everything: each partition in pages, and every event by its id. It reads all streams
// in a run with drills, and some in the others.
func (g *Gen) readBack() []*Request {
	var ops []*Request
	m := g.w.model
	limit := g.Range(1, 40)
	count := argv("COUNT", strconv.Itoa(limit))
	page := func(n int, make func(r scanRange) *Request) {
		for from := 0; from == 0 || from < n; from += limit {
			ops = append(ops, make(upwards(uint64(from), event.NoVersion)))
		}
	}
	for i, p := range m.partitions {
		id := event.PartitionID(i)
		page(len(p.records), func(r scanRange) *Request {
			return g.epscan(id, strconv.Itoa(i), r, limit, count)
		})
		ops = append(ops, g.epseq(id, strconv.Itoa(i)))
		seen := make(map[event.StreamKey]bool)
		for _, r := range p.records {
			name := event.StreamKey{Key: r.Key, ID: r.Stream}
			ops = append(ops, g.eget(r.ID))
			if len(m.byID[r.ID]) > 1 { // EGET may show another event, and the page above may have ended early
				at := uint64(r.Sequence)
				ops = append(ops, g.epscan(id, strconv.Itoa(i), upwards(at, at), limit, count))
			}
			if seen[name] {
				continue
			}
			if seen[name] = true; !g.w.knobs.Drills && len(seen) > 2 && g.Chance(3, 4) {
				continue
			}
			ops = append(ops, g.esver(name, true))
			page(len(m.streams[name].records), func(r scanRange) *Request {
				return g.escan(name, true, r, limit, count)
			})
		}
	}
	if text, at := g.exactPosition(); at != nil && at.partitions == nil { // maybe one that was stored before a restore
		req := g.read("EPREAD", event.Selection{Kind: event.PullEvents, Limit: limit},
			append(argv("EPREAD", "*", "FROM", text), count...)...)
		req.Pulled = &pulled{from: at, text: text}
		ops = append(ops, req)
	}
	return ops
}
