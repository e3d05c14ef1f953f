package evaluation

import (
	"sierradb/node/replica/internal/timekeeping"
)

// batch has the entries of the appends that were accepted since [Evaluator.Begin]. Its memory is reused.
type batch struct {
	behind      uint64           // the index before that of the first entry
	data        []byte           // of the entries, one after another
	ends        []int            // where the data of each entry ends
	commitTimes proposedTimes    // Evaluator.commitTimes before the batch, for Undo
	time        timekeeping.Time // the source of the batch's commit times; At is negative until it is needed
}

// frameRoom is the spare capacity of a batch's buffer, so that the log can build its frames in the same memory.
const frameRoom = 4 << 10

// add adds an entry to the batch. data is b.data with the bytes of the new entry appended.
func (b *batch) add(data []byte) {
	b.data = data
	b.ends = append(b.ends, len(data))
}

// Begin begins a batch behind an entry. End ends it, after an Undo if it is not proposed.
func (e *Evaluator) Begin(behind uint64) {
	b := &e.batch
	*b = batch{behind: behind, data: b.data[:0], ends: b.ends[:0], commitTimes: e.commitTimes}
	b.time.At = -1
}

// LastIndex returns the index of the last entry, counting those of the batch.
func (e *Evaluator) LastIndex() uint64 { return e.batch.behind + uint64(len(e.batch.ends)) }

// Entries returns the data of the batch's entries, and where each ends. Both are valid until the next Begin.
func (e *Evaluator) Entries() (data []byte, ends []int) { return e.batch.data, e.batch.ends }

// End makes the batch final. If its buffer is larger than keep bytes, End releases the buffer and returns true.
func (e *Evaluator) End(keep int64) (isReleased bool) {
	e.uncommitted.keepBatch()
	if int64(cap(e.batch.data)) <= keep {
		return false
	}
	e.batch.data = nil
	return true
}

// Undo takes back all that the batch has assigned.
func (e *Evaluator) Undo() {
	u := &e.uncommitted
	u.undoBatch()
	for _, ev := range u.events.all() {
		if ref := (idRef{ev.partition, ev.id}); u.ids[ref] > e.batch.behind {
			delete(u.ids, ref)
		}
	}
	u.events.dropBehind(e.batch.behind)
	e.commitTimes = e.batch.commitTimes
}
