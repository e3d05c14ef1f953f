package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// ackEvery is how long acknowledgements are gathered while a worker has further events.
	ackEvery = 100 * time.Millisecond
	// renewEvery is how often leases are extended, unless that is more than a third of the group's Timeout.
	renewEvery = time.Second
)

// working is a Worker at work.
type working struct {
	*Worker
	ctx        context.Context
	ask, aside asker // the second is for extensions, which must not wait behind an acknowledgement
	log        *slog.Logger
	timeout    atomic.Int64 // of the group, in nanoseconds; 0 until a node has told it
	isOlder    atomic.Bool  // the last extension was refused by an older release, so timeout is a guess

	reasonsFrom time.Time // before it, EGFAIL has no REASON
}

// batch is the events of one reply. A goroutine extends their leases until the worker is through with all of them.
type batch struct {
	*working
	jobs []Job

	mu      sync.Mutex      // guards the fields below
	lost    map[string]bool // receipts whose leases have ended
	renewed time.Time
	running int       // index of the job that the handler has got last
	began   time.Time // when that was; zero once it has returned
	done    []string  // receipts that are not acknowledged yet

	interrupt context.CancelCauseFunc // ends the context of the handler; nil once it has returned
	expiry    *time.Timer             // calls watch when the lease runs out
}

// handle works through the events of one reply.
func (w *working) handle(jobs []Job) error {
	if len(jobs) == 0 {
		return nil
	}
	b := &batch{working: w, jobs: jobs, lost: make(map[string]bool), renewed: time.Now()}
	if err := b.confirm(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(w.ctx)
	var keeping sync.WaitGroup
	defer keeping.Wait()
	defer cancel()
	keeping.Go(func() { b.keepAlive(ctx) })
	failed, acked := make(map[source]bool), time.Now()
	for i := range jobs {
		j := &jobs[i]
		stream := source{stream: j.Stream, key: j.PartitionKey}
		if err := b.confirm(); err != nil {
			return err
		}
		if failed[stream] { // the later events of a stream go back with the one that has failed
			continue
		}
		leased, has := b.begin(i)
		if !has {
			continue
		}
		var err error
		why := w.Handle(leased, *j)
		b.end(j, why == nil)
		if why != nil {
			if leased.Err() != nil && !errors.Is(why, ErrLeaseLost) { // "context canceled" would explain nothing
				why = fmt.Errorf("%w: %w", ErrLeaseLost, why)
			}
			failed[stream], err = true, w.fail(j, why)
		} else if time.Since(acked) >= ackEvery {
			err, acked = b.ack(w.ctx, w.ask), time.Now()
		}
		if err != nil {
			return err
		}
	}
	return b.ack(w.ctx, w.ask)
}

// confirm renews the leases if they may be about to end, as after a pause of the program. An answer that has taken
// long may be out of date itself.
func (b *batch) confirm() error {
	for range 3 {
		b.mu.Lock()
		isSure := time.Since(b.renewed) < time.Duration(b.timeout.Load())*2/3
		b.mu.Unlock()
		if isSure {
			break
		}
		if err := b.renew(b.ctx, b.ask); err != nil {
			return err
		}
	}
	return nil
}

// begin says whether the worker still has a job, and returns the context for its handler. That outlasts the
// handler, which may have passed it on.
func (b *batch) begin(i int) (leased context.Context, has bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.lost[b.jobs[i].Receipt] {
		return nil, false
	}
	b.running, b.began = i, time.Now()
	leased, b.interrupt = context.WithCancelCause(b.ctx)
	b.watch()
	return leased, true
}

// watch interrupts the handler if its lease has ended, and else looks again when it will have: an extension may wait
// for a node much longer. Its caller holds mu.
func (b *batch) watch() {
	if b.expiry != nil {
		b.expiry.Stop()
	}
	switch left := time.Duration(b.timeout.Load()) - time.Since(b.renewed); {
	case b.interrupt == nil || b.isOlder.Load():
	case left <= 0 || b.lost[b.jobs[b.running].Receipt]:
		b.interrupt(ErrLeaseLost)
	default:
		b.expiry = time.AfterFunc(left, func() {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.watch()
		})
	}
}

func (b *batch) end(j *Job, isDone bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.began, b.interrupt = time.Time{}, nil
	b.watch()
	if isDone {
		b.done = append(b.done, j.Receipt)
	}
}

// keepAlive extends the leases until ctx ends, or the handler is overdue. Its errors don't count: see confirm.
func (b *batch) keepAlive(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(min(renewEvery, time.Duration(b.timeout.Load())/3)):
		}
		if waiting, overdue := b.giveUp(); overdue {
			b.log.Warn("the handler takes longer than MaxLease: its event will go to another worker", "group", b.Group)
			if b.ack(ctx, b.aside) == nil && len(waiting) > 0 {
				_, _ = b.aside(b.ctx, b.about("EGRELEASE", waiting))
			}
			return
		}
		if b.renew(ctx, b.aside) == nil {
			_ = b.ack(ctx, b.aside)
		}
	}
}

// giveUp returns the receipts of the jobs that wait, and takes them from the worker, if the handler is overdue.
func (b *batch) giveUp() (waiting []string, overdue bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.began.IsZero() || time.Since(b.began) < cmp.Or(b.MaxLease, 10*time.Minute) {
		return nil, false
	}
	waiting = receiptsOf(b.jobs[b.running+1:])
	for _, receipt := range waiting {
		b.lost[receipt] = true
	}
	return waiting, true
}

func (b *batch) ack(ctx context.Context, ask asker) error {
	b.mu.Lock()
	done := slices.Clone(b.done)
	b.mu.Unlock()
	if len(done) == 0 {
		return nil
	}
	if _, err := ask(ctx, b.about("EGACK", done)); err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if last := slices.Index(b.done, done[len(done)-1]); last >= 0 { // else the other goroutine was faster
		b.done = b.done[last+1:]
	}
	return nil
}

// renew extends the leases, and notes which ones have ended.
func (b *batch) renew(ctx context.Context, ask asker) error {
	sent, receipts := time.Now(), receiptsOf(b.jobs)
	v, err := ask(ctx, b.about("EGEXTEND", receipts))
	held := make(map[string]bool)
	if refusal := (*Error)(nil); errors.As(err, &refusal) && refusal.Code == "ERR" { // an older release can't tell
		b.timeout.CompareAndSwap(0, int64(3*renewEvery))
		receipts = nil
	} else {
		r := fieldReader{v: v, err: err}
		timeout := time.Duration(r.count("timeout_ms")) * time.Millisecond
		for _, receipt := range r.get("receipts").Elems {
			held[receipt.Text()] = true
		}
		if r.err != nil {
			return r.err
		}
		b.timeout.Store(int64(timeout))
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.isOlder.Store(receipts == nil)
	for _, receipt := range receipts {
		b.lost[receipt] = b.lost[receipt] || !held[receipt]
	}
	if sent.After(b.renewed) {
		b.renewed = sent
	}
	b.watch()
	return nil
}

func (w *working) about(name string, receipts []string) *command {
	return newCommand(append([]string{name, w.Group}, receipts...)...)
}

func receiptsOf(jobs []Job) (receipts []string) {
	for i := range jobs {
		receipts = append(receipts, jobs[i].Receipt)
	}
	return receipts
}
