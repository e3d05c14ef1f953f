package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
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
	// slowAfter is the time at one event after which the next extension releases the events that wait.
	slowAfter = time.Second
)

// working is a Worker at work.
type working struct {
	*Worker
	c          *Client
	ctx        context.Context
	ask, aside asker        // the second is for extensions, which must not wait behind an acknowledgement
	timeout    atomic.Int64 // of the group, in nanoseconds; 0 until a node has told it
}

// batch is the events of one reply. A goroutine extends their leases until the worker is through with all of them.
type batch struct {
	*working
	jobs []Job

	mu       sync.Mutex      // guards the fields below
	lost     map[string]bool // receipts whose leases have ended, or that the worker has given up
	renewed  time.Time
	running  int       // index of the job that the handler has got last
	began    time.Time // when that was; zero once it has returned
	done     []string  // receipts that are not acknowledged yet
	unwanted []string  // receipts that are not released yet

	interrupt context.CancelCauseFunc // ends the context of the handler; nil once it has returned
	expiry    *time.Timer             // calls watch when the lease runs out
}

// handle works through the events of one reply. Once stop has ended, it releases those that it has not started.
func (w *working) handle(stop context.Context, jobs []Job) error {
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
	acked := time.Now()
	for i := range jobs {
		j := &jobs[i]
		if err := b.confirm(); err != nil {
			return err
		}
		if stop.Err() != nil {
			b.giveUpFrom(i)
			break
		}
		leased, has := b.begin(i)
		if !has {
			continue
		}
		var err error
		why := w.call(leased, *j)
		if w.pauseIfAsked(why) { // before the release, or another worker would take the job
			b.giveUpFrom(i)
			b.end(j, false)
			break
		}
		b.end(j, why == nil)
		if why != nil {
			// "context canceled" would explain nothing.
			if leased.Err() != nil && !errors.Is(why, ErrLeaseLost) && laterOf(why) == nil {
				why = fmt.Errorf("%w: %w", ErrLeaseLost, why)
			}
			err = w.giveBack(j, why)
		} else if time.Since(acked) >= ackEvery {
			err, acked = b.ack(w.ctx, w.ask), time.Now()
		}
		if err != nil {
			return err
		}
	}
	return b.settle(w.ctx, w.ask)
}

// call runs the handler in its span, and turns a panic into an error.
func (w *working) call(ctx context.Context, j Job) (err error) {
	origin := &cause{lineage: lineageOf(j.ID, j.Metadata), group: cmp.Or(w.IDsOf, w.Group), key: j.PartitionKey.String()}
	defer origin.noteReturn()
	j.origin = origin
	ctx = context.WithValue(ctx, causeKey{}, origin)
	if tracing := w.c.o.Tracing; tracing != nil {
		var end func(error)
		ctx, end = tracing.Start(ctx, w.Group, j, origin.trace)
		defer func() { end(w.c.errorForSpan(err)) }()
	}
	defer func() {
		if value := recover(); value != nil {
			panicked := newPanicError(value)
			w.c.log().Error("a handler has panicked", "group", w.Group, "event", j.ID, "stack", panicked.stack)
			err = panicked
		}
	}()
	if err := w.Handle(ctx, j); err != nil {
		return err
	}
	return origin.awaitCalls()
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
	case b.interrupt == nil:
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
		return
	}
	for _, other := range b.jobs[b.running+1:] { // the later events of a stream go back with the one that is not done
		if other.Stream == j.Stream && other.PartitionKey == j.PartitionKey {
			b.lost[other.Receipt] = true
		}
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
		if b.giveUpAfter(cmp.Or(b.MaxLease, 10*time.Minute)) {
			b.c.log().Warn("the handler takes longer than MaxLease: its event will go to another worker", "group", b.Group)
			_ = b.settle(ctx, b.aside)
			return
		}
		if b.renew(ctx, b.aside) == nil {
			b.giveUpAfter(slowAfter)
			_ = b.settle(ctx, b.aside)
		}
	}
}

// giveUpAfter takes the jobs that wait from the worker, if the handler has been at its job for so long.
func (b *batch) giveUpAfter(limit time.Duration) (hasTaken bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.began.IsZero() || time.Since(b.began) < limit {
		return false
	}
	b.giveUp(b.jobs[b.running+1:])
	return true
}

// giveUpFrom takes the job with an index from the worker, and all later ones.
func (b *batch) giveUpFrom(i int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.giveUp(b.jobs[i:])
}

// giveUp leaves jobs to the next settle, which releases them. Its caller holds mu.
func (b *batch) giveUp(jobs []Job) {
	for _, receipt := range receiptsOf(jobs) {
		if !b.lost[receipt] {
			b.lost[receipt] = true
			b.unwanted = append(b.unwanted, receipt)
		}
	}
}

// settle acknowledges what is done, and releases what the worker will not start.
func (b *batch) settle(ctx context.Context, ask asker) error {
	if err := b.ack(ctx, ask); err != nil {
		return err
	}
	return b.tell(ctx, ask, "EGRELEASE", &b.unwanted)
}

func (b *batch) ack(ctx context.Context, ask asker) error { return b.tell(ctx, ask, "EGACK", &b.done) }

// tell sends a command about the receipts in a list of the batch, and removes them from the list if it succeeds.
func (b *batch) tell(ctx context.Context, ask asker, name string, list *[]string) error {
	b.mu.Lock()
	told := slices.Clone(*list)
	b.mu.Unlock()
	if len(told) == 0 {
		return nil
	}
	if _, err := ask(ctx, b.about(name, told)); err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if last := slices.Index(*list, told[len(told)-1]); last >= 0 { // else the other goroutine was faster
		*list = (*list)[last+1:]
	}
	return nil
}

// renew extends the leases, and notes which ones have ended.
func (b *batch) renew(ctx context.Context, ask asker) error {
	sent, receipts := time.Now(), receiptsOf(b.jobs)
	v, err := ask(ctx, b.about("EGEXTEND", receipts))
	r := fieldReader{v: v, err: err}
	timeout := time.Duration(r.count("timeout_ms")) * time.Millisecond
	held := make(map[string]bool)
	for _, receipt := range r.get("receipts").Elems {
		held[receipt.Text()] = true
	}
	if r.err != nil {
		return r.err
	}
	b.timeout.Store(int64(timeout))
	b.mu.Lock()
	defer b.mu.Unlock()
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
