package damage

import (
	"bytes"
	"errors"
	"testing"

	"sierradb/core/event"
	"sierradb/core/segment"
)

type trimsAll struct{}

func (trimsAll) Any() bool                                 { return true }
func (trimsAll) Fate(*event.Event, event.Place) event.Fate { return event.Trimmed }

// TestNoteRepair_KeepsShells: a lost write is mended from a node that has swept the frame.
func TestNoteRepair_KeepsShells(t *testing.T) {
	d := newRestingBucket(t)
	seed, _ := d.seed(d.name)
	data, err := d.ReadFile(d.name)
	start := d.at - 30
	f, decodeErr := segment.DecodeFrame(seed, bytes.Clone(data[start:]))
	swept, _, sweepErr := segment.Sweep(&f, event.Place{}, trimsAll{}, nil)
	if err = errors.Join(err, decodeErr, sweepErr); err != nil {
		t.Fatal(err)
	}
	shell, _ := segment.AppendFrame(nil, seed, f.PrevCRC, swept)
	d.Damage(d.name, start, make([]byte, f.Size), "a lost write")
	if err := d.Corrupt(d.name, start, shell); err != nil {
		t.Fatal(err)
	}
	d.NoteRepair()
	if data, _ = d.ReadFile(d.name); !bytes.HasPrefix(data[start:], shell) || d.IsCorrupt(0) {
		t.Errorf("the frame is %x, expected %x; corrupt: %v", data[start:][:f.Size], shell, d.IsCorrupt(0))
	}
}
