package segment

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"sierradb/core/event"
	"sierradb/vfs"
)

func TestCursor_GathersScatteredFrames(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{Shortcuts: true})
	_, all, _ := writeFile(t, fs, "x", slices.Repeat([]int{1}, 1000), slices.Repeat([]int{200}, 1000))
	file, err := fs.Open("x", vfs.Read)
	if err != nil {
		t.Fatal(err)
	}
	f := &gatheringFile{File: file}
	r := NewReader(f, "x", 1, Seed(1, 1, 1))
	var plan []Position
	for i := 0; i < len(all); i += 10 {
		plan = append(plan, Position{Segment: r, Offset: all[i].Offset})
	}
	var c Cursor
	c.Plan(plan)
	for _, pos := range plan {
		if err := c.Event(pos, new(event.Event)); err != nil {
			t.Fatal(err)
		}
	}
	if want := (len(plan) + vfs.GatherMax - 1) / vfs.GatherMax; f.gathers != want || f.reads > 0 {
		t.Errorf("%d gathers and %d other reads, want %d and none", f.gathers, f.reads, want)
	}
}

type gatheringFile struct {
	vfs.File
	gathers, reads int
}

func (f *gatheringFile) ReadAt(p []byte, off int64) (int, error) {
	f.reads++
	return f.File.ReadAt(p, off)
}

func (f *gatheringFile) Gather(p []byte, offsets []int64, most int) int {
	f.gathers++
	return vfs.Gather(f.File, p, offsets, most)
}

// A reader may repeat an event or leave its plan, and a frame may be corrupt, also in its length.
func TestCursor_GatheredFramesAreTheRightOnes(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		const frames = 120
		counts := rapid.SliceOfN(rapid.SampledFrom([]int{1, 1, 1, 3}), frames, frames).Draw(rt, "counts")
		sizes := rapid.SliceOfN(rapid.SampledFrom([]int{0, 300, 900, 900, 5000}), frames, frames).Draw(rt, "sizes")
		fs := vfs.NewMem(vfs.MemOptions{Shortcuts: true})
		_, all, payloads := writeFile(t, fs, "x", counts, sizes)
		anyEvent := rapid.IntRange(0, len(all)-1)
		corrupt := all[anyEvent.Draw(rt, "corrupt")].Offset
		if err := fs.FlipBit("x", corrupt+rapid.Int64Range(0, 40).Draw(rt, "byte"), 3); err != nil {
			rt.Fatal(err)
		}
		order := rapid.SliceOfN(anyEvent, 2, 80).Draw(rt, "order")
		var plan []Position
		for _, i := range order {
			plan = append(plan, all[i])
		}
		var c Cursor
		c.Plan(plan)
		for _, planned := range order {
			reads := []int{planned}
			if rapid.IntRange(0, 9).Draw(rt, "detour") == 0 {
				reads = []int{anyEvent.Draw(rt, "other"), planned, planned}
			}
			for _, i := range reads {
				var ev event.Event
				err := c.Event(all[i], &ev)
				if all[i].Offset == corrupt && errors.Is(err, event.ErrCorrupt) {
					continue
				}
				if all[i].Offset == corrupt || err != nil || !bytes.Equal(ev.Payload, payloads[i]) {
					rt.Fatalf("event %d has %d bytes, and the error %v", i, len(ev.Payload), err)
				}
			}
		}
	})
}
