package replica

import "slices"

// What a replica holds, for those who judge it: the simulator compares these numbers
// after each step.

// QueuedBytes is what the replica counts against Options.QueueBytes: bytes of appends
// that it took and that it, Raft or the disk still holds.
func (r *Replica) QueuedBytes() int64 { return r.queuedBytes }

// Usage adds up the same from the appends themselves, and says how many there are. A
// replica that has halted holds none.
func (r *Replica) Usage() (bytes int64, appends int) {
	r.sweep(func(_ list, q *request) bool {
		if q.size > 0 {
			bytes += q.size
			appends++
		}
		return false
	})
	return bytes, appends
}

// Halted says whether the replica has stopped for good.
func (r *Replica) Halted() bool { return r.halted != "" }

// Votes says whether the replica counts towards a majority, whichever other one is lost.
func (r *Replica) Votes() bool {
	g := &r.group
	// While members change, those before have to agree, too.
	return g.votes(g.self) && (len(g.conf.VotersOutgoing) == 0 || slices.Contains(g.conf.VotersOutgoing, g.self)) &&
		r.amnesia == nil && !g.mayHaveOthers()
}

// Watches is how many sources are watched for subscribers.
func (r *Replica) Watches() int { return r.feed.Watches() }
