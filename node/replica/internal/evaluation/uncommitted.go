package evaluation

import (
	"cmp"

	"github.com/google/uuid"

	"sierradb/core/event"
)

// uncommitted is what a leader knows beyond the applied log: the sequences,
// versions, ids and events of appends that are proposed and not applied yet. It is
// empty when leadership begins, since a leader serves only once everything before
// its term is applied, and it is dropped when leadership ends.
//
// The changes of the batch that is being evaluated can be undone.
type uncommitted struct {
	sequences    []event.Sequence // see nextSequence
	streams      map[streamRef]uncommittedVersion
	mostStreams  int              // that streams has held; a map keeps that size
	ids          map[idRef]uint64 // index of the entry that carries the event
	mostIDs      int              // as mostStreams
	events       proposedEvents
	stalled      bool             // see Evaluator.IsStalled
	versionUndo  []versionChange  // of the batch, in order
	sequenceUndo []sequenceChange // of the batch, in order
}

// sequenceChange is how to undo what an append did to its partition.
type sequenceChange struct {
	partition event.PartitionID
	old       event.Sequence
}

type streamRef struct {
	partition event.PartitionID
	stream    event.StreamKey
}

type idRef struct {
	partition event.PartitionID
	id        uuid.UUID
}

// uncommittedVersion is the version that the next event of a stream gets if the
// entry at index is committed.
type uncommittedVersion struct {
	next  event.Version
	index uint64
}

// versionChange is how to undo what a run of events did to its stream.
type versionChange struct {
	ref streamRef
	old uncommittedVersion
	had bool
}

func (t *uncommitted) init() {
	t.streams = make(map[streamRef]uncommittedVersion)
	t.ids = make(map[idRef]uint64)
}

// reset drops all uncommitted state.
func (t *uncommitted) reset() {
	t.sequences = nil
	clear(t.streams)
	clear(t.ids)
	t.events, t.stalled = proposedEvents{}, false
	t.keepBatch()
}

// advance notes the next version that a stream has once the entry at index is committed.
func (t *uncommitted) advance(c versionChange, next event.Version, index uint64) {
	t.versionUndo = append(t.versionUndo, c)
	t.streams[c.ref] = uncommittedVersion{next, index}
	t.mostStreams = max(t.mostStreams, len(t.streams))
}

// nextSequence returns the sequence behind the last one that this leader has assigned in a partition, 0 if it has
// assigned none.
func (t *uncommitted) nextSequence(p event.PartitionID) event.Sequence {
	if int(p) >= len(t.sequences) {
		return 0
	}
	return t.sequences[p]
}

// assignSequences takes the next n sequences of a partition and returns the first.
// next is the partition's next sequence in the applied log.
func (t *uncommitted) assignSequences(p event.PartitionID, n int, next event.Sequence) event.Sequence {
	for len(t.sequences) <= int(p) {
		t.sequences = append(t.sequences, 0)
	}
	next = cmp.Or(t.sequences[p], next)
	t.sequenceUndo = append(t.sequenceUndo, sequenceChange{p, t.sequences[p]})
	t.sequences[p] = next + event.Sequence(n)
	return next
}

// undoSequences undoes the last assignSequences.
func (t *uncommitted) undoSequences() {
	n := len(t.sequenceUndo) - 1
	c := t.sequenceUndo[n]
	t.sequenceUndo = t.sequenceUndo[:n]
	t.sequences[c.partition] = c.old
}

// dependencyBefore is the index of the entry on which a stream's version depended
// before the changes from mark on, 0 if it was committed.
func (t *uncommitted) dependencyBefore(mark int, ref streamRef) uint64 {
	for _, c := range t.versionUndo[mark:] {
		if c.ref == ref {
			return c.old.index
		}
	}
	return 0
}

// keepBatch makes the changes of the batch final.
func (t *uncommitted) keepBatch() {
	clear(t.versionUndo) // its stream ids alias the clients' input
	t.versionUndo, t.sequenceUndo = t.versionUndo[:0], t.sequenceUndo[:0]
}

// undoVersionsTo undoes what happened to streams from mark on.
func (t *uncommitted) undoVersionsTo(mark int) {
	for i := len(t.versionUndo) - 1; i >= mark; i-- {
		if c := t.versionUndo[i]; c.had {
			t.streams[c.ref] = c.old
		} else {
			delete(t.streams, c.ref)
		}
	}
	clear(t.versionUndo[mark:])
	t.versionUndo = t.versionUndo[:mark]
}

// undoBatch undoes all changes of the batch.
func (t *uncommitted) undoBatch() {
	t.undoVersionsTo(0)
	for len(t.sequenceUndo) > 0 {
		t.undoSequences()
	}
}

// clearedEach is how many places of a map can be cleared in the time that it takes to delete one key.
const clearedEach = 16

// dropUpTo removes the versions, ids and events of the entries up to index. They are applied, so the index of the
// bucket has them now.
func (t *uncommitted) dropUpTo(index uint64) {
	if t.events.lastIndex() <= index && len(t.streams)*clearedEach >= t.mostStreams {
		clear(t.streams)
	}
	t.mostIDs = max(t.mostIDs, len(t.ids))
	if t.events.lastIndex() <= index && len(t.ids)*clearedEach >= t.mostIDs {
		clear(t.ids)
	}
	events := t.events.all()
	for i := 0; i < len(events) && events[i].index <= index && len(t.streams)+len(t.ids) > 0; i++ {
		ev := &events[i]
		isOutdated := i+1 < len(events) && events[i+1].streamRef == ev.streamRef
		if len(t.streams) > 0 && !isOutdated && t.streams[ev.streamRef].index <= index {
			delete(t.streams, ev.streamRef)
		}
		if ref := (idRef{ev.partition, ev.id}); len(t.ids) > 0 && t.ids[ref] <= index {
			delete(t.ids, ref)
		}
	}
	t.events.dropUpTo(index)
}
