package client

import (
	"bytes"
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
)

func TestWorker_TakesNoFurtherJobsWhileItsAcknowledgementsAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var dealt atomic.Int64
		read := func(context.Context, *command) (Value, error) {
			<-time.After(time.Millisecond) // in virtual time
			i := dealt.Add(1)
			v, _, err := resp3.Parse(fmt.Appendf(nil, "%%1\r\n+events\r\n*1\r\n"+jobFrame, uuid.Nil, i, 'a'+i%26, 1))
			return v, err
		}
		refusal := &Error{Code: "NOPERM", Text: "the user may not acknowledge"}
		node := new(playedNode)
		ask := func(ctx context.Context, cmd *command) (Value, error) {
			if bytes.Contains(cmd.appendTo(nil), []byte("EGACK")) {
				return Value{}, refusal
			}
			return node.ask(ctx, cmd)
		}
		handle := func(context.Context, Job) error {
			<-time.After(2500 * time.Microsecond)
			return nil
		}
		w := Worker{Group: "g", Handle: handle, Concurrency: 5}
		err := newWorking(&Client{shared: new(shared)}, w, new(slot), read, ask).run(t.Context())
		if err != refusal || dealt.Load() > 10 {
			t.Errorf("the worker has taken %d jobs, and has ended with %v", dealt.Load(), err)
		}
	})
}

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
		w.timeout, w.tries, w.jobTime, w.waiting = time.Minute, 5, c.jobTime, make([]*heldJob, c.waiting)
		for range c.running {
			w.running[new(heldJob)] = struct{}{}
		}
		if got := w.wanted(); got != c.want {
			t.Errorf("%+v: the worker asks for %d jobs", c, got)
		}
	}
}
