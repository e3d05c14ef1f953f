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

// evaluate decides about one append: it joins the batch, is refused, or repeats
// an earlier one. If the replica is stalled afterwards, nothing is decided.
func (r *Replica) evaluate(env *actor.Env, q request) {
	a := q.append
	t := &a.Transaction
	if err := r.validate(t); err != nil {
		r.replyAppend(env, q, err)
		return
	}
	if err := r.format3Gate(env, t); err != nil {
		r.replyAppend(env, q, err)
		return
	}
	if r.answerRetry(env, q) {
		return
	}
	if corrupt, _ := r.log.CorruptRange(t.Partition); corrupt != nil {
		env.Hooks.Sometimes("replica: append to a damaged partition")
		r.replyAppend(env, q, fmt.Errorf("partition %d: %w: events of it are lost or may be, "+
			"so that versions and event ids can't be checked; repair it first: %v", t.Partition, event.ErrReadOnly, corrupt))
		return
	}
	err := cmp.Or(r.tagsGate(env, t), r.format6Gate(env, t),
		r.admitTime(env, t), r.admitReasons(env, t), r.admitDeletion(env, a))
	if err != nil {
		r.replyAppend(env, q, err)
		return
	}
	if !r.admitCondition(env, q) || !r.ensureHoldRecord(env, q) {
		return
	}
	b := &r.batch
	mark := len(r.uncommitted.versionUndo)
	index := r.lastIndex + uint64(len(b.ends)) + 1
	if dependsOn, refusal := r.assignVersions(a, index); refusal != nil {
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

// addEntry adds an append whose versions are assigned to the batch. If no space can be reserved, it undoes the versions
// from mark on.
func (r *Replica) addEntry(env *actor.Env, a *event.Append, index uint64, mark int) error {
	t, b := &a.Transaction, &r.batch
	a.Repeated = false // it may have been one of an entry that is lost
	a.First = r.uncommitted.assignSequences(t.Partition, len(t.Events), r.log.NextSequence(t.Partition))
	ends, data := len(b.ends), len(b.data)
	commitTime := r.nextCommitTime(env, t)
	b.data = slices.Grow(b.data, segment.BodyMax(t)+frameRoom) // at once: growing in steps leaves copies behind
	b.add(commitTime.AppendBody(b.data, t, a.First, a.Assigned, index, r.log.Applied()))
	reserve := Log.Reserve
	if r.recordKind(t) != "" {
		reserve = Log.ReserveRecord
	}
	// What waits to be written needs its space, too.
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
	r.noteRecord(env, a, index)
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

// assignVersions checks what the append expects of its streams and fills in
// a.Assigned. A refusal comes with the index of the uncommitted entry that it
// depends on, 0 for none.
func (r *Replica) assignVersions(a *event.Append, index uint64) (dependsOn uint64, refusal error) {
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
			if err := r.checkNoOtherKey(ev.Stream); err != nil {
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

// checkNoOtherKey refuses to take a stream for empty that was named without a key, if it lives under one.
func (r *Replica) checkNoOtherKey(stream string) error {
	switch key, ok, err := r.o.Names.Find(stream); {
	case ok:
		return &event.ElsewhereError{Stream: strings.Clone(stream), Key: key}
	case err != nil: // not wrapped, since the file may be one of another bucket
		return fmt.Errorf("%w: the stream probably has a partition key, which cannot be read: %v", event.ErrUnavailable, err)
	}
	return nil
}

// delayRefusal holds a refusal back until the entry that it depends on is
// committed: an answer must not tell of a version that may vanish. With several voters that is any earlier
// entry: if one is lost, it is appended once more, and the refusal must be decided after it.
func (r *Replica) delayRefusal(env *actor.Env, q request, refusal error, dependsOn uint64) {
	if !r.group.alone() {
		dependsOn = max(dependsOn, r.lastIndex+uint64(len(r.batch.ends)))
	}
	if dependsOn > r.log.Applied() {
		env.Hooks.Sometimes("replica: refusal waits for commit")
	}
	r.addWaiter(dependsOn, waiter{request: q, refusal: refusal})
}
