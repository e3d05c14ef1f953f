// Command chaos runs a cluster of real server processes, lets clients work with it while nodes are
// killed, stopped, overloaded and cut off from each other, and then judges what the clients were told.
//
//	chaos                            two minutes of three nodes
//	chaos --hours 8 --nodes 5        until morning
//	chaos --seed 17 --faults kill    one round with the same faults as before
//	chaos --faults overload,kill     nodes are killed under 48 pipelines
//	chaos --scale 1,3,5,12,5         nodes join and leave, and faults strike while copies move
//	chaos --scale 1,3 --faults none  the same without faults: no request may fail
//	chaos --scale 3,6,9 --zones 3    each zone in turn is killed and cut off, during moves and after them
//	chaos --race --faults damage     corruption, with servers that look for data races
//	chaos --slow-disk 5m             what syncs of 2 s on one node cost the clients of the others
//	chaos --recovery 50              how long appends fail after a node or a link is lost
//	chaos --bugs all                 show that planted bugs are found
//	chaos --power-cuts 300           servers start on what power cuts would have left of their disks
//
// Five nodes have three replicas of each bucket, or five with --set replication.factor=5. Every second node has
// two event loops, unless --set threads.loops says otherwise.
//
// A round is the life of one cluster. A seed decides the settings, the faults and what clients want;
// when things happen is up to the machine, so a seed does not fail each time. In the end all nodes must
// hold the same events, each acknowledged one once and in its place and none that was refused;
// subscribers must have got each event once and in order; and porcupine must find an order of all
// requests that explains all answers. No server may have reported a data race.
//
// Readers of all partitions, live and from 0, must get each cause before its effect and each transaction whole, and
// the readings from 0 must agree. Cause and effect are two operations through one life of a node, or through any nodes
// when the faults are over.
//
// Workers share a consumer group of all events. It must deliver each event until that is acknowledged or parked, park
// none twice, and keep the order of each stream. No leader may let two workers hold one stream.
//
// With --power-cuts, strace records short rounds of one node and of three, with and without the journal and the event
// loops. No event may be sent to a client before a majority has synced it, and servers that start on the disks of a
// random moment must have all that clients were told until then.
//
// Its exit status is 0 if nothing was found, 1 if something was, and 2 if it could not be tried. An interrupt ends
// the rounds as their time does. Any other mode is incomplete then: it says so, and its status is not 0.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/pflag"
)

// Exit statuses.
const (
	exitClean = 0
	exitFound = 1
	exitError = 2
)

// options are the command line.
type options struct {
	nodes    int
	scale    []int // numbers of nodes, one after the other
	zones    int   // 0: nodes have none
	buckets  int
	lasts    time.Duration
	hours    float64
	round    time.Duration
	seed     uint64
	clients  int
	rate     float64
	only     []string // faults
	without  []string
	dir      string
	binary   string
	race     bool
	set      []string
	keep     bool
	recovery int
	slowDisk time.Duration
	bugs     []string
	bug      string // that is planted into the servers

	powerCuts int
	sizes     []int // of the clusters whose power is cut
	cutsMade  int   // in recordings that were judged to their end

	out  io.Writer
	mu   sync.Mutex
	said map[string]bool
}

func main() {
	if runtime.GOOS == "windows" {
		fmt.Fprintln(os.Stderr, "chaos needs the signals of Unix: run it in WSL")
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	os.Exit(run(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

// run is main with everything it touches.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	o, err := parse(args, stdout)
	if errors.Is(err, pflag.ErrHelp) {
		return exitClean
	}
	if err != nil {
		fmt.Fprintln(stderr, "chaos:", err)
		return exitError
	}
	found, err := o.run(ctx)
	switch {
	case err != nil && ctx.Err() == nil:
		fmt.Fprintln(stderr, "chaos:", err)
		return exitError
	case err != nil && o.powerCuts > 0 && len(o.bugs) == 0:
		fmt.Fprintf(stderr, "chaos: interrupted after %d of %d cuts\n", o.cutsMade, o.powerCuts)
	case err != nil:
		fmt.Fprintln(stderr, "chaos: interrupted")
	}
	switch {
	case found:
		return exitFound
	case err != nil:
		return exitError
	}
	return exitClean
}

func parse(args []string, stdout io.Writer) (*options, error) {
	o := &options{out: stdout, said: make(map[string]bool)}
	f := pflag.NewFlagSet("chaos", pflag.ContinueOnError)
	f.SortFlags = false
	f.SetOutput(stdout)
	f.IntVar(&o.nodes, "nodes", 3, "nodes of the cluster: 3 or 5; with --power-cuts also 1, and by default 1 and 3")
	f.IntSliceVar(&o.scale, "scale", nil, "instead, numbers of nodes that each round goes through, such as 1,3,5,12,5")
	f.IntVar(&o.zones, "zones", 0, "with --scale, zones of the nodes; each in turn is killed and cut off")
	f.IntVar(&o.buckets, "buckets", 4, "buckets of the cluster; with --scale 32")
	f.DurationVar(&o.lasts, "for", 2*time.Minute, "how long to go on")
	f.Float64Var(&o.hours, "hours", 0, "the same in hours")
	f.DurationVar(&o.round, "round", 30*time.Second, "how long faults strike one cluster")
	f.Uint64Var(&o.seed, "seed", 0, "hold one round, with this seed; 0: many rounds with new ones")
	f.IntVar(&o.clients, "clients", 8, "clients that append and read; with --scale at least one for each node")
	f.Float64Var(&o.rate, "rate", usualRate, "what all clients do in a second; with --power-cuts "+fmt.Sprint(powerRate))
	f.StringSliceVar(&o.only, "faults", nil, "only these faults, or "+noFaults+": "+strings.Join(faultNames(), ", "))
	f.StringSliceVar(&o.without, "without", nil, "all faults but these")
	f.StringVar(&o.dir, "dir", "", "where to put clusters; by default a temporary folder")
	f.StringVar(&o.binary, "binary", "", "the server, whose links are not cut; by default it is built from this module")
	f.BoolVar(&o.race, "race", false, "build the server with the race detector")
	f.StringArrayVar(&o.set, "set", nil, "a setting of the servers, such as append.timeout_ms=8000; may be repeated")
	f.BoolVar(&o.keep, "keep", false, "keep directories and histories even if nothing is found")
	f.IntVar(&o.recovery, "recovery", 0, "instead, measure how long appends fail: so many times for each kind of loss")
	f.DurationVar(&o.slowDisk, "slow-disk", 0,
		"instead, compare appends beside a node with slow syncs and beside a stopped one for so long; needs strace")
	f.IntVar(&o.powerCuts, "power-cuts", 0,
		"instead, restart the servers on what so many power cuts would have left of their disks; needs strace")
	f.StringSliceVar(&o.bugs, "bugs", nil, "instead, plant these bugs of sim/mutants one by one, and want them found; "+
		"all: those that need a real cluster, or with --power-cuts those that need power cuts")
	if err := f.Parse(args); err != nil {
		return nil, err
	}
	if o.hours > 0 {
		o.lasts = time.Duration(o.hours * float64(time.Hour))
	}
	if err := errors.Join(o.takeScale(f), o.takeZones(), o.takeSlowDisk(), o.takePowerCuts(f)); err != nil {
		return nil, err
	}
	switch {
	case f.NArg() > 0:
		return nil, fmt.Errorf("unexpected argument %q", f.Arg(0))
	case o.powerCuts > 0 && o.nodes != 1 && o.nodes != 3 && o.nodes != 5:
		return nil, fmt.Errorf("with --power-cuts, --nodes must be 1, 3 or 5, got %d", o.nodes)
	case o.powerCuts == 0 && len(o.scale) == 0 && o.nodes != 3 && o.nodes != 5:
		return nil, fmt.Errorf("--nodes must be 3 or 5, got %d", o.nodes)
	case o.buckets < 1 || o.buckets > bucketsMax:
		return nil, fmt.Errorf("--buckets must be 1 to %d, got %d", bucketsMax, o.buckets)
	case o.race && o.binary != "":
		return nil, errors.New("--race builds a server: leave out --binary, or build that with -race and leave out --race")
	case o.clients < 1 || o.rate <= 0 || o.round <= 0:
		return nil, errors.New("--clients, --rate and --round must be more than 0")
	}
	for _, name := range slices.Concat(o.only, o.without) {
		if faultNamed(name) == nil && (name != noFaults || len(o.only) != 1 || o.only[0] != name) {
			return nil, fmt.Errorf("there is no fault %q; there are %s", name, strings.Join(faultNames(), ", "))
		}
	}
	return o, nil
}

// usualRate is the default of --rate.
const usualRate = 100

// noFaults is the word for --faults that names none.
const noFaults = "none"

// The limits of a cluster on one machine.
const (
	nodesMax   = 32 // that it ever has
	bucketsMax = 256
)

// takeScale checks --scale, and sets what follows from it.
func (o *options) takeScale(f *pflag.FlagSet) error {
	if len(o.scale) == 0 {
		return nil
	}
	switch {
	case f.Changed("nodes") || f.Changed("round") || f.Changed("recovery"):
		return errors.New("--scale takes the place of --nodes, --round and --recovery")
	case len(o.scale) < 2 || slices.Min(o.scale) < 1 || len(slices.Compact(slices.Clone(o.scale))) < len(o.scale):
		return fmt.Errorf("--scale must be two or more numbers of nodes, each other than the one before, got %v", o.scale)
	case slices.Max(o.scale) > nodesMax || o.scale[0]+joiners(o.scale) > nodesMax:
		return fmt.Errorf("--scale must start at most %d nodes in all, got %v", nodesMax, o.scale)
	}
	o.without = append(o.without, "disk-full")   // the small disk is too small for many buckets
	o.without = append(o.without, overloadFault) // it needs other settings, which a node that joins must not get
	o.nodes = o.scale[0]
	if !f.Changed("buckets") {
		o.buckets = 32
	}
	if !f.Changed("clients") {
		o.clients = max(o.clients, slices.Max(o.scale))
	}
	return nil
}

// partitionsMin gives each of four buckets two partitions.
const partitionsMin = 8

func (o *options) partitions() int { return max(partitionsMin, o.buckets) }

func faultNames() []string {
	var names []string
	for _, f := range faults {
		names = append(names, f.name)
	}
	return names
}

// wants says whether a kind of fault shall strike.
func (o *options) wants(name string) bool {
	return (len(o.only) == 0 || slices.Contains(o.only, name)) && !slices.Contains(o.without, name)
}

// cutsLinks says whether nodes have to reach each other through proxies.
func (o *options) cutsLinks() bool { return slices.ContainsFunc(linkFaults, o.wants) }

// once prints a line, but not twice.
func (o *options) once(line string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.said[line] {
		o.said[line] = true
		fmt.Fprintln(o.out, line)
	}
}

// run does what the command line asks for.
func (o *options) run(ctx context.Context) (found bool, err error) {
	if o.powerCuts > 0 {
		if err := checkStrace(ctx); err != nil {
			return false, fmt.Errorf("--power-cuts: %w", err)
		}
	}
	if o.binary != "" {
		if o.binary, err = findProgram(o.binary); err != nil {
			return false, fmt.Errorf("--binary: %w; name a server, or leave the flag out to build one", err)
		}
	}
	if o.dir == "" {
		if o.dir, err = os.MkdirTemp("", "sierradb-chaos-"); err != nil {
			return false, err
		}
		defer o.removeEmptyDir()
	}
	if o.dir, err = filepath.Abs(o.dir); err == nil {
		err = os.MkdirAll(o.dir, 0o700)
	}
	if err != nil {
		return false, err
	}
	if o.binary == "" {
		o.binary = filepath.Join(o.dir, "sierradb")
		defer os.Remove(o.binary)
		if err := o.build(ctx); err != nil {
			return false, err
		}
	} else if o.cutsLinks() {
		o.once("no link is cut: only a server that is built here dials proxies")
		o.without = append(o.without, linkFaults...)
	}
	switch {
	case len(o.bugs) > 0:
		return o.hunt(ctx)
	case o.powerCuts > 0:
		return o.runPowerCuts(ctx)
	case o.recovery > 0:
		return o.measure(ctx)
	case o.slowDisk > 0:
		return o.measureSlowDisk(ctx)
	}
	t := newTotal()
	for end := time.Now().Add(o.lasts); ctx.Err() == nil && time.Now().Before(end); {
		seed := o.seed
		if seed == 0 {
			seed = uint64(rand.Uint32())
		}
		r, err := o.hold(ctx, seed, min(o.round, time.Until(end)))
		if err != nil && ctx.Err() == nil {
			return t.violations > 0, err
		}
		if r != nil {
			t.add(r)
		}
		if o.seed != 0 {
			break
		}
	}
	t.print(o.out)
	return t.violations > 0, nil
}

// findProgram returns the absolute path of a program, since servers run in folders of their own.
func findProgram(name string) (string, error) {
	path, err := exec.LookPath(name)
	if err != nil {
		return "", err
	}
	return filepath.Abs(path)
}

// removeEmptyDir removes the temporary folder, or names it if something is kept in it.
func (o *options) removeEmptyDir() {
	if err := os.Remove(o.dir); errors.Is(err, syscall.ENOTEMPTY) {
		fmt.Fprintln(o.out, "files are kept in", o.dir)
	}
}

// hold holds one round and reports it.
func (o *options) hold(ctx context.Context, seed uint64, lasts time.Duration) (*round, error) {
	dir, err := os.MkdirTemp(o.dir, fmt.Sprintf("seed%d-", seed))
	if err != nil {
		return nil, err
	}
	r, err := newRound(ctx, o, seed, dir)
	if err != nil {
		return nil, fmt.Errorf("seed %d: start a cluster in %s: %w", seed, o.dir, err)
	}
	if err := r.run(ctx, lasts); err != nil {
		return r, err
	}
	fmt.Fprintf(o.out, "seed %d: %d events, %s\n", seed, len(r.history.appends), r.verdict())
	r.printSteps(o.out)
	return r, r.report(o.out)
}
