package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/pflag"
)

// Power cuts for real servers. kill -9 keeps the page cache, so it can't show a missing sync. Instead, strace records
// a short round (power_record.go), the replay rebuilds the disks as a power cut would leave them at some moments
// (power_replay.go), and new servers start on each set of disks (power_judge.go).
//
// The new servers run on another file system. On the same mount, and without a reboot, they would conclude that all of
// their unsynced writes have survived.
//
// A wrapper of vfs.FS would show neither the real system calls nor their order across nodes. A virtual machine or a
// logging block device would need root, and would show only what one file system happens to do. But strace changes the
// timing, and so which races occur. A new system call fails the test until the replay supports it, and writes through a
// memory mapping or io_uring can't be replayed.

const (
	// cutsPerRecording is the most power cuts that are made of one recording.
	cutsPerRecording = 9
	// recordingsAtOnce and restartsAtOnce keep the processors busy while clusters wait for their elections.
	recordingsAtOnce, restartsAtOnce = 3, 6
	// thoroughCuts is the size from which a run fails if it misses a path of the server. A short run may miss one by
	// chance, such as a barrier on a loop, which needs a machine that is not busy.
	thoroughCuts = 200
	// powerRate is the default of --rate. At this rate syncs overlap often, and are often alone.
	powerRate = 400
)

// A shape is the kind of cluster that is recorded.
type shape struct {
	nodes   int
	journal bool
	loops   int  // the value of threads.loops
	failing bool // some syncs fail; otherwise some are slow
}

func (s shape) String() string {
	journal, syncs := "no journal", "slow syncs"
	if s.journal {
		journal = "journal"
	}
	if s.failing {
		syncs = "failing syncs"
	}
	return fmt.Sprintf("nodes=%d, %s, threads.loops=%d, %s", s.nodes, journal, s.loops, syncs)
}

// takePowerCuts checks --power-cuts, and sets what follows from it.
func (o *options) takePowerCuts(f *pflag.FlagSet) error {
	others := []string{"scale", "faults", "without", "recovery", "slow-disk", "for", "hours", "round"}
	switch {
	case !f.Changed("power-cuts"):
		return nil
	case o.powerCuts < 1:
		return fmt.Errorf("--power-cuts must be at least 1, got %d", o.powerCuts)
	case slices.ContainsFunc(others, f.Changed):
		return fmt.Errorf("--power-cuts takes the place of --%s", strings.Join(others, ", --"))
	}
	o.only = []string{noFaults}
	o.sizes = []int{1, 3}
	if f.Changed("nodes") {
		o.sizes = []int{o.nodes}
	}
	if !f.Changed("rate") {
		o.rate = powerRate
	}
	return nil
}

// shapes returns the shape of each recording. All come equally often, if there are enough cuts for that. Syncs fail
// in a third of the recordings, and once in any three successive ones of a shape.
func (o *options) shapes(seed uint64) []shape {
	var all []shape
	for _, journal := range []bool{true, false} {
		for _, nodes := range o.sizes {
			for _, loops := range []int{-1, 1, 2} {
				all = append(all, shape{nodes: nodes, journal: journal, loops: loops})
			}
		}
	}
	passes := (o.powerCuts-1)/(cutsPerRecording*len(all)) + 1
	var list []shape
	for pass := range passes {
		for i, s := range all {
			s.failing = (i+i/3+pass+int(seed%3))%3 == 0
			list = append(list, s)
		}
	}
	return list[:min(len(list), o.powerCuts)]
}

// powerTotal sums up recordings and their power cuts. It is safe for concurrent use.
type powerTotal struct {
	mu         sync.Mutex
	counts     map[string]int // what has happened
	violations []string
	err        error // why a recording could not be made or replayed
}

// cutPower makes all power cuts, and returns the violations. A hunt ends with the first recording that has one.
func (o *options) cutPower(ctx context.Context, seed uint64) ([]string, error) {
	t := &powerTotal{counts: make(map[string]int)}
	shapes := o.shapes(seed)
	recordings, restarts := make(chan struct{}, recordingsAtOnce), make(chan struct{}, restartsAtOnce)
	var running sync.WaitGroup
	for i, s := range shapes {
		recordings <- struct{}{}
		t.mu.Lock()
		ends := ctx.Err() != nil || t.err != nil || o.bug != "" && len(t.violations) > 0
		t.mu.Unlock()
		if ends {
			break
		}
		running.Go(func() {
			defer func() { <-recordings }()
			cuts := (o.powerCuts + i) / len(shapes)
			rec, err := o.recordAndCut(ctx, s, seed+uint64(i), cuts, restarts)
			t.add(rec, s, err)
		})
	}
	running.Wait()
	o.cutsMade = t.counts[powerCutsMade]
	if err := errors.Join(ctx.Err(), t.err); err != nil || o.bug != "" {
		return t.violations, err
	}
	t.print(o, seed)
	if len(t.violations) > 0 {
		return t.violations, nil
	}
	return nil, o.checkMissing(t.missing())
}

// checkMissing fails if the recordings lack too much, and warns of the rest. A run in which no client saw an event has
// checked nothing, whatever its size and settings.
func (o *options) checkMissing(missing []string) error {
	if len(missing) == 0 {
		return nil
	}
	list := strings.Join(missing, ", no ")
	if slices.Contains(missing, eventsShown) || o.powerCuts >= thoroughCuts && len(o.set) == 0 {
		return fmt.Errorf("the recordings prove too little, perhaps because the machine is busy: they have no %s", list)
	}
	fmt.Fprintln(o.out, "warning: the recordings have no", list)
	return nil
}

// recordAndCut makes one recording and its power cuts. restarts has a token for each cluster that runs after a cut.
func (o *options) recordAndCut(
	ctx context.Context, s shape, seed uint64, cuts int, restarts chan struct{},
) (*recording, error) {
	rec, err := o.record(ctx, s, seed, cuts, false)
	if isChance(err) {
		rec, err = o.record(ctx, s, seed, cuts, true)
	}
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(rec.memory)
	var judges sync.WaitGroup
	defer judges.Wait()
	return rec, rec.replay(func(c *powerCut) {
		restarts <- struct{}{}
		judges.Go(func() {
			defer func() { <-restarts }()
			rec.judgeCut(c)
		})
	})
}

// add reports a recording and adds it to the sums.
func (t *powerTotal) add(rec *recording, s shape, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if rec != nil && rec.ctx.Err() != nil { // not all of its cuts were judged, so only its violations count
		t.violations = append(t.violations, rec.violations...)
		t.err = errors.Join(t.err, rec.report(rec.out))
		return
	}
	if err != nil {
		t.err = errors.Join(t.err, fmt.Errorf("%s: %w", s, err))
		return
	}
	t.counts[eventsRead] += int(rec.readBack.Load())
	for what, n := range rec.counts {
		t.counts[what] += n
	}
	t.violations = append(t.violations, rec.violations...)
	fmt.Fprintf(rec.out, "%-52s %4d events shown, barriers %4d on a loop and %4d off, %d cuts, %d violations\n",
		s.String()+":", len(rec.shown), rec.counts[onLoop], rec.counts[offLoop]+rec.counts[withoutLoops],
		rec.counts[powerCutsMade], len(rec.violations))
	t.err = errors.Join(t.err, rec.report(rec.out))
}

// What is counted.
const (
	powerCutsMade = "power cuts"
	eventsShown   = "events shown to clients"
	eventsRead    = "events read back after the cuts"
	erasures      = "erasures"
	onLoop        = "barriers that a loop ran"
	offLoop       = "barriers on goroutines beside loops"
	withoutLoops  = "barriers on goroutines without loops"
	failedSyncs   = "failed syncs"
	newSegments   = "new segments"
	indexFiles    = "index files"
	compactions   = "compacted segments"
	journalReuses = "reuses of a journal"
	lostSectors   = "sectors lost"
	tornSectors   = "sectors torn"
	keptSectors   = "unsynced sectors kept"
	lostNames     = "changes of names lost"
	keptNames     = "unsynced changes of names kept"
)

func (t *powerTotal) print(o *options, seed uint64) {
	fmt.Fprintf(o.out, "\nseed %d\n", seed)
	for _, what := range []string{
		eventsShown, erasures, onLoop, offLoop, withoutLoops, failedSyncs, newSegments, indexFiles, compactions,
		journalReuses, powerCutsMade, lostSectors, tornSectors, keptSectors, lostNames, keptNames, eventsRead,
	} {
		fmt.Fprintf(o.out, "%7d %s\n", t.counts[what], what)
	}
	fmt.Fprintf(o.out, "%7d violations\n", len(t.violations))
}

// missing returns what the recordings are meant to have, and lack.
func (t *powerTotal) missing() []string {
	wanted := []string{
		eventsShown, erasures, onLoop, offLoop, failedSyncs, newSegments, indexFiles, compactions, journalReuses,
	}
	return slices.DeleteFunc(wanted, func(what string) bool { return t.counts[what] > 0 })
}

// runPowerCuts is the mode --power-cuts without planted bugs.
func (o *options) runPowerCuts(ctx context.Context) (found bool, err error) {
	seed := o.seed
	if seed == 0 {
		seed = uint64(rand.Uint32())
	}
	violations, err := o.cutPower(ctx, seed)
	return len(violations) > 0, err
}
