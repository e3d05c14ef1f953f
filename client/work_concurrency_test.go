package client_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sierradb/client"
)

// appendJobs creates a group for the streams whose ids begin with its name, and appends an event to each given stream.
func appendJobs(t *testing.T, db *client.Client, g client.Group, streams []string) {
	t.Helper()
	g.From, g.Prefix = client.Beginning, "{jobs}"+g.Name+"-"
	noError(t, db.CreateGroup(within(t), g))
	var events []client.NewEvent
	for _, stream := range streams {
		events = append(events, client.NewEvent{Stream: g.Prefix + stream, Name: "Placed"})
	}
	_, err := db.AppendAll(within(t), events...)
	noError(t, err)
}

func numbered(count int) (streams []string) {
	for i := range count {
		streams = append(streams, fmt.Sprint(i))
	}
	return streams
}

// openQuiet returns a client that logs no failed jobs.
func openQuiet(t *testing.T, addr string) *client.Client {
	db, err := client.New(client.Options{Addr: addr, Logger: slog.New(slog.DiscardHandler)})
	noError(t, err)
	t.Cleanup(func() { db.Close() })
	return db
}

// TestWork_KeepsItsRulesAtAnyConcurrency has a hot stream beside cold ones, jobs that fail, and a stop halfway.
func TestWork_KeepsItsRulesAtAnyConcurrency(t *testing.T) {
	db := openQuiet(t, serve(t).addr)
	for seed := range uint64(8) {
		const jobs = 300
		random := rand.New(rand.NewPCG(seed, 0))
		group, concurrency := fmt.Sprint("g", seed), 1<<seed
		streams := make([]string, jobs)
		for i := range streams {
			streams[i] = fmt.Sprint(random.IntN(2) * random.IntN(40))
		}
		appendJobs(t, db, client.Group{Name: group, Tries: 3}, streams)

		first, stop := context.WithCancel(within(t))
		var mu sync.Mutex
		running, next := make(map[string]bool), make(map[string]uint64)
		failures, done, stopAt := make(map[string]int), 0, 1+random.IntN(jobs)
		handle := func(_ context.Context, j client.Job) error {
			mu.Lock()
			defer mu.Unlock()
			if running[j.Stream] || len(running) == concurrency || j.Version != next[j.Stream] ||
				j.Tries != failures[j.Stream]+1 {
				t.Errorf("seed %d: try %d of %s@%d begins beside %v", seed, j.Tries, j.Stream, j.Version, running)
			}
			running[j.Stream] = true
			defer delete(running, j.Stream)
			for range random.IntN(20) {
				mu.Unlock()
				runtime.Gosched()
				mu.Lock()
			}
			if j.Tries < 3 && random.IntN(50) == 0 {
				failures[j.Stream]++
				return errors.New("the provider is down")
			}
			failures[j.Stream] = 0
			next[j.Stream]++
			done++
			if done == stopAt {
				stop()
			}
			return nil
		}
		w := client.Worker{Group: group, Handle: handle, Concurrency: concurrency, Delay: time.Millisecond, UntilEnd: true}
		err := db.Work(first, w)
		stop()
		state, failed := db.GroupState(within(t), group)
		if !errors.Is(err, context.Canceled) || failed != nil || state.Pending != 0 || len(running) > 0 {
			t.Fatalf("seed %d: the worker stops with %v, and the group has %+v, %v", seed, err, state, failed)
		}
		if err := db.Work(within(t), w); err != nil || done != jobs {
			t.Fatalf("seed %d: the worker ends with %v after %d jobs", seed, err, done)
		}
	}
}

func TestWork_FillsItsSlotsDespiteALongStream(t *testing.T) {
	const concurrency = 8
	db := open(t, serve(t).addr)
	appendJobs(t, db, client.Group{Name: "g"}, append(make([]string, 50), numbered(concurrency-1)...))
	var begun atomic.Int32
	ctx, full := within(t), make(chan struct{})
	handle := func(context.Context, client.Job) error {
		if begun.Add(1) == concurrency {
			close(full)
		}
		select {
		case <-full:
		case <-ctx.Done():
		}
		return nil
	}
	noError(t, db.Work(ctx, client.Worker{Group: "g", Handle: handle, Concurrency: concurrency, UntilEnd: true}))
}

// TestWork_ACrashingJobGetsNoOtherJobParked ends the connections as the end of a process does.
func TestWork_ACrashingJobGetsNoOtherJobParked(t *testing.T) {
	addr := serve(t).addr
	db := open(t, addr)
	appendJobs(t, db, client.Group{Name: "g", Tries: 3}, numbered(60))
	const poison = "{jobs}g-7"
	for crashes := 0; ; crashes++ {
		process, crashed := openQuiet(t, addr), make(chan struct{})
		handle := func(_ context.Context, j client.Job) error {
			switch {
			case j.Stream == poison:
				process.Close()
				close(crashed)
			case j.Tries > 2:
				t.Errorf("%s has lost %d tries", j.Stream, j.Tries-1)
			case crashes == 0:
				<-crashed
			}
			return nil
		}
		err := process.Work(within(t), client.Worker{Group: "g", Handle: handle, Concurrency: 20, UntilEnd: true})
		if err == nil {
			break
		}
		if !errors.Is(err, client.ErrClosed) || crashes == 3 {
			t.Fatalf("after %d crashes, the worker ends with %v", crashes, err)
		}
	}
	var parked []string
	for j, err := range db.Parked(within(t), "g") {
		noError(t, err)
		parked = append(parked, j.Stream)
	}
	if len(parked) != 1 || parked[0] != poison {
		t.Errorf("parked: %v", parked)
	}
}

func TestWork_AFatalErrorAwaitsTheRunningHandlers(t *testing.T) {
	db, ctx := open(t, serve(t).addr), within(t)
	appendJobs(t, db, client.Group{Name: "g"}, numbered(1))
	var hasReturned atomic.Bool
	handle := func(context.Context, client.Job) error {
		defer hasReturned.Store(true)
		err := db.DropGroup(ctx, "g")
		// This takes long enough for the worker's read to fail meanwhile.
		return errors.Join(err, db.CreateGroup(ctx, client.Group{Name: "other", From: client.Latest}))
	}
	err := db.Work(ctx, client.Worker{Group: "g", Handle: handle, Concurrency: 2})
	if !errors.Is(err, client.ErrNotFound) || !hasReturned.Load() {
		t.Errorf("the worker ends with %v; its handler has returned: %t", err, hasReturned.Load())
	}
}

func TestWork_AHandlerThatEndsItsGoroutineHasFailed(t *testing.T) {
	db := openQuiet(t, serve(t).addr)
	appendJobs(t, db, client.Group{Name: "g", Tries: 1}, numbered(3))
	handle := func(context.Context, client.Job) error {
		runtime.Goexit()
		return nil
	}
	noError(t, db.Work(within(t), client.Worker{Group: "g", Handle: handle, UntilEnd: true}))
	if state, err := db.GroupState(within(t), "g"); err != nil || state.Parked != 3 {
		t.Errorf("the group has %+v, %v", state, err)
	}
}
