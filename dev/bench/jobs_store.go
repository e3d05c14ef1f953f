package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
)

// A jobStore is a server whose streams have one job each.
type jobStore struct {
	*server
	binary, dir string
	settings    []string

	jobs, groups int // how many it has got

	// The overdue jobs were appended after a position, and became due after a time.
	overdue      int
	overdueAfter string
	overdueSince time.Time
}

func (s *jobStore) start(ctx context.Context) (err error) {
	s.server, err = startSierra(ctx, s.binary, s.dir, s.settings)
	return err
}

func (s *jobStore) restart(ctx context.Context) error {
	if err := s.stop(); err != nil {
		return err
	}
	return s.start(ctx)
}

// do sends a command on a connection of its own.
func (s *jobStore) do(words ...string) (resp3.Value, error) {
	c, err := s.dial()
	if err != nil {
		return resp3.Value{}, err
	}
	defer c.Close()
	v, _, err := ask(c, resp3.AppendCommand(nil, words...))
	return v, err
}

// onConnections runs a function on so many new connections at once.
func (s *jobStore) onConnections(ctx context.Context, n int, work func(i int, w *worker) error) error {
	connected, cancel := context.WithCancel(ctx)
	defer cancel()
	workers := make([]*worker, n)
	for i := range workers {
		c, err := s.connect(connected)
		if err != nil {
			return err
		}
		workers[i] = &worker{conn: c}
	}
	return together(ctx, workers, work)
}

func millisOf(t time.Time) string { return strconv.FormatInt(t.UnixMilli(), 10) }

// schedule appends jobs that are due at random times within a span from first on, or else events without a due time.
func (s *jobStore) schedule(ctx context.Context, n int, first time.Time, span time.Duration) error {
	const conns, depth = 8, 256
	payload, from := strings.Repeat("x", payloadBytes), s.jobs
	s.jobs += n
	return s.onConnections(ctx, conns, func(i int, w *worker) error {
		chance := actor.NewRand(uint64(from + i))
		for next := from + i; next < s.jobs; {
			sent := 0
			for ; sent < depth && next < s.jobs; sent, next = sent+1, next+conns {
				words := []string{"EAPPEND", "job-" + strconv.Itoa(next), "Run", "PAYLOAD", payload}
				if !first.IsZero() {
					words = append(words, "DUE", millisOf(first.Add(time.Duration(chance.Uint64n(uint64(span))))))
				}
				w.conn.Add(words...)
			}
			err := w.conn.Flush()
			for ; err == nil && sent > 0; sent-- {
				_, err = w.conn.Result()
			}
			if err != nil {
				return fmt.Errorf("append jobs: %w", err)
			}
		}
		return nil
	})
}

// scheduleSoon appends jobs that become due within a span, which begins only when all are stored.
func (s *jobStore) scheduleSoon(ctx context.Context, n int, span time.Duration) (first time.Time, _ error) {
	const appendsPerSecondMin = 20_000
	first = time.Now().Add(time.Second + time.Duration(n)*time.Second/appendsPerSecondMin)
	if err := s.schedule(ctx, n, first, span); err != nil {
		return first, err
	}
	if time.Until(first) < time.Second/2 {
		return first, fmt.Errorf("the server takes fewer than %d appends a second", appendsPerSecondMin)
	}
	return first, nil
}

// addOverdue appends jobs, and waits until all are due. Their due times are in no order of the log.
func (s *jobStore) addOverdue(ctx context.Context, n int) error {
	page, err := s.do("EPREAD", "*", "PREFIX", "job-", "FROM", "LATEST", "COUNT", "0")
	if err != nil {
		return err
	}
	s.overdue = n
	s.overdueAfter = field(page, "position").Text()
	s.overdueSince, err = s.scheduleSoon(ctx, n, time.Second)
	wait(ctx, time.Until(s.overdueSince.Add(time.Second)))
	return err
}

// withGroup creates a group for all jobs, and drops it when use has returned.
func (s *jobStore) withGroup(options []string, use func(group string) error) error {
	s.groups++
	group := "g" + strconv.Itoa(s.groups)
	if _, err := s.do(slices.Concat([]string{"EGROUP", "CREATE", group, "PREFIX", "job-"}, options)...); err != nil {
		return err
	}
	failure := use(group)
	_, err := s.do("EGROUP", "DROP", group)
	return errors.Join(failure, err)
}

var pendingJobs = []string{"FROM", "LATEST", "AFTER", "DUE"}

// memory returns the MiB of memory that the server has besides its mapped files, once a worker has asked for jobs.
func (s *jobStore) memory(ctx context.Context) (mib float64, _ error) {
	err := s.withGroup(pendingJobs, func(group string) error {
		if _, err := s.do("EGREAD", group, "worker", "BLOCK", "200"); err != nil {
			return err
		}
		s.awaitIdle(ctx)
		bytes, err := s.Memory("RssAnon")
		mib = float64(bytes) / (1 << 20)
		return err
	})
	return mib, err
}

// lateness appends jobs that become due at a steady rate, and measures how long after that waiting workers get them.
func (s *jobStore) lateness(ctx context.Context, n int) (late *histogram, _ error) {
	err := s.withGroup(pendingJobs, func(group string) (err error) {
		if _, err = s.scheduleSoon(ctx, n, time.Duration(n)*time.Second/timelyPerSecond); err == nil {
			late, err = s.work(ctx, group, n)
		}
		return err
	})
	return late, err
}

// drain measures how fast the workers of a new group get through the overdue jobs.
func (s *jobStore) drain(ctx context.Context, byDueTime bool) (*sample, error) {
	options := []string{"FROM", s.overdueAfter}
	if byDueTime {
		options = []string{"FROM", "TIME", millisOf(s.overdueSince), "AFTER", "DUE"}
	}
	got := &sample{count: uint64(s.overdue)}
	return got, s.withGroup(options, func(group string) error {
		began := time.Now()
		_, err := s.work(ctx, group, s.overdue)
		got.elapsed = time.Since(began)
		return err
	})
}

// work lets workers acknowledge n jobs, and returns how long after their due times these have come.
func (s *jobStore) work(ctx context.Context, group string, n int) (*histogram, error) {
	var done atomic.Int64
	var late [jobWorkers]histogram
	err := s.onConnections(ctx, jobWorkers, func(i int, w *worker) error {
		read := resp3.AppendCommand(nil, "EGREAD", group, "w"+strconv.Itoa(i), "COUNT", strconv.Itoa(jobBatch), "BLOCK", "20")
		for last := time.Now(); done.Load() < int64(n); {
			page, _, err := ask(w.conn, read)
			now, jobs := time.Now(), field(page, "events").Elems
			if err != nil || now.Sub(last) > silenceMax {
				return errors.Join(fmt.Errorf("the workers have got %d of %d jobs", done.Load(), n), err)
			}
			if len(jobs) == 0 {
				continue
			}
			ack := []string{"EGACK", group}
			for _, job := range jobs {
				due := time.UnixMilli(field(job, "due").Int)
				if now.Before(due) {
					return fmt.Errorf("a job has come %s early", due.Sub(now))
				}
				late[i].record(now.Sub(due))
				ack = append(ack, field(job, "receipt").Text())
			}
			if _, _, err := ask(w.conn, resp3.AppendCommand(nil, ack...)); err != nil {
				return err
			}
			done.Add(int64(len(jobs)))
			last = now
		}
		return nil
	})
	if err == nil && done.Load() != int64(n) {
		err = fmt.Errorf("the workers have got %d jobs, expected %d", done.Load(), n)
	}
	for i := range late[1:] {
		late[0].merge(&late[i+1])
	}
	return &late[0], err
}
