package world

import (
	"sierradb/core/actor"
	"sierradb/core/event"
)

// Some clusters begin with three nodes whose disks become full. A fourth node joins, and has to get its share of the
// replicas all the same. Only then do the disks get room, and the other nodes join.

// outgrowsDisks says whether the cluster of this run begins like that.
func (fo *Founder) outgrowsDisks() bool {
	k := fo.Knobs
	fits := k.Founders == 3 && k.Copies == 3 && fo.w.Operator.Nodes > 3 && k.Zones == ""
	return fits && fo.Plan.Mode != "calm" && fo.Plan.Script == nil && actor.Mix(fo.Plan.Seed+0xf011)%2 == 0
}

// growOnFullDisks does that with three founders that have no map yet, and sets the operator to work.
func (fo *Founder) growOnFullDisks(c *Client) {
	w := fo.w
	if !w.RunClient(c, "D8 liveness", "the first appends are not answered") {
		return
	}
	w.Pass(2 * actor.Second) // the reserves are filled
	fo.Counters.Add("full clusters grown", 1)
	for _, m := range w.Members {
		m.Faults.FillDisk()
		m.Disk.SetCapacity(m.Disk.Used() + uint64(fo.hollowBytes()))
	}
	for bucket := range fo.Knobs.Buckets {
		fo.fillBucket(c, bucket)
	}
	nodes := w.Operator.Nodes
	w.Operator.Nodes = len(w.Members) + 1 // with a fifth node, bucket 0 would need more replicas on the full disks
	w.Operator.operate()
	w.Operator.awaitMoves() // a full follower may lag
	for _, m := range w.Machines {
		m.Faults.EmptyDisk()
	}
	w.Operator.Nodes = nodes
	w.SettledAt = 0
}

// hollowBytes returns the size of a reserve that holds no space. Only the appends of clients compete for that space.
func (fo *Founder) hollowBytes() int64 {
	if !fo.Knobs.HollowReserve {
		return 0
	}
	return max(fo.Knobs.SegmentSize, 256<<10, int64(fo.Knobs.Buckets)*32<<10)
}

// fillBucket appends to a bucket until the space that it has preallocated is used up.
func (fo *Founder) fillBucket(c *Client, bucket int) {
	payload := fo.Knobs.SegmentSize / 8
	for range (3*fo.Knobs.SegmentSize + fo.hollowBytes()) / payload {
		ap := c.Gen.AppendTo(c.Gen.SharedStream(bucket).ID, event.Expected{}).Append
		ev := &ap.Events[0]
		ev.ID, ev.GivenID = c.Gen.FreshID(ap.Key), true
		ev.Payload = make([]byte, payload)
		req := c.Gen.Attempt(ap)
		c.Queue = []*Request{req}
		if !fo.w.RunClient(c, "D8 liveness", "an append is not answered while disks are full") || req.Code() != "" {
			return
		}
	}
}
