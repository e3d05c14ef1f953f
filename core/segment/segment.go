// Package segment encodes and decodes what a bucket stores. A segment is an append-only file: a header, a table with
// the next sequence of each partition, and a run of frames. A frame is one Raft log entry with its checksum, and the
// data of a transaction's entry is a body, which holds the events. The segments of a bucket, one after another, are its
// Raft log. The package also encodes the two slots of raft.state, each of which holds a complete [State].
//
// A [Scanner] reads a file sequentially, for recovery and repair; a [Cursor] reads the events at known positions.
// Package bucket writes the files. docs/internals/format.md describes every byte.
package segment

import "sierradb/core/event"

// EntryKind is the kind of a log entry.
type EntryKind uint8

// The kinds. Zero is not one of them, so zeroed bytes never decode as an entry.
const (
	Empty       EntryKind = iota + 1 // the first entry of a new leader; no data
	ConfChange                       // a change of the Raft group's members
	Transaction                      // events; Data is a body, see AppendBody
)

// Entry is one entry of the log. On disk it is one frame.
type Entry struct {
	Kind  EntryKind
	Term  uint64
	Index uint64
	Data  []byte
}

// State is what a slot of raft.state holds.
type State struct {
	Term   uint64
	Vote   uint64
	Commit uint64
	// Amnesia is the last term of entries that may be lost from the end of the log, although this replica had
	// confirmed them to others. 0: there are none.
	Amnesia uint64
	Lost    bool // they are known to be lost, not only suspected
	// Precaution says that nothing shows a loss: the amnesia is noted only because the machine has restarted.
	Precaution bool

	// Only package bucket sets the remaining fields; a caller that saves a term, vote or commit index leaves them out.
	Batch Batch
	Mark  uint64 // says whether a start can rely on Batch being the newest; 0: it can't
}

// WithLoss returns the state of a replica which knows that it has lost entries that it had confirmed.
func (s State) WithLoss() State {
	s.Amnesia = s.Term
	s.Lost = true
	s.Precaution = false
	return s
}

// Position says where an event is: it is the Item-th event of the frame at Offset. The
// position of an applied event stays valid while the store is open and may be used by any
// goroutine.
type Position struct {
	Segment *Reader
	Offset  int64
	Item    uint16
}

// Place returns the place behind the event. crc is the checksum of its frame, 0 if that is not known.
func (p Position) Place(crc uint32) event.Place {
	return event.Place{Segment: p.Segment.Number(), Offset: p.Offset, Item: p.Item, CRC: crc}
}

// Misplaced returns the error for a valid frame at this position that holds another event than the index says.
func (p Position) Misplaced() error {
	return &event.CorruptionError{
		File: p.Segment.Name(), Offset: p.Offset, Reason: "another event stands here than the index says",
	}
}

// Stored is a transaction that was read from the log.
type Stored struct {
	Body
	Term   uint64      // of its entry
	Behind event.Place // behind its last event
}
