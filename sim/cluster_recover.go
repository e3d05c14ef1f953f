package sim

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
)

// Some runs of spread clusters end with the loss of most copies of a bucket. The others were perhaps cut off before,
// and lack what was acknowledged since. One command makes the cluster go on: with all that any of the others has, and
// it says how much that is.

// loseMajority does that. It returns false when the run is over.
func (w *World) loseMajority(c *Client) bool {
	bucket := w.rand.Intn(w.knobs.Buckets)
	holders := w.holders(bucket)
	for i := range holders {
		j := w.rand.Intn(i + 1)
		holders[i], holders[j] = holders[j], holders[i]
	}
	lost, left := holders[:len(holders)/2+1], holders[len(holders)/2+1:]
	for b := range w.knobs.Buckets {
		if !slices.ContainsFunc(w.holders(b), func(m *machine) bool { return !slices.Contains(lost, m) }) {
			return true // only a backup would help
		}
	}
	w.counters.Add("clusters that lost a majority", 1)
	for _, m := range left {
		if w.rand.Chance(2, 3) {
			w.cutOff(m)
			w.appendInVain(m, bucket)
			w.appendInVain(lost[0], bucket)
		}
	}
	if m := w.anyMachine(); !slices.Contains(lost, m) && w.rand.Chance(1, 2) { // while the command runs
		w.sched.After(heardWithin+w.net.Longest()+actor.Instant(w.rand.Intn(2000))*actor.Millisecond, func() { m.restart(1) })
	}
	return w.abandon(c, lost) && w.appendThrough(c, w.anyMachine(), "recovered-") && w.readEverything(c)
}

// appendInVain appends to a bucket through a node, whether that works or not.
func (w *World) appendInVain(m *machine, bucket int) {
	c := w.addClient(m.index)
	for range 3 {
		c.queue = append(c.queue, c.gen.appendTo(c.gen.sharedStream(bucket).ID, event.Expected{}))
	}
	c.wake(0)
	w.pass(4 * actor.Second)
	c.queue = nil
	c.disconnect()
	c.retries = nil
}

// abandon ends machines for good, says so until the cluster goes on, and waits until it has made new copies.
func (w *World) abandon(c *Client, lost []*machine) bool {
	words := []string{"ECLUSTER", "RECOVER"}
	w.recovered, w.operator.single = true, true
	for _, m := range lost {
		m.switchOff()
		m.abandoned, words = true, append(words, strconv.Itoa(m.index))
	}
	w.net.Heal()
	w.linksBrokenUntil = w.sched.Now()
	w.pass(heardWithin + w.net.Longest())
	for try := range 5 {
		if c.disconnect(); try > 0 || w.machines[c.at].off {
			c.at = w.anyMachine().index
		}
		req := &Request{Workload: changeWork, Args: argv(words...)}
		c.queue = []*Request{req}
		c.wake(0)
		if w.runUntil(w.sched.Now()+changeMax+serveMax, c.finished); w.over() {
			return false
		}
		if req.Outcome == Done {
			w.violate(w.checkLossNamed(req, try == 0))
			return w.awaitSettled()
		}
		w.logf("%s is answered %s", req, req.Reply)
		w.pass(heardWithin)
	}
	w.violate(violated("S28 recovery", "%v is refused again and again", words))
	return false
}

// forced is called when a replica goes on alone. What it lacks is lost; no other one that is left may have shown it.
func (w *World) forced(m *machine, f *event.Forced) *Violation {
	b, kept := int(f.Bucket), 0
	m.logf("bucket %d goes on from here, with %d entries", b, f.Last)
	for entries := w.model.buckets[b].entries; kept < len(entries); kept++ {
		if term, _ := m.served(b).Term(uint64(kept) + 1); uint64(kept) >= f.Last || term != entries[kept].term {
			break
		}
	}
	w.checked("S28 recovery")
	if !w.recovered {
		return violated("S28 recovery", "bucket %d goes on from the copy of node %d, and nobody has said so", b, m.index)
	}
	for _, o := range w.members {
		if shown := o.log(b).shown(); shown > uint64(kept) {
			return violated("S28 recovery", "bucket %d goes on from node %d with %d entries, and node %d has shown %d",
				b, m.index, kept, o.index, shown)
		}
	}
	w.counters.Add("entries given up", uint64(len(w.model.buckets[b].entries)-kept))
	w.model.loseFrom(b, kept)
	w.groups[b] = group{forcedOn: m}
	return nil
}

// checkLossNamed checks that the answer names each bucket that went on from a copy, unless an earlier one may have.
func (w *World) checkLossNamed(req *Request, first bool) *Violation {
	for b, g := range w.groups {
		if g.forcedOn == nil || !first {
			continue
		}
		events := 0
		for _, p := range w.model.partitions {
			if p.bucket == b {
				events += len(p.records)
			}
		}
		want := fmt.Sprintf("bucket %d: goes on from the copy of node %d, with %d event", b, g.forcedOn.index, events)
		named := func(line resp3.Value) bool { return strings.HasPrefix(line.Text(), want) }
		if !slices.ContainsFunc(req.Reply.Elems, named) {
			return violated("S28 recovery", "%s is answered %s, expected %q", req, req.Reply, want)
		}
	}
	return nil
}
