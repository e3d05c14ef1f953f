package replica

import (
	"fmt"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/status"
	"sierradb/internal/base/logpoint"
	"sierradb/internal/recovery/archive"
)

// Survey asks the gateway of a bucket for its state, which answers at once, whatever state that is. Only the numbers of
// a bucket on other nodes take a moment, and may be missing. The block goes there and comes back.
type Survey struct {
	Owner any // the asker's own, untouched
	State status.BucketState
	Time  Time // zero if the node has no replica
	// Deletions tells the fate of events; nil if the node has no replica.
	Deletions *deletion.Current
	// Batch, unless it is nil, is the version of a batch with the progress of groups that can't be read. BatchIsGivenUp
	// says whether an operator has accepted its loss.
	Batch          *uint64
	BatchIsGivenUp bool
	// PointEnd, unless it is nil, is where the bucket ends in a point of the archive. IsArchived says that the point has
	// every transaction of this node's log.
	PointEnd   *archive.End
	IsArchived bool
	// Unapplied is the last committed entry that the replica knows of, or the zero Point if it has applied that entry.
	// It has only an Index if the replica may not vouch for its term. A lookup that brings it then asks Raft.
	Unapplied logpoint.Point
	// AcceptLoss ends the wait of a replica whose State is Waiting.
	AcceptLoss bool
	// ForGroups says that the asker serves the bucket's groups if this node leads. IsHandingOver tells that asker to
	// hold back their requests, because a planned hand-over is pending.
	ForGroups     bool
	IsHandingOver bool

	Sources []event.Source // of the bucket
	Next    []uint64       // by source: the number of its next event, as far as the replica knows without asking others
}

// Deletions returns what tells the fate of the bucket's events.
func (r *Replica) Deletions() *deletion.Current { return r.log.Deletions() }

// ErrLeaderless is the state of a bucket of which a node has known no leader for a while.
var ErrLeaderless = fmt.Errorf("%w: no leader is known", event.ErrUnavailable)

// WaitReason is the reason of a bucket that is [status.BucketState.Waiting] on a node.
func WaitReason(node uint32, awaited []int) string {
	if len(awaited) == 0 {
		return fmt.Sprintf("node %d has lost the end of its log, and no other node has it", node)
	}
	noun := "node"
	if len(awaited) > 1 {
		noun = "nodes"
	}
	return fmt.Sprintf("node %d may have lost acknowledged events, and waits for %s %s",
		node, noun, placement.List(awaited))
}

// State says how the bucket is doing here.
func (r *Replica) State(now actor.Instant) status.BucketState {
	end := r.logEnd()
	isRepairing := r.repairer.IsBusy() || r.log.AwaitsRebuild()
	s := status.BucketState{
		Bucket: r.o.Bucket, Served: true, Voteless: !r.Votes(), Mending: isRepairing && r.halted == "",
		QueueBytes: r.queuedBytes, IndexBytes: r.log.IndexBytes() + r.log.DeletionBytes(), Leadership: r.leadershipAt(now),
		Bytes: r.log.Bytes(), LastTerm: end.term, LastIndex: end.index, Applied: r.log.Applied(), Members: r.members(),
		Format: int(r.log.Format()), Stored: r.log.StoredBytes(),
		KeepPaused: r.o.KeepPaused, ScrubAge: r.upkeep.ScrubAge(now), OldIndexFiles: r.log.OldIndexFiles(),
		DiffersAt: r.divergence.FirstEntry(), Diverged: r.divergence.HasDiverged(),
		Uncompared: r.divergence.IsUncompared(), Hung: r.postponed.hungFor(),
	}
	if r.o.Map != nil {
		s.Placed = r.o.Map.Number
	}
	compacted, left := r.log.Compacted()
	if r.o.Confirm != nil { // its places may be those of another history
		compacted, left = 0, BeingTransferred
	}
	s.Swept = uint64(compacted)
	s.Unswept = left
	s.CompactionStalled = r.halted == "" && r.upkeep.IsCompactionStalled(now)
	s.SweepOverdue = r.upkeep.IsCompactionOverdue()
	s.Clock, s.CommitsAhead = r.time.Shown()
	s.AppendsWait, s.ReadsWait = r.waitsAt(now)
	if lost := r.lostMajority(); lost != "" {
		s.Reason = lost
	} else if r.Waits() {
		s.Waiting, s.Reason = true, WaitReason(r.o.Node, r.awaited())
	}
	isLeaderless := s.Leader < 0 && r.leadership.LeaderlessTicks() >= electTicks // a change of leaders takes less
	switch {
	case r.halted != "":
		s.Err = fmt.Errorf("bucket %d: %w: %s", r.o.Bucket, event.ErrReadOnly, r.halted)
	case r.disk.shortage != nil:
		s.Err = r.shortageState()
	case !r.group.alone() && isLeaderless:
		s.Err = fmt.Errorf("bucket %d: %w", r.o.Bucket, ErrLeaderless)
	}
	for n := int(r.o.Bucket); n < r.o.Partitions; n += r.o.Buckets { // see route.BucketOf
		p := event.PartitionID(n)
		s.Events += uint64(r.log.NextSequence(p))
		if corruption, _ := r.log.CorruptRange(p); corruption != nil {
			s.Damaged++
		}
	}
	return s
}
