package sim

import (
	"strings"

	"sierradb/core/forget"
)

// While there are faults, some runs have a limit on the memory of deletions (rule D7). The model counts what the
// records in the logs take, and compares that with what nodes refuse and accept.

// deletionLimit is the model of that limit.
type deletionLimit struct {
	limit   int64                 // 0: there is none
	taken   int64                 // by all buckets together
	counted map[countedFirst]bool // the streams that are in taken
	// late says how many more records of a kind may take memory, since they were under way when its limit was reached.
	late     map[forget.Kind]int
	exceeded *Record // the first record beyond that
}

type countedFirst struct {
	bucket int
	forget.First
}

func newDeletionLimit(limit int64) deletionLimit {
	return deletionLimit{limit: limit, counted: make(map[countedFirst]bool), late: make(map[forget.Kind]int)}
}

func (l *deletionLimit) isFull(kind forget.Kind) bool {
	if kind == forget.Trim {
		return l.taken >= l.limit*3/4
	}
	return l.taken >= l.limit
}

// countDeletion takes a record before it is applied.
func (m *Model) countDeletion(bucket int, by *Record, rec *forget.Record) {
	l, ofClients := &m.deletionLimit, false
	if l.limit == 0 {
		return
	}
	for _, f := range rec.Firsts {
		stream := countedFirst{bucket, forget.First{Partition: f.Partition, Stream: f.Stream}}
		if f.Version > 0 && !l.counted[stream] {
			l.counted[stream], ofClients = true, !m.isOwn(f.Partition)
			l.taken += forget.TrimBytes + int64(len(f.Stream.ID))
		}
	}
	if n := rec.Event; rec.Kind == forget.Erase && int(n.Partition) < m.partitionCount {
		if records := m.partitions[n.Partition].records; int(n.Sequence) < len(records) &&
			!records[n.Sequence].erased.holds() {
			l.taken, ofClients = l.taken+forget.EraseBytes, true
		}
	}
	if left, full := l.late[rec.Kind]; full && ofClients {
		if l.late[rec.Kind] = left - 1; left == 0 && l.exceeded == nil {
			l.exceeded = by
		}
	}
	for _, kind := range []forget.Kind{forget.Trim, forget.Erase} {
		if _, known := l.late[kind]; !known && l.isFull(kind) {
			l.late[kind] = 1 // of a retention policy
			for _, req := range m.deletions {
				if o := req.Facts().Outcome; o != Done && o != NotDone {
					l.late[kind]++
				}
			}
		}
	}
}

// isAtDeletionLimit says whether a request was rightly refused for the limit.
func (w *World) isAtDeletionLimit(req *Request) bool {
	kind, l := forget.Trim, &w.model.deletionLimit
	if req.Deletion.id != nil {
		kind = forget.Erase
	}
	return req.code() == "BUSY" && strings.Contains(req.Reply.Text(), "raise limits.memory") &&
		req.Deletion.rule == nil && l.limit > 0 && l.isFull(kind)
}

// liftDeletionLimit ends the limit, as an operator would by raising the setting, and checks that it has held. That is
// exact only for one bucket on one node: others learn of a record a moment later, and damage hides records.
func (w *World) liftDeletionLimit() {
	l := &w.model.deletionLimit
	if l.limit == 0 {
		return
	}
	for _, m := range w.machines {
		if m.node != nil {
			m.node.Store().DeletionMemory().SetLimit(0)
		}
	}
	if len(w.machines) == 1 && w.knobs.Buckets == 1 && !w.machines[0].wasDamaged() {
		if w.checked("D7 limits"); l.exceeded != nil {
			w.violate(violated("D7 limits", "deletions had reached their limit of %d bytes, and %s has taken more",
				l.limit, l.exceeded))
		}
	}
}
