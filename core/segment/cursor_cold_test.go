package segment

import (
	"slices"
	"testing"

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

func (d *coldDisk) Wait(_, _ int, read func()) {
	d.waits++
	d.isWaiting = true
	read()
	d.isWaiting = false
}

func TestCursor_ReadsColdFramesTogether(t *testing.T) {
	const events = 100
	for _, isBackward := range []bool{false, true} {
		disk, plan := coldPlan(t, events, 230)
		if isBackward {
			slices.Reverse(plan)
		}
		c := Cursor{Turn: disk}
		c.Plan(plan)
		readPlan(t, &c, 230)
		if want := events/vfs.PrefetchMax + 1; disk.waits != want || len(disk.pages) > events*5/4 {
			t.Errorf("%d events took %d waits and %d pages, want %d and about one each", events, disk.waits,
				len(disk.pages), want)
		}
	}
}

func TestCursor_ReadsAFrameAgainWhoseHeadIsCutOffInItsBuffer(t *testing.T) {
	disk, plan := coldPlan(t, 1, 230)
	for size := range FrameHead + 1 {
		c := Cursor{Turn: disk}
		c.Plan(plan)
		if err := c.fill(plan[0]); err != nil {
			t.Fatal(err)
		}
		c.buf = c.buf[:size] // as if the read of an earlier frame had ended here
		readPlan(t, &c, 230)
	}
}
