package main

import (
	"context"
	"fmt"
	"time"
)

const (
	serviceRows      = "services"
	serviceProcesses = 8
	// serviceCalls is how many calls a process makes for each of its aggregates.
	serviceCalls = 4
)

// frameworks have an adapter for SierraDB, and a store of their own for PostgreSQL.
var frameworks = []struct{ harness, label string }{{"emmett", "Emmett"}, {"eventsourcing", "eventsourcing"}}

// serviceTable compares the same service on SierraDB and on its framework's store for PostgreSQL.
func (b *bench) serviceTable(ctx context.Context) (string, error) {
	g := newGrid("commands a second", "processes", "PostgreSQL", sierraColumn, overPostgres,
		"µs of the service: SierraDB / PostgreSQL")
	older := newGrid("--before", "processes", overPostgres, "rate over --before")
	for _, f := range frameworks {
		sides, err := b.startServices(ctx, f.harness)
		if err != nil {
			return "", err
		}
		for _, processes := range []int{1, serviceProcesses} {
			all, err := b.serviceRow(sides, f.harness, processes)
			if err != nil {
				return "", fmt.Errorf("%s in %d processes: %w", f.label, processes, err)
			}
			theirs, ours, before := all[0].rates(), all[1].rates(), all[2].rates()
			g.add(f.label, fmt.Sprint(processes), medians(theirs), medians(ours), spread(ratios(ours, theirs)),
				medians(all[1].clientCosts(), all[0].clientCosts()))
			older.add(f.label, fmt.Sprint(processes), spread(ratios(before, theirs)), spread(ratios(ours, before)))
		}
		if err := b.stopAll(); err != nil {
			return "", err
		}
	}
	if b.hasOlderSide() {
		fmt.Fprintln(b.stdout, older)
	}
	return g.String(), nil
}

// A serviceSide is the processes of a service on one store. It has no address if there is no such store.
type serviceSide struct {
	address   string
	harnesses []*harness
}

// startServices returns the sides with PostgreSQL, with SierraDB, and with the older SierraDB.
func (b *bench) startServices(ctx context.Context, name string) (sides [3]serviceSide, _ error) {
	pg, err := b.startPostgres(ctx)
	if err != nil {
		return sides, err
	}
	if pg != nil {
		sides[0].address = pg.url
	}
	for i, binary := range []string{b.binary, b.olderServer()} {
		c, err := b.startSetup(ctx, binary, setup{})
		if c == nil || err != nil {
			return sides, err
		}
		side := &sides[1+i]
		side.address = c.nodes[0].addr
		for range serviceProcesses {
			h, err := b.startHarness(ctx, name, i > 0)
			if err != nil {
				return sides, err
			}
			side.harnesses = append(side.harnesses, h)
		}
		sides[0].harnesses = sides[1].harnesses
	}
	return sides, nil
}

func (b *bench) serviceRow(sides [3]serviceSide, name string, processes int) (_ []series, err error) {
	var turns [3]measurement
	for i, side := range sides {
		if side.address == "" {
			continue
		}
		// The processes share the cores, so each needs longer to warm up.
		warm := b.warmOf(name) * time.Duration(1+processes/2)
		turns[i], err = b.sizedByTime(warm, serviceCalls, func(calls int) (*sample, error) {
			r := request{Workload: "service", Baseline: i == 0, Address: side.address, Calls: calls}
			r.Streams = calls / serviceCalls
			return assignment{request: r, harnesses: side.harnesses[:processes], result: 1}.measure()
		})
		if err != nil {
			return nil, err
		}
	}
	return alternate(b.harnessRounds(), turns[:]...)
}
