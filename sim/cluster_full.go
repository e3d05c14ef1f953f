package sim

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// The disks of two of three nodes become full. Whatever a client is answered, it can act on: it is told that an append
// can't be stored, or is sent to a node that stores it, or tells it so. It is never sent round for long.

// roundMax is how long a client may be sent from node to node, besides the time-out of an append that had been taken
// already.
const roundMax = 8 * actor.Second

// fillDisks does that in some runs of three nodes. It returns false when the run is over.
func (w *World) fillDisks(c *Client) bool {
	if w.plan.Mode == "calm" || len(w.machines) != 3 || actor.Mix(w.plan.Seed+0xf0)%2 != 1 {
		return true
	}
	room := w.rand.Intn(3)
	for _, m := range w.machines {
		if m.index != room {
			m.fillDisk()
		}
	}
	bucket := w.rand.Intn(w.knobs.Buckets)
	refused := false
	for range 40 {
		if refused = w.followAnswers(c, bucket); refused || w.over() {
			break
		}
	}
	if refused {
		w.counters.Add("clusters with too many full disks", 1)
	}
	for _, m := range w.machines {
		m.emptyDisk()
	}
	w.awaitLeaders()
	return !w.over()
}

// fillDisk leaves no space until emptyDisk.
func (m *machine) fillDisk() {
	m.disk.SetCapacity(m.disk.Used())
	m.spaceShort, m.w.settledAt = true, 0
	m.logf("the disk is full")
}

func (m *machine) emptyDisk() {
	if m.disk.SetCapacity(0); m.spaceShort { // errors because of it may still be on the way
		m.spaceShort, m.spaceShortAt = false, m.w.sched.Now()
		m.logf("the disk has room again")
	}
}

// followAnswers makes an append, and goes where the answers send it. It reports whether that ends because disks are
// full.
func (w *World) followAnswers(c *Client, bucket int) (refused bool) {
	ap := c.gen.appendTo(c.gen.sharedStream(bucket).ID, event.Expected{}).Append
	ev := &ap.Events[0]
	ev.ID, ev.GivenID, ev.Payload = c.gen.freshID(ap.Key), true, make([]byte, w.knobs.SegmentSize/8)
	req := c.gen.attempt(ap)
	since := w.sched.Now()
	var codes []string
	for {
		c.queue = []*Request{req}
		if !w.runClient(c, "D8 liveness", "an append is not answered while disks are full") {
			return false
		}
		code := req.code()
		if codes = append(codes, code); code == "" || code == "DISKFULL" {
			return code != ""
		}
		if !slices.Contains([]string{"UNAVAILABLE", "TIMEOUT", "BUSY"}, code) {
			return false
		}
		w.checked("D8 disks")
		if len(codes) > len(w.machines) && w.sched.Now()-since > w.knobs.AppendTimeout+roundMax {
			w.violate(violated("D8 disks", "two disks are full, and %s is answered %v, from node to node, for %s: "+
				"expected DISKFULL or success", req, codes, seconds(w.sched.Now()-since)))
			return false
		}
		c.disconnect()
		c.at = (c.at + 1) % len(w.machines)
		w.pass(100 * actor.Millisecond)
		req = c.gen.attempt(ap)
	}
}
