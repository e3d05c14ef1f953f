package archive

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/status"
)

// The single rules of a fence, each at its boundary. fence_test.go lets fences compete.

// A loneFence has a target to itself. Its test writes what other servers would.
type loneFence struct {
	*Fence
	t     *testing.T
	store *tracedStore
	now   actor.Instant
}

func newLoneFence(t *testing.T, history uint64) *loneFence {
	f := NewFence(&Options{Interval: 5 * actor.Second}, history, new(Holder), actor.NewRand(1))
	return &loneFence{Fence: f, t: t, store: newTracedStore()}
}

// newHolder returns a fence that has taken the lease at the time of day 1000, and has stored its marks.
func newHolder(t *testing.T) *loneFence {
	f := newLoneFence(t, 0)
	f.run(2 + marksMax)
	return f
}

// begin waits for the next probe, and runs it.
func (f *loneFence) begin() *Job {
	f.t.Helper()
	for end := f.now + 60*actor.Second; f.now < end; f.now += 100 * actor.Millisecond {
		if job := f.Step(f.now); job != nil {
			job.Run(f.store)
			return job
		}
	}
	f.t.Fatalf("no probe is due in the state %d", f.state)
	return nil
}

func (f *loneFence) end(job *Job) {
	f.Finish(job, f.now)
	f.Confirm(f.Unconfirmed(), 1000)
}

func (f *loneFence) run(probes int) {
	f.t.Helper()
	for range probes {
		f.end(f.begin())
	}
}

func (f *loneFence) putLease(l Lease) { _ = f.leases.put(f.store, f.leases.name, &l) }
func (f *loneFence) putClaim(c claim) { _ = f.claims.put(f.store, f.claims.name, &c) }

func (f *loneFence) stored() (Lease, claim) {
	lease, _ := f.leases.fetch(f.store, f.leases.name)
	c, _ := f.claims.fetch(f.store, f.claims.name)
	return lease, c
}

func (f *loneFence) wantState(what string, want fenceState) {
	f.t.Helper()
	if f.state != want {
		f.t.Errorf("%s: the state is %d, want %d; the requests were %q", what, f.state, want, f.store.requests)
	}
}

func TestFence_WhenAProbeIsDue(t *testing.T) {
	const began, never = 100 * actor.Second, 3600 * actor.Second
	for _, c := range []struct {
		fence Fence
		after actor.Instant
	}{
		{Fence{state: reading}, probeEvery},
		{Fence{state: holding}, probeEvery},
		{Fence{state: claiming}, probeEvery},
		{Fence{state: fenced, silence: -1}, probeEvery},
		{Fence{state: fenced, isAnswered: true}, restProbes * probeEvery},
		{Fence{state: holding, probes: 1}, 3 * actor.Second},
		{Fence{state: claiming, probes: 1}, never},
		{Fence{state: leaving}, never},
		{Fence{state: holding, unconfirmed: new(probe)}, never},
	} {
		f := &c.fence
		f.o, f.probedAt = new(Options), began
		if f.isProbeDue(began+c.after-1) || f.isProbeDue(began+c.after) != (c.after != never) {
			t.Errorf("%+v does not probe after %d ms", f, c.after/actor.Millisecond)
		}
	}
	var due [4]int // how many of 100 first claims are due before 2, 3, 5 and 6 quarters of a period
	for id := range uint64(100) {
		f := Fence{o: new(Options), id: id, state: claiming, silence: -1, probedAt: began}
		for i, quarters := range []actor.Instant{2, 3, 5, 6} {
			if f.isProbeDue(began + quarters*probeEvery/4 - 1) {
				due[i]++
			}
		}
	}
	if due[0] != 0 || due[1] < 10 || due[2] > 90 || due[3] != 100 {
		t.Errorf("the first claims are not spread over a period: %v", due)
	}
}

// A holder stores two marks, and then reads its lease only twice a minute, or when the claim has changed.
func TestFence_RequestsOfAHolder(t *testing.T) {
	for _, isLocked := range []bool{false, true} {
		f := newLoneFence(t, 0)
		f.store.isLocked = isLocked
		var leasePuts, claimPuts, leaseGets []int
		for f.now < 70*actor.Second {
			f.store.requests = nil
			f.run(1)
			for prefix, seconds := range map[string]*[]int{
				"put .lease": &leasePuts, "put .claim": &claimPuts, "get .lease": &leaseGets,
			} {
				if f.store.count(prefix) > 0 {
					*seconds = append(*seconds, int(f.now/actor.Second))
				}
			}
			if f.store.count("list "+PointDirectory(f.dir)) > 0 || f.NextHistory(nil) != 0 {
				t.Errorf("the holder has looked for points, or wants another history: %q", f.store.requests)
			}
		}
		if !slices.Equal(leasePuts, []int{0}) || !slices.Equal(claimPuts, []int{2, 4}) ||
			!slices.Equal(leaseGets, []int{0, 0, 2, 4, 34, 64}) || f.claim.serial != 2 {
			t.Errorf("locked: %t; the lease is stored at %v and read at %v, and the claim %+v at %v",
				isLocked, leasePuts, leaseGets, f.claim, claimPuts)
		}
	}
	f := newHolder(t)
	f.putLease(Lease{holder: Holder{Since: 999, ID: 1}})
	f.putClaim(claim{id: 1, serial: 3})
	f.run(1)
	f.wantState("an older holder has returned", claiming)
}

// Only a directory that has no sign of another holder is taken without a claim.
func TestFence_FirstLook(t *testing.T) {
	for n := range 8 {
		hasObjects, hasClaim, refusesGets := n&1 > 0, n&2 > 0, n&4 > 0
		f := newLoneFence(t, 0)
		want, wantCondition := holding, status.ArchiveCondition("")
		switch {
		case hasObjects && refusesGets:
			want, wantCondition = reading, status.ArchiveBroken
		case hasObjects && hasClaim:
			want, wantCondition = claiming, status.ArchiveUnknown
		}
		if hasObjects {
			f.store.objects[f.dir+OriginName] = nil
		}
		if hasClaim {
			f.putClaim(claim{id: 1})
		}
		f.store.refusesGets = refusesGets
		f.run(2)
		if got := f.Status().Condition; f.state != want || got != wantCondition {
			t.Errorf("case %03b: the state is %d and %q, want %d and %q", n, f.state, got, want, wantCondition)
		}
	}
}

func TestFence_PutsNothingIntoAnotherTarget(t *testing.T) {
	for _, history := range []uint64{0, fencedFromFirst} {
		f := newLoneFence(t, history)
		f.store.objects[Directory(uuid.UUID{1}, 0)+OriginName] = nil
		f.run(3)
		if flaw := f.Status().Flaw; !strings.Contains(flaw, "another store") || f.store.count("put") > 0 {
			t.Errorf("history %d: the flaw is %q after %q", history, flaw, f.store.requests)
		}
	}
	f := newLoneFence(t, fencedFromFirst)
	f.run(1)
	f.wantState("a fenced store with an empty target", leaving)
}

func TestFence_WhoseLeaseItIs(t *testing.T) {
	f := newHolder(t)
	f.store.objects[f.leases.name] = []byte("corrupt")
	f.now += f.o.checkEvery()
	f.run(2)
	if lease, _ := f.stored(); !f.IsHolding() || lease.holder != *f.cluster {
		t.Errorf("the holder has not replaced a corrupt lease, but stored %+v", lease)
	}

	f.putLease(Lease{holder: Holder{Since: 999, ID: 1}, wait: 9 * actor.Second})
	f.now += f.o.checkEvery()
	f.run(1)
	f.store.objects[f.leases.name] = []byte("corrupt")
	f.run(1)
	f.wantState("the lease of an older holder is corrupt", claiming)

	f = newLoneFence(t, fencedFromFirst)
	*f.cluster = Holder{Since: 1, ID: 1}
	f.putLease(Lease{holder: *f.cluster, wait: 9 * actor.Second})
	f.run(1)
	f.wantState("a fenced store finds its own lease", fenced)
	if next := f.NextHistory(nil); next != 0 {
		t.Errorf("a fenced store wants the history %d", next)
	}
}

// The silence counts from the first claim. A probe that has hung adds the timeout of the holder's requests.
func TestFence_ClaimsBeforeATakeover(t *testing.T) {
	const answerWait = 9 * actor.Second
	for _, c := range []struct {
		wait, firstProbe actor.Instant
		claims           uint64
	}{{8 * actor.Second, answerWait, 5}, {8*actor.Second + 1, 0, 6}, {8 * actor.Second, answerWait + 1, 10}} {
		f := newLoneFence(t, 0)
		f.putLease(Lease{holder: Holder{Since: 5000, ID: 1}, serial: 7, wait: c.wait, timeout: 10 * actor.Second})
		job := f.begin()
		f.now += c.firstProbe
		for f.end(job); !f.IsHolding() && f.now < 60*actor.Second; {
			f.run(1)
		}
		lease, last := f.stored()
		if last != (claim{f.id, c.claims}) || lease.serial != 8 || lease.holder != (Holder{Since: 5001, ID: f.id}) {
			t.Errorf("%+v: the last claim is %+v, and the lease %+v", c, last, lease)
		}
	}
}

// A younger holder may go on writing until it has read the first mark, so no status says "ok" until then.
func TestFence_ContestEndsOneProbeAfterTheMarks(t *testing.T) {
	f := newHolder(t)
	f.putLease(Lease{holder: Holder{Since: 1001, ID: 1}})
	f.now += f.o.checkEvery()
	conditions := func(probes int) (got []status.ArchiveCondition) {
		for range probes {
			f.run(1)
			ask, status := Ask{State: status.ArchiveState{Condition: status.ArchiveOK}}, f.Status()
			status.AddTo(&ask)
			got = append(got, ask.State.Condition)
		}
		return got
	}
	unknown := func(n int) []status.ArchiveCondition {
		return append(slices.Repeat([]status.ArchiveCondition{status.ArchiveUnknown}, n), status.ArchiveOK)
	}
	if got := conditions(3 + marksMax); !slices.Equal(got, unknown(2+marksMax)) || !f.IsHolding() {
		t.Errorf("the conditions are %q", got)
	}
	f.isContested = true
	f.planWrite(*f.cluster, claim{})
	if got := conditions(2); !slices.Equal(got, unknown(1)) {
		t.Errorf("a probe that writes the lease ends the contest: %q", got)
	}
}

// A node that stops may have lost its leadership, so no probe has to be confirmed.
func TestFence_ReleaseTakesOneProbe(t *testing.T) {
	f := newHolder(t)
	f.Finish(f.begin(), f.now)
	isDoneBefore := f.Release()
	f.Finish(f.begin(), f.now)
	if lease, _ := f.stored(); isDoneBefore || !f.Release() || !lease.IsReleased {
		t.Errorf("done before the probe: %t; after it: %t; the lease is %+v", isDoneBefore, f.Release(), lease)
	}
}

func TestFence_EachStatus(t *testing.T) {
	outage, answered := errors.New("outage"), Lease{wait: 1}
	for _, c := range []struct {
		fence Fence
		want  status.ArchiveCondition
		flaw  string
	}{
		{Fence{state: reading}, "", ""},
		{Fence{state: reading, isEmpty: true}, status.ArchiveFilling, ""},
		{Fence{state: reading, err: outage}, status.ArchiveUnknown, "outage"},
		{Fence{state: holding, err: outage}, "", ""},
		{Fence{state: claiming, isEmpty: true}, status.ArchiveUnknown, ""},
		{Fence{state: claiming, err: asFlaw(ErrRefused)}, status.ArchiveBroken, "refuses"},
		{Fence{state: fenced}, status.ArchiveUnknown, "may still be running"},
		{Fence{state: fenced, lease: answered, err: outage}, status.ArchiveUnknown, "outage"},
		{Fence{state: fenced, lease: answered}, status.ArchiveRival, "ships nothing"},
		{Fence{state: leaving, lease: answered}, status.ArchiveUnknown, ""},
		{Fence{state: leaving, lease: answered, history: fencedFromFirst}, status.ArchiveRival, "ships nothing"},
	} {
		c.fence.o, c.fence.cluster = new(Options), new(Holder)
		got := c.fence.Status()
		if got.Condition != c.want || !strings.Contains(got.Flaw, c.flaw) || (got.Flaw == "") != (c.flaw == "") {
			t.Errorf("%+v says %+v, want %q with %q", c.fence, got, c.want, c.flaw)
		}
	}
}

// A probe that has hung knows less than the later one that has ended before it.
func TestFence_IgnoresAnOvertakenProbe(t *testing.T) {
	f := newHolder(t)
	hung := f.begin()
	f.putLease(Lease{holder: Holder{Since: 999, ID: 1}})
	f.putClaim(claim{id: 1, serial: 3})
	f.run(1)
	f.end(hung)
	f.wantState("an older holder has returned", claiming)
}
