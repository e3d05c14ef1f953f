package inspect_test

import (
	"fmt"
	"slices"
	"testing"

	"sierradb/core"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/storetest"
)

// A segment that was begun while the log was corrupt keeps its table after the repair. Whichever segment that is, the
// functions that begin in the middle of the log must give the same results as with an exact table.
func TestUnsureTable_ChangesNoResult(t *testing.T) {
	s, err := storetest.New(1, 1, 8)
	must(t, err)
	must(t, s.Append(60, 300))
	must(t, s.WriteIndex())
	id, _, err := core.ReadIdentity(s.FS)
	must(t, err)
	want, err := inspect.ReadOutcome(s.FS, id, 0)
	must(t, err)
	numbers, err := inspect.Segments(s.FS, 0)
	must(t, err)
	for _, number := range numbers[1:] {
		t.Run(fmt.Sprint("segment ", number), func(t *testing.T) {
			fs, name := s.FS.Clone(), inspect.SegmentPath(0, number)
			file, err := fs.ReadFile(name)
			must(t, err)
			h, _, err := segment.DecodeHeader(segment.Seed(id.Salt, 0, number), number, file)
			must(t, err)
			for i := range h.NextSequences {
				h.NextSequences[i].Sequence--
				h.NextSequences[i].Unsure = true
			}
			must(t, fs.Corrupt(name, 0, segment.AppendHeader(nil, h)))
			if got, err := inspect.ReadOutcome(fs, id, 0); err != nil || !slices.Equal(got.Next, want.Next) {
				t.Errorf("the next sequences are %v, %v, want %v", got.Next, err, want.Next)
			}
			isFirst := func(f *segment.Frame) bool { return f.Entry.Index == 1 }
			if index, err := inspect.FindLast(fs, id, 0, isFirst); index != 1 || err != nil {
				t.Errorf("the search for the first entry gives %d, %v", index, err)
			}
		})
	}
}
