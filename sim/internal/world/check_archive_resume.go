package world

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"

	"sierradb/core/event"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/archive/archivefs"
	"sierradb/internal/recovery/archive/archivetest"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/sim/internal/model"
	"sierradb/vfs"
)

// An operator's restore of the archive is interrupted, and is run again.

// A restoreRun is one run of `sierradb restore`.
type restoreRun struct {
	from     *archivefs.FS
	compacts bool
	isTight  bool
}

// tightDisk makes a restore pack all sealed segments.
type tightDisk struct{ vfs.FS }

func (tightDisk) Free(string) (uint64, error) { return 0, nil }

func (ck *ArchiveRestoreChecker) runRestore(r restoreRun, disk vfs.FS) (kept uint64, _ error) {
	p, err := backup.NewPlan([]backup.Source{{Name: "archive", FS: r.from}}, backup.PlanOptions{Compact: r.compacts})
	if err != nil {
		return 0, err
	}
	if r.isTight {
		disk = tightDisk{disk}
	}
	made, _, err := p.Restore(disk, ck.a.rand, nil)
	for _, b := range made {
		kept += uint64(b.Kept)
	}
	return kept, err
}

// checkResumed interrupts a restore, which may have had an earlier point, other pieces or other options, and resumes
// it. whole is the directory at its last point.
func (ck *ArchiveRestoreChecker) checkResumed(d *directory, whole *archivefs.FS) *model.Violation {
	a := ck.a
	second := restoreRun{from: whole, compacts: a.rand.Chance(1, 2), isTight: a.rand.Chance(1, 4)}
	first := second
	first.compacts = second.compacts != a.rand.Chance(1, 4)
	switch a.rand.Uint64() % 3 {
	case 0:
		first.from = ck.atEarlierPoint(d, whole)
	case 1:
		first.from = ck.inPastState(d, whole)
	}
	ck.Checked("D15 restorable")
	disk, err := ck.interrupt(first)
	if err == nil {
		err = ck.resume(first, second, disk)
	}
	if err != nil {
		return model.Violated("D15 restorable", "a restore of the point %s (compact: %t) is resumed with %s (compact: "+
			"%t): %v", first.from.Point, first.compacts, whole.Point, second.compacts, err)
	}
	return nil
}

// atEarlierPoint opens a directory without some of its last points. Only the last point is sure to have its pieces, so
// it may return whole.
func (ck *ArchiveRestoreChecker) atEarlierPoint(d *directory, whole *archivefs.FS) *archivefs.FS {
	store := ck.a.snapshot(d)
	for _, p := range whole.Points[1+ck.a.rand.Uint64()%uint64(len(whole.Points)):] {
		_ = store.Delete(archive.PointDirectory(d.name) + p.String()) // it never fails
	}
	return d.openOr(store, whole)
}

// pastStates has the objects that a directory had before the first, second, fourth, eighth ... deletion of a piece.
type pastStates struct {
	deletions int
	stores    []*archivetest.Memory
}

// keepPastState is called before an object is deleted.
func (ck *ArchiveRestoreChecker) keepPastState(name string, d *directory) {
	if d == nil || !strings.Contains(name, "/log/") {
		return
	}
	d.past.deletions++
	if d.past.deletions == 1<<len(d.past.stores) {
		d.past.stores = append(d.past.stores, ck.a.snapshot(d))
	}
}

// inPastState opens a directory as it was before some joins and purges. It may return whole.
func (ck *ArchiveRestoreChecker) inPastState(d *directory, whole *archivefs.FS) *archivefs.FS {
	if len(d.past.stores) == 0 {
		return whole
	}
	store := d.past.stores[ck.a.rand.Uint64()%uint64(len(d.past.stores))]
	// A piece that was shipped again under its name may have more tombstones than that name promises.
	for name, o := range ck.a.objects { //det:ok the store has no order
		if data, err := store.Get(name); err == nil && !bytes.Equal(data, o.data) {
			_ = store.Put(name, o.data) // it never fails
		}
	}
	return d.openOr(store, whole)
}

// openOr opens the directory in a store, or returns whole if its logs can't be read there.
func (d *directory) openOr(store archive.Store, whole *archivefs.FS) *archivefs.FS {
	fs, err := archivefs.Open(store, d.name, archivefs.Options{})
	for b := 0; b < len(d.logs) && err == nil; b++ {
		_, err = readLog(fs, fs.Identity, b)
	}
	if err != nil {
		return whole
	}
	return fs
}

// interrupt returns a disk on which a run was killed, or has lost power, at any operation before it was complete.
func (ck *ArchiveRestoreChecker) interrupt(r restoreRun) (*vfs.Mem, error) {
	a := ck.a
	var count vfs.Counter
	if _, err := ck.runRestore(r, vfs.Inject(vfs.NewMem(vfs.MemOptions{}), &count)); err != nil {
		return nil, err
	}
	disk := vfs.NewMem(vfs.MemOptions{})
	op := 1 + int(a.rand.Uint64()%uint64(count.Ops-1)) // the last one syncs the complete store
	_, err := ck.runRestore(r, vfs.Inject(disk, vfs.On().From(op, vfs.Verdict{Err: vfs.ErrIO})))
	if err == nil {
		return nil, fmt.Errorf("the first run succeeds without its operations from %d on", op)
	}
	disk.Kill()
	if a.rand.Chance(1, 2) {
		disk.PowerCut(a.rand, vfs.CutMode(a.rand.Uint64()%vfs.CutModes))
	}
	return disk, nil
}

func (ck *ArchiveRestoreChecker) resume(first, second restoreRun, disk *vfs.Mem) error {
	kept, err := ck.runRestore(second, disk)
	if err != nil {
		return err
	}
	ck.Counters.Add("segments that a resumed restore has kept", kept)
	disk.PowerCut(ck.a.rand, vfs.CutLosesAll)
	logs, err := openRestored(disk)
	if err != nil {
		return err
	}
	for b, log := range logs {
		if err := compareResumed(first, second, b, log); err != nil {
			return fmt.Errorf("bucket %d: %w", b, err)
		}
	}
	return nil
}

// compareResumed compares a restored log with the archive. An event has the tombstone that it has there, and no other
// but that of --compact. The event of a client must have that one, unless its segment may come from an earlier point.
func compareResumed(first, second restoreRun, b int, restored *frameList) error {
	id := second.from.Identity
	source, err := readLog(second.from, id, b)
	if err != nil {
		return err
	}
	if len(restored.frames) != len(source.frames) {
		return fmt.Errorf("it has %d entries of %d", len(restored.frames), len(source.frames))
	}
	deletions := inspect.NewDeletions(id)
	for i := 0; i < len(source.frames) && second.compacts; i++ {
		if err := deletions.Take(&source.frames[i].entry); err != nil {
			return err
		}
	}
	for i := range source.frames {
		got, want := restored.frames[i].events(), source.frames[i].events()
		if len(got) != len(want) {
			return fmt.Errorf("entry %d has %d events of %d", i+1, len(got), len(want))
		}
		isEarlier := first.from != second.from && uint64(i) < first.from.End(event.BucketID(b)).Index
		for j := range want {
			most := max(want[j].Fate, deletions.Fate(&want[j], restored.frames[i].at.Place(0)))
			least := most
			if isEarlier || event.IsOwn(want[j].Partition, id.Partitions) { // a reason may follow the record that deletes it
				least = want[j].Fate
			}
			if fate := got[j].Fate; fate < least || fate > most {
				return fmt.Errorf("event %d of entry %d has the fate %d, expected %d to %d", j, i+1, fate, least, most)
			}
			if got[j].ID != want[j].ID || max(got[j].Fate, want[j].Fate) == event.Kept && !reflect.DeepEqual(got[j], want[j]) {
				return fmt.Errorf("event %d of entry %d is another one", j, i+1)
			}
		}
	}
	return nil
}
