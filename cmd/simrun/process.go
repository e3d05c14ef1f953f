package main

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"strconv"
	"sync"
	"time"

	"sierradb/core/actor"
	"sierradb/sim"
	"sierradb/sim/plan"
)

// simulate runs one plan in this process and checks it. o needs no Entropy and no
// Stack. A process runs one plan at a time, because the simulation uses
// crypto/rand.Reader.
func simulate(p *plan.Plan, o sim.Options) *sim.Result {
	r := play(p, o)
	checkLinear(r)
	return r
}

// play runs a plan. The result depends on the plan alone.
func play(p *plan.Plan, o sim.Options) *sim.Result {
	genuine := rand.Reader
	defer func() { rand.Reader = genuine }()
	before := runtime.NumGoroutine()
	o.Entropy = func(r *actor.Rand) { rand.Reader = r }
	o.Stack = debug.Stack
	r := sim.Run(p, o)
	// A goroutine that outlives its run would disturb the next one.
	if after := runtime.NumGoroutine(); after > before && r.Violation == nil && !goroutinesEnd(before) {
		r.Violation = &sim.Violation{Property: sameRun, Text: fmt.Sprintf("%d goroutines outlive the run", after-before)}
	}
	return r
}

// checkLinear asks for the second opinion. Its time limit is real time.
func checkLinear(r *sim.Result) {
	if r.Violation != nil {
		return
	}
	before := runtime.NumGoroutine()
	var undecided int
	r.Violation, undecided = r.CheckLinear()
	r.Counters.Add("partitions that porcupine gave up", uint64(undecided))
	goroutinesEnd(before)
}

// goroutinesEndMax is how long a goroutine that has done its work may take to exit. Yielding would not help it, since
// on a busy machine it is its thread that waits for a processor.
const goroutinesEndMax = 30 * time.Second

// goroutinesEnd waits until there are at most n goroutines, and reports false if some never end.
func goroutinesEnd(n int) bool {
	deadline := time.Now().Add(goroutinesEndMax)
	for runtime.NumGoroutine() > n && time.Now().Before(deadline) {
		time.Sleep(time.Millisecond)
	}
	return runtime.NumGoroutine() <= n
}

// shared is a writer that several processes may write to.
type shared struct {
	mu sync.Mutex
	w  io.Writer
}

func (s *shared) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.w.Write(p)
}

// outputTail passes on the output of a process and keeps the end of it.
type outputTail struct {
	w    io.Writer
	kept []byte
}

func (l *outputTail) Write(p []byte) (int, error) {
	const most = 16 << 10
	l.kept = append(l.kept, p...)
	if len(l.kept) > most {
		l.kept = append(l.kept[:0], l.kept[len(l.kept)-most:]...)
	}
	return l.w.Write(p)
}

// worker is a worker process.
type worker struct {
	cmd    *exec.Cmd
	in     io.WriteCloser
	jobs   *json.Encoder
	out    *json.Decoder
	output *outputTail
	wall   time.Duration
}

// startWorker starts a process of this program.
func (f *fleet) startWorker(env []string) (*worker, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	args := []string{"--worker", "--cpu-limit", f.cpu.String(), "--nodes", strconv.Itoa(f.nodes),
		"--copies", strconv.Itoa(f.replicas)}
	if f.mutant != "" {
		args = append(args, "--mutant", f.mutant)
	}
	if !f.journal {
		args = append(args, "--journal=false")
	}
	if f.archive {
		args = append(args, "--archive")
	}
	if f.profile != "" {
		args = append(args, "--profile", f.profile)
	}
	if f.without != "" {
		args = append(args, "--without", f.without)
	}
	w := &worker{cmd: exec.Command(self, args...), output: &outputTail{w: f.stderr}, wall: f.wall}
	w.cmd.Env = append(os.Environ(), env...)
	w.cmd.Stderr = w.output
	if w.in, err = w.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	w.jobs = json.NewEncoder(w.in)
	out, err := w.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	w.out = json.NewDecoder(out)
	return w, w.cmd.Start()
}

// run gives the worker a job and waits for its report. If the worker dies or hangs,
// that is a violation, and the worker is gone.
func (w *worker) run(j job) (rep report, alive bool) {
	if err := w.jobs.Encode(j); err != nil {
		rep = report{
			Seed: j.Seed, Property: noPanic, Violation: "the process of the run is gone: " + err.Error(), NotOfRun: true,
		}
		w.stop()
		return rep, false
	}
	timer := time.AfterFunc(w.wall, func() { _ = w.cmd.Process.Kill() })
	err := w.out.Decode(&rep)
	intime := timer.Stop()
	if err == nil && rep.Property != runEnds {
		return rep, true
	}
	w.stop()
	switch {
	case err == nil:
	case !intime:
		rep = report{Seed: j.Seed, Property: runEnds, NotOfRun: true,
			Violation: fmt.Sprintf("%s violated: the run did not end within %s of real time, "+
				"though it did not use up its CPU time", runEnds, w.wall)}
	default:
		if errors.Is(err, io.EOF) {
			err = errors.New(w.cmd.ProcessState.String())
		}
		rep = report{Seed: j.Seed, Property: noPanic, NotOfRun: true, Stack: string(w.output.kept),
			Violation: fmt.Sprintf("%s violated: the process of the run died: %v", noPanic, err)}
	}
	return rep, false
}

// stop ends the process in order; w.cmd has its CPU time.
func (w *worker) stop() {
	_ = w.in.Close()
	_ = w.cmd.Wait()
}

// used is the CPU time that the process took, once it has stopped.
func (w *worker) used() time.Duration {
	if s := w.cmd.ProcessState; s != nil {
		return s.UserTime() + s.SystemTime()
	}
	return 0
}
