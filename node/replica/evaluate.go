package replica

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// evaluate decides what becomes of one append on the leader. In this order, it checks that the transaction is well
// formed, that it is no retry, that the bucket can take it now, that its condition holds, and that its streams have the
// expected versions. An append that passes gets its versions and sequences and joins the batch.
//
// A refusal that depends on the events in the log is not sent at once: see delayRefusal. If the replica is stalled
// afterwards, the append's condition waits for a deletion, nothing is decided, and the append stays in the queue.
func (r *Replica) evaluate(env *actor.Env, q request) {
	a := q.append
	t := &a.Transaction
	if err := r.validate(t); err != nil {
		r.replyAppend(env, q, err)
		return
	}
	// The first event of the own partition needs a format that all nodes must be able to read.
	if err := r.admitOwnEvent(env, t); err != nil {
		r.replyAppend(env, q, err)
		return
	}
	// A retry gets its first result, before the checks that the first attempt would make fail (rule S13).
	if r.answerRetry(env, q) {
		return
	}
	if corrupt, _ := r.log.CorruptRange(t.Partition); corrupt != nil {
		env.Hooks.Sometimes("replica: append to a corrupt partition")
		r.replyAppend(env, q, fmt.Errorf("partition %d: %w: events of it are lost or may be, "+
			"so that versions and event ids can't be checked; repair it first: %v", t.Partition, event.ErrReadOnly, corrupt))
		return
	}
	// admitFeature refuses what an older release on some node could not read. The others concern only the own partition:
	// a progress of an earlier format, a record that sets a time that the leader doubts, a consumer's reason for an event
	// that may be deleted, and a deletion beyond the memory limit.
	err := cmp.Or(r.admitFeature(env, t), r.admitProgress(t),
		r.admitTime(env, t), r.admitReasons(env, t), r.admitDeletion(env, a))
	if err != nil {
		r.replyAppend(env, q, err)
		return
	}
	// Check the append's condition. Then, if the clocks are in doubt, put a hold record before the append, which leaves
	// its commit time open. Both calls take care of the append when they return false.
	if !r.admitCondition(env, q) || !r.ensureHoldRecord(env, q) {
		return
	}
	b := &r.batch
	mark := len(r.uncommitted.versionUndo)
	index := r.lastIndex + uint64(len(b.ends)) + 1
	if dependsOn, refusal := r.assignVersions(env, a, index); refusal != nil {
		r.uncommitted.undoVersionsTo(mark)
		if errors.Is(refusal, event.ErrCorrupt) {
			r.unreadable(env, refusal)
		}
		r.delayRefusal(env, q, refusal, dependsOn)
		return
	}
	if err := r.addEntry(env, a, index, mark); err != nil {
		r.reserveFailed(env, q, err)
		return
	}
	b.waiters = append(b.waiters, waiter{request: q, index: index})
}

// addEntry assigns sequences and a commit time to an append that has its versions, reserves disk space, and adds the
// entry to the batch. If no space can be reserved, it undoes the sequences, and the versions from mark on in the undo
// list.
func (r *Replica) addEntry(env *actor.Env, a *event.Append, index uint64, mark int) error {
	t, b := &a.Transaction, &r.batch
	a.Repeated = false // the append may have been taken for a retry of an entry that was lost since
	a.First = r.uncommitted.assignSequences(t.Partition, len(t.Events), r.log.NextSequence(t.Partition))
	ends, data := len(b.ends), len(b.data)
	commitTime := r.nextCommitTime(env, t)
	b.data = slices.Grow(b.data, segment.BodyMax(t)+frameRoom) // at once: growing in steps leaves copies behind
	b.add(commitTime.AppendBody(b.data, t, a.First, a.Assigned, index, r.log.Applied()))
	reserve := Log.Reserve
	if r.recordKind(t) != "" {
		reserve = Log.ReserveRecord
	}
	// The entries that still wait to be written need their space, too.
	if err := reserve(r.log, r.disk.waitingEntries+len(b.ends), r.disk.waitingBytes+int64(len(b.data))); err != nil {
		b.ends, b.data = b.ends[:ends], b.data[:data]
		r.uncommitted.undoVersionsTo(mark)
		r.uncommitted.undoSequences()
		return err
	}
	if !r.log.LowOnSpace() {
		r.setShortage(env, nil)
	}
	for i := range t.Events {
		if t.Events[i].GivenID {
			r.uncommitted.ids[idRef{t.Partition, t.Events[i].ID}] = index
		}
	}
	r.uncommitted.events.add(a, index)
	r.noteCommitTime(env, t, commitTime)
	if r.recordKind(t) != "" {
		r.retention.NoteProposed(env, a, r.term, index)
	}
	return nil
}

// validate refuses what can never be appended.
func (r *Replica) validate(t *event.Transaction) error {
	if n := len(t.Events); n == 0 || n > event.EventsMax {
		return fmt.Errorf("%w: a transaction has 1 to %d events, got %d", event.ErrInvalid, event.EventsMax, n)
	}
	if size, most := segment.BodyMax(t), r.log.DataMax(); size > most {
		return fmt.Errorf("%w: the transaction takes up to %d bytes in the log, one segment holds %d (segment.size_bytes)",
			event.ErrTooLarge, size, most)
	}
	if len(t.Events) == 1 {
		return nil
	}
	seen := make(map[[16]byte]bool, len(t.Events))
	for i := range t.Events {
		if seen[t.Events[i].ID] {
			return fmt.Errorf("%w: event id %s stands twice in the transaction", event.ErrInvalid, t.Events[i].ID)
		}
		seen[t.Events[i].ID] = true
	}
	return nil
}

// assignVersions checks the expected versions of an append, counting uncommitted entries, and fills in a.Assigned.
// index is that of the append's entry. With a refusal, dependsOn is the index of the uncommitted entry that caused the
// refusal, or 0 if there is none.
func (r *Replica) assignVersions(env *actor.Env, a *event.Append, index uint64) (dependsOn uint64, refusal error) {
	t := &a.Transaction
	a.Assigned = a.Assigned[:0]
	mark := len(r.uncommitted.versionUndo)
	for i := range t.Events {
		ev := &t.Events[i]
		key := event.StreamKey{Key: t.Key, ID: ev.Stream}
		ref := streamRef{t.Partition, key}
		stream, ok := r.uncommitted.streams[ref]
		if !ok {
			next, err := r.log.NextVersion(t.Partition, key)
			if err != nil {
				return 0, err
			}
			stream = uncommittedVersion{next: next}
		}
		if stream.next == 0 && t.Home {
			if err := r.checkNoOtherKey(env, ev.Stream); err != nil {
				return 0, err
			}
		}
		if !ev.Expected.Holds(stream.next) {
			err := &event.VersionError{Stream: key, Next: stream.next, Expected: ev.Expected}
			if stream.index == index {
				// The stream was advanced by earlier events of this very transaction.
				stream.index = r.uncommitted.dependencyBefore(mark, ref)
			}
			return stream.index, err
		}
		a.Assigned = append(a.Assigned, event.Assigned{ID: ev.ID, Version: stream.next, Timestamp: ev.Timestamp})
		r.uncommitted.advance(versionChange{ref, stream, ok}, index)
	}
	return 0, nil
}

// checkNoOtherKey is for a stream that a client named without a partition key, and that is empty under its default key.
// It returns an error if a stream with this id exists under another key, which the client probably meant.
func (r *Replica) checkNoOtherKey(env *actor.Env, stream string) error {
	switch key, ok, err := r.o.Names.Find(r.postponed.attempt, stream); {
	case ok:
		return &event.ElsewhereError{Stream: strings.Clone(stream), Key: key}
	case err != nil: // not wrapped, since the file may be one of another bucket
		env.Hooks.Sometimes("replica: key of a stream is unreadable")
		return fmt.Errorf("%w: the stream probably has a partition key, which cannot be read: %v", event.ErrUnavailable, err)
	}
	return nil
}

// delayRefusal holds a refusal back until the entry that it depends on is committed, because an answer must not tell of
// a version that may still vanish. With several voters, a refusal depends on every earlier entry: if such an entry is
// lost, its append is evaluated again, and the refused append must be decided after it.
func (r *Replica) delayRefusal(env *actor.Env, q request, refusal error, dependsOn uint64) {
	if !r.group.alone() {
		dependsOn = max(dependsOn, r.lastIndex+uint64(len(r.batch.ends)))
	}
	if dependsOn > r.log.Applied() {
		env.Hooks.Sometimes("replica: refusal waits for commit")
	}
	r.addWaiter(dependsOn, waiter{request: q, refusal: refusal})
}
