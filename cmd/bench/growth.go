package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"sierradb/cmd/bench/bulk"
)

// growthRows is the name of the growth tables in --rows.
const growthRows = "growth"

// sizeMin is the smallest store that has enough streams for all questions.
const sizeMin = 10_000

const (
	// askedMax is how many questions of a topic a round has at most.
	askedMax = 5000
	// growthConns and growthDepth are the connections and the pipeline depth at full speed.
	growthConns, growthDepth = 16, 16
)

// A growth measures stores of different sizes. All of them are served at the same time and take
// turns, so that other load on the machine affects all alike.
type growth struct {
	*bench
	subjects []*subject
	totals   []growthRow
	merging  []growthRow // of requests while index files are merged
	written  growthRow   // how much a server writes for the index of an event
}

// growth measures how a store's size affects it, and returns the text of the section.
func (b *bench) growth(ctx context.Context, where string) (text string, err error) {
	rounds := func() [][][]float64 { return make([][][]float64, len(b.sizes)) }
	g := &growth{bench: b}
	g.written = growthRow{name: "index files: bytes written for an event, merges included", rounds: rounds()}
	for _, t := range mergingTopics {
		g.merging = append(g.merging, growthRow{name: t.name, rounds: rounds()})
	}
	defer func() { err = errors.Join(err, g.discard()) }()
	for i, events := range b.sizes {
		s, err := newSubject(bulk.Options{Events: events, Seed: 1}, filepath.Join(b.dir, fmt.Sprintf("growth-%d", events)))
		if err != nil {
			return "", err
		}
		g.subjects = append(g.subjects, s)
		if err := g.load(ctx, i); err != nil {
			return "", err
		}
	}
	for _, step := range []func(context.Context) error{g.starts, g.fullSpeed, g.space} {
		if err := step(ctx); err != nil {
			return "", err
		}
	}
	g.totals = append(g.totals, g.written)
	return g.text(where, b.out == ""), nil
}

// discard ends the servers and removes their stores.
func (g *growth) discard() (err error) {
	for _, s := range g.subjects {
		s.unpin()
		err = errors.Join(err, s.stop(), os.RemoveAll(s.dir))
	}
	return err
}

// load loads a store, and lets a server make of it what it wants.
func (g *growth) load(ctx context.Context, store int) error {
	s := g.subjects[store]
	if err := loadStore(ctx, s.contents, s.data(), g.stderr); err != nil {
		return err
	}
	segments, _, err := s.size()
	if err != nil {
		return err
	}
	took, err := s.start(ctx, g.binary, g.settings)
	if err != nil {
		return err
	}
	fmt.Fprintf(g.stderr, "growth, %s: the first start took %.2f s\n", s, took.Seconds())
	if err := g.whileMerging(ctx, store); err != nil {
		return err
	}
	if err := s.stop(); err != nil {
		return err
	}
	_, others, err := s.size()
	s.bytes = segments + others
	return err
}

// measure measures all stores by turns. f returns the numbers for the columns of one store.
func (g *growth) measure(
	ctx context.Context, name string, rounds int, f func(s *subject) ([]float64, error),
) (growthRow, error) {
	row := growthRow{name: name, rounds: make([][][]float64, len(g.subjects))}
	for round := range rounds {
		for i, s := range g.subjects {
			numbers, err := f(s)
			if err = errors.Join(err, ctx.Err()); err != nil {
				return row, fmt.Errorf("%s, %s: %w", name, s, err)
			}
			row.rounds[i] = append(row.rounds[i], numbers)
			fmt.Fprintf(g.stderr, "%s, %s, round %d: %s\n", name, s, round+1, figures(numbers))
		}
	}
	return row, nil
}

// total adds a row to the first table.
func (g *growth) total(ctx context.Context, name string, rounds int, f func(s *subject) ([]float64, error)) error {
	row, err := g.measure(ctx, name, rounds, f)
	g.totals = append(g.totals, row)
	return err
}

// starts measures starts. All servers run afterwards.
func (g *growth) starts(ctx context.Context) error {
	numbers := func(s *subject, took time.Duration, err error) ([]float64, error) {
		if err != nil {
			return nil, err
		}
		return []float64{took.Seconds(), max(cpuTime(s.server.pid()), 0).Seconds()}, nil
	}
	err := g.total(ctx, "start after a clean stop: s / processor s", g.rounds, func(s *subject) ([]float64, error) {
		if err := s.stop(); err != nil {
			return nil, err
		}
		took, err := s.start(ctx, g.binary, g.settings)
		return numbers(s, took, err)
	})
	if err != nil {
		return err
	}
	return g.total(ctx, "start after `kill -9`: s / processor s", g.rounds, func(s *subject) ([]float64, error) {
		took, err := s.crash(ctx, g.binary, g.settings)
		return numbers(s, took, err)
	})
}

// space measures the memory and the disk that the stores take.
func (g *growth) space(ctx context.Context) error {
	const memory = "memory: MB now / at most since the start, with mapped files"
	err := g.total(ctx, memory, 1, func(s *subject) ([]float64, error) {
		now, _ := s.server.Memory(ownMemory) // 0 where it is unknown
		most, _ := s.server.Memory("VmHWM")
		return []float64{float64(now) / 1e6, float64(most) / 1e6}, nil
	})
	if err != nil {
		return err
	}
	return g.total(ctx, "disk: bytes for an event, beside payload and names", 1, func(s *subject) ([]float64, error) {
		const asked = bulk.PayloadBytes + bulk.StreamBytes + len(bulk.EventName)
		return []float64{float64(s.bytes)/float64(s.contents.Events()) - float64(asked)}, nil
	})
}

// ask asks a store questions of a topic, one after the other. It returns the median and the 99th
// percentile of the time until the reply, and the server's processor time for one, in microseconds.
func (g *growth) ask(ctx context.Context, s *subject, t topic) ([]float64, error) {
	h, from := new(histogram), time.Now().Add(g.warm())
	to, before := from.Add(g.window()), time.Duration(-1)
	for h.n == 0 || h.n < askedMax && time.Now().Before(to) {
		q := t.next(s)
		measured := !time.Now().Before(from)
		if measured && h.n == 0 {
			before = cpuTime(s.server.pid())
		}
		took, err := s.pose(q)
		if err = errors.Join(err, ctx.Err()); err != nil {
			return nil, err
		}
		if measured {
			h.record(took)
		}
	}
	used := cpuBetween(before, cpuTime(s.server.pid()))
	return []float64{micros(h.quantile(0.5)), micros(h.quantile(0.99)), max(perUnit(used, float64(h.n)), 0)}, nil
}

func micros(d time.Duration) float64 { return float64(d) / float64(time.Microsecond) }

// fullSpeed measures how many events a second many connections can append.
func (g *growth) fullSpeed(ctx context.Context) error {
	for _, s := range g.subjects {
		if err := s.read(ctx); err != nil {
			return err
		}
	}
	return g.total(ctx, "appends at full speed: a second / processor µs of the server for each", g.rounds,
		func(s *subject) ([]float64, error) {
			l := load{addr: s.server.addr, pid: s.server.pid(), conns: growthConns, depth: growthDepth, warm: g.warm(),
				window: g.window(),
				resp3:  true, script: s.atFullSpeed()}
			sample, err := l.run(ctx)
			if err != nil {
				return nil, err
			}
			if sample.errors > 0 {
				return nil, fmt.Errorf("%d appends failed, the first: %s", sample.errors, sample.problem)
			}
			return []float64{sample.rate(false), max(perUnit(sample.serverCPU, float64(sample.ops)), 0)}, nil
		})
}
