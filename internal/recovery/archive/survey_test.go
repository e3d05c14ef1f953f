package archive_test

import (
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/status"
	"sierradb/internal/recovery/archive"
	"sierradb/vfs"
)

// succeeded returns a server that has run, and the one that is restored from it, which has not begun.
func succeeded(t *testing.T) (old, next *rig) {
	old = newRig(t, 1)
	old.wall, old.o.Host = 1_000_000, "old-host"
	old.pass(rigCheckEvery)
	next = old.restored(0)
	next.o.Host = "next-host"
	return old, next
}

func (r *rig) origin() *archive.Origin {
	o, err := archive.FetchOrigin(&r.store.Memory, r.dir())
	must(r.T, err)
	return o
}

// wantSuccessorOf checks that the origin names another directory as that is now.
func (r *rig) wantSuccessorOf(old *rig) {
	r.Helper()
	activity, err := archive.ReadActivity(&r.store.Memory, old.dir())
	must(r.T, err)
	o, want := r.origin(), []archive.Found{{Directory: old.dir(), Activity: activity}}
	if o.Cause != archive.CauseRestore || o.Host != r.o.Host || !slices.Equal(o.Found, want) {
		r.Fatalf("the origin is %+v, expected one that has found %+v", o, want)
	}
}

// Whichever request of a new directory fails, the archive becomes the same.
func TestHistories_EachRequestFails(t *testing.T) {
	for failing, requests := 1, 1; failing <= requests; failing++ {
		old, next := succeeded(t)
		requests = 0
		next.store.onRequest = func(string, string) error {
			requests++
			if requests == failing {
				return errOutage
			}
			return nil
		}
		for i := 0; i < 16 && !next.ask.Ready; i++ { // no node ships before that
			next.now += next.o.Interval / 8
			next.stepWriter()
		}
		next.pass(4 * next.o.Interval)
		next.store.onRequest = nil
		next.pass(2 * rigCheckEvery)
		next.want(status.ArchiveOK, "")
		next.wantSuccessorOf(old)
		if got := next.ask.Saved[0].Index; got != next.logs[0].Applied() || len(next.objects("beats/")) != 1 {
			t.Fatalf("request %d has failed, and the objects are %q", failing, next.objects(""))
		}
	}
}

// A directory that is closed to this server keeps it from nothing, but is not known to be replaced.
func TestHistories_RefusedNeighbor(t *testing.T) {
	old, next := succeeded(t)
	next.store.onRequest = func(_, name string) error {
		if strings.HasPrefix(name, old.dir()) {
			return archive.ErrRefused
		}
		return nil
	}
	next.pass(rigCheckEvery)
	next.want(status.ArchiveOK, "", status.ArchiveSide)
	side := next.ask.State.Warnings[status.ArchiveSide]
	if !strings.HasSuffix(side, "(which can't be listed)") || len(next.origin().Found) > 0 {
		t.Errorf("the warning is %q, and the origin %+v", side, next.origin())
	}
	next.store.onRequest = nil
	next.pass(rigLiveFor + 2*rigCheckEvery)
	next.want(status.ArchiveOK, "", status.ArchiveSide)
	if side := next.ask.State.Warnings[status.ArchiveSide]; !strings.HasSuffix(side, "(begun on the host old-host)") {
		t.Errorf("the warning is %q", side)
	}
}

// A survey reads the origin of a neighbor once, even a corrupt one, and lists the points of a silent one only with
// each listing of its own.
func TestHistories_SilentNeighborCostsLittle(t *testing.T) {
	for _, isCorrupt := range []bool{false, true} {
		old, next := succeeded(t)
		if isCorrupt {
			must(t, old.store.Put(old.dir()+archive.OriginName, nil))
		}
		listings := next.store.fail("list", archive.PointDirectory(old.dir()), nil)
		next.pass(rigLiveFor + 2*rigCheckEvery)
		if *listings < int(rigLiveFor/rigCheckEvery) {
			t.Errorf("the points were listed %d times before the neighbor counted as silent", *listings)
		}
		requests := map[string]int{}
		next.store.onRequest = func(method, name string) error {
			requests[method+" "+name]++
			return nil
		}
		next.pass(rigListEvery)
		next.want(status.ArchiveOK, "")
		if requests["get "+old.dir()+archive.OriginName] > 0 || requests["get "+next.dir()+archive.OriginName] != 1 ||
			requests["list "+archive.PointDirectory(old.dir())] != 1 || requests["list "+old.dir()+"beats/"] < 9 {
			t.Errorf("the requests are %v", requests)
		}
	}
}

func TestHistories_LostOriginIsWrittenAgain(t *testing.T) {
	old, next := succeeded(t)
	next.pass(rigCheckEvery)
	must(t, next.store.Put(next.dir()+archive.OriginName, []byte("corrupt")))
	next.pass(rigListEvery + rigCheckEvery)
	next.wantSuccessorOf(old)
}

func TestHistories_CauseOfADirectory(t *testing.T) {
	r := newRig(t, 1)
	r.pass(rigCheckEvery)
	for history, want := range []archive.Cause{archive.CauseNew, archive.CauseFork, archive.CauseFenced} {
		r.writer = archive.NewPointWriter(r.o, uint64(history), r.now, 0)
		r.writer.WasFenced = want == archive.CauseFenced
		r.ask = r.writer.Ask(r.now)
		for range 3 {
			r.stepWriter()
		}
		o, err := archive.FetchOrigin(r.store, archive.Directory(r.o.Cluster, uint64(history)))
		if err != nil || o.Cause != want || len(o.Found) != history {
			t.Errorf("the origin of history %d is %+v, %v; expected the cause %s", history, o, err, want)
		}
	}
}

// Each beat is later than all before it, whatever the clock says, and replaces those and the unfinished ones.
func TestHistories_Beats(t *testing.T) {
	_, r := succeeded(t)
	r.pass(rigCheckEvery / 2)
	dir := archive.BeatDirectory(r.dir())
	must(t, r.store.Put(dir+"notes", nil))
	must(t, r.store.Put(dir+archive.BeatName(1)+vfs.TempSuffix, nil))
	r.wall = 0
	latest := r.objects("beats/")[1]
	r.store.onRequest = func(method, name string) error {
		if method == "put" && strings.HasPrefix(name, dir) {
			if name <= latest {
				t.Errorf("the beat %s follows %s", name, latest)
			}
			latest = name
		}
		return nil
	}
	for _, incident := range []string{"none", "restart", "loss", "late beat"} {
		before := r.objects("beats/")
		last := before[len(before)-2]
		switch incident {
		case "restart":
			r.restartAt(r.now)
		case "loss":
			must(t, r.store.Delete(last))
		case "late beat": // of a deposed leader
			must(t, r.store.Put(dir+archive.BeatName(1e12), nil))
		}
		r.pass(rigCheckEvery + 2*r.o.Interval)
		if got := r.objects("beats/"); len(got) != 2 || got[0] <= last || got[1] != dir+"notes" {
			t.Fatalf("%s: %q follow %q", incident, got, before)
		}
	}
	r.store.refused = []string{"delete beats"}
	r.pass(2 * rigCheckEvery)
	r.want(status.ArchiveOK, "", status.ArchiveLocked)
}

func TestHistories_NamesFewOfManyDirectories(t *testing.T) {
	for others, end := range map[int]string{3: "-0000000000000003", 4: " and 1 more", 10: " and 7 more"} {
		r := newRig(t, 1)
		r.pass(2 * actor.Second)
		for history := range uint64(others) {
			must(t, r.store.Put(archive.Directory(r.o.Cluster, history+1)+"notes", nil))
		}
		r.pass(rigCheckEvery)
		if s := r.ask.State; !strings.HasSuffix(s.Warnings[status.ArchiveSide], end) || len(s.Others) != min(others, 8) {
			t.Errorf("beside %d directories, the state is %+v", others, s)
		}
	}
}

func TestHistories_NamesTheOldestDirectoryFirst(t *testing.T) {
	r := newRig(t, 1)
	r.pass(2 * actor.Second)
	var want []string
	for i, history := range []uint64{2, 3, 1} {
		dir := archive.Directory(r.o.Cluster, history)
		must(t, r.store.Put(archive.BeatDirectory(dir)+archive.BeatName(int64(i+1)), nil))
		want = append(want, strings.TrimSuffix(dir, "/"))
	}
	r.pass(rigCheckEvery)
	if got := r.ask.State.Others; !slices.Equal(got, want) {
		t.Errorf("the others are %q, want %q", got, want)
	}
}

// The writer of the previous history may be sending a beat, which the origin has to name. But its job may hang.
func TestHistories_OriginWaitsAnIntervalForAnEarlierJob(t *testing.T) {
	r := newRig(t, 1)
	r.restartAt(rigListEvery)
	r.writerJobs[archive.Upkeep], r.isHeld[archive.Upkeep] = new(archive.Job), true
	for end := r.now + r.o.Interval; r.now < end; r.now += r.o.Interval / 8 {
		r.stepWriter()
		if names := r.store.Names(); len(names) > 0 {
			t.Fatalf("at %d, the objects are %q", r.now, names)
		}
	}
	r.isHeld[archive.Shipping] = true
	r.stepWriter()
	r.stepWriter()
	r.origin()
}

// A server that is about to find its directory foreign must not beat there, or it would be its own rival. Any other one
// has to beat, even if no round ends.
func TestHistories_WhenBeatsBegin(t *testing.T) {
	_, r := succeeded(t)
	beats := r.store.fail("put", "/beats/", nil)
	want := func(who string, d actor.Instant, n int) {
		t.Helper()
		*beats = 0
		for end := r.now + d; r.now < end; r.now += r.o.Interval / 8 {
			r.stepWriter()
		}
		if *beats != n {
			t.Errorf("%s has written %d beats, expected %d", who, *beats, n)
		}
	}
	want("a new directory", r.o.Interval, 1)
	r.pass(rigCheckEvery)
	r.restartAt(r.now)
	want("a restarted server", rigCheckEvery/2, 0)
	want("a server without rounds", rigCheckEvery, 1)
	r.writer.Take(&archive.Report{Buckets: []archive.Progress{{Term: 1, Foreign: true}}}, r.now)
	want("a server with other logs", 2*rigCheckEvery, 0)
}
