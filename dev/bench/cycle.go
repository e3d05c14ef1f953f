package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const (
	// cycleRate times --seconds is the number of cycles in a sample. A fixed number keeps the two stores alike.
	cycleRate = 250
	// cycleWarmRate times --warmup is the number of cycles before the first sample. Node.js compiles meanwhile.
	cycleWarmRate = 5000
)

// An application is a program of the directory cycle, whose main.go describes their input and output.
type application struct {
	language string
	command  []string
}

// cycleTable compares the processor time of applications that load a stream, decide and append.
func (b *bench) cycleTable(ctx context.Context) (string, error) {
	binary, source, err := b.buildModule(ctx, "cycle")
	if err != nil {
		return "", err
	}
	applications := []application{{"Go", []string{binary}}}
	notes := ""
	for _, a := range []application{
		{"Python", []string{"python3", "-B", filepath.Join(source, "cycle.py")}},
		{"TypeScript", []string{"node", filepath.Join(source, "cycle.cjs")}},
	} {
		if err := runProgram(ctx, a.command...); err != nil {
			fmt.Fprintf(b.stderr, "bench: %v\n", err)
			notes += fmt.Sprintf("\n%s was skipped: its packages are missing.\n", a.language)
		} else {
			applications = append(applications, a)
		}
	}
	g := newGrid("µs for a cycle", "events", "PostgreSQL: server / client", "SierraDB: server / client",
		"both, over PostgreSQL", "client, with event types over without")
	for _, length := range []int{20, 200} {
		err := b.cycleRows(ctx, g, applications, b.streamsOf(length, reading))
		if err = errors.Join(err, b.stopAll()); err != nil {
			return "", fmt.Errorf("%d events: %w", length, err)
		}
	}
	return g.String() + notes, nil
}

// A cycleStore is a server with a dataset, whose streams get their cycles in turn.
type cycleStore struct {
	dataset
	url       string
	isTyped   bool // the application uses event types
	processes func(context.Context) ([]int, error)
	cycles    int // so far
}

// startCycleStores returns PostgreSQL, which may be nil, and a SierraDB each without and with event types.
func (b *bench) startCycleStores(ctx context.Context, d dataset) (stores [3]*cycleStore, _ error) {
	for i, isTyped := range []bool{false, true} {
		c, err := b.startNodes(ctx, 1)
		if err != nil {
			return stores, err
		}
		if err := (&readServer{cluster: c}).preload(ctx, d); err != nil {
			return stores, err
		}
		processes := func(context.Context) ([]int, error) { return pids(c.nodes), nil }
		stores[1+i] = &cycleStore{dataset: d, url: "redis://" + c.nodes[0].addr, isTyped: isTyped, processes: processes}
	}
	pg, err := b.startPostgres(ctx)
	if pg == nil || err != nil {
		return stores, err
	}
	stores[0] = &cycleStore{dataset: d, url: pg.url, processes: pg.processes}
	_, err = pg.sql(ctx, "postgres", d.sql("json")) // it would have to turn jsonb into text for each read
	return stores, err
}

func (b *bench) cycleRows(ctx context.Context, g *grid, applications []application, d dataset) error {
	stores, err := b.startCycleStores(ctx, d)
	if err != nil {
		return err
	}
	server, client := (*sample).serverCost, (*sample).clientCost
	for _, a := range applications {
		var cells [3]measurement
		for i, s := range stores {
			if cells[i], err = b.cycling(ctx, a, s); err != nil {
				return fmt.Errorf("%s: %w", a.language, err)
			}
		}
		all, err := alternate(b.rounds, cells[:]...)
		if err != nil {
			return fmt.Errorf("%s: %w", a.language, err)
		}
		theirs, ours, typed := all[0], all[1], all[2]
		g.add(a.language, fmt.Sprint(d.length), medians(theirs.each(server), theirs.each(client)),
			medians(ours.each(server), ours.each(client)), spread(ratios(ours.costs(), theirs.costs())),
			spread(ratios(typed.each(client), ours.each(client))))
	}
	return nil
}

// cycling starts an application, and returns its measurement, or nil without a store.
func (b *bench) cycling(ctx context.Context, a application, s *cycleStore) (measurement, error) {
	if s == nil {
		return nil, nil
	}
	cmd := exec.CommandContext(ctx, a.command[0], a.command[1:]...)
	cmd.Env = append(os.Environ(), "BENCH_URL="+s.url)
	if s.isTyped {
		cmd.Env = append(cmd.Env, "BENCH_TYPED=1")
	}
	program, err := b.startCoprocess(cmd)
	if err != nil {
		return nil, err
	}
	if err := s.run(program, 1+int(b.warmup*cycleWarmRate)); err != nil {
		return nil, err
	}
	servers, err := s.processes(ctx)
	cycles := 1 + int(b.seconds*cycleRate)
	return func() (*sample, error) {
		both := startMeter(append(servers, cmd.Process.Pid)...)
		client := startMeter(cmd.Process.Pid)
		err := s.run(program, cycles)
		got := both.sample(uint64(cycles))
		got.clientCPU = client.sample(0).cpu
		return got, err
	}, err
}

// run has an application run some cycles, and checks that it has loaded all events, including those of earlier cycles.
func (s *cycleStore) run(program *coprocess, cycles int) error {
	// Neighbouring streams share their pages, which the processor would still have in its cache.
	const stride = 1_000_003 // a prime, so that each stream gets its turn
	var streams []string
	var want, got int
	for range cycles {
		streams = append(streams, s.stream(s.cycles*stride))
		want += s.length + s.cycles/s.streams
		s.cycles++
	}
	if _, err := fmt.Fprintln(program.in, strings.Join(streams, " ")); err != nil {
		return err
	}
	if _, err := fmt.Fscanln(program.out, &got); err != nil {
		return fmt.Errorf("read the application's result: %w", err)
	}
	if got != want {
		return fmt.Errorf("the application has loaded %d events, expected %d", got, want)
	}
	return nil
}
