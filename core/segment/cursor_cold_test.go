package segment

import (
	"slices"
	"testing"

	"sierradb/core/event"
	"sierradb/vfs"
)

// coldDisk has a page cache that is empty at first. It is also the turn of its reader.
type coldDisk struct {
	t         *testing.T
	pages     map[int64]bool
	isWaiting bool
	waits     int
}

func (d *coldDisk) Before(op vfs.Op) vfs.Verdict {
	for page := op.Offset / firstRead; page*firstRead < op.Offset+int64(op.Size); page++ {
		switch {
		case d.pages[page]:
		case op.NoWait:
			return vfs.Verdict{Err: vfs.ErrCold}
		case !d.isWaiting:
			d.t.Errorf("the reader keeps its turn during %v", op)
		}
		d.pages[page] = true
	}
	return vfs.Verdict{}
}

func (*coldDisk) After(vfs.Op) {}
func (*coldDisk) Use(int, int) {}

func (d *coldDisk) Wait(_ int, read func()) {
	d.waits++
	d.isWaiting = true
	read()
	d.isWaiting = false
}

func TestCursor_ReadsColdFramesTogether(t *testing.T) {
	const events = 100
	fs := vfs.NewMem(vfs.MemOptions{})
	_, all, _ := writeFile(t, fs, "x", slices.Repeat([]int{1, 1}, events), slices.Repeat([]int{230, 17000}, events))
	for _, isBackward := range []bool{false, true} {
		disk := &coldDisk{t: t, pages: make(map[int64]bool)}
		file, err := vfs.Inject(fs, disk).Open("x", vfs.Read)
		if err != nil {
			t.Fatal(err)
		}
		r := NewReader(file, "x", 1, Seed(1, 1, 1))
		var plan []Position
		for i := range events {
			plan = append(plan, Position{Segment: r, Offset: all[2*i].Offset})
		}
		if isBackward {
			slices.Reverse(plan)
		}
		c := Cursor{Turn: disk}
		c.Plan(plan)
		for _, p := range plan {
			var ev event.Event
			if err := c.Event(p, &ev); err != nil || len(ev.Payload) != 230 {
				t.Fatalf("the event at %d has %d bytes: %v", p.Offset, len(ev.Payload), err)
			}
		}
		if want := events/vfs.PrefetchMax + 1; disk.waits != want || len(disk.pages) > events*5/4 {
			t.Errorf("%d events took %d waits and %d pages, want %d and about one each", events, disk.waits,
				len(disk.pages), want)
		}
	}
}
