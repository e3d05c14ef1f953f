package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// scaleCommand is the first argument of a call that measures clusters.
const scaleCommand = "scale"

// A scaling measures clusters whose nodes are processes on this machine.
type scaling struct {
	bench
	nodes     int // of a large cluster
	buckets   int // of a large cluster
	diskRate  int // kB a second
	moveBytes int64
}

// scaleRows are the measurements. Each returns its text.
var scaleRows = map[string]func(*scaling, context.Context) (string, error){
	"room": (*scaling).room, "remote": (*scaling).remote, "idle": (*scaling).idle, "move": (*scaling).move,
}

// runScale measures as the arguments say, and returns the exit status.
func runScale(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	s := &scaling{bench: bench{stderr: stderr}}
	f := pflag.NewFlagSet("bench scale", pflag.ContinueOnError)
	f.SortFlags = false
	f.SetOutput(stderr)
	f.StringSliceVar(&s.groups, "rows", []string{"room", "remote", "idle", "move"},
		"which tables: room (appends with slow disks), remote (scans through another node), idle, "+
			"move (a new node replaces a lost one)")
	f.Float64Var(&s.seconds, "seconds", 10, "length of each measurement")
	f.Float64Var(&s.warmup, "warmup", 2, "seconds of load before each measurement")
	f.IntVar(&s.rounds, "rounds", 3, "measurements of each cell; the table has their median")
	f.IntVar(&s.nodes, "nodes", 12, "nodes of the large cluster, for room and idle")
	f.IntVar(&s.buckets, "buckets", 48, "buckets, for room and idle")
	f.IntVar(&s.diskRate, "disk-rate", 4000, "kB that the disk of a node writes in a second, for room")
	f.IntVar(&s.events, "events", 200_000, "events of the store that is scanned, for remote")
	f.Int64Var(&s.moveBytes, "move-bytes", 1<<30, "size of the store, for move")
	f.StringVar(&s.binPath, "sierradb", "auto",
		"server binary, except for room and for move with a round trip; auto: build ./cmd/sierradb")
	f.StringArrayVar(&s.settings, "set", nil, "setting key=value for all servers, repeatable")
	f.StringVar(&s.parent, "dir", "", "existing directory on the disk to measure (default: that for temporary files)")
	f.StringVar(&s.out, "out", "", "write the tables between their markers in this file, not to standard output")
	err := f.Parse(args)
	if errors.Is(err, pflag.ErrHelp) {
		return 0
	}
	if err == nil {
		err = s.check(f.Args())
	}
	if err != nil {
		fmt.Fprintf(stderr, "bench scale: %v\n", err)
		return 2
	}
	s.command = commandLine("go run ./cmd/bench "+scaleCommand, f)
	if err := s.inDirectory(ctx, func() error { return s.tables(ctx, stdout) }); err != nil {
		fmt.Fprintf(stderr, "bench scale: %v\n", err)
		return 1
	}
	return 0
}

// scannedMin is the fewest events with which each partition has some pages of the longest scan.
const scannedMin = 100_000

// check returns an error for invalid values.
func (s *scaling) check(rest []string) error {
	for _, name := range s.groups {
		if scaleRows[name] == nil {
			return fmt.Errorf("--rows %s: expected %s", name, strings.Join(slices.Sorted(maps.Keys(scaleRows)), ", "))
		}
	}
	switch {
	case s.nodes < 4 || s.nodes > 64:
		return fmt.Errorf("--nodes %d: expected 4 to 64", s.nodes)
	case s.buckets < 1 || s.buckets > 1024:
		return fmt.Errorf("--buckets %d: expected 1 to 1024", s.buckets)
	case s.diskRate < 1:
		return fmt.Errorf("--disk-rate %d: expected at least 1", s.diskRate)
	case s.events < scannedMin:
		return fmt.Errorf("--events %d: expected at least %d", s.events, scannedMin)
	case s.moveBytes < 1:
		return fmt.Errorf("--move-bytes %d: expected at least 1", s.moveBytes)
	}
	return s.checkTimes(rest)
}

// inDirectory makes the directory of a run and finds the server, for the time of a measurement.
func (s *scaling) inDirectory(ctx context.Context, measure func() error) (err error) {
	dir, err := os.MkdirTemp(s.parent, "sierradb-bench-")
	if err != nil {
		return fmt.Errorf("make a directory: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if s.dir, err = filepath.Abs(dir); err != nil {
		return fmt.Errorf("make a directory: %w", err)
	}
	if s.beforePath != "" {
		if s.beforePath, err = findBinary("before", s.beforePath); err != nil {
			return err
		}
	}
	if s.binary, err = findSierra(ctx, s.binPath, s.dir, false); err != nil {
		return err
	}
	return measure()
}

// tables measures the selected rows and writes their tables.
func (s *scaling) tables(ctx context.Context, stdout io.Writer) error {
	for _, name := range s.groups {
		text, err := scaleRows[name](s, ctx)
		if err != nil {
			return fmt.Errorf("measure %s: %w", name, err)
		}
		if err := s.show(stdout, name, fmt.Sprintf("`%s` on %s.\n\n%s", s.command, machine(s.dir), text)); err != nil {
			return err
		}
	}
	return nil
}

// A series is the samples of one cell of a table.
type series []*sample

// alternate measures some cells. Each round begins with another one, so that other load affects all alike.
func (b *bench) alternate(cells int, measure func(cell int) (*sample, error)) ([]series, error) {
	all := make([]series, cells)
	for turn := range b.rounds * cells {
		cell := (turn/cells + turn) % cells
		got, err := measure(cell)
		if err != nil {
			return nil, err
		}
		all[cell] = append(all[cell], got)
	}
	return all, nil
}

func (all series) each(f func(*sample) float64) (values []float64) {
	for _, s := range all {
		values = append(values, f(s))
	}
	return values
}

// rate is the median of the replies a second, or of the events in them.
func (all series) rate(items bool) float64 {
	return median(all.each(func(s *sample) float64 { return s.rate(items) }))
}

// rates shows that with the least and the most.
func (all series) rates(items bool) string {
	v := all.each(func(s *sample) float64 { return s.rate(items) })
	return fmt.Sprintf("%s [%s..%s]", thousands(median(v)), thousands(slices.Min(v)), thousands(slices.Max(v)))
}

// times is the median of the ratios to another series, round by round, so that a drift of the machine cancels out.
func (all series) times(other series) float64 {
	ratios := make([]float64, len(all))
	for i, s := range all {
		ratios[i] = s.rate(false) / other[i].rate(false)
	}
	return median(ratios)
}

// cost is the median of the microseconds of processor time that all nodes take for a reply, or for an event in one.
func (all series) cost(items bool) float64 {
	return median(all.each(func(s *sample) float64 { return perUnit(s.serverCPU, s.rate(items)*s.elapsed.Seconds()) }))
}

// cores is the median of how many cores the nodes and this process keep busy.
func (all series) cores() float64 {
	return median(all.each(func(s *sample) float64 { return busy(s.serverCPU+s.clientCPU, s.elapsed) }))
}
