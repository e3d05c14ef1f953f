package archive

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// forkedLog has three entries, and was found to differ from another log in the second one.
type forkedLog struct {
	Log
	crcs []uint32
}

func (forkedLog) Applied() uint64                { return 3 }
func (forkedLog) Divergence() segment.Divergence { return segment.Divergence{Fork: 2} }
func (l forkedLog) PlaceOf(index uint64) (event.Place, error) {
	return event.Place{Segment: 1, CRC: l.crcs[index-1]}, nil
}

// oneObject is a store that has only the object that was put last.
type oneObject struct {
	Store
	data []byte
}

func (o *oneObject) Put(_ string, data []byte) error {
	o.data = data
	return nil
}

func (o *oneObject) Get(string) ([]byte, error) { return o.data, nil }

// The end of the piece is that of the log in both cases.
func TestShipper_ComparesTheFork(t *testing.T) {
	for _, differs := range []bool{false, true} {
		s := NewShipper(&Options{Interval: actor.Second}, 0, "", 0)
		b := newBuilder(1, s.o.seed(0, 1), End{}, 0)
		b.plain = segment.AppendHeader(nil, segment.Header{Seed: b.seed, Number: 1, Base: 1})
		log, store := forkedLog{}, new(oneObject)
		for index := uint64(1); index <= 3; index++ {
			entry := segment.Entry{Kind: segment.Empty, Term: index, Index: index}
			if err := b.add(&segment.Frame{Entry: entry, Size: segment.FrameMin, PrevCRC: b.CRC}); err != nil {
				t.Fatal(err)
			}
			log.crcs = append(log.crcs, b.CRC)
		}
		if differs {
			log.crcs[1]++
		}
		s.notePut(b.Piece, 0, store.Put("", b.object()))

		v := &Visit{Log: log, Hooks: actor.NoHooks{}}
		job := s.forkJob(v)
		job.Run(store)
		job.done(0, job.Err())
		if err := s.compare(v); err != nil || job.Err() != nil || s.isForeign != differs {
			t.Errorf("the entry differs: %t, another history begins: %t; %v, %v", differs, s.isForeign, job.Err(), err)
		}
		if s.forkJob(v) != nil {
			t.Error("the piece is fetched again")
		}
	}
}
