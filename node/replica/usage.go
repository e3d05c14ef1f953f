package replica

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/node/feed"
)

// What a replica holds and can do, for its gateway and for those who judge it: the simulator compares these numbers
// after each step.

// QueuedBytes is what the replica counts against Options.QueueBytes: bytes of appends
// that it took and that it, Raft or the disk still holds.
func (r *Replica) QueuedBytes() int64 { return r.queuedBytes }

// Usage adds up the same from the appends themselves, and says how many there are. A
// replica that has halted holds none.
func (r *Replica) Usage() (bytes int64, appends int) {
	r.filterRequests(func(_ list, q *request) bool {
		if q.size > 0 {
			bytes += q.size
			appends++
		}
		return false
	})
	return bytes, appends
}

// LargestQueued returns the size of the largest of those appends.
func (r *Replica) LargestQueued() (bytes int64) {
	r.filterRequests(func(_ list, q *request) bool {
		bytes = max(bytes, q.size)
		return false
	})
	return bytes
}

// Term returns the present term.
func (r *Replica) Term() uint64 { return r.term }

// SyncTime returns how long the syncs of entries take.
func (r *Replica) SyncTime() actor.Instant { return r.disk.syncs.Time() }

// Halted says whether the replica has stopped for good.
func (r *Replica) Halted() bool { return r.halted != "" }

// Votes says whether the replica counts towards a majority, whichever other one is lost.
func (r *Replica) Votes() bool {
	g := &r.group
	// While members change, those before have to agree, too.
	votedBefore := len(g.conf.VotersOutgoing) == 0 || slices.Contains(g.conf.VotersOutgoing, g.self)
	mayLackEntries := r.amnesia != nil || g.mayHaveOthers()
	return g.votes(g.self) && votedBefore && !mayLackEntries
}

// Serves says whether the sessions of its node are better off with this replica than with those of other nodes.
func (r *Replica) Serves() bool {
	keepsUp := !r.disk.syncHangs()
	if r.disk.full {
		keepsUp = r.fullEverywhere() != nil
	}
	takesPart := r.isLeader || r.group.votes(r.group.self) && keepsUp && !r.log.AwaitsRebuild()
	return r.group.alone() || r.halted == "" && takesPart && !r.divergence.HasDiverged()
}

// IsMember says whether the applied log names the replica: it has caught up since it joined.
func (r *Replica) IsMember() bool { return r.group.names(r.group.self) }

// KnowsLeader says whether the replica leads or follows.
func (r *Replica) KnowsLeader() bool { return r.leader != 0 && r.halted == "" }

// Syncs says whether a barrier is in flight.
func (r *Replica) Syncs() bool { return r.disk.barrierInFlight || r.disk.work != nil }

// SyncsEntries says whether that barrier is the one that makes a batch durable.
func (r *Replica) SyncsEntries() bool { return r.disk.work == nil }

// FirstSyncing returns the index of the first entry that the sync in flight covers.
func (r *Replica) FirstSyncing() uint64 { return firstIndexOf(r.disk.syncing) }

// Waiting shows visit who waits for an answer on this node, once for each request.
func (r *Replica) Waiting(visit func(from actor.ID, isAppend bool)) {
	r.filterRequests(func(_ list, q *request) bool {
		if q.origin == nil && (q.append != nil || q.lookup != nil) {
			visit(q.from, q.append != nil)
		}
		return false
	})
	r.postponed.each(func(p *postponedRead) {
		if p.lookup != nil {
			visit(p.from, false)
		}
	})
}

// Feed returns the subscriptions of the replica.
func (r *Replica) Feed() *feed.Feed { return r.feed }

// Watches is how many sources are watched for subscribers.
func (r *Replica) Watches() int { return r.feed.Watches() }

// WaitingBytes returns the bytes of the appends and entries that wait here. The entries of a leader are its appends.
func (r *Replica) WaitingBytes() int64 { return max(r.queuedBytes, r.disk.waitingBytes) }

// HasSubscriber reports whether the feed has a subscriber of a session.
func (r *Replica) HasSubscriber(session actor.ID) bool { return r.feed.HasSubscriber(session) }
