package crashenum

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/journal"
	"sierradb/core/segment"
	"sierradb/vfs"
)

const (
	partitions = 4
	buckets    = 2
	bucketDir  = "buckets/00000"
)

// system opens what a script is about. A new store draws its identity from seed, which
// differs from start to start, so that a lost identity shows.
type system func(fs vfs.FS, seed uint64) (*openBucket, error)

// scriptSeed is the seed of the starts that a script makes.
const scriptSeed = 1

// openBucket is an open bucket, and the store that it is in, if there is one.
type openBucket struct {
	b      *bucket.Bucket
	id     string           // of the store; "" without one
	store  *core.Store      // that it is in, nil without one
	others []*bucket.Bucket // the store's other buckets
}

// oneBucket is a bucket without a store, whose group has this many voters.
func oneBucket(voters int) system {
	return func(fs vfs.FS, _ uint64) (*openBucket, error) {
		b, err := bucket.Open(fs, bucketDir, bucket.Options{
			Partitions: partitions, SegmentSize: segment.SizeMin, Salt: 0x5eed, Voters: voters,
			Marks: bucket.Marks{Running: 1 + uint64(crc32.ChecksumIEEE([]byte(vfs.Boot(fs))))},
		})
		if err != nil {
			return nil, err
		}
		return &openBucket{b: b}, nil
	}
}

// lockless keeps the lock file off the disk. Its pending writes mean nothing and would
// only multiply the states.
type lockless struct{ vfs.FS }

func (lockless) Lock(string, string) (io.Closer, error) { return io.NopCloser(nil), nil }

// settings are those of the store.
func settings(seed uint64) core.Options {
	return core.Options{
		Buckets: buckets, Partitions: partitions, SegmentSize: segment.SizeMin, Rand: actor.NewRand(seed), Owner: "crashenum",
	}
}

// wholeStore is the store of a node alone, or of one of a cluster with a node for each voter.
func wholeStore(voters int, journalled bool) system {
	return func(fs vfs.FS, seed uint64) (*openBucket, error) {
		o := settings(seed)
		o.Boot = vfs.Boot(fs)
		if journalled && seed == scriptSeed {
			o.JournalSize = journal.SizeMin
		}
		if voters > 1 {
			o.Founding = core.NewFounding(actor.NewRand(9), voters)
		}
		s, err := core.Open(lockless{fs}, o)
		if err != nil {
			return nil, err
		}
		r := &openBucket{
			store: s, id: fmt.Sprintf("node %v cluster %v salt %x members %v", s.ID(), s.Cluster(), s.Salt(), s.Members()),
		}
		for i := range s.Buckets() {
			b, err := s.Bucket(event.BucketID(i))
			if err != nil {
				return nil, err
			}
			if i == 0 {
				r.b = b
			} else {
				r.others = append(r.others, b)
			}
		}
		return r, nil
	}
}

// openAndRead opens the system and reads all of it.
func openAndRead(open system, fs vfs.FS, seed uint64) (*recovered, error) {
	r, err := open(fs, seed)
	if err != nil {
		return nil, err
	}
	return r.readAll()
}

// recovered is what a start found.
type recovered struct {
	id      string
	log     []segment.Entry
	state   segment.State
	applied uint64
	formed  bool // of a store: its cluster is formed
}

func (r *recovered) String() string {
	terms := make([]uint64, len(r.log))
	for i, e := range r.log {
		terms[i] = e.Term
	}
	text := fmt.Sprintf("%d entries of terms %v, %d applied, state %+v", len(r.log), terms, r.applied, r.state)
	if r.id != "" {
		text = r.id + ", " + text
	}
	return text
}

// digest is a hash of all of it.
func (r *recovered) digest() vfs.Digest {
	var d vfs.Digest
	d.AddBytes([]byte(r.id))
	for _, n := range []uint64{r.applied, r.state.Term, r.state.Vote, r.state.Commit} {
		d.Add(n)
	}
	for _, e := range r.log {
		d.Add(e.Index)
		d.Add(e.Term)
		d.Add(uint64(e.Kind))
		d.AddBytes(e.Data)
	}
	return d
}

// errReads is returned when indexes don't agree with the log.
var errReads = errors.New("what can be read is not what the log holds")

// readAll reads the whole log, and checks that the indexes agree with it.
func (r *openBucket) readAll() (*recovered, error) {
	if corruptRanges := r.b.CorruptRanges(); len(corruptRanges) > 0 {
		return nil, corruptRanges[0].Corruption()
	}
	f := &recovered{id: r.id, state: r.b.HardState(), applied: r.b.Applied(), formed: r.store != nil && r.store.Formed()}
	for i := uint64(1); i <= r.b.LastIndex(); i++ {
		e, err := r.b.Entry(i)
		if err != nil {
			return nil, err
		}
		if term, ok := r.b.Term(i); !ok || term != e.Term {
			return nil, fmt.Errorf("%w: entry %d has term %d, Term says %d", errReads, i, e.Term, term)
		}
		f.log = append(f.log, e)
	}
	tail := r.b.Unapplied()
	if f.applied > uint64(len(f.log)) || uint64(len(tail)) != uint64(len(f.log))-f.applied {
		return nil, fmt.Errorf("%w: %d entries, %d applied and %d in the tail", errReads, len(f.log), f.applied, len(tail))
	}
	for i, e := range tail {
		if !equal(e, f.log[int(f.applied)+i]) {
			return nil, fmt.Errorf("%w: entry %d of the tail", errReads, e.Index)
		}
	}
	for _, other := range r.others {
		if other.LastIndex() != 0 {
			return nil, fmt.Errorf("%w: another bucket has %d entries", errReads, other.LastIndex())
		}
	}
	return f, r.checkIndex(f)
}

// checkIndex compares the index of the partitions with the applied entries.
func (r *openBucket) checkIndex(f *recovered) error {
	var cur segment.Cursor
	var next [partitions]event.Sequence
	for _, e := range f.log[:f.applied] {
		for _, want := range eventsOf(e) {
			p := want.Partition
			pos, err := r.b.PartitionPositions(nil, p, uint64(next[p]), uint64(next[p])+1, 1, false)
			at, ok, _ := r.b.Find(want.ID, p, false)
			if err != nil || len(pos) != 1 || !ok || at != pos[0] {
				return fmt.Errorf("%w: sequence %d of partition %d is at %v, its id at %v", errReads, next[p], p, pos, at)
			}
			var got event.Event
			if err := cur.Event(at, &got); err != nil {
				return err
			}
			if got.ID != want.ID || got.Sequence != next[p] || string(got.Payload) != string(want.Payload) {
				return fmt.Errorf("%w: event %v stands where %v is expected", errReads, got.ID, want.ID)
			}
			next[p]++
		}
	}
	for p, n := range next {
		if got := r.b.NextSequence(event.PartitionID(p)); got != n {
			return fmt.Errorf("%w: partition %d goes on with %d, the log with %d", errReads, p, got, n)
		}
	}
	return nil
}

// eventsOf decodes the events of an entry.
func eventsOf(e segment.Entry) []event.Event {
	if e.Kind != segment.Transaction {
		return nil
	}
	body, err := segment.DecodeBody(e.Index, e.Data)
	if err != nil {
		panic(fmt.Sprintf("crashenum: entry %d: %v", e.Index, err))
	}
	var out []event.Event
	var ev event.Event
	for body.Next(&ev) {
		out = append(out, ev.Clone())
	}
	return out
}

func equal(a, b segment.Entry) bool {
	return a.Kind == b.Kind && a.Term == b.Term && a.Index == b.Index && string(a.Data) == string(b.Data)
}

func isCorruption(err error) bool { return errors.Is(err, event.ErrCorrupt) }
