package split_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/google/uuid"
	"pgregory.net/rapid"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/internal/base/split"
)

func outlineOf(chunks ...[]byte) split.Outline {
	return split.Outline{Chunks: len(chunks), Read: func(n int) ([]byte, error) { return chunks[n], nil }}
}

func TestOutline_Model(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const partitions = 3
		sizeMax := split.ChunkMin(partitions) + rapid.IntRange(0, 100).Draw(t, "room")
		var chunks [][]byte
		w := split.NewWriter(partitions, sizeMax, func(chunk []byte) error {
			if len(chunk) > sizeMax {
				t.Fatalf("a chunk has %d bytes, want at most %d", len(chunk), sizeMax)
			}
			chunks = append(chunks, bytes.Clone(chunk))
			return nil
		})
		frames := make([]split.Frame, rapid.IntRange(1, 80).Draw(t, "frames"))
		mark := deletion.Mark(1 << 32)
		for i := range frames {
			mark += rapid.SampledFrom([]deletion.Mark{4, 500, 1 << 32}).Draw(t, "distance")
			frames[i] = split.Frame{
				Index: uint64(i + 1), Mark: mark, CRC: uint32(100 + i), Events: rapid.Uint64Range(0, 3).Draw(t, "events"),
				Slot: rapid.Uint64Max(partitions-1).Draw(t, "slot"),
			}
			w.Add(frames[i])
		}
		w.Flush()
		o, next := outlineOf(chunks...), make(split.Sequences, partitions)
		f := func(at event.Place, want split.Sequences) {
			t.Helper()
			if got, err := o.Behind(at); !slices.Equal(got, want) || errors.Is(err, split.ErrUnknownPlace) != (want == nil) {
				t.Fatalf("Behind(%v) = %v, %v, want %v", at, got, err, want)
			}
		}
		for i, frame := range frames {
			at := frame.Mark.Place(frame.CRC)
			for item := range frame.Events {
				at.Item = uint16(item)
				next[frame.Slot]++
				f(at, next)
			}
			f(frame.Mark.Place(frame.CRC), next)
			f(frame.Mark.Place(frame.CRC+1), nil)
			f((frame.Mark + 1).Place(frame.CRC), nil)
			if i < len(frames)-1 {
				f((frame.Mark + 1).Place(0), next)
			}
			has, _ := o.Has(frame.Index, frame.CRC)
			if hasOther, _ := o.Has(frame.Index+1, frame.CRC); !has || hasOther {
				t.Fatalf("entry %d: Has = %t, and %t for the next one", frame.Index, has, hasOther)
			}
		}
		f((mark + 1).Place(0), nil)
	})
}

func TestOutline_Malformed(t *testing.T) {
	whole := []byte{1, 9, 1, 0, 0, 1, 0, 7, 0, 0, 0}
	for n := range len(whole) + 1 {
		if has, err := outlineOf(whole[:n]).Has(1, 7); has != (n == len(whole)) || has == errors.Is(err, event.ErrCorrupt) {
			t.Errorf("with %d bytes: %t, %v", n, has, err)
		}
	}
}

func TestNewCluster_AvoidsAllAncestors(t *testing.T) {
	source := uuid.UUID{1, 2, 0, 0, 5, 6, 7, 8}
	m := split.Marker{Ancestors: []split.Ancestor{{Cluster: 0x0102ffff}, {Cluster: 0x01020000}}}
	got := m.NewCluster(source, uuid.Max)
	if event.ClusterOf(got) != 0x01020001 || !split.SameStore(got, source) || split.SameStore(got, uuid.UUID{1, 2}) {
		t.Errorf("the successor of %s is %s", source, got)
	}
}
