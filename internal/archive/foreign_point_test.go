package archive_test

import (
	"testing"

	"sierradb/internal/archive"
)

// A server on a snapshot writes later points into the same directory.
func TestPointWriter_KeepsItsLastPointBesideForeignOnes(t *testing.T) {
	own, other := newRig(t, 3), newRig(t, 9)
	own.grow()
	dir := archive.Directory(own.o.Cluster, 0)
	points, _, err := archive.ListPoints(own.store, dir)
	if err != nil {
		t.Fatal(err)
	}
	last := points[len(points)-1]
	other.grow()
	later, _, _ := archive.ListPoints(other.store, dir)
	for _, p := range later[len(later)-2:] {
		name := archive.PointDirectory(dir) + p.String()
		data, _ := other.store.Get(name)
		if err := own.store.Put(name, data); err != nil || p.Entries <= last.Entries {
			t.Fatalf("%s is not stored behind %s: %v", p, last, err)
		}
	}
	own.pass(2 * rigListEvery)
	if _, err := archive.FetchPoint(own.store, dir, last); err != nil || !own.writer.IsForeign() {
		t.Errorf("the other history is noticed: %t; the own last point: %v", own.writer.IsForeign(), err)
	}
}
