package client

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"
)

const (
	// ackEvery is how long acknowledgements are gathered while a worker has further events.
	ackEvery = 100 * time.Millisecond
	// renewEvery is how often leases are extended, unless that is more than a third of the group's Timeout.
	renewEvery = time.Second
)

// leases is the events that a worker has. It keeps them from other workers while the handler runs, and lets the handler
// begin none that the group has taken back.
type leases struct {
	ctx    context.Context
	ask    asker
	worker *Worker
	log    *slog.Logger

	mu      sync.Mutex // guards the fields below, and the connection; it is free while the handler runs
	running *Job
	began   time.Time // when the handler got that
	waiting []Job
	done    []string // receipts
	acked   time.Time
	renewed time.Time
	every   time.Duration // see renewEvery; 0 until the node has told the Timeout
	timer   *time.Timer
}

// handle works through the events of one reply.
func (l *leases) handle(jobs []Job) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting, l.acked, l.renewed = jobs, time.Now(), time.Now()
	for len(l.waiting) > 0 {
		if time.Since(l.renewed) >= l.every {
			if err := l.renew(); err != nil {
				return err
			}
		}
		if len(l.waiting) == 0 {
			break
		}
		j := &l.waiting[0]
		l.waiting = l.waiting[1:]
		if err := l.settle(j, l.run(j)); err != nil {
			return err
		}
	}
	return l.ack()
}

// run calls the handler.
func (l *leases) run(j *Job) error {
	l.running, l.began = j, time.Now()
	if due := l.every - time.Since(l.renewed); l.timer == nil {
		l.timer = time.AfterFunc(due, l.keepAlive)
	} else {
		l.timer.Reset(due)
	}
	l.mu.Unlock()
	defer func() {
		l.mu.Lock()
		l.running = nil
		l.timer.Stop()
	}()
	return l.worker.Handle(l.ctx, *j)
}

// keepAlive runs beside the handler. Its errors don't count: the worker renews again before it begins the next event.
func (l *leases) keepAlive() {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.running == nil:
	case time.Since(l.began) < cmp.Or(l.worker.MaxLease, 10*time.Minute):
		_ = l.renew()
		l.timer.Reset(l.every)
	default:
		l.log.Warn("the handler takes longer than MaxLease: the event will go to another worker",
			"group", l.worker.Group, "event", l.running.ID)
		if len(l.waiting) > 0 {
			_, _ = l.ask(l.ctx, l.about("EGRELEASE", receiptsOf(l.waiting)))
			l.waiting = nil
		}
	}
}

// settle tells the group how an event has gone.
func (l *leases) settle(j *Job, failure error) error {
	if failure == nil {
		if l.done = append(l.done, j.receipt); time.Since(l.acked) < ackEvery {
			return nil
		}
		return l.ack()
	}
	l.log.Warn("an event has failed", "group", l.worker.Group, "event", j.ID, "tries", j.Tries, "error", failure)
	// The later events of its stream go back with it.
	l.waiting = slices.DeleteFunc(l.waiting, func(o Job) bool {
		return o.Stream == j.Stream && o.PartitionKey == j.PartitionKey
	})
	_, err := l.ask(l.ctx, l.worker.failure(j, failure))
	return err
}

func (l *leases) ack() (err error) {
	if len(l.done) > 0 {
		_, err = l.ask(l.ctx, l.about("EGACK", l.done))
	}
	l.done, l.acked = l.done[:0], time.Now()
	return err
}

// renew extends the leases, and forgets the waiting events whose leases have ended.
func (l *leases) renew() error {
	receipts := receiptsOf(l.waiting)
	if l.running != nil {
		receipts = append(receipts, l.running.receipt)
	}
	if err := l.ack(); err != nil {
		return err
	}
	sent := time.Now()
	v, err := l.ask(l.ctx, l.about("EGEXTEND", receipts))
	if refusal := (*Error)(nil); errors.As(err, &refusal) && refusal.Code == "ERR" { // an older release can't tell
		l.renewed, l.every = sent, renewEvery
		return nil
	}
	r := fieldReader{v: v, err: err}
	timeout, held := time.Duration(r.count("timeout_ms"))*time.Millisecond, make(map[string]bool)
	for _, receipt := range r.get("receipts").Elems {
		held[receipt.Text()] = true
	}
	if r.err != nil {
		return r.err
	}
	l.renewed, l.every = sent, min(renewEvery, timeout/3)
	l.waiting = slices.DeleteFunc(l.waiting, func(j Job) bool { return !held[j.receipt] })
	return nil
}

func (l *leases) about(name string, receipts []string) *command {
	return newCommand(append([]string{name, l.worker.Group}, receipts...)...)
}

func receiptsOf(jobs []Job) (receipts []string) {
	for i := range jobs {
		receipts = append(receipts, jobs[i].receipt)
	}
	return receipts
}
