package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/dev/chaos/internal/replay"
	"sierradb/dev/chaos/internal/strace"
	"sierradb/internal/base/shell"
	"sierradb/internal/testkit/servertest"
	"sierradb/sim/linear"
	"sierradb/vfs"
)

const (
	// memoryDir has the data directories during a recording. Its syncs are so quick that a loop runs them itself.
	memoryDir = "/dev/shm"
	// A recording has so many appends, and some more for each power cut, unless its time is up before.
	baseAppends, appendsPerCut = 150, 30
	// loneAppends is how many of them come first, one after the other.
	loneAppends = 40
	// failAfter is how many syncs of a thread succeed at least. A server seldom needs so many on one thread to start.
	failAfter = 14
	// recordMax is the time of a recording. Once a sync has failed the clients may only wait, so failedMax is left.
	recordMax, failedMax = 20 * time.Second, time.Second
)

// A recording is a round without faults whose servers have run under one strace.
type recording struct {
	*round
	shape    shape
	cuts     int  // how many power cuts are made of it
	repeated bool // the first attempt was of no use
	settings []string
	memory   string // folder of the data directories
	erased   map[string]*erasure
	steps    []strace.Step
	shown    map[uuid.UUID]int // by event: the step with which a client was first sent its id
	counts   map[string]int
	readBack atomic.Int64 // events that servers had after the power cuts
}

// These errors make a recording useless by chance, so that it is worth repeating.
var (
	errClockSet    = errors.New("the clock of this machine was set, so the trace and the history can't be compared")
	errStartFailed = errors.New("a sync has failed while a server started")
)

func isChance(err error) bool { return errors.Is(err, errClockSet) || errors.Is(err, errStartFailed) }

// record lets clients work with a new cluster under strace, and stops it in order. Unless it fails, the caller has to
// remove the folder rec.memory.
func (o *options) record(
	ctx context.Context, s shape, seed uint64, cuts int, repeated bool,
) (rec *recording, err error) {
	dir, err := os.MkdirTemp(o.dir, fmt.Sprintf("seed%d-", seed))
	if err != nil {
		return nil, err
	}
	memory, err := newMemoryDir(dir)
	if err != nil {
		return nil, errors.Join(err, os.Remove(dir))
	}
	defer func() {
		if err != nil {
			os.RemoveAll(memory)
		}
		if isChance(err) || ctx.Err() != nil {
			os.RemoveAll(dir)
		}
	}()
	own := &options{
		nodes: s.nodes, buckets: o.buckets, clients: o.clients, rate: o.rate, only: o.only, binary: o.binary,
		keep: o.keep, bug: o.bug, out: o.out, said: make(map[string]bool),
	}
	rec = &recording{
		round: prepareRound(ctx, own, seed, dir), shape: s, settings: append(s.settings(), o.set...), memory: memory,
		erased: make(map[string]*erasure), counts: make(map[string]int), cuts: cuts, repeated: repeated,
	}
	rec.history.note("settings %s", strings.Join(rec.settings, " "))
	if rec.cluster, err = prepareCluster(own, dir, memory, rec.settings); err != nil {
		return nil, err
	}
	if err := rec.trace(); err != nil {
		return nil, fmt.Errorf("record in %s: %w", dir, err)
	}
	start, now := rec.history.start, time.Now()
	if drift := now.Round(0).Sub(start.Round(0)) - now.Sub(start); drift.Abs() > 100*time.Microsecond {
		return nil, errClockSet
	}
	if err := rec.read(); err != nil {
		return nil, err
	}
	if len(rec.shown) == 0 && !repeated && rec.syncHasFailed() {
		return nil, errStartFailed
	}
	return rec, nil
}

// newMemoryDir makes the folder for the data directories of a recording. The servers restart below dir, which must be
// on another file system: they would take the same one as proof that the page cache has survived.
func newMemoryDir(dir string) (string, error) {
	parent, err := filepath.EvalSymlinks(memoryDir)
	if err != nil {
		return "", fmt.Errorf("--power-cuts needs a file system in memory: %w", err)
	}
	var boots []string
	for _, path := range []string{parent, dir} {
		files, err := vfs.OpenOS(path)
		if err != nil {
			return "", err
		}
		boots = append(boots, vfs.Boot(files))
	}
	if boots[0] != "" && boots[0] == boots[1] {
		return "", fmt.Errorf("--power-cuts needs a --dir on another file system than %s", memoryDir)
	}
	return os.MkdirTemp(parent, "sierradb-chaos-")
}

// settings make files so small that a short recording has new segments, index files and reuses of the journal.
func (s shape) settings() []string {
	journal := "0"
	if s.journal {
		journal = "32KiB"
	}
	return []string{
		"segment.size_bytes=32KiB", "journal.size_bytes=" + journal, fmt.Sprint("threads.loops=", s.loops),
		"sweep.days=0", "append.timeout_ms=1000", "network.mdns=false", "log.level=debug",
	}
}

// injection tells strace which syncs fail or are slow; it counts those of each thread. After a slow one, a loop leaves
// the next barriers to goroutines.
func (rec *recording) injection() string {
	if rec.shape.failing {
		first := failAfter + rec.rand.IntN(4*rec.cuts)
		if rec.repeated {
			first += 3 * failAfter
		}
		return fmt.Sprintf("inject=fdatasync:error=EIO:when=%d+%d", first, 2*first)
	}
	return "inject=fdatasync:delay_enter=40000:when=30+60"
}

// script returns a shell script that starts all servers, stops them when its input ends, and fails if one of them does.
// It writes the ids of their processes to pidsFile.
func (c *cluster) script(pidsFile string) string {
	var b strings.Builder
	for _, s := range c.servers {
		for _, word := range slices.Concat([]string{"env", "TMPDIR=" + s.temp}, s.command) {
			b.WriteString(shell.Quote(word) + " ")
		}
		b.WriteString("& pids=\"$pids $!\"\n")
	}
	b.WriteString("echo $pids >" + shell.Quote(pidsFile) + "\n")
	b.WriteString("read -r line; kill $pids; status=0; for pid in $pids; do wait $pid || status=$?; done; exit $status")
	return b.String()
}

func (rec *recording) pidsPath() string  { return filepath.Join(rec.dir, "pids") }
func (rec *recording) tracePath() string { return filepath.Join(rec.dir, "trace") }
func (rec *recording) logPath() string   { return filepath.Join(rec.dir, "recording.log") }

// trace runs the servers under strace while the clients work.
func (rec *recording) trace() error {
	defer rec.cluster.close()
	for _, s := range rec.cluster.servers {
		if err := os.Mkdir(s.dir, 0o700); err != nil {
			return err
		}
	}
	// The question marks allow for calls that a processor does not have.
	cmd := exec.Command("strace", slices.Concat(strace.Format, []string{
		"--seccomp-bpf", "-e", "trace=!?" + strings.Join(replay.Harmless, ",?"), "-e", rec.injection(),
		"-o", rec.tracePath(), "sh", "-c", rec.cluster.script(rec.pidsPath()),
	})...)
	cmd.Env = rec.cluster.servers[0].env
	// Linux schedules each session as a group. Otherwise every traced call would queue behind other work, twice.
	servertest.LeadGroup(cmd)
	input, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	tracer, err := servertest.Start(cmd, rec.logPath())
	if err != nil {
		return err
	}
	defer func() {
		if !tracer.Ended(0) {
			servertest.KillGroup(cmd) // the servers would outlive strace
		}
	}()
	for _, s := range rec.cluster.servers {
		s.life, s.log = tracer, rec.logPath()
		s.member.Store(true)
		s.lives.Store(1)
	}
	if err := rec.awaitReady(tracer); err != nil {
		return err
	}
	if !rec.shape.failing { // or a replica may have failed already
		if err := rec.cluster.whole(rec.ctx); err != nil {
			return err
		}
	}
	rec.work()
	return rec.stop(tracer, input)
}

// awaitReady waits until all servers have logged that they are ready. Connections that ask again and again would keep
// strace too busy for them to get there.
func (rec *recording) awaitReady(tracer *servertest.Process) error {
	ctx, cancel := context.WithTimeout(rec.ctx, readyMax)
	defer cancel()
	err := tracer.Await(ctx, func() error {
		ready := rec.logged(`msg="ready for clients"`)
		if ready < rec.nodes && !rec.syncHasFailed() && !rec.hasExited() {
			return fmt.Errorf("%d of %d servers are ready", ready, rec.nodes)
		}
		return nil
	})
	exited := rec.hasExited() // first, so that the log is complete
	switch {
	case rec.syncHasFailed():
		return errStartFailed
	case exited:
		return fmt.Errorf("a server exited while it started: %s", tracer.LastWords())
	}
	return err
}

// hasExited says whether a server has ended. strace does not tell, since it lives as long as the shell of the servers.
func (rec *recording) hasExited() bool {
	line, _ := os.ReadFile(rec.pidsPath()) // the shell may not have written it yet
	return slices.ContainsFunc(strings.Fields(string(line)), func(pid string) bool {
		status, err := os.ReadFile(filepath.Join("/proc", pid, "status"))
		return errors.Is(err, os.ErrNotExist) || strings.Contains(string(status), "\nState:\tZ")
	})
}

func (rec *recording) syncHasFailed() bool { return rec.logged(syscall.EIO.Error()) > 0 }

// logged returns how often a text occurs in the log of the servers.
func (rec *recording) logged(text string) int {
	log, _ := os.ReadFile(rec.logPath()) // read reports an error
	return strings.Count(string(log), text)
}

// stop ends the servers in order.
func (rec *recording) stop(tracer *servertest.Process, input io.Closer) error {
	input.Close()
	if !tracer.Ended(stopMax) {
		return fmt.Errorf("the servers did not end within %s after SIGTERM: %s", stopMax, tracer.LastWords())
	}
	// A server fails if its last syncs do. A shell reports a signal as 128 or more, and Go a panic as 2.
	if code := tracer.Cmd.ProcessState.ExitCode(); code != 0 && (code != 1 || !rec.shape.failing) {
		rec.violate("a server ended with exit code %d: %s", code, tracer.LastWords())
	}
	if err := rec.cluster.servers[0].raced(); err != nil {
		rec.violate("%v", err)
	}
	return rec.ctx.Err()
}

// work lets the clients append, erase, read and subscribe.
func (rec *recording) work() {
	working, stop := context.WithTimeout(rec.ctx, recordMax)
	defer stop()
	rec.following = working
	rec.appendAlone(working)
	var clients sync.WaitGroup
	for i := range rec.clients {
		clients.Go(func() { newClient(rec.round, i).run(working) })
	}
	clients.Go(func() { newChainWriter(rec.round).run(working) })
	clients.Go(func() { newPager(rec.round, "the live reader of pages").follow(working) })
	clients.Go(func() { rec.erase(working) })
	for _, node := range rec.cluster.others() {
		rec.subscribe(node)
	}
	rec.awaitEnough(working)
	stop()
	clients.Wait()
	rec.followers.Wait()
	rec.nameErased()
}

// appendAlone lets one client append while nothing else happens. A loop runs a barrier itself only if few are open,
// and if the last syncs were quick.
func (rec *recording) appendAlone(ctx context.Context) {
	c := newClient(rec.round, 0)
	defer c.disconnect()
	for i := 0; i < loneAppends && ctx.Err() == nil; i++ {
		op := attempt(rec.history.newAppend(rec.keys[i%len(rec.keys)], []event.NewEvent{c.event("alone", false)}))
		if !c.do(op) || op.Outcome != linear.Done {
			return
		}
	}
}

// awaitEnough waits until the clients have sent their appends, or have had some time since a sync has failed.
func (rec *recording) awaitEnough(ctx context.Context) {
	var failedAt time.Time
	for rec.history.appended() < baseAppends+appendsPerCut*rec.cuts && rest(ctx, 20*time.Millisecond) {
		if !failedAt.IsZero() && time.Since(failedAt) > failedMax {
			return
		}
		if failedAt.IsZero() && rec.syncHasFailed() {
			failedAt = time.Now()
		}
	}
}

// barriersLine is what a server logs of its barriers when it stops.
var barriersLine = regexp.MustCompile(`msg="barriers of logs" on_loops=(\d+) on_goroutines=(\d+)`)

// read reads the trace and the log.
func (rec *recording) read() error {
	f, err := os.Open(rec.tracePath())
	if err != nil {
		return err
	}
	defer f.Close()
	if rec.steps, err = strace.Read(f); err != nil {
		return fmt.Errorf("%s: %w", f.Name(), err)
	}
	var ports []string
	for _, s := range rec.cluster.servers {
		ports = append(ports, s.client[strings.LastIndex(s.client, ":")+1:])
	}
	if rec.shown, err = replay.Shown(rec.steps, ports); err != nil {
		return fmt.Errorf("%s: %w", f.Name(), err)
	}
	rec.counts[eventsShown] = len(rec.shown)
	for _, e := range rec.received() {
		id, _ := uuid.Parse(e.ID) // a malformed one is not found
		if _, found := rec.shown[id]; !found {
			return fmt.Errorf("%s does not show how a client got %+v", f.Name(), e)
		}
	}
	log, err := os.ReadFile(rec.logPath())
	off := offLoop
	if rec.shape.loops < 0 {
		off = withoutLoops
	}
	for _, line := range barriersLine.FindAllStringSubmatch(string(log), -1) {
		for i, what := range []string{onLoop, off} {
			n, _ := strconv.Atoi(line[1+i]) // it has only digits
			rec.counts[what] += n
		}
	}
	return err
}
