package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"sierradb/internal/testkit/servertest"
)

// A bench is a run, with what its tables share.
type bench struct {
	options
	stdout, stderr io.Writer

	dir      string // contains all data; removed at the end
	binary   string // of SierraDB
	before   string // of an older SierraDB; "" if there is none
	redis    string // of redis-server; "" if there is none
	postgres string // directory of its programs; "" if there is none

	runs    int            // the last number that was given to a directory or to the streams of a measurement
	stops   []func() error // end the servers that run, and delete their data
	table   string         // the name of the current table
	dataDir string         // where its servers have their data
	beside  []string       // the other programs in the current table
}

// findPrograms finds the servers, and builds SierraDB unless a flag names it.
func (b *bench) findPrograms(ctx context.Context) (err error) {
	if b.redis, err = findRedis(b.redisPath, b.stderr); err != nil {
		return err
	}
	if b.postgres, err = findPostgres(b.postgresPath, b.stderr); err != nil {
		return err
	}
	if b.beforePath != "" {
		if b.before, err = findBinary("before", b.beforePath); err != nil {
			return err
		}
	}
	switch {
	case b.binPath != "auto":
		b.binary, err = findBinary("sierradb", b.binPath)
	case !slices.Equal(b.rows, []string{ageRows}): // that table builds its own servers
		b.binary = filepath.Join(b.dir, "sierradb")
		err = servertest.Build(ctx, b.binary, servertest.Server)
	}
	return err
}

// findRedis returns the path of redis-server, or "" if there is none.
func findRedis(asked string, stderr io.Writer) (string, error) {
	switch asked {
	case "none":
		return "", nil
	case "auto":
		path, err := exec.LookPath("redis-server")
		if err != nil {
			fmt.Fprintln(stderr, "bench: no redis-server in PATH: its columns stay empty")
			return "", nil
		}
		return path, nil
	}
	return findBinary("redis", asked)
}

// findBinary returns the absolute path of a binary that a flag names.
func findBinary(flag, asked string) (string, error) {
	path, err := exec.LookPath(asked)
	if err == nil {
		path, err = filepath.Abs(path)
	}
	if err != nil {
		return "", fmt.Errorf("--%s: %w", flag, err)
	}
	return path, nil
}

// newRun returns a number that it has not returned before.
func (b *bench) newRun() int {
	b.runs++
	return b.runs
}

// newDir names a directory for a server.
func (b *bench) newDir() string { return filepath.Join(b.dir, strconv.Itoa(b.newRun())) }

// stopAll ends all servers, since even idle ones take processor time, and deletes their data.
func (b *bench) stopAll() (err error) {
	for _, stop := range slices.Backward(b.stops) {
		err = errors.Join(err, stop())
	}
	b.stops = nil
	return err
}

// A measurement takes one sample of a cell.
type measurement func() (*sample, error)

// alternate takes a sample of each cell in each round. Each round begins with another cell, so that none always follows
// the same one. A cell that is nil gets no samples.
func alternate(rounds int, cells ...measurement) ([]series, error) {
	all := make([]series, len(cells))
	for round := range rounds {
		for turn := range cells {
			cell := (round + turn) % len(cells)
			if cells[cell] == nil {
				continue
			}
			got, err := cells[cell]()
			if err != nil {
				return nil, err
			}
			all[cell] = append(all[cell], got)
		}
	}
	return all, nil
}

// loading returns the measurement of a load, or nil without a cluster. scripts is called for each sample.
func (b *bench) loading(ctx context.Context, c *cluster, s shape, scripts func() scriptMaker) measurement {
	if c == nil {
		return nil
	}
	return func() (*sample, error) {
		l := load{nodes: c.nodes, shape: s, warm: b.warm(), window: b.window(), script: scripts()}
		got, err := l.run(ctx)
		// Work in the background, such as that on the index, must not slow the next cell.
		awaitIdle(ctx, c.nodes, 20*time.Millisecond, time.Second)
		return got, err
	}
}

// appending returns the measurement of appends to streams that no earlier sample has used.
func (b *bench) appending(ctx context.Context, c *cluster, s shape) measurement {
	return b.loading(ctx, c, s, func() scriptMaker { return b.newAppends(c, s) })
}

// newAppends returns the scripts of one sample of that measurement.
func (b *bench) newAppends(c *cluster, s shape) scriptMaker {
	run := b.newRun()
	if c.nodes[0].kind == redis {
		return func(conn int) script { return newXadds(run, conn, s.payload) }
	}
	return func(conn int) script { return newAppends(run, conn, s.payload) }
}

// appendInTurns measures the appends of some clusters, which may be nil.
func (b *bench) appendInTurns(ctx context.Context, rounds int, s shape, clusters ...*cluster) ([]series, error) {
	var cells []measurement
	for _, c := range clusters {
		cells = append(cells, b.appending(ctx, c, s))
	}
	all, err := alternate(rounds, cells...)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s, err)
	}
	return all, nil
}

// warmUp appends to all buckets of new clusters, so that no sample includes the creation of files.
func (b *bench) warmUp(ctx context.Context, clusters ...*cluster) error {
	_, err := b.appendInTurns(ctx, 1, manyClients, clusters...)
	return err
}
