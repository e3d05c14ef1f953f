package replica

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/feature"
	"sierradb/node/wire"
)

// How a leader gives commit times to transactions (rule S29). Retention policies measure the age of events from these
// times. While the leader doubts its clock, no time would be right: a high one keeps events from ageing, and a low one
// lets them expire as soon as the time is known. So the leader first appends a hold record, which says that the times
// stored in the following transactions don't count. The record that ends the hold gives these transactions their commit
// time.

// proposedTimes is what a leader has proposed since it began to lead.
type proposedTimes struct {
	last    int64 // the stored time of the last transaction; 0: none yet
	tick    int64 // the highest logical tick; 0: none yet
	holding bool  // a hold record was proposed, and no record has ended the hold
}

// lastCommitTime returns the stored time of the last transaction, which the next transaction must not fall below.
func (r *Replica) lastCommitTime() int64 { return cmp.Or(r.commitTimes.last, r.log.Stored()) }

// batchTime returns the time of the batch that is being put together.
func (r *Replica) batchTime(env *actor.Env) *Time {
	if r.batch.time.At < 0 {
		r.batch.time = r.Time(env)
	}
	return &r.batch.time
}

// recordKind returns which kind of record a transaction is, or "" if it is no record. A record is an event in the
// deletion stream of the own partition, and its name is its kind.
func (r *Replica) recordKind(t *event.Transaction) deletion.Kind {
	return recordKind(t, r.o.Partitions)
}

func recordKind(t *event.Transaction, partitions int) deletion.Kind {
	if !event.IsOwn(t.Partition, partitions) || t.Events[0].Stream != deletion.Stream.ID {
		return ""
	}
	return deletion.Kind(t.Events[0].Name)
}

// admitTime refuses a record that sets the time while the leader doubts its clock. The exceptions are an operator's
// answers to that very doubt: Accept for a clock that has jumped, and Rewind for a clock that is behind the log.
func (r *Replica) admitTime(env *actor.Env, t *event.Transaction) error {
	kind := r.recordKind(t)
	if !kind.SetsTime() {
		return nil
	}
	switch doubt := r.batchTime(env).Doubt; {
	case doubt == event.ClockTrusted, doubt == event.ClockJumped && kind == deletion.Accept,
		doubt == event.ClockBehind && kind == deletion.Rewind:
	default:
		return fmt.Errorf("bucket %d: %w: %s", r.o.Bucket, event.ErrUnavailable, doubt.Explain())
	}
	if kind == deletion.Rewind {
		return feature.Rewind.Check(0, r.o.OldestNode(env.Peers))
	}
	return nil
}

// ensureHoldRecord adds a hold record to the batch if the append will get a commit time, the clock is in doubt, and no
// hold has begun yet. If the record can't be added, ensureHoldRecord refuses the append and returns false.
func (r *Replica) ensureHoldRecord(env *actor.Env, q request) bool {
	t, own := &q.append.Transaction, event.PartitionID(r.o.Partitions)
	if r.commitTimes.holding || r.batchTime(env).Doubt == event.ClockTrusted {
		return true
	}
	if t.Partition != own && !r.hasCommitTimes() {
		return true
	}
	if kind := r.recordKind(t); kind == deletion.Hold || kind.SetsTime() {
		return true
	}
	if corrupt, _ := r.log.CorruptRange(own); corrupt != nil {
		// No record can be appended until a repair, and without one the event could expire as soon as the time is known.
		env.Hooks.Sometimes("replica: corruption prevents a hold")
		r.replyAppend(env, q, fmt.Errorf("bucket %d: %w: the time is in doubt, and corruption keeps the bucket from "+
			"recording that, so a new event could expire early; if the clocks are right, only sierradb repair helps: %v",
			r.o.Bucket, event.ErrUnavailable, corrupt))
		return false
	}
	a := r.recordAppend(env, &deletion.Record{Kind: deletion.Hold})
	a.Transaction.Events[0].Expected = event.Expected{} // after a failed read, the expected version would be wrong
	mark := len(r.uncommitted.versionUndo)
	index := r.lastIndex + uint64(len(r.batch.ends)) + 1
	if _, err := r.assignVersions(env, a, index); err != nil { // the index can't be read
		r.unreadable(env, err)
		r.delayRefusal(env, q, err, 0)
		return false
	}
	if err := r.addEntry(env, a, index, mark); err != nil {
		r.reserveFailed(env, q, err)
		return false
	}
	env.Hooks.Sometimes("replica: commit times held")
	r.addWaiter(index, waiter{}) // nobody waits for it, but only a batch with waiters is proposed
	return true
}

// nextCommitTime returns the stored time, logical tick and noise of the next transaction, whose sequences are assigned.
// Only a rewind record lets the stored time go back. Otherwise one event that seems old would let all events before it
// expire.
func (r *Replica) nextCommitTime(env *actor.Env, t *event.Transaction) segment.CommitTime {
	s := segment.CommitTime{Tick: r.assignTick(env, t)}
	if s.Tick > 0 || r.hasCommitTimes() {
		s.Noise = r.noise.next(env)
	}
	if !r.hasCommitTimes() {
		return s
	}
	now, last := r.batchTime(env), r.lastCommitTime()
	s.Stored = max(1, last, now.Latest)
	s.Format = r.neededFormat(env, t)
	switch kind := r.recordKind(t); {
	case kind == deletion.Rewind && last-now.Latest > millis(event.ClockOffMax):
		s.Stored = max(1, now.Latest)
		s.Format = max(s.Format, feature.Rewind.Format)
	case now.Doubt == event.ClockTrusted || kind.SetsTime():
	case r.group.onlyVoter(), // a sole voter checks its clock against this time, so a high one would end its doubt
		(r.commitTimes.holding || kind == deletion.Hold) && !slices.ContainsFunc(env.Peers, ignoresHolds):
		s.Stored = max(1, last, now.Earliest)
	}
	return s
}

// noise is a supply of random numbers for [segment.CommitTime.Noise].
type noise struct {
	hash [sha256.Size]byte
	left int // bytes of it that are not used yet
}

func (n *noise) next(env *actor.Env) uint32 {
	if n.left == 0 {
		// The noise of other transactions must not tell the state of the generator.
		var secret [16]byte
		env.Rand.Read(secret[:])
		n.hash, n.left = sha256.Sum256(secret[:]), sha256.Size
	}
	n.left -= 4
	return binary.LittleEndian.Uint32(n.hash[n.left:])
}

// ignoresHolds says whether a node with this protocol version would, as a leader, take the stored times behind a hold
// record for commit times. While there is such a node, stored times are too high rather than too low, so that no event
// expires early.
func ignoresHolds(speaks uint8) bool { return speaks >= wire.Deleting && speaks < wire.Rewinding }

// noteCommitTime updates proposedTimes for a transaction that has joined the batch. After a record that sets the time,
// the batch has to read the time anew.
func (r *Replica) noteCommitTime(env *actor.Env, t *event.Transaction, s segment.CommitTime) {
	r.commitTimes.last, r.commitTimes.tick = s.Stored, s.Tick
	if kind := r.recordKind(t); kind == deletion.Hold {
		r.commitTimes.holding = true
	} else if kind.SetsTime() {
		r.commitTimes.holding = false
		r.time.NoteSet(env.Now, s.Stored)
		r.batch.time.At = -1
	}
}

// recordAppend returns the append of a record that has to be the next one.
func (r *Replica) recordAppend(env *actor.Env, record *deletion.Record) *event.Append {
	own := event.PartitionID(r.o.Partitions)
	a := &event.Append{Transaction: record.Transaction(own)}
	t := &a.Transaction
	t.ID = event.NewID(env.Rand, r.log.Stored(), t.Key)
	next, _ := r.log.NextVersion(own, deletion.Stream) // with an error, the append is refused
	ev := &t.Events[0]
	ev.ID = t.ID
	ev.Timestamp = r.log.Stored()
	ev.Expected = event.Expected{Kind: event.Empty}
	next = max(next, r.uncommitted.streams[streamRef{own, deletion.Stream}].next)
	if next > 0 {
		ev.Expected = event.At(next - 1)
	}
	return a
}
