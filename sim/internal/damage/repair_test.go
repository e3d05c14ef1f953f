package damage

import (
	"bytes"
	"errors"
	"testing"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

type trimsAll struct{}

func (trimsAll) Any() bool                                          { return true }
func (trimsAll) Fate(*event.Event, event.Place) (event.Fate, error) { return event.Trimmed, nil }

// TestNoteRepair_KeepsTombstones: a lost write is repaired from a node that has compacted the frame.
func TestNoteRepair_KeepsTombstones(t *testing.T) {
	d := newRestingBucket(t)
	start := d.at - 30
	_, tombstone := d.compact(start)
	d.wantRepaired(start, tombstone)
}

// TestNoteRepair_KeepsWholeFrames: a compacted frame is lost, and repaired from a node that has not compacted it yet.
func TestNoteRepair_KeepsWholeFrames(t *testing.T) {
	d := newRestingBucket(t)
	start := d.at - 30
	whole, tombstone := d.compact(start)
	if err := d.Corrupt(d.name, start, tombstone); err != nil {
		t.Fatal(err)
	}
	d.wantRepaired(start, whole)
}

// A new store.state has another number and checksum, in which a byte may equal the wrong one by chance.
func TestNoteRepair_KeepsTheNewStoreState(t *testing.T) {
	d := newRestingBucket(t)
	const name = "store.state"
	written := []byte{1, 0, 9, 4}
	if err := vfs.WriteFile(d, name, []byte{1, 2, 3, 4}); err != nil {
		t.Fatal(err)
	}
	d.Inject(name, 0, make([]byte, len(written)), "a write lands elsewhere")
	if err := d.Corrupt(name, 0, written); err != nil {
		t.Fatal(err)
	}
	d.NoteRepair()
	if data, _ := d.ReadFile(name); !bytes.Equal(data, written) || d.IsCorrupt(-1) {
		t.Errorf("the file is %x, expected %x; corrupt: %v", data, written, d.IsCorrupt(-1))
	}
}

// compact returns a frame as it is, and with tombstones.
func (d *restingBucket) compact(start int64) (whole, tombstone []byte) {
	d.t.Helper()
	seed, _ := d.seed(d.name)
	data, err := d.ReadFile(d.name)
	f, decodeErr := segment.DecodeFrame(seed, bytes.Clone(data[start:]))
	compacted, _, compactionErr := segment.Compact(&f, event.Place{}, trimsAll{}, nil)
	if err = errors.Join(err, decodeErr, compactionErr); err != nil {
		d.t.Fatal(err)
	}
	tombstone, _ = segment.AppendFrame(nil, seed, f.PrevCRC, compacted)
	return data[start:][:f.Size], tombstone
}

// wantRepaired loses the write of a frame, puts another form of it there, and wants that to stay.
func (d *restingBucket) wantRepaired(start int64, frame []byte) {
	d.t.Helper()
	d.Inject(d.name, start, make([]byte, len(frame)), "a lost write")
	if err := d.Corrupt(d.name, start, frame); err != nil {
		d.t.Fatal(err)
	}
	d.NoteRepair()
	if data, _ := d.ReadFile(d.name); !bytes.HasPrefix(data[start:], frame) || d.IsCorrupt(0) {
		d.t.Errorf("the frame is %x, expected %x; corrupt: %v", data[start:][:len(frame)], frame, d.IsCorrupt(0))
	}
}
