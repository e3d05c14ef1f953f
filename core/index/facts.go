package index

import (
	"encoding/binary"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/internal/base/sorted"
	"sierradb/internal/base/varint"
)

// Checkpoint says what part of the log an index covers: enough to compare it with the log, and to go on behind it
// without reading it.
type Checkpoint struct {
	Entry  uint64 // the last one
	Offset int64  // of its frame, in the last of Segments
	CRC    uint32 // of its frame. Frames are chained, so it stands for the whole log before it

	// What the log has up to Entry. Together with the frames, Segments say where each event is.
	Segments []Segment
	Terms    []Term
	Changes  []Change
}

// Segment is what an index knows of a segment.
type Segment struct {
	Base  uint64 // index of its first entry
	Start int64  // offset of its first frame
}

// Term says that the entries from First on have a term.
type Term struct{ First, Term uint64 }

// Change is an entry that changes the members of the Raft group.
type Change struct {
	Index, Term uint64
	Data        []byte
}

// extend adds what the next checkpoint says. c must share its lists with no other checkpoint.
func (c *Checkpoint) extend(next Checkpoint) {
	c.Entry = next.Entry
	c.Offset = next.Offset
	c.CRC = next.CRC
	c.Segments = append(c.Segments, next.Segments...)
	c.Terms = append(c.Terms, next.Terms...)
	c.Changes = append(c.Changes, next.Changes...)
}

// facts are what an index file says about itself.
type facts struct {
	Checkpoint        // Segments, Terms and Changes are only those that begin in this file
	first      uint64 // entry
	level      uint64 // how often its events were merged
	events     uint64
	streams    uint64   // at most so many
	next       []uint64 // sequences, by partition

	// Since format 2.
	terms    uint64 // posting lists, at most so many
	postings uint64
	keyed    uint64 // streams with a key of their own, at most so many; format 2 does not store it
	// In format 3 the terms file has these two.
	clean   deletion.Mark // it has no term of an event that a record up to this one has deleted
	learned event.Place   // of the last record that was known when it was made: it may lack terms that this has deleted
}

// termsFacts are what a terms file says about itself.
type termsFacts struct {
	crc     uint32 // of the last entry
	clean   deletion.Mark
	learned event.Place
	pass    uint64 // differs between purges that may write different records, so that each gives another edition
}

func (t termsFacts) encode() []byte {
	return varint.Append(nil, uint64(t.crc), uint64(t.clean), uint64(deletion.MarkOf(t.learned)), uint64(t.learned.CRC),
		t.pass)
}

func decodeTermsFacts(b []byte) (t termsFacts, err error) {
	r := varint.Reader{Rest: b}
	t.crc, t.clean = uint32(r.Uint()), deletion.Mark(r.Uint())
	t.learned = deletion.Mark(r.Uint()).Place(uint32(r.Uint()))
	t.pass = r.Uint()
	if r.Bad {
		return t, errRecord
	}
	return t, nil
}

func appendFacts(dst []byte, f *facts) []byte {
	for _, n := range []uint64{
		f.first, f.Entry, uint64(f.Offset), uint64(f.CRC), f.level, f.events, f.streams, uint64(len(f.next)),
	} {
		dst = binary.AppendUvarint(dst, n)
	}
	for _, n := range f.next {
		dst = binary.AppendUvarint(dst, n)
	}
	dst = binary.AppendUvarint(dst, uint64(len(f.Segments)))
	for _, s := range f.Segments {
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, s.Base), uint64(s.Start))
	}
	dst = binary.AppendUvarint(dst, uint64(len(f.Terms)))
	for _, t := range f.Terms {
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, t.First), t.Term)
	}
	dst = binary.AppendUvarint(dst, uint64(len(f.Changes)))
	for _, c := range f.Changes {
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, c.Index), c.Term)
		dst = append(binary.AppendUvarint(dst, uint64(len(c.Data))), c.Data...)
	}
	return varint.Append(dst, f.terms, f.postings, f.keyed)
}

func decodeFacts(b []byte, format int) (f facts, err error) {
	number := func() uint64 {
		n, size := binary.Uvarint(b)
		if size <= 0 {
			b, err = nil, errRecord
			return 0
		}
		b = b[size:]
		return n
	}
	// count is how many of something follow, each of which takes a byte at least.
	count := func() uint64 {
		if n := number(); n <= uint64(len(b)) {
			return n
		}
		b, err = nil, errRecord
		return 0
	}
	f.first = number()
	f.Entry = number()
	f.Offset = int64(number())
	f.CRC = uint32(number())
	f.level = number()
	f.events = number()
	f.streams = number()
	f.next = make([]uint64, count())
	for i := range f.next {
		f.next[i] = number()
	}
	f.Segments = make([]Segment, count())
	for i := range f.Segments {
		f.Segments[i] = Segment{number(), int64(number())}
	}
	f.Terms = make([]Term, count())
	for i := range f.Terms {
		f.Terms[i] = Term{number(), number()}
	}
	f.Changes = make([]Change, count())
	for i := range f.Changes {
		c := Change{Index: number(), Term: number()}
		n := count()
		c.Data, b = b[:n:n], b[n:]
		f.Changes[i] = c
	}
	if format >= sorted.Format {
		f.terms = number()
		f.postings = number()
		f.keyed = number()
	} else if format > 1 {
		f.terms = number()
		f.postings = number()
		f.clean = deletion.Mark(number())
		f.learned = deletion.Mark(number()).Place(uint32(number()))
	}
	return f, err
}

// mergeFacts returns those of a file that has the content of neighbouring ones.
func mergeFacts(in []*file) facts {
	last := in[len(in)-1]
	f := facts{first: in[0].first, next: last.next}
	for _, x := range in {
		f.extend(x.Checkpoint)
		f.events, f.streams = f.events+x.events, f.streams+x.streams
		f.terms, f.postings = f.terms+x.facts.terms, f.postings+x.postings
		if deletion.MarkOf(x.learned) > deletion.MarkOf(f.learned) { // a merge itself drops no term
			f.learned = x.learned
		}
		f.keyed, f.level = f.keyed+x.keyed, max(f.level, x.level+1)
	}
	return f
}
