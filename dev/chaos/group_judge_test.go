package main

import (
	"strings"
	"testing"

	"sierradb/sim/linear"
)

func jobsOf(versions ...uint64) (jobs []job) {
	for _, v := range versions {
		jobs = append(jobs, job{Event: linear.Event{Sequence: v, Version: v}, stream: "s"})
	}
	return jobs
}

// judgeAfterTwoJobs has seen the acknowledgement of version 0, and the parking of version 1.
func judgeAfterTwoJobs(t *testing.T) *groupJudge {
	g, jobs := newGroupJudge(), jobsOf(0, 1)
	wantVerdict(t, g.deliver(jobs), "")
	g.finish(jobs[0], false)
	g.finish(jobs[1], true)
	return g
}

func wantVerdict(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestGroupJudge_Order(t *testing.T) {
	g := judgeAfterTwoJobs(t)
	wantVerdict(t, g.deliver(jobsOf(2, 3)), "")
	wantVerdict(t, g.deliver(jobsOf(0, 2)), "") // by a new leader
	wantVerdict(t, g.deliver(jobsOf(3)), "version 2 is open")
	wantVerdict(t, g.deliver(jobsOf(3, 2)), "version 2 is open")
	wantVerdict(t, g.deliver(jobsOf(2, 4)), "version 3 is open")
}

func TestGroupJudge_Leases(t *testing.T) {
	for lease, want := range map[uint32]bool{6: false, 7: false, 8: true, 1 << 30: false} {
		g := newGroupJudge()
		wantVerdict(t, g.deliver([]job{{lease: lease}}), "")
		if g.isTaken(job{lease: 7}) != want {
			t.Errorf("the lease %d ends the lease 7: %t", lease, !want)
		}
	}
}

func TestGroupJudge_End(t *testing.T) {
	g, jobs := judgeAfterTwoJobs(t), jobsOf(0, 1, 2)
	acked, parked, skipped := jobs[0].Event, jobs[1].Event, jobs[2].Event
	f := func(want string, final contents, list ...linear.Event) {
		t.Helper()
		wantVerdict(t, g.judgeEnd(final, list), want)
	}
	f("", contents{{acked, parked}}, parked)
	f("parked twice", contents{{acked, parked}}, parked, parked)
	f("no worker has asked", contents{{acked, parked}}, parked, acked)
	f("nor parked after 1 deliveries", contents{{acked, parked}})
	f("nor parked after 0 deliveries", contents{{acked, parked, skipped}}, parked)
	f("is not stored", contents{{parked}}, parked)
}
