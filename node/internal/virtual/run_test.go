// Package virtual tests real nodes and the Go client in the virtual time of testing/synctest. It runs what the
// simulator replaces: node.DB, the runner, node/tcp with TLS, node/peer and discovery. Disks and the network are in
// memory.
//
// A seed fixes the settings and the faults of a run, but not the order of goroutines, so a run can't be replayed. A
// failure prints its history instead. With -v, the history is printed as it happens, which also survives a panic.
//
// Virtual time stands still while a goroutine waits for a mutex. So the only disk operations that take time here are
// those that run without a lock: the syncs of segments on a node without a journal. Event loops, real files and signals
// need tests with real processes.
package virtual

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sierradb/internal/testkit/slowtest"
)

var (
	firstSeed = flag.Uint64("first", 1, "the seed of the first run")
	runs      = flag.Uint64("runs", 1, "the number of runs of each test")
)

const (
	// runMax is the virtual time after which a run counts as hung.
	runMax = 20 * time.Minute
	// standstillMax is the real time that one virtual second may take. Virtual time stands still while a goroutine spins
	// or waits for a mutex.
	standstillMax = time.Minute
)

// run is one run of a test.
type run struct {
	*testing.T
	seed    uint64
	plan    *rand.Rand // only the test's own goroutine draws from it
	history *history
}

// eachSeed runs a test once for each seed. A goroutine that outlives its run fails the test.
func eachSeed(t *testing.T, test func(*run)) {
	slowtest.Skip(t)
	for seed := *firstSeed; seed < *firstSeed+*runs; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { runSeed(t, seed, test) })
	}
}

func runSeed(t *testing.T, seed uint64, test func(*run)) {
	h := new(history)
	hasPassed := false
	defer func() {
		if !hasPassed {
			h.print(t.Output())
		}
	}()
	abort := func(reason string) {
		h.print(os.Stdout)
		debug.SetTraceback("all")
		panic(t.Name() + " hangs: " + reason)
	}
	var hasAdvanced atomic.Bool
	defer every(standstillMax, func() {
		if !hasAdvanced.Swap(false) {
			abort("virtual time stands still")
		}
	})()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(every(time.Second, func() { hasAdvanced.Store(true) }))
		t.Cleanup(every(runMax, func() { abort(fmt.Sprint("it has not ended after a virtual ", runMax)) }))
		t.Cleanup(func() { time.Sleep(2 * time.Minute) }) // for the timeouts of abandoned connections
		test(&run{T: t, seed: seed, plan: rand.New(rand.NewPCG(seed, 1)), history: h})
	})
	hasPassed = !t.Failed()
}

// every calls f at intervals until stop is called.
func every(interval time.Duration, f func()) (stop func()) {
	stopped := make(chan struct{})
	go func() {
		for {
			select {
			case <-time.After(interval):
				f()
			case <-stopped:
				return
			}
		}
	}()
	return func() { close(stopped) }
}

func pick[T any](r *run, choices ...T) T { return choices[r.plan.IntN(len(choices))] }

// waitUpTo lets a random part of a duration pass.
func (r *run) waitUpTo(most time.Duration) { time.Sleep(time.Duration(r.plan.Int64N(int64(most)))) }

// eventually fails the run unless check succeeds within a virtual minute.
func (r *run) eventually(check func() error) {
	r.Helper()
	deadline := time.Now().Add(time.Minute)
	for pause := 250 * time.Millisecond; ; pause *= 2 {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			r.Fatalf("after a minute: %v", err)
		}
		time.Sleep(pause)
	}
}

func (r *run) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// Errorf also marks the moment of the failure in the history.
func (r *run) Errorf(format string, args ...any) {
	r.Helper()
	r.record("FAILURE: "+format, args...)
	r.T.Errorf(format, args...)
}

func (r *run) record(format string, args ...any) { fmt.Fprintf(r.history, format+"\n", args...) }

// logger returns a logger that writes to the history.
func (r *run) logger(who string) *slog.Logger {
	replaceTime := func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.String("who", who)
		}
		return a
	}
	return slog.New(slog.NewTextHandler(r.history, &slog.HandlerOptions{ReplaceAttr: replaceTime}))
}

// history has the faults of a run, the outcomes of its appends, and the logs of all nodes and clients.
type history struct {
	mu    sync.Mutex
	lines bytes.Buffer
}

// Write takes one line, and puts the virtual time before it.
func (h *history) Write(line []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	to := io.Writer(&h.lines)
	if testing.Verbose() {
		to = io.MultiWriter(to, os.Stdout)
	}
	_, err := fmt.Fprintf(to, "%s %s", time.Now().UTC().Format("04:05.0000"), line)
	return len(line), err
}

func (h *history) count(text string) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return bytes.Count(h.lines.Bytes(), []byte(text))
}

func (h *history) print(to io.Writer) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lines.WriteTo(to)
}
