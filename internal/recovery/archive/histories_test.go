package archive_test

import (
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/status"
	"sierradb/internal/recovery/archive"
)

const (
	rigLiveFor = 5 * rigCheckEvery
	rivalText  = "another running server"
)

func (r *rig) dir() string { return archive.Directory(r.o.Cluster, 0) }

// restored returns a server with the same target and another cluster id, whose clock is ahead by so many milliseconds.
func (r *rig) restored(ahead int64) *rig {
	o := *r.o
	o.Cluster[15]++
	next := &rig{T: r.T, o: &o, store: r.store, logs: r.logs, now: r.now, wall: r.wall + ahead, ask: new(archive.Ask)}
	next.changeLeader()
	return next
}

// restartAt starts the server again, which has been down until then.
func (r *rig) restartAt(now actor.Instant) {
	r.now, r.ask = now, new(archive.Ask)
	r.shipperJobs, r.writerJobs = archive.Jobs{}, archive.Jobs{}
	r.changeLeader()
}

func passBoth(a, b *rig, d actor.Instant) {
	for end := a.now + d; a.now < end; {
		a.pass(actor.Second)
		b.pass(actor.Second)
	}
}

// objects returns the names in the server's directory that begin with a prefix.
func (r *rig) objects(prefix string) []string {
	return slices.DeleteFunc(r.store.Names(), func(name string) bool { return !strings.HasPrefix(name, r.dir()+prefix) })
}

// asOfOlderRelease deletes what a release without origins and beats would not have written.
func (r *rig) asOfOlderRelease() {
	for _, name := range append(r.objects("beats/"), r.objects("origin")...) {
		_ = r.store.Delete(name)
	}
}

func TestHistories_OldSiteReturns(t *testing.T) {
	const hour = 3_600_000
	for _, ahead := range []int64{0, hour, -hour} {
		old := newRig(t, 1)
		old.wall = 2 * hour
		old.pass(rigCheckEvery)
		next := old.restored(ahead)
		for range 2 * rigLiveFor / actor.Second {
			next.pass(actor.Second)
			next.want(status.ArchiveOK, "")
		}

		old.restartAt(next.now)
		passBoth(old, next, actor.Second)
		if ahead >= 0 {
			old.want(status.ArchiveRival, strings.TrimSuffix(next.dir(), "/"))
		}
		for range 10 { // both are idle
			passBoth(old, next, 2*rigCheckEvery)
			old.want(status.ArchiveRival, rivalText)
			next.want(status.ArchiveRival, rivalText)
		}
		if old.ask.IsFailing() || len(old.objects("beats/")) != 1 {
			t.Errorf("the old site is told %+v, and has the beats %q", old.ask, old.objects("beats/"))
		}

		old.changeLeader()
		next.changeLeader()
		for range 3 * rigCheckEvery / actor.Second {
			passBoth(old, next, actor.Second)
			old.want(status.ArchiveRival, rivalText)
			next.want(status.ArchiveRival, rivalText)
		}
		next.pass(rigLiveFor + 2*rigCheckEvery)
		next.want(status.ArchiveOK, "", status.ArchiveSide)
		for _, name := range old.objects("") {
			_ = old.store.Delete(name)
		}
		next.pass(2 * rigCheckEvery)
		next.want(status.ArchiveOK, "")
	}
}

func TestHistories_OldSiteIsNeverOKBesideItsSuccessor(t *testing.T) {
	old := newRig(t, 1)
	old.pass(rigCheckEvery)
	next := old.restored(0)
	next.pass(rigCheckEvery)
	old.restartAt(next.now)
	old.isHeld[archive.Upkeep] = true
	old.pass(rigCheckEvery)
	old.want(status.ArchiveUnknown, "")
}

func TestHistories_OlderRelease(t *testing.T) {
	old := newRig(t, 1)
	old.pass(rigCheckEvery)
	next := old.restored(0)
	next.pass(rigCheckEvery)
	old.asOfOlderRelease()
	next.asOfOlderRelease()

	// The old site is upgraded first, and must not take its successor for replaced.
	old.restartAt(next.now + rigLiveFor)
	old.pass(actor.Second)
	old.want(status.ArchiveOK, "", status.ArchiveSide)
	old.asOfOlderRelease()

	next.restartAt(old.now)
	next.pass(rigCheckEvery)
	next.want(status.ArchiveOK, "")
	if o, err := archive.FetchOrigin(next.store, next.dir()); err != nil || o.Cause != archive.CauseUnknown {
		t.Errorf("the origin is %+v: %v", o, err)
	}
}

func TestHistories_OriginComesFirst(t *testing.T) {
	r := newRig(t, 1)
	r.store.refused = []string{"put origin"}
	for range 3 {
		r.stepWriter()
	}
	if r.ask.Ready || !r.ask.IsFailing() {
		t.Errorf("without an origin, the nodes are told %+v", r.ask)
	}
	r.store.refused = nil
	r.pass(rigCheckEvery)
	r.want(status.ArchiveOK, "")

	// A directory with points goes on without one.
	r.asOfOlderRelease()
	r.store.refused = []string{"put origin"}
	r.restartAt(r.now)
	r.pass(rigCheckEvery)
	r.want(status.ArchiveOK, "", status.ArchiveUpkeep)
}

func TestHistories_NotOKWhileRivalsCannotBeSeen(t *testing.T) {
	r := newRig(t, 1)
	r.pass(rigLiveFor)
	r.store.refused = []string{"list beats"}
	r.pass(2 * rigCheckEvery)
	r.want(status.ArchiveOK, "", status.ArchiveUpkeep)
	r.pass(rigLiveFor)
	r.want(status.ArchiveUnknown, "", status.ArchiveUpkeep)
	r.store.refused = nil
	r.pass(2 * rigCheckEvery)
	r.want(status.ArchiveOK, "")

	// The listing of a new writer has just shown that there is no other directory.
	r.store.refused = []string{"list beats"}
	r.restartAt(r.now)
	r.pass(rigCheckEvery)
	r.want(status.ArchiveOK, "", status.ArchiveUpkeep)
}

func TestHistories_RefusedOriginMakesNoRival(t *testing.T) {
	old := newRig(t, 1)
	old.pass(rigCheckEvery)
	next := old.restored(0)
	next.pass(rigCheckEvery)
	next.store.refused = []string{"get origin"}
	next.restartAt(next.now)
	next.pass(rigCheckEvery)
	next.want(status.ArchiveUnknown, "", status.ArchiveUpkeep)
	next.pass(rigLiveFor)
	next.want(status.ArchiveOK, "", status.ArchiveUpkeep)
	next.store.refused = nil
	next.pass(2 * rigCheckEvery)
	next.want(status.ArchiveOK, "")
}

func TestHistories_RivalBesideARefusedOrigin(t *testing.T) {
	old := newRig(t, 1)
	old.pass(rigCheckEvery)
	old.store.refused = []string{"get origin"}
	old.restartAt(old.now)
	next := old.restored(0)
	passBoth(old, next, 3*rigCheckEvery)
	old.want(status.ArchiveRival, rivalText)
}
