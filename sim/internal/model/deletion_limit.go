package model

import "sierradb/core/deletion"

// While there are faults, some runs have a limit on the memory of deletions (rule D7). The model counts what the
// records in the logs take, and compares that with what nodes refuse and accept.

// DeletionLimit is the model of that limit.
type DeletionLimit struct {
	Limit   int64                 // 0: there is none
	taken   int64                 // by all buckets together
	counted map[countedFirst]bool // the streams that are in taken
	// late says how many more records of a kind may take memory, since they were under way when its limit was reached.
	late     map[deletion.Kind]int
	Exceeded *Record // the first record beyond that
}

type countedFirst struct {
	bucket int
	deletion.First
}

// NewDeletionLimit returns the model of a limit of so many bytes; 0 is no limit.
func NewDeletionLimit(limit int64) DeletionLimit {
	return DeletionLimit{Limit: limit, counted: make(map[countedFirst]bool), late: make(map[deletion.Kind]int)}
}

// IsFull says whether nodes may refuse a deletion of this kind. Trims get only three quarters of the limit.
func (l *DeletionLimit) IsFull(kind deletion.Kind) bool {
	if kind == deletion.Trim {
		return l.taken >= l.Limit*3/4
	}
	return l.taken >= l.Limit
}

// countDeletion takes a record before it is applied.
func (m *Model) countDeletion(bucket int, by *Record, rec *deletion.Record) {
	l, ofClients := &m.Limit, false
	if l.Limit == 0 {
		return
	}
	for _, f := range rec.Firsts {
		stream := countedFirst{bucket, deletion.First{Partition: f.Partition, Stream: f.Stream}}
		if f.Version > 0 && !l.counted[stream] {
			l.counted[stream], ofClients = true, !m.isOwn(f.Partition)
			l.taken += deletion.TrimBytes + int64(len(f.Stream.ID))
		}
	}
	if n := rec.Event; rec.Kind == deletion.Erase && int(n.Partition) < m.PartitionCount {
		if records := m.Partitions[n.Partition].Records; int(n.Sequence) < len(records) &&
			!records[n.Sequence].Erased.Holds() {
			l.taken, ofClients = l.taken+deletion.EraseBytes, true
		}
	}
	limited := rec.Kind
	if limited.Erases() {
		limited = deletion.Erase
	}
	if left, full := l.late[limited]; full && ofClients {
		l.late[limited] = left - 1
		if left == 0 && l.Exceeded == nil {
			l.Exceeded = by
		}
	}
	for _, kind := range []deletion.Kind{deletion.Trim, deletion.Erase} {
		if _, known := l.late[kind]; !known && l.IsFull(kind) {
			l.late[kind] = 1 // of a retention policy
			for _, req := range m.Deletions {
				if o := req.Facts().Outcome; o != Done && o != NotDone {
					l.late[kind]++
				}
			}
		}
	}
}
