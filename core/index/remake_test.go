package index

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"sierradb/core/event"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"
)

// beginRemake lets the file with an index be made anew.
func (x *aged) beginRemake(i int) *Job {
	x.Distrust(x.files[i].name)
	before, _ := x.Corrupt()
	return x.Remake(x.reread(before))
}

// A rebuild does not know of a deletion that comes after it has begun, so the new file owes that. This also holds if
// the old one had no terms.
func TestRemake_OwesLaterDeletions(t *testing.T) {
	for _, hasTerms := range []bool{true, false} {
		x := newAged(t, 1, true)
		x.add(0, "s", "A")
		if !hasTerms {
			x.format = 1
		}
		x.finish(x.NextFlush())
		x.erase(0)
		if x.NeedsRebuild(isAlwaysDue, false) != hasTerms {
			t.Errorf("a file has terms: %t, and owes %v", hasTerms, x.files[0].debt)
		}
		j := x.beginRemake(0)
		record := x.erase(0)
		x.finish(j)
		if debts := slices.Collect(x.Debts()); !slices.Equal(debts, []Debt{{First: record}}) {
			t.Errorf("the old file has terms: %t; the new one owes %v", hasTerms, debts)
		}
	}
}

// One file takes the place and the level of the old one, also if that has an older format.
func TestRemake_KeepsTheShape(t *testing.T) {
	x, _ := onFailingDisk(t, sorted.Format)
	x.fillOld(4)
	x.o.TableEvents = 2 * faultEvents
	x.finish(x.beginRemake(0))
	if f := x.files[0]; len(x.files) != 1 || f.level != 2 || f.isOutdated() {
		t.Errorf("%d files, the first of level %d and format %d", len(x.files), f.level, f.format)
	}
	x.reopen()
	x.checkLookups(false)
}

func TestRemake_StepReadsItsShareOfTheLog(t *testing.T) {
	const entries = 3
	x := newAged(t, 20, true)
	for range 20 {
		x.add(0, "s", "A")
	}
	x.catchUp()
	j := x.beginRemake(0)
	for step := 1; step <= 5; step++ {
		healthy(j.Step(entries * int(1+placeOf(1).Offset/RecordBytes)))
		if read := j.remake.made.active.events(); read != step*entries {
			t.Fatalf("%d steps have read %d entries", step, read)
		}
	}
}

func TestRemake_OnAFullDiskKeepsTheOldFile(t *testing.T) {
	x, d := onFailingDisk(t, sorted.Format)
	x.fill(1)
	x.catchUp()
	before, j := d.mem.Names(), x.beginRemake(0)
	d.failsIn, d.err = 1, vfs.ErrNoSpace
	err, _ := x.attempt(j)
	if !errors.Is(err, vfs.ErrNoSpace) || !strings.Contains(err.Error(), j.name+" anew") || !x.LacksSpace() ||
		!slices.Equal(d.mem.Names(), before) {
		t.Errorf("the rebuild returns %v, and leaves %v", err, d.mem.Names())
	}
}

// An upgrade begins only with room to spare, and gives up when others take that. A deletion does not wait for room.
func TestUpgrade_LeavesRoomForTheLog(t *testing.T) {
	x, d := onFailingDisk(t, sorted.Format)
	x.fillOld(2)
	size, before := x.files[0].size(), d.mem.Names()
	free := 3*size - 1
	x.o.Fits = func(bytes int64) bool { return bytes <= free }
	if x.NeedsRebuild(nil, true) {
		t.Errorf("a file of %d bytes is upgraded in %d", size, free)
	}
	free++
	j := x.NextRebuild(nil, true, x.reread)
	for len(j.remake.made.files) == 0 {
		healthy(j.Step(1))
	}
	free = size - 1
	if err, _ := x.attempt(j); !errors.Is(err, vfs.ErrNoSpace) || x.LacksSpace() || !slices.Equal(d.mem.Names(), before) {
		t.Errorf("the upgrade returns %v, and leaves %v", err, d.mem.Names())
	}
	x.checkLookups(false)
	x.eraseSecret()
	x.catchUp()
	wantNoSecret(t, x.o)
}

// No stream begins before the first file, so its rebuild can check all versions.
func TestRemake_OfTheFirstFileChecksVersions(t *testing.T) {
	x := newAged(t, 1, true)
	x.add(0, "s", "A")
	x.catchUp()
	x.events[0].Version++
	if err, _ := x.attempt(x.beginRemake(0)); err == nil {
		t.Error("a stream begins with version 1")
	}
}

// If the log is corrupt, too, a doubted file is not tried again, and no search waits for it.
func TestRemake_HopelessUpgradeIsNotRepeated(t *testing.T) {
	x := inThreeFiles(t)
	x.files[0].doubted = true
	j := x.NextRebuild(nil, true, func(Checkpoint) Reread {
		return func(*Index) (Checkpoint, error) { return Checkpoint{}, event.ErrCorrupt }
	})
	if err, _ := x.attempt(j); !j.Hopeless() || x.NeedsRebuild(nil, true) || x.NeedTerms(0, 0, 9) {
		t.Errorf("after %v, the file is still waited for", err)
	}
}

// A rebuild removes each leftover that has an entry of its file. Other files may belong to jobs under way.
func TestRemake_RemovesOnlyItsLeftovers(t *testing.T) {
	x := inThreeFiles(t)
	first, last := x.files[1].first, x.files[1].Entry
	stays := map[string]bool{
		fileName(2, first): false, fileName(last, 99) + vfs.TempSuffix: false, termsName(fileName(1, 99)): false,
		fileName(2, first-1): true, fileName(last+1, 99) + vfs.TempSuffix: true, "1-99.idx": true, "other": true,
	}
	for name := range stays {
		x.must(vfs.WriteFile(x.o.FS, "b/"+name, nil))
	}
	x.finish(x.beginRemake(1))
	names := healthy(x.o.FS.List("b"))
	for name, want := range stays {
		if slices.Contains(names, name) != want {
			t.Errorf("%s stays: %t", name, !want)
		}
	}
}
