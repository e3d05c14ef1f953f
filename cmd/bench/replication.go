package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"sierradb/cmd/process"

	"github.com/spf13/pflag"
)

// replicationCommand is the first argument of a call that compares three nodes with one, and the name of its table.
const replicationCommand = "replication"

// A replication measures what the same work costs on one node and on three, which use TLS between them.
type replication struct {
	scaling
	bucketCounts []int
	secretFile   string
}

// A comparison is the measurements of a row. The series are those of one node and of three, and then the same for
// the older server, if there is one.
type comparison struct {
	work    work
	buckets int
	series  []series
}

// runReplication measures as the arguments say, and returns the exit status.
func runReplication(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	r := new(replication)
	r.stderr = stderr
	f := pflag.NewFlagSet("bench replication", pflag.ContinueOnError)
	f.SortFlags = false
	f.SetOutput(stderr)
	f.StringSliceVar(&r.groups, "rows", workNames(),
		"which work: connections x pipeline, no-loops (64x1 with threads.loops=-1 on the three), leader (64x1 at the "+
			"leaders), read (at a follower), idle")
	f.IntSliceVar(&r.bucketCounts, "buckets", []int{4, 32}, "buckets of the stores; each row is measured with each")
	f.Float64Var(&r.seconds, "seconds", 0.8, "length of each measurement")
	f.Float64Var(&r.warmup, "warmup", 0.2, "seconds of load before each measurement")
	f.IntVar(&r.rounds, "rounds", 5, "measurements of each cell; the table has their median")
	f.StringVar(&r.binPath, "sierradb", "auto", "server binary; auto: build ./cmd/sierradb")
	f.StringVar(&r.beforePath, "before", "", "older server binary that takes turns too, for a second table")
	f.StringArrayVar(&r.settings, "set", nil, "setting key=value for all servers, repeatable")
	f.StringVar(&r.parent, "dir", "", "existing directory on the disk to measure (default: that for temporary files)")
	f.StringVar(&r.out, "out", "", "write the tables between their markers in this file, not to standard output")
	err := f.Parse(args)
	if errors.Is(err, pflag.ErrHelp) {
		return 0
	}
	if err == nil {
		err = r.check(f.Args())
	}
	if err != nil {
		fmt.Fprintf(stderr, "bench replication: %v\n", err)
		return 2
	}
	r.command = commandLine("go run ./cmd/bench "+replicationCommand, f)
	if err := r.inDirectory(ctx, func() error { return r.tables(ctx, stdout) }); err != nil {
		fmt.Fprintf(stderr, "bench replication: %v\n", err)
		return 1
	}
	return 0
}

// check returns an error for invalid values.
func (r *replication) check(rest []string) error {
	for _, name := range r.groups {
		if !slices.Contains(workNames(), name) {
			return fmt.Errorf("--rows %s: expected %s", name, strings.Join(workNames(), ", "))
		}
	}
	for _, n := range r.bucketCounts {
		if n < 3 || n > 256 {
			return fmt.Errorf("--buckets %d: expected 3 to 256, so that each node leads one", n)
		}
	}
	return r.checkTimes(rest)
}

// tables measures the selected rows and writes their tables.
func (r *replication) tables(ctx context.Context, stdout io.Writer) error {
	r.secretFile = filepath.Join(r.dir, "secret")
	if err := os.WriteFile(r.secretFile, []byte(rand.Text()), 0o600); err != nil {
		return fmt.Errorf("write the secret of the nodes: %w", err)
	}
	var all []comparison
	for _, buckets := range r.bucketCounts {
		for _, withoutLoops := range []bool{false, true} {
			selected := slices.DeleteFunc(slices.Clone(works), func(w work) bool {
				return w.withoutLoops != withoutLoops || !slices.Contains(r.groups, w.name)
			})
			if len(selected) == 0 {
				continue
			}
			rows, err := r.compare(ctx, buckets, selected)
			if err != nil {
				return fmt.Errorf("%d buckets: %w", buckets, err)
			}
			all = append(all, rows...)
		}
	}
	slices.SortStableFunc(all, func(a, b comparison) int {
		return slices.Index(workNames(), a.work.name) - slices.Index(workNames(), b.work.name)
	})
	text := fmt.Sprintf("`%s` on %s.\n\n%s", r.command, machine(r.dir), costTable(all))
	if r.beforePath != "" {
		text += "\n" + olderTable(all, olderName(r.beforePath))
	}
	return r.show(stdout, replicationCommand, text)
}

// compare measures kinds of work that need the same settings. Other servers don't run meanwhile, because even idle
// ones take processor time.
func (r *replication) compare(ctx context.Context, buckets int, selected []work) ([]comparison, error) {
	binaries := []string{r.binary}
	if r.beforePath != "" {
		binaries = append(binaries, r.beforePath)
	}
	var clusters []*cluster
	for _, binary := range binaries {
		for _, nodes := range []int{1, 3} {
			var settings []string
			if nodes > 1 {
				settings = append(settings, "cluster.secret_file="+r.secretFile) // a secret brings TLS
			}
			if nodes > 1 && selected[0].withoutLoops {
				settings = append(settings, "threads.loops=-1")
			}
			c, err := r.found(ctx, binary, nodes, 0, buckets, settings...)
			defer c.stop()
			if err != nil {
				return nil, err
			}
			clusters = append(clusters, c)
		}
	}
	for _, c := range clusters {
		if err := r.prepare(ctx, c); err != nil {
			return nil, err
		}
	}
	var rows []comparison
	for _, w := range selected {
		all, err := r.alternate(len(clusters), func(i int) (*sample, error) { return r.measureWork(ctx, clusters[i], w) })
		if err != nil {
			return nil, fmt.Errorf("%s: %w", w.name, err)
		}
		fmt.Fprintf(r.stderr, "%s, %d buckets: three nodes / one: %s\n", w.name, buckets, all[1].costRatio(all[0]))
		rows = append(rows, comparison{w, buckets, all})
	}
	return rows, nil
}

// prepare creates all streams, and loads a cluster once, so that its journals have begun.
func (r *replication) prepare(ctx context.Context, c *cluster) error {
	if _, err := c.leaders(ctx); err != nil {
		return err
	}
	conn, err := greet(c.nodes[0].addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	for commands := range slices.Chunk(commandsFor(appendTo, streamsFor(allStreams)), 256) {
		err := conn.Send(slices.Concat(commands...))
		for i := 0; i < len(commands) && err == nil; i++ {
			_, err = conn.Result()
		}
		if err != nil {
			return fmt.Errorf("create the streams: %w", err)
		}
	}
	_, err = r.measureWork(ctx, c, works[0])
	return err
}

// leaders waits until the nodes share the leaders evenly, and returns the node that leads each bucket.
func (c *cluster) leaders(ctx context.Context) ([]*server, error) {
	ctx, cancel := context.WithTimeout(ctx, settleMax)
	defer cancel()
	state, err := c.await(ctx, c.nodes[0], (*process.Cluster).Balanced)
	if err != nil {
		return nil, err
	}
	var leaders []*server
	for _, b := range state.Buckets {
		leaders = append(leaders, c.nodes[b.Leader])
	}
	return leaders, nil
}
