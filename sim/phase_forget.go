package sim

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/event"
)

// In a run with deletions, the faults are followed by what an operator has been promised (rule D11): the rules delete
// what they should, and a deletion leaves the files of all nodes and the next backup.

// sweepMax is how long all nodes may take to sweep what they have, and to tell each other. One whose sweeps
// have failed again and again waits up to 32 seconds before it begins.
const sweepMax = (32 + 30) * actor.Second

// demandSweep demands, with the faults of the liveness phase, that the rules go on and that an erased event leaves the
// files of the majority. Buckets without an own event are left out: only all nodes together begin format 3.
func (w *World) demandSweep() bool {
	bucket := w.rand.Intn(w.knobs.Buckets)
	if !w.knobs.Deletes() || w.over() || w.hasOldVersions() || len(w.model.buckets[bucket].own) == 0 {
		return true
	}
	m := choose(w.rand, w.healthy()...)
	c := w.addClient(m.index)
	if !w.correctClocks(c) {
		return !w.over()
	}
	secret, known := c.gen.appendSecret(bucket), len(w.proofs)
	return w.awaitRules() && w.insist(c, secret) &&
		w.insist(c, c.gen.understood("EERASE", secret.Append.Landed[0].ID.String())) &&
		(len(w.proofs) == known || w.awaitDone(c, w.proofs[len(w.proofs)-1], true, m)) // a rule may have been faster
}

// forgetForGood demands all of that from all nodes. It returns false when the run is over.
func (w *World) forgetForGood(c *Client) bool {
	if !w.knobs.Deletes() {
		return true
	}
	if !w.correctClocks(c) || !w.awaitRules() || !w.endRules(c) {
		return false
	}
	m, known := w.anyMachine(), len(w.proofs)
	m.rollsSlowly = w.plan.Mode != "calm" && w.rand.Chance(1, 3)
	for bucket := range w.model.buckets {
		secret := c.gen.appendSecret(bucket)
		if !w.insist(c, secret) {
			return false
		}
		m.backUpNow()
		r := secret.Append.Landed[0]
		if !w.insist(c, choose(w.rand, c.gen.understood("EERASE", r.ID.String()),
			c.gen.understood("ETRIM", r.Stream, "MAXLEN", "0"))) || !w.insist(c, c.gen.attempt(secret.Append)) {
			return false
		}
	}
	// SweepAfter goes by the wall clocks.
	now := w.knobs.SweepAfter > sweepMax/4 || w.rand.Chance(1, 2) ||
		slices.ContainsFunc(w.machines, func(m *machine) bool { return len(m.clock.periods) > 1 })
	for _, p := range w.proofs[known:] {
		if !w.awaitDone(c, p, now, nil) {
			return false
		}
	}
	if m.rollsSlowly = false; !w.beyondRepair && w.rand.Chance(1, 3) && !w.forgetByRule(c) {
		return false
	}
	if !w.beyondRepair && w.rand.Chance(1, 3) && !w.forgetOnFullDisks(c) {
		return false
	}
	m.backUpNow()
	return !w.over()
}

// forgetOnFullDisks lets other files take all free space of all nodes. An erased event must leave the files all the
// same.
func (w *World) forgetOnFullDisks(c *Client) bool {
	secret, known := c.gen.appendSecret(w.rand.Intn(w.knobs.Buckets)), len(w.proofs)
	if !w.insist(c, secret) {
		return false
	}
	w.pass(2 * actor.Second) // all replicas get the event, and their reserves grow with it
	w.counters.Add("deletions on full disks", 1)
	for _, m := range w.members {
		m.fillDisk()
	}
	done := w.insist(c, c.gen.understood("EERASE", secret.Append.Landed[0].ID.String())) &&
		(len(w.proofs) == known || w.awaitDone(c, w.proofs[known], true, nil))
	for _, m := range w.machines {
		m.emptyDisk()
	}
	w.awaitLeaders()
	return done
}

// forgetByRule sets a rule, and asks at once for the proof of all deletions so far. Those of the rule count.
func (w *World) forgetByRule(c *Client) bool {
	secret := c.gen.appendSecret(w.rand.Intn(w.knobs.Buckets))
	stream := secret.Append.Events[0].Stream
	end := c.gen.understood("EPREAD", "*", "FROM", "LATEST", "COUNT", "0")
	if !w.insist(c, secret) || !w.insist(c, c.gen.appendSecretTo(stream)) ||
		!w.insist(c, c.gen.understood("EKEEP", "PREFIX", stream, "MAXLEN", "1")) || !w.insist(c, end) {
		return false
	}
	p := proof{fieldText(&end.Reply, "position"), make([]uint64, w.knobs.Buckets)}
	if !w.awaitDone(c, p, true, nil) {
		return false
	}
	r := secret.Append.Landed[0]
	if !r.trimmed.happened() {
		w.violate(violated("D11 swept", "all are done with a position behind a new rule, which has not trimmed %s", r))
	}
	p.upTo[w.model.bucketOf(r.Partition)] = r.trimmed.entry
	asked := w.askProof(p, false)
	asked.Conn, asked.CallAt = end.Conn, w.sched.Now()
	for _, m := range w.members {
		w.violate(m.checkSwept(asked))
	}
	return !w.over() && w.endRules(c)
}

// appendSecret appends an event that can be told in any file.
func (g *Gen) appendSecret(bucket int) *Request {
	return g.appendSecretTo(g.streamIn(bucket, "secret-"+strconv.Itoa(len(g.w.model.appends))+"-"))
}

func (g *Gen) appendSecretTo(stream string) *Request {
	ap := g.appendTo(stream, event.Expected{}).Append
	ev := &ap.Events[0]
	ev.ID, ev.GivenID, ev.Payload = g.freshID(ap.Key), true, []byte(strconv.FormatUint(g.Uint64()|1<<63, 36))
	return g.attempt(ap)
}

// insist sends a request until it succeeds. The shortest time-outs pass even without a fault. It returns false when
// the run is over, or if a REWIND has to wait for a node.
func (w *World) insist(c *Client, req *Request) bool {
	asked := *req
	for range 10 {
		sent := asked
		c.queue = []*Request{&sent}
		if !w.runClient(c, "D8 liveness", string(req.Args[0])+" is not answered") {
			return false
		}
		if *req = sent; req.Outcome == Done || req.code() == "NOTFOUND" {
			return true // NOTFOUND: an earlier try has ended the rule
		}
		if w.rewindHasToWait(req) {
			return false
		}
		w.pass(500 * actor.Millisecond)
	}
	w.violate(violated("D8 liveness", "%s is answered %s again and again, though all faults are over", req, &req.Reply))
	return false
}

// awaitDone waits until a node is done with a deletion, or with nil all of them. now tells them to hurry.
func (w *World) awaitDone(c *Client, p proof, now bool, m *machine) bool {
	began, most := w.sched.Now(), sweepMax
	w.checked("D11 liveness")
	for pause := actor.Millisecond; ; pause = min(2*pause, actor.Second) {
		req := w.askProof(p, now && w.sched.Now() == began)
		if !w.insist(c, req) {
			return false
		}
		if m != nil && !slices.Contains(w.members, m) { // it was removed, so no reply names it
			m = w.healthy()[0]
		}
		if fieldBool(&req.Reply, "done") || m != nil && slices.ContainsFunc(fieldList(&req.Reply, "nodes"),
			func(n resp3.Value) bool { return field64(&n, "node") == uint64(m.index) && fieldBool(&n, "done") }) {
			w.peak("time until a deletion is done, % of its bound", uint64(w.sched.Now()-began), uint64(most))
			return true
		}
		if bucket.NamesMisfiled(req.Reply.String()) { // the operator does what the reply says
			for _, o := range w.machines {
				o.dropMisfiled()
			}
		}
		if w.sched.Now() > began+most {
			if only := w.machines[0]; !w.strict && only.anyFile(only.disk.IsBeyondRepair) &&
				strings.Contains(req.Reply.String(), "damaged at offset") && w.excuse("damage beyond repair") {
				w.beyondRepair, only.neglected = true, true
				return true
			}
			w.violate(violated("D11 liveness", "%s is answered %s after %s without faults", req, &req.Reply, seconds(most)))
			return false
		}
		w.pass(pause)
	}
}

// awaitRules waits until each rule has deleted what is too old or too much now.
func (w *World) awaitRules() bool {
	began, most := w.sched.Now(), w.knobs.KeepEvery+sweepMax
	due := w.overdue()
	for len(due) > 0 && !w.over() {
		w.checked("D11 liveness")
		if w.sched.Now() > began+most {
			w.violate(violated("D11 liveness", "%s is not trimmed after %s without faults; the rules are %+v",
				due[0], seconds(most), w.model.buckets[w.model.bucketOf(due[0].Partition)].rulesNow()))
		}
		w.pass(500 * actor.Millisecond)
		still := w.overdue()
		due = slices.DeleteFunc(due, func(r *Record) bool { return !slices.Contains(still, r) })
	}
	return !w.over()
}

// overdue returns the events that a rule would delete now, by the true time. Whatever its commit time says, each
// event was stored before the clocks were corrected.
func (w *World) overdue() (due []*Record) {
	wall := w.trueTime(w.sched.Now())
	for _, b := range w.model.buckets {
		rules := b.rulesNow()
		for r := range b.events {
			if r.Append == nil || r.trimmed.happened() || len(rules) == 0 {
				continue
			}
			later := uint64(len(w.model.stream(r.Key, r.Stream).records)) - 1 - uint64(r.Version)
			stored := min(b.storedAt(r), cmp.Or(w.correctedAt, wall))
			if slices.ContainsFunc(rules, func(rule event.Rule) bool {
				return limitsStream(rule, r.Stream) &&
					(rule.MaxLength > 0 && later >= rule.MaxLength || rule.MaxAge > 0 && wall-stored > rule.MaxAge)
			}) {
				due = append(due, r)
			}
		}
	}
	return due
}

// endRules ends all rules, so that what the later phases append stays.
func (w *World) endRules(c *Client) bool {
	for _, b := range w.model.buckets {
		for _, r := range b.rulesNow() {
			scope := "PREFIX"
			if r.Exact {
				scope = "STREAM"
			}
			if !w.insist(c, c.gen.understood("EKEEP", scope, r.Prefix)) {
				return false
			}
		}
	}
	return true
}
