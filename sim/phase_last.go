package sim

import (
	"slices"
	"strconv"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/route"
	"sierradb/sim/plan"
	"sierradb/vfs"
)

// The last phase. All faults end and the node restarts. Every bucket must take an
// append in time (rule D8), all clients make some more requests, and then everything in the
// model is read back: by partition, by stream and by id, page by page. After one more
// power cut all of it is read again: a second recovery must change nothing.

// serveMax is how much virtual time the node has to serve again.
const serveMax = 20 * actor.Second

// heal ends all faults.
func (w *World) heal() {
	w.healed = true
	for _, m := range w.machines {
		m.heal()
	}
	if w.net != nil {
		w.net.Heal()
	}
	for _, c := range w.clients {
		c.toMake, c.scheduled, c.retries, c.queue, c.dialogue, c.readsNothingUntil, c.acksDue, c.rivalry = 0, nil, nil,
			nil, nil, 0, nil, rivalry{}
	}
	w.logf("everything heals")
}

// heal ends all faults of a machine.
func (m *machine) heal() {
	m.disk.SetCapacity(0)
	m.process.Pause(0)
	if m.spaceShort { // errors because of it may still be on the way
		m.spaceShort, m.spaceShortAt = false, m.w.sched.Now()
	}
	m.cutAfterBoot = nil
	if m.goneUntil > m.w.sched.Now() {
		m.goneUntil = 0
		m.rebootIn(m.downtime())
	}
}

// verify restarts the node and reads everything back, twice.
func (w *World) verify() {
	if len(w.machines) > 1 && !w.goOn() {
		return
	}
	for round := range 2 {
		if !w.restart(round) {
			return
		}
		c := newClient(w, len(w.clients))
		c.at = w.members[(int(w.plan.Seed%16)+round)%len(w.members)].index
		c.queueOnly, c.toMake = true, 0
		w.clients = append(w.clients, c)
		if round == 0 {
			c.queue = c.gen.appendToEachBucket("alive-")
			if !w.runClient(c, "D8 liveness", "a bucket does not take an append") || !w.runSecondBurst() ||
				!w.forgetForGood(c) {
				return
			}
		}
		if !w.readEverything(c) {
			return
		}
		if round == 1 && len(w.machines) > 1 && !w.drillCluster(c) {
			return
		}
		w.counters.Add("read back", 1)
		w.readBackDone = true
		for _, m := range w.members {
			w.checkIndexes(m)
		}
		if len(w.machines) > 1 && w.violation == nil {
			w.awaitLeaders() // all nodes have caught up
			w.violate(w.checkSegments())
		}
		if round == 0 && !w.runGroups() {
			return
		}
	}
	if w.recovered {
		return // what is left of the cluster may have no second copy
	}
	if w.plan.Mode != "calm" && !w.knobs.NoLastFlip {
		w.flipBitAtRest(w.members[0])
		if len(w.machines) == 1 && w.plan.Seed%2 == 0 {
			w.flipBitOfIndex(w.members[0])
		}
	}
	w.runWithUsers()
}

// flipBitOfIndex corrupts the first records of an index file, and asks for all ids and versions: the damage must not
// be taken for their absence.
func (w *World) flipBitOfIndex(m *machine) {
	names := slices.DeleteFunc(m.disk.Names(), func(name string) bool { return !strings.HasSuffix(name, index.Ext) })
	if len(names) == 0 || w.over() || w.anyDamage() {
		return
	}
	m.kill("to flip a bit of an index")
	name := choose(w.rand, names...)
	if data, err := m.disk.ReadFile(name); err == nil && len(data) > 0 {
		m.disk.Damage(name, 0, []byte{data[0] ^ 1}, "bit 0 flips")
	}
	m.rebootIn(m.downtime())
	w.runUntil(w.sched.Now()+serveMax, m.up)
	c := w.addClient(m.index)
	c.queue = slices.DeleteFunc(c.gen.readBack(), func(req *Request) bool {
		req.NoExcuse = false
		return string(req.Args[0]) != "ESVER" && string(req.Args[0]) != "EGET"
	})
	w.runClient(c, "D8 liveness", "reading through a damaged index does not end")
}

// drillCluster lets one thing after the other go wrong in a cluster that is well. A spread one takes longer for each,
// so that a run has some of them, or the loss of a majority, or nothing. It returns false when the run is over.
func (w *World) drillCluster(c *Client) bool {
	switch which := actor.Mix(w.plan.Seed+0x12) % 8; {
	case !w.isSpread():
		return w.spoilLinks() && w.woundNode(c) && w.loseVote(c) && w.isolateLeader(c) && w.fillDisks(c) &&
			w.askCluster(c) && w.replaceNode(c) && w.readEverything(c)
	case which < 2:
		return w.spoilLinks() && w.readEverything(c)
	case which < 4:
		return w.woundNode(c) && w.loseVote(c) && w.askCluster(c) && w.replaceNode(c) && w.readEverything(c)
	case which < 6 && w.plan.Mode != "calm" && !w.anyDamage():
		return w.loseMajority(c)
	case which == 6 && w.plan.Mode != "calm" && !w.anyDamage():
		return w.restoreAll() && w.readEverything(c)
	}
	return true
}

// readEverything reads all events. What is appended later and not acknowledged might never be seen.
func (w *World) readEverything(c *Client) bool {
	c.queue = c.gen.readBack()
	return w.runClient(c, "D8 liveness", "reading everything back does not end")
}

// flipBitAtRest corrupts one bit of the newest segment: the node must report it, or
// show every entry that the disk proves to be committed. Then the bit is restored and
// everything must be there.
func (w *World) flipBitAtRest(m *machine) {
	m.backUpNow()
	if m.kill("to flip a bit at rest"); m.rand.Chance(1, 2) {
		// Without what was only cached: then frames are the only evidence of what is
		// committed.
		m.disk.PowerCut(m.rand, vfs.CutLosesAll)
	}
	m.corruptAtRest(&plan.Fault{Kind: plan.BitFlip, Node: m.index, Arg: int64(w.rand.Uint64() >> 1)})
	w.violate(m.acceptLoss())
	if len(w.machines) == 1 {
		m.backUpNow() // what the older backup has must stay right
	}
	m.rebootIn(m.downtime())
	w.counters.Add("drills", 1)
	w.runUntil(w.sched.Now()+serveMax, m.up)
	// A bucket states its whole log when it has written the first entry of its term.
	w.pass(200 * actor.Millisecond)
	if w.violation != nil || !w.restart(2) {
		return
	}
	w.pass(200 * actor.Millisecond)
}

// restart ends the process in some way and starts the next one.
func (w *World) restart(round int) bool {
	for _, m := range w.members {
		m.restart(round)
	}
	return w.awaitStart()
}

// awaitStart waits until all nodes serve.
func (w *World) awaitStart() bool {
	deadline := w.sched.Now() + serveMax
	allUp := func() bool { return !slices.ContainsFunc(w.members, func(m *machine) bool { return !m.up() }) }
	w.runUntil(deadline, allUp)
	w.checked("D8 liveness")
	if w.violation == nil && !allUp() {
		w.violate(violated("D8 liveness", "the node does not start within %s", seconds(serveMax)))
	}
	w.awaitMended()
	w.awaitLeaders()
	for _, m := range w.members {
		for i, hurt := range m.isDamaged {
			if (hurt || m.hasHoles(i)) && w.violation == nil {
				// The node has written over a corruption, so it can't be repaired.
				w.counters.Add("beyond repair", 1)
				m.logf("bucket %d is beyond repair", i)
				if len(w.machines) == 1 {
					return false
				}
			}
		}
	}
	return w.violation == nil
}

// restart ends the process in some way. The next one starts soon, on a repaired disk.
func (m *machine) restart(round int) {
	if m.process.Alive() {
		how := m.rand.Intn(3)
		switch {
		case how == 0 && round == 0:
			m.kill("for the last phase")
			m.rebootIn(m.downtime())
		default:
			m.cutPower(&plan.Fault{Kind: plan.Power, Node: m.index, Cut: m.lastCut()}, "for the last phase")
		}
	}
	m.repair("last phase")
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
	return w.violation == nil && !w.givenUp
}

// askAgain lets a client repeat a read before all others that it has to make.
func (c *Client) askAgain(req *Request) {
	again := &Request{Workload: req.Workload, Args: req.Args, Selection: req.Selection, Deletion: req.Deletion,
		NoExcuse: true}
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

// readBack makes reads that show everything: each partition and each stream in pages,
// and every event by its id.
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
			seen[name] = true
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
	for _, req := range ops {
		req.NoExcuse = true
	}
	return ops
}
