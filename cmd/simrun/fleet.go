package main

import (
	"io"
	"sync"
	"time"
)

// The limits of one run. On a busy machine a run takes longer, but not more CPU time,
// so that is limited. The limit of real time is for a run that waits for ever.
const (
	cpuMax  = 2 * time.Minute
	wallMax = 30 * time.Minute
)

// fleet is the worker processes that run seeds.
type fleet struct {
	jobs     int // runs at a time
	twice    bool
	mutant   string
	without  string // classes of faults, and properties
	nodes    int
	replicas int
	journal  bool
	archive  bool
	profile  string
	cpu      time.Duration // of one run
	wall     time.Duration // of one run
	stderr   io.Writer

	used time.Duration // CPU time of all workers that have ended
}

func (f *flags) fleet(stderr io.Writer) *fleet {
	return &fleet{
		jobs: f.jobs, twice: f.twice, mutant: f.mutant, without: f.without, nodes: f.nodes, replicas: f.replicas,
		journal: f.journal, archive: f.archive, profile: f.profile,
		cpu:  f.cpuLimit,
		wall: wallMax, stderr: stderr,
	}
}

// settings are the environments of the workers of a runner. A run allocates much and
// keeps little, so a lazy garbage collector makes it faster.
var (
	settingsOne   = [][]string{{"GOMAXPROCS=1", "GOGC=1000", "GOMEMLIMIT=1GiB"}}
	settingsTwice = [][]string{{"GOMAXPROCS=1", "GOGC=400"}, {"GOMAXPROCS=4", "GOGC=10"}}
)

// runner does one run at a time, in one worker process or, to compare, in two.
type runner struct {
	f        *fleet
	settings [][]string
	workers  []*worker // nil: to be started
	used     time.Duration
}

func (f *fleet) newRunner() *runner {
	settings := settingsOne
	if f.twice {
		settings = settingsTwice
	}
	return &runner{f: f, settings: settings, workers: make([]*worker, len(settings))}
}

// runOn runs a job on worker i, which it starts if need be. The error is a failure to
// do so.
func (r *runner) runOn(i int, j job) (report, error) {
	if r.workers[i] == nil {
		w, err := r.f.startWorker(r.settings[i])
		if err != nil {
			return report{}, err
		}
		r.workers[i] = w
	}
	rep, alive := r.workers[i].run(j)
	if !alive {
		r.used += r.workers[i].used()
		r.workers[i] = nil
	}
	return rep, nil
}

// run runs a seed. If there are two workers, both do, and must agree.
func (r *runner) run(seed uint64) (report, error) {
	x, err := r.runOn(0, job{Seed: seed})
	if err != nil || len(r.workers) == 1 || x.NotOfRun {
		return x, err
	}
	y, err := r.runOn(1, job{Seed: seed})
	switch {
	case err != nil || y.NotOfRun:
		return y, err
	case x.Hash != y.Hash || x.SumsHash != y.SumsHash:
		x.Property, x.NotOfRun = sameRun, true
		x.Violation, err = r.explainDivergence(x, y)
		return x, err
	case x.Violation == "":
		x.Property, x.Violation = y.Property, y.Violation // one of the second opinions was undecided
	}
	return x, nil
}

func (r *runner) stop() {
	for _, w := range r.workers {
		if w != nil {
			w.stop()
			r.used += w.used()
		}
	}
}

// each runs the seeds from first to last and gives every report to take, one at a time.
// When take returns false, no more seeds are begun; those that run are still reported.
func (f *fleet) each(first, last uint64, take func(report) bool) error {
	count := uint64(0)
	return f.eachOf(func() (uint64, bool) {
		count++
		return first + count - 1, count-1 <= last-first
	}, take)
}

// eachOf is each with the seeds that next returns until it returns false.
func (f *fleet) eachOf(next func() (uint64, bool), take func(report) bool) error {
	var mu sync.Mutex
	var failure error
	stop := false
	claim := func() (uint64, bool) {
		mu.Lock()
		defer mu.Unlock()
		if stop {
			return 0, false
		}
		seed, ok := next()
		stop = !ok
		return seed, ok
	}
	give := func(r report, err error) {
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			failure, stop = err, true
		} else if !take(r) {
			stop = true
		}
	}
	var done sync.WaitGroup
	for range f.jobs {
		done.Add(1)
		go func() {
			defer done.Done()
			r := f.newRunner()
			for seed, ok := claim(); ok; seed, ok = claim() {
				give(r.run(seed))
			}
			r.stop()
			mu.Lock()
			f.used += r.used
			mu.Unlock()
		}()
	}
	done.Wait()
	return failure
}
