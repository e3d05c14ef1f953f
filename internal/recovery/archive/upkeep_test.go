package archive_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/status"
	"sierradb/internal/recovery/archive"
	"sierradb/vfs"
)

func (r *rig) pieces() []archive.Piece {
	listed, _, err := archive.ListPieces(&r.store.Memory, archive.LogDirectory(r.dir(), 0))
	must(r.T, err)
	return listed
}

func (r *rig) pieceEnds() (ends []uint64) {
	for _, p := range r.pieces() {
		ends = append(ends, p.Last)
	}
	return ends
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
		r.want(status.ArchiveOK, "")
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
	for _, remedy := range []string{"put back", "deleted", "shipped in parts", "unlocked"} {
		t.Run(remedy, func(t *testing.T) {
			r := newRig(t, 2)
			r.logs = r.logs[1:]
			r.grow()
			name := archive.LogDirectory(archive.Directory(r.o.Cluster, 0), 0) + r.pieces()[0].Name()
			object, err := r.store.Get(name)
			must(t, err)
			must(t, r.store.Put(name, []byte("corrupt")))
			r.store.refused = []string{"delete log"}
			r.start(&r.shipperJobs, r.shipper.RewriteFirst(&archive.Visit{Hooks: r}))
			r.visit()
			for _, err := range []error{nil, errOutage} { // an outage does not disprove the flaw
				reads := r.store.fail("get", name, err)
				for end := r.now + rigListEvery; r.now < end; {
					r.pass(1)
					if s := r.ask.State; s.Condition != status.ArchiveBroken || !strings.Contains(s.Err, "corrupt") ||
						err == nil && len(s.Warnings) > 0 {
						t.Fatalf("the state is %+v", s)
					}
				}
				if *reads > 3*int(rigListEvery/r.o.PutLimit()) {
					t.Errorf("the piece was read %d times", *reads)
				}
			}
			r.store.onRequest = nil
			warnings := []status.ArchiveWarning{status.ArchiveLost}
			switch remedy {
			case "put back":
				must(t, r.store.Put(name, object))
				warnings = nil
			case "deleted":
				must(t, r.store.Memory.Delete(name))
			case "shipped in parts":
				r.adjust = func(v *archive.Visit) { v.Room = 3 }
				must(t, r.store.Memory.Delete(name))
			case "unlocked":
				r.store.refused = nil
			}
			r.pass(2 * rigCheckEvery)
			r.want(status.ArchiveOK, "", warnings...)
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
	deletions := r.store.fail("delete", vfs.TempSuffix, nil)
	r.pass(rigListEvery + rigCheckEvery)
	if *deletions != len(unfinished) {
		t.Errorf("%d requests have deleted %q", *deletions, unfinished)
	}
	for _, name := range slices.Concat(unfinished, foreign) {
		if exists := slices.Contains(r.store.Names(), name); exists != slices.Contains(foreign, name) {
			t.Errorf("the object %s exists: %t", name, exists)
		}
	}
	r.want(status.ArchiveOK, "")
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
		{"list", "/beats/", rigCheckEvery, rigCheckEvery},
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

// Joins shrink on a slow link until there are none, and later ones make up for that.
func TestUpkeep_JoinsAdaptToTheLink(t *testing.T) {
	const hour = 3600 * actor.Second
	_, frameBytes := longRig(t)
	r := newRig(t, 13)
	r.o.PieceBytes = 4 * frameBytes
	r.changeLeader()
	var mayBeSlow []bool // of each join
	var delay actor.Instant
	r.o.Now = func() actor.Instant { return r.now + delay }
	r.store.onRequest = func(method, _ string) error {
		if joins := len(mayBeSlow); method == "put" && (joins == 1 || joins == 2) {
			delay += 2 * r.o.Interval
		}
		return nil
	}
	r.onJob = func(job *archive.Job) {
		if job.IsJoin {
			mayBeSlow = append(mayBeSlow, job.MayBeSlow)
		}
	}
	r.grow()
	r.want(status.ArchiveOK, "", status.ArchiveUpkeep)
	for _, want := range [][]uint64{{3, 6, 8, 9, 10, 11, 12, 13}, {3, 6, 8, 9, 11, 12, 13}, {3, 6, 9, 12, 13}} {
		if got := r.pieceEnds(); !slices.Equal(got, want) {
			t.Fatalf("at %d, the pieces end with the entries %v, expected %v", r.now, got, want)
		}
		r.now += hour
		r.pass(rigCheckEvery)
		r.want(status.ArchiveOK, "")
	}
	if want := []bool{true, false, true, true, false, false}; !slices.Equal(mayBeSlow, want) {
		t.Errorf("the joins may be slow: %v, expected %v", mayBeSlow, want)
	}
}

// Each request costs money, and each ask is a message to all nodes.
func TestUpkeep_CostsOfAnIdleStore(t *testing.T) {
	r := newRig(t, 2)
	r.grow()
	r.pass(rigCheckEvery)
	requests := map[string]int{}
	r.store.onRequest = func(method, name string) error {
		kind, _, _ := strings.Cut(strings.TrimPrefix(name, r.dir()), "/")
		requests[method+" "+kind]++
		return nil
	}
	r.asks = 0
	r.pass(rigListEvery)
	const checks = int(rigListEvery / rigCheckEvery)
	most := map[string]int{
		"list log": 1, "get log": 1, "get origin": 1,
		"list ": checks + 1, "list beats": checks, "list points": checks + 1, "get points": 2*checks + 3,
	}
	for request, n := range requests {
		if n > most[request] {
			t.Errorf("%d requests are %q, expected at most %d", n, request, most[request])
		}
	}
	if rounds := int(rigListEvery / r.o.Interval); r.asks > 2*rounds+1 {
		t.Errorf("%d rounds have had %d asks", rounds, r.asks)
	}
}

// Deletions that are refused call for another remedy than those that fail.
func TestUpkeep_FailingDeletionsAreNoLock(t *testing.T) {
	r := newRig(t, 4)
	r.store.fail("delete", "/log/", errOutage)
	r.grow()
	r.want(status.ArchiveOK, "", status.ArchiveUpkeep)
}

// A join misses a piece. Only a listing tells whether that is lost, or a late job of an earlier leader has replaced it.
func TestUpkeep_JoinMissesAPiece(t *testing.T) {
	for _, isReplaced := range []bool{false, true} {
		r := newRig(t, 4)
		later := r.logs[2:]
		r.logs = r.logs[:2]
		r.grow()
		must(t, r.store.Delete(r.objects("log/")[1]))
		warnings := []status.ArchiveWarning{status.ArchiveLost}
		if isReplaced {
			earlier := &rig{T: t, o: r.o, store: new(refusingStore), logs: r.logs}
			earlier.restartAt(0)
			earlier.pass(r.o.Interval)
			name := earlier.objects("log/")[0]
			object, err := earlier.store.Get(name)
			must(t, errors.Join(err, r.store.Put(name, object)))
			warnings = nil
		}
		r.logs = later
		r.grow()
		r.want(status.ArchiveOK, "", warnings...)
		if got := r.pieceEnds(); !slices.Equal(got, []uint64{3, 4}) {
			t.Errorf("the pieces end with the entries %v", got)
		}
	}
}

// A listing costs as much as many other requests. A new leader needs a second one, once all late Puts have ended.
func TestUpkeep_ListsTwiceWhileNothingFails(t *testing.T) {
	r := newRig(t, 10)
	r.restartAt(rigListEvery)
	count := r.store.fail("list", "/log/", nil)
	for began := r.now; r.now < began+3*rigCheckEvery; {
		r.pass(1)
		if isSettled := r.now > began+2*r.o.PutLimit(); isSettled != (r.progress.Proof.Why != status.ArchiveUnsettled) {
			t.Fatalf("after %d, the proof is %+v", r.now-began, r.progress.Proof)
		}
		if len(r.logs) > 1 && r.now%(2*r.o.Interval) == 0 {
			r.logs = r.logs[1:]
		}
	}
	if *count != 2+1 { // the point writer looks for the pieces of a new leader
		t.Errorf("the pieces were listed %d times", *count)
	}
}
