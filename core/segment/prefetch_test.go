package segment

import (
	"slices"
	"testing"

	"sierradb/core/event"
	"sierradb/vfs"
)

// coldPlan returns the first events of every other transaction in a cold segment.
func coldPlan(t *testing.T, events, payload int) (*coldDisk, []Position) {
	fs := vfs.NewMem(vfs.MemOptions{})
	_, all, _ := writeFile(t, fs, "x", slices.Repeat([]int{1, 1}, events), slices.Repeat([]int{payload, 17000}, events))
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
	return disk, plan
}

func readPlan(t *testing.T, c *Cursor, payload int) {
	t.Helper()
	for _, p := range c.plan {
		var ev event.Event
		if err := c.Event(p, &ev); err != nil || len(ev.Payload) != payload {
			t.Fatalf("the event at %d has %d bytes: %v", p.Offset, len(ev.Payload), err)
		}
	}
}

func TestCursor_ReadsLongColdFramesTogether(t *testing.T) {
	disk, plan := coldPlan(t, vfs.PrefetchMax, 20000)
	c := Cursor{Turn: disk}
	c.Plan(plan)
	readPlan(t, &c, 20000)
	if disk.waits != 1 {
		t.Errorf("%d events took %d waits, want one", len(plan), disk.waits)
	}
}

func TestCursor_PrefetchesForOthers(t *testing.T) {
	disk, plan := coldPlan(t, 16, 230)
	var cursors []*Cursor
	for part := range slices.Chunk(plan, 2) {
		c := &Cursor{Turn: disk}
		c.Plan(part)
		cursors = append(cursors, c)
	}
	readPlan(t, cursors[0], 230)
	cursors[0].PrefetchFor(cursors[1:])
	for _, c := range cursors[1:] {
		readPlan(t, c, 230)
	}
	if disk.waits != 2 || !cursors[0].HasWaited() {
		t.Errorf("%d cursors took %d waits, want two of the first one", len(cursors), disk.waits)
	}
}
