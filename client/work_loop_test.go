package client

import (
	"testing"
	"time"
)

func TestWanted_IsWhatTheWorkerWillFinishSoon(t *testing.T) {
	for _, c := range []struct {
		slots, count, running, waiting int
		jobTime                        time.Duration
		want                           int
	}{
		{slots: 1, want: 1},
		{slots: 50, want: 50},
		{slots: 1, jobTime: 500 * time.Millisecond, want: 1},
		{slots: 1, jobTime: 20 * time.Millisecond, want: 6},
		{slots: 1, jobTime: time.Microsecond, want: 100},
		{slots: 1, jobTime: time.Microsecond, running: 1, want: 0},
		{slots: 1, jobTime: time.Microsecond, count: 7, want: 7},
		{slots: 50, jobTime: time.Microsecond, want: 1000},
		{slots: 10, jobTime: 20 * time.Millisecond, running: 10, waiting: 26, want: 0},
		{slots: 10, jobTime: 20 * time.Millisecond, running: 10, waiting: 20, want: 30},
		{slots: 10, jobTime: 20 * time.Millisecond, running: 1, waiting: 900, want: 9},
		{slots: 10, jobTime: time.Minute, running: 10, want: 0},
	} {
		w := newWorking(nil, Worker{Concurrency: c.slots, Count: c.count}, nil, nil, nil)
		w.timeout, w.jobTime, w.waiting = time.Minute, c.jobTime, make([]*heldJob, c.waiting)
		for range c.running {
			w.running[new(heldJob)] = struct{}{}
		}
		if got := w.wanted(); got != c.want {
			t.Errorf("%+v: the worker asks for %d jobs", c, got)
		}
	}
}
