package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"sierradb/client"
)

// The table scale gives each node the same small share of a core, and a directory in memory. So the nodes stand for
// equal, slow machines that share neither a processor nor a disk, and callers on the same machine can saturate them.

const (
	scaleRows    = "scale"
	scaleBuckets = 32
	scaleCallers = 256 // at each node
	scaleRunsMax = 3   // each starts new clusters
	// scaleWindows is how many times --seconds a load is measured. It runs for half as long before that.
	scaleWindows = 7
	memoryDir    = "/dev/shm"

	// The largest cluster and its callers need nearly two cores, so other work would lower the ratios. A measurement is
	// made up to scaleTries times, while other programs take more than foreignMax of a core.
	scaleTries, foreignMax = 3, 0.15
)

// crowdedSettings are for many nodes on few cores, which would otherwise take each other for dead.
var crowdedSettings = []string{bucketCount(scaleBuckets), "replication.leader_timeout_ms=1300"}

// A scaleLoad is a row of the table. Each caller has a stream of its own, so no cycle meets a conflict.
type scaleLoad struct {
	label   string
	options client.Options
	call    func(ctx context.Context, db *client.Client, caller, callers int) error
}

var scaleLoads = []scaleLoad{
	{"reads without routing", client.Options{DisableRoutedReads: true}, readAnyStream},
	{"reads", client.Options{}, readAnyStream},
	{"cycles without routing", client.Options{DisableRoutedReads: true}, cycleOwnStream},
	{"cycles with `AppendToLeaders`", client.Options{AppendToLeaders: true}, cycleOwnStream},
	{"appends", client.Options{}, appendToAnyStream},
	{"appends with `AppendToLeaders`", client.Options{AppendToLeaders: true}, appendToAnyStream},
}

func appendToAnyStream(ctx context.Context, db *client.Client, _, callers int) error {
	_, err := db.Append(ctx, timedEvent(serviceStream(rand.N(callers))))
	return err
}

func readAnyStream(ctx context.Context, db *client.Client, _, callers int) error {
	_, err := readHistory(ctx, db, serviceStream(rand.N(callers)), false)
	return err
}

// cycleOwnStream reads only the newest events, so that a cycle costs the same however many have gone before.
func cycleOwnStream(ctx context.Context, db *client.Client, caller, _ int) error {
	next := timedEvent(serviceStream(caller))
	events, err := readHistory(ctx, db, next.Stream, true)
	if err == nil {
		next.Expected = client.Exactly(events[0].Version)
		_, err = db.Append(ctx, next)
	}
	return err
}

// A saturation is one measurement of a load. The last three fields are shares of the time.
type saturation struct {
	rate      float64
	leastUsed float64 // of its share, by the node that has used the least
	idle      float64 // of the machine
	foreign   float64 // of a core, by other programs
}

// saturations has the measurements by load, size of the cluster, and run.
type saturations [][][]saturation

// scaleTable measures how the rates of a cluster grow with its nodes.
func (b *bench) scaleTable(ctx context.Context) (string, error) {
	sizes, all := orElse(b.clusterSizes, 3, 6, 12), make(saturations, len(scaleLoads))
	for load := range all {
		all[load] = make([][]saturation, len(sizes))
	}
	b.dataDir = memoryDir
	for range min(b.rounds, scaleRunsMax) {
		for i, size := range sizes {
			s, err := b.startSlowNodes(ctx, size)
			if errors.Is(err, errSkipped) {
				return wrap(fmt.Sprintf("This table was %v.", err)) + "\n", nil
			}
			for load := 0; load < len(all) && err == nil; load++ {
				var got saturation
				got, err = b.saturateQuietly(ctx, s, scaleLoads[load])
				all[load][i] = append(all[load][i], got)
			}
			if err == nil {
				err = b.stopAll()
			}
			if err != nil {
				return "", fmt.Errorf("%d nodes: %w", size, err)
			}
		}
	}
	return all.table(sizes), nil
}

func (all saturations) table(sizes []int) string {
	heads := []string{"calls a second", fmt.Sprint(sizes[0], " nodes")}
	for _, size := range sizes[1:] {
		heads = append(heads, fmt.Sprintf("%d over %d", size, sizes[0]))
	}
	g, worst := newGrid(heads...), saturation{leastUsed: 1}
	for load, bySize := range all {
		cells := []string{scaleLoads[load].label}
		for i, runs := range bySize {
			var values []float64
			for run, s := range runs {
				if i > 0 {
					s.rate /= bySize[0][run].rate
				}
				values = append(values, s.rate)
				worst = saturation{leastUsed: min(worst.leastUsed, s.leastUsed), foreign: max(worst.foreign, s.foreign)}
			}
			cells = append(cells, spread(values))
		}
		g.add(cells...)
	}
	return g.String() + "\n" + wrap(fmt.Sprintf("In all these measurements, each node used at least %.0f %% of its "+
		"share, and other programs took at most %.0f %% of a core.", 100*worst.leastUsed, 100*worst.foreign)) + "\n"
}

// startSlowNodes starts a cluster, fills it, and only then limits its nodes to their shares.
func (b *bench) startSlowNodes(ctx context.Context, size int) (*service, error) {
	groups, err := b.newControlGroups(size)
	if err != nil {
		return nil, fmt.Errorf("%w: it needs root on Linux, with the cpu controller of cgroups (%w)", errSkipped, err)
	}
	dir, err := os.MkdirTemp(memoryDir, "sierradb-bench-")
	if err != nil {
		return nil, err
	}
	c := b.newCluster(b.binary, append(slices.Clone(crowdedSettings), "limits.memory=1GiB")...)
	c.dir, c.env = dir, []string{"GOMAXPROCS=1"}
	if err := c.startTogether(ctx, size); err != nil {
		return nil, err
	}
	if err := c.awaitBalance(ctx); err != nil {
		return nil, err
	}
	s := &service{nodes: c.nodes, window: b.window(), streams: scaleCallers * size}
	if err := s.fill(ctx); err != nil {
		return nil, err
	}
	if _, err := s.saturate(ctx, scaleLoads[0]); err != nil { // the first read of each event costs more
		return nil, err
	}
	s.window *= scaleWindows
	awaitIdle(ctx, c.nodes, 100*time.Millisecond, 2*time.Second)
	for i, n := range c.nodes {
		if err := os.WriteFile(filepath.Join(groups[i], "cgroup.procs"), fmt.Append(nil, n.pid()), 0); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (b *bench) saturateQuietly(ctx context.Context, s *service, l scaleLoad) (saturation, error) {
	for try := 1; ; try++ {
		got, err := s.saturate(ctx, l)
		if err != nil {
			return got, fmt.Errorf("%s: %w", l.label, err)
		}
		fmt.Fprintf(b.stderr, "bench: %d nodes, %s: %.0f a second; share used %.2f, idle %.2f, other programs %.2f\n",
			len(s.nodes), l.label, got.rate, got.leastUsed, got.idle, got.foreign)
		if got.foreign <= foreignMax || try == min(scaleTries, b.rounds) {
			return got, nil
		}
	}
}

// saturate lets the callers of all nodes call as fast as they can.
func (s *service) saturate(ctx context.Context, l scaleLoad) (got saturation, err error) {
	instances, err := s.connectEach(l.options)
	if err != nil {
		return got, err
	}
	defer closeClients(instances)
	var calls atomic.Uint64
	var isOver atomic.Bool
	ended := make(chan error)
	go func() {
		ended <- inParallel(s.streams, func(caller int) (err error) {
			for ; err == nil && !isOver.Load(); calls.Add(1) {
				err = l.call(ctx, instances[caller%len(instances)], caller, s.streams)
			}
			return err
		})
	}()
	wait(ctx, s.window/2)
	var meters []meter
	for _, n := range s.nodes {
		meters = append(meters, startMeter(n.pid()))
	}
	ours, before := startMeter(append(pids(s.nodes), ownPID)...), calls.Load()
	busyBefore, idleBefore := machineTimes()
	wait(ctx, s.window)
	busy, idle := machineTimes()
	busy, idle = busy-busyBefore, idle-idleBefore
	total := ours.sample(calls.Load() - before)
	got = saturation{
		rate: float64(total.count) / total.elapsed.Seconds(), leastUsed: 1,
		idle: float64(idle) / float64(max(busy+idle, 1)), foreign: float64(busy-total.cpu) / float64(total.elapsed),
	}
	for _, m := range meters {
		used := m.sample(0)
		got.leastUsed = min(got.leastUsed, float64(used.cpu)/float64(used.elapsed)*periodMicros/quotaMicros)
	}
	isOver.Store(true)
	return got, <-ended
}
