package archive_test

import (
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/archive"
	"sierradb/vfs"
)

func (r *rig) pieces() []archive.Piece {
	listed, _, err := archive.ListPieces(r.store, archive.LogDirectory(archive.Directory(r.o.Cluster, 0), 0))
	must(r.T, err)
	return listed
}

// Under a lock the same pieces are made as without one. Afterwards all others go, also those beyond the limit.
func TestUpkeep_JoinsUnderALock(t *testing.T) {
	free, locked := newRig(t, 10), newRig(t, 10)
	locked.o.Limits.Obsolete = 2
	locked.store.refused = []string{"delete log"}
	free.grow()
	locked.grow()
	for _, want := range free.pieces() {
		isSame := func(p archive.Piece) bool { return p.First == want.First && p.Last == want.Last }
		if !slices.ContainsFunc(locked.pieces(), isSame) {
			t.Errorf("the piece %s is not made", want.Name())
		}
	}
	locked.store.refused = nil
	locked.grow()
	if got, want := locked.pieces(), free.pieces(); len(got) != len(want) {
		t.Errorf("after the lock, the pieces are %v, expected %v", got, want)
	}
}

// The listings that are held up lack all later pieces and points.
func TestUpkeep_HoldsUpNoPoint(t *testing.T) {
	r := newRig(t, 5)
	r.pass(rigListEvery - r.o.Interval)
	r.isHeld[archive.Upkeep] = true
	r.pass(2 * rigCheckEvery)
	r.grow()
	if r.shipperJobs[archive.Upkeep] == nil || r.writerJobs[archive.Upkeep] == nil {
		t.Fatal("no upkeep is under way")
	}
	r.isHeld[archive.Upkeep] = false
	for range 16 {
		if got, want := r.ask.Saved[0].Index, r.logs[0].Applied(); got != want {
			t.Fatalf("the last point ends with entry %d of %d", got, want)
		}
		r.want(event.ArchiveOK, "")
		r.pass(1)
	}
}

func TestUpkeep_LeavesAPutAloneThatIsUnderWay(t *testing.T) {
	r := newRig(t, 2)
	r.pass(rigCheckEvery)
	before := r.ask.State.Shipped
	r.isHeld[archive.Shipping] = true
	r.grow()
	temp := r.store.Names()[1] + vfs.TempSuffix
	must(t, r.store.Put(temp, nil))
	r.pass(rigListEvery)
	if names := r.store.Names(); r.ask.State.Shipped != before || !slices.Contains(names, temp) {
		t.Errorf("%d entries count as shipped, expected %d; the objects are %q", r.ask.State.Shipped, before, names)
	}
	r.isHeld[archive.Shipping] = false
	r.grow()
	if slices.Contains(r.store.Names(), temp) {
		t.Error("the unfinished object stays")
	}
}

// A probe reads one byte, so only a purge or a join meets this flaw.
func TestUpkeep_FlawLastsAsLongAsItsCause(t *testing.T) {
	for _, remedy := range []string{"put back", "deleted", "unlocked"} {
		t.Run(remedy, func(t *testing.T) {
			r := newRig(t, 1)
			r.grow()
			name := archive.LogDirectory(archive.Directory(r.o.Cluster, 0), 0) + r.pieces()[0].Name()
			object, err := r.store.Get(name)
			must(t, err)
			must(t, r.store.Put(name, []byte("corrupt")))
			r.store.refused = []string{"delete log"}
			r.start(&r.shipperJobs, r.shipper.RewriteFirst(&archive.Visit{Hooks: r}))
			r.visit()
			for end := r.now + rigListEvery; r.now < end; {
				r.pass(1)
				r.want(event.ArchiveBroken, "corrupt")
			}
			warnings := []event.ArchiveWarning{event.ArchiveLost}
			switch remedy {
			case "put back":
				must(t, r.store.Put(name, object))
				warnings = nil
			case "deleted":
				must(t, r.store.Memory.Delete(name))
			case "unlocked":
				r.store.refused = nil
			}
			r.pass(rigCheckEvery)
			r.want(event.ArchiveOK, "", warnings...)
		})
	}
}

// Whichever Put was interrupted, its unfinished object goes with the next listing. Objects of others stay.
func TestUpkeep_DeletesAllUnfinishedObjects(t *testing.T) {
	r := newRig(t, 4)
	r.grow()
	dir := archive.Directory(r.o.Cluster, 0)
	var unfinished, foreign []string
	for _, name := range []string{
		archive.LogDirectory(dir, 0) + r.pieces()[0].Name(),
		archive.PointDirectory(dir) + archive.PointName{Tick: 1}.String(),
	} {
		unfinished = append(unfinished, name+vfs.TempSuffix)
		foreign = append(foreign, name+".copy")
	}
	for _, name := range slices.Concat(unfinished, foreign) {
		must(t, r.store.Put(name, nil))
	}
	r.pass(rigListEvery + rigCheckEvery)
	for _, name := range slices.Concat(unfinished, foreign) {
		if exists := slices.Contains(r.store.Names(), name); exists != slices.Contains(foreign, name) {
			t.Errorf("the object %s exists: %t", name, exists)
		}
	}
	r.want(event.ArchiveOK, "")
}

// A request that keeps failing is tried again after pauses, which grow up to a limit.
func TestRetries_ArePaced(t *testing.T) {
	const duration, whileGrowing = 40 * actor.Second, 5
	for _, c := range []struct {
		method, part string
		after, pause actor.Instant
	}{
		{"list", "/points/", 0, actor.Second},
		{"put", "/origin", 0, actor.Second},
		{"list", "/log/", 0, actor.Second},
		{"put", "/log/", 0, actor.Second},
		{"put", "/points/", 0, actor.Second},
		{"list", "/log/", rigListEvery, 4 * actor.Second},
	} {
		r := newRig(t, 1)
		r.pass(c.after)
		tries := 0
		r.store.onRequest = func(method, name string) error {
			if method != c.method || !strings.Contains(name, c.part) {
				return nil
			}
			tries++
			return errOutage
		}
		for end := r.now + rigListEvery; tries == 0 && r.now < end; {
			r.pass(1)
		}
		for end := r.now + duration; r.now < end; {
			if c.part == "/origin" { // no node ships before it is written
				r.now += r.o.Interval / 8
				r.stepWriter()
			} else {
				r.pass(1)
			}
		}
		if most := int(duration/c.pause) + whileGrowing; tries > most || tries < most/2 {
			t.Errorf("%+v: %d tries, expected about %d", c, tries, most)
		}
	}
}
