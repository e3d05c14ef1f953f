package archive_test

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/status"
	"sierradb/internal/recovery/archive"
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

// idleTwins returns two servers on copies of one data directory, which have started at the same moment and have been
// idle since. Each writes when it gets a later state of the log. No periodic listing helps them.
func idleTwins(t *testing.T) (original, snapshot *rig) {
	original = newRig(t, 4)
	original.o.ListEvery = 100 * rigListEvery
	original.changeLeader()
	snapshot = &rig{T: t, o: original.o, store: original.store, logs: original.logs}
	snapshot.restartAt(original.now)
	passBoth(snapshot, original, 5*rigCheckEvery+2*actor.Second) // the snapshot writes the first point
	original.want(status.ArchiveOK, "")
	snapshot.want(status.ArchiveOK, "")
	return original, snapshot
}

func (r *rig) wantForeign() {
	r.Helper()
	if !r.writer.IsForeign() || r.ask.State.Condition == status.ArchiveOK {
		r.Errorf("the other history is not noticed: %+v", r.ask)
	}
}

func TestSnapshot_WritesLongAfterItsStart(t *testing.T) {
	original, snapshot := idleTwins(t)
	snapshot.logs = snapshot.logs[1:]
	passBoth(original, snapshot, rigCheckEvery+2*actor.Second)
	original.wantForeign()
}

// The snapshot stops before any check, and its point is not the last one.
func TestSnapshot_WritesBesideABusyOriginal(t *testing.T) {
	for _, isFirst := range []bool{true, false} {
		original, snapshot := idleTwins(t)
		branch, _ := branchingLog(t, 2, "other")
		snapshot.logs, original.logs = branch[1:], original.logs[3:]
		if !isFirst {
			original.pass(2 * rigCheckEvery)
			original.want(status.ArchiveOK, "")
		}
		snapshot.pass(2 * actor.Second)
		original.pass(rigCheckEvery + 2*actor.Second)
		original.wantForeign()
	}
}

func TestSnapshot_WithAPrefixOfTheLogLeaves(t *testing.T) {
	original, snapshot := idleTwins(t)
	original.logs = original.logs[1:]
	passBoth(original, snapshot, 2*rigCheckEvery)
	original.want(status.ArchiveOK, "")
	snapshot.wantForeign()
}

func TestSnapshot_WithTheSameLogIsHarmless(t *testing.T) {
	original, snapshot := idleTwins(t)
	original.logs, snapshot.logs = original.logs[1:], snapshot.logs[1:]
	passBoth(original, snapshot, 2*rigCheckEvery)
	doubt := original.ask.Doubt
	passBoth(original, snapshot, 3*rigCheckEvery)
	original.want(status.ArchiveOK, "")
	snapshot.want(status.ArchiveOK, "")
	if original.ask.Doubt != doubt {
		t.Error("the buckets of an idle store list again and again")
	}
}

func TestPointWriter_OwnPointsRaiseNoDoubt(t *testing.T) {
	r := newRig(t, 12)
	r.grow()
	if r.ask.Doubt != 0 {
		t.Error("the buckets had to list")
	}
}

func TestPointWriter_ChecksListOnePage(t *testing.T) {
	r := newRig(t, 1)
	r.o.Undo = 2000 * 60 * actor.Second
	r.pass(rigCheckEvery)
	for minute := range int64(1500) {
		name := archive.PointName{Tick: minute * int64(60*actor.Second)}
		must(t, r.store.Put(archive.PointDirectory(r.dir())+name.String(), nil))
	}
	r.restartAt(r.now)
	r.pass(3 * rigCheckEvery)
	r.want(status.ArchiveOK, "")
	if n := r.store.listedMax; n == 0 || n > 1000 {
		t.Errorf("a check has listed %d points", n)
	}
}
