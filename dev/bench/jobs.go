package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"
)

const (
	// jobBatch is how many jobs a worker takes at a time, and jobWorkers how many workers there are.
	jobBatch, jobWorkers = 100, 4
	// jobUnit divides --jobs, so that the workers of PostgreSQL get equal shares of a tenth of them.
	jobUnit = 10 * jobBatch * jobWorkers
	// timelyPerSecond is how many jobs become due in a second while their lateness is measured, for at most timelyMax.
	timelyPerSecond, timelyMax = 10_000, 10 * time.Second
	// overdueMax is the most jobs that workers get through while their rate is measured.
	overdueMax = 200_000
	// pendingWait is the shortest wait of a job that stays pending.
	pendingWait = 30 * 24 * time.Hour
)

// jobTable measures a group with AFTER DUE beside --jobs pending jobs, and compares it with a plain group and with a
// job table in PostgreSQL.
func (b *bench) jobTable(ctx context.Context) (string, error) {
	g := newGrid(thousands(float64(b.jobs))+" pending jobs", "with due times", "compared with", "difference or ratio")
	s, err := b.jobMemory(ctx, g)
	if err != nil {
		return "", err
	}
	late, err := s.lateness(ctx, min(b.jobs/10, int(timelyMax.Seconds())*timelyPerSecond))
	if err != nil {
		return "", err
	}
	g.add("ms late: median / p99 / most", medians([]float64{inMillis(late.quantile(0.5))},
		[]float64{inMillis(late.quantile(0.99))}, []float64{inMillis(late.max)}), absent, absent)
	if err := s.addOverdue(ctx, b.overdueJobs()); err != nil {
		return "", err
	}
	ours, err := b.jobRates(ctx, g, s, "jobs a second")
	if err != nil {
		return "", err
	}
	if err := errors.Join(s.discard(), b.packedJobRates(ctx, g)); err != nil {
		return "", err
	}
	theirs, err := b.postgresJobRates(ctx)
	for i, w := range sqlWorkers {
		g.add("jobs a second, beside `SKIP LOCKED` "+w.form, medians(ours), "PostgreSQL: "+medians(theirs[i]),
			figure(median(ours)/median(theirs[i])))
	}
	return g.String(), err
}

func (b *bench) overdueJobs() int { return min(b.jobs/10, overdueMax) }

// jobMemory compares a store of pending jobs with one whose events have no due times, and returns the former.
func (b *bench) jobMemory(ctx context.Context, g *grid) (s *jobStore, err error) {
	var cost, appended, restarted [2]float64
	for i, first := range []time.Time{{}, time.Now().Add(pendingWait)} {
		if s, err = b.startJobStore(ctx); err != nil {
			return nil, err
		}
		m := startMeter(s.pid())
		if err := s.schedule(ctx, b.jobs, first, pendingWait); err != nil {
			return nil, err
		}
		s.awaitIdle(ctx)
		cost[i] = m.sample(uint64(b.jobs)).cost()
		if appended[i], err = s.memory(ctx); err != nil {
			return nil, err
		}
		if err := s.restart(ctx); err != nil {
			return nil, err
		}
		if restarted[i], err = s.memory(ctx); err != nil {
			return nil, err
		}
		if first.IsZero() {
			if err := s.discard(); err != nil {
				return nil, err
			}
		}
	}
	add := func(label string, of [2]float64) {
		g.add(label, figure(of[1]), "without: "+figure(of[0]), fmt.Sprintf("%+.1f", of[1]-of[0]))
	}
	add("µs of processor time for an append", cost)
	add("MiB of memory after the appends", appended)
	add("the same after a restart", restarted)
	return s, nil
}

// jobRates adds the rates at which new groups get through the overdue jobs of a store, with warm and with cold caches.
// It returns those with warm caches and AFTER DUE.
func (b *bench) jobRates(ctx context.Context, g *grid, s *jobStore, label string) ([]float64, error) {
	draining := func(byDueTime, isCold bool) measurement {
		return func() (*sample, error) {
			s.awaitIdle(ctx)
			if isCold {
				files, _ := filepath.Glob(filepath.Join(s.dir, "data", "buckets", "*", "*.*"))
				if err := errors.Join(s.restart(ctx), evict(s.pid(), files)); err != nil {
					return nil, err
				}
			}
			return s.drain(ctx, byDueTime)
		}
	}
	var warm []float64
	for _, isCold := range []bool{false, true} {
		all, err := alternate(b.slowRounds(), draining(true, isCold), draining(false, isCold))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", label, err)
		}
		ours, plain := all[0].rates(), all[1].rates()
		g.add(label, medians(ours), "a plain group: "+medians(plain), spread(ratios(ours, plain)))
		if !isCold {
			warm = ours
		}
		label += ", cold caches"
	}
	return warm, nil
}

// packedJobRates is jobRates for one bucket that has only the overdue jobs, in packed segments.
func (b *bench) packedJobRates(ctx context.Context, g *grid) error {
	s, err := b.startJobStore(ctx, bucketCount(1), "segment.size_bytes=16MiB", "pack.after_segments=0")
	if err != nil {
		return err
	}
	if err := s.addOverdue(ctx, b.overdueJobs()); err != nil {
		return err
	}
	if err := packAll(ctx, s.addr, filepath.Join(s.dir, "data", "buckets", "00000")); err != nil {
		return err
	}
	_, err = b.jobRates(ctx, g, s, "jobs a second in one packed bucket")
	return errors.Join(err, s.discard())
}

// startJobStore starts a server, which ends with the table at the latest.
func (b *bench) startJobStore(ctx context.Context, settings ...string) (*jobStore, error) {
	s := &jobStore{binary: b.binary, dir: b.newDir(), settings: slices.Concat(settings, b.settings)}
	b.stops = append(b.stops, func() error {
		if s.server == nil {
			return nil
		}
		return s.discard()
	})
	return s, s.start(ctx)
}
