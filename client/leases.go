package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// This file runs the handlers of a worker, and keeps the leases of its jobs.

const (
	// renewEvery is how often leases are extended, unless that is more than a third of the group's Timeout.
	renewEvery = time.Second
	// waitMax is the time after which the next extension releases a job that has not begun.
	waitMax = time.Second
	// lateRenewalsMax is after how many extensions a job begins although each answer was out of date when it came.
	lateRenewalsMax = 3
)

// errHandlerExit is the failure of a handler that has neither returned nor panicked.
var errHandlerExit = invalidArg("the handler has called runtime.Goexit: return an error instead")

// startJobs starts the oldest jobs whose streams are free, as far as there are free slots.
func (w *working) startJobs() {
	if w.isolates && (w.busyHandlers() > 0 || len(w.done)+len(w.unwanted) > 0) {
		return // a crash would also cost the jobs a try that are finished but not acknowledged
	}
	for len(w.running) < w.Concurrency && w.stop.Err() == nil {
		i := slices.IndexFunc(w.waiting, w.isStreamFree)
		if i < 0 {
			return
		}
		j := w.waiting[i]
		if w.isInDoubt(j) {
			w.renew()
			return
		}
		w.waiting = slices.Delete(w.waiting, i, i+1)
		w.start(j)
	}
}

// isStreamFree reports whether the earlier jobs of its stream let a job begin.
func (w *working) isStreamFree(j *heldJob) bool {
	isOfStream := func(other *heldJob) bool { return other.stream == j.stream }
	return j.stream.running == nil && (w.mayTakeAhead() || !slices.ContainsFunc(w.done, isOfStream))
}

// isInDoubt reports whether the lease of a job may be about to end, as after a pause of the program.
func (w *working) isInDoubt(j *heldJob) bool {
	return time.Since(j.renewed) >= w.timeout*2/3 && j.lateRenewals < lateRenewalsMax
}

func (w *working) start(j *heldJob) {
	j.stream.waiting--
	j.stream.running = j
	w.running[j] = struct{}{}
	// The context outlasts the handler, which may have passed it on.
	leased, interrupt := context.WithCancelCause(w.ctx)
	j.began, j.interrupt = time.Now(), interrupt
	// An extension may wait for a node for much longer than the lease lasts.
	j.expiry = time.AfterFunc(w.leaseLeft(j), func() { interrupt(ErrLeaseLost) })
	w.underWay++
	if w.handlers < len(w.running) {
		w.handlers++
		go w.handleJobs()
	}
	w.started <- startedJob{leased, j}
}

// A startedJob is on its way to a handler.
type startedJob struct {
	leased context.Context
	job    *heldJob
}

// handleJobs calls the handler for one job after the other. A goroutine for each job would spend more time on growing
// its stack than a quick handler takes.
func (w *working) handleJobs() {
	for s := range w.started {
		w.handle(s.leased, s.job)
	}
}

func (w *working) handle(leased context.Context, j *heldJob) {
	why, hasExited := errHandlerExit, true
	defer func() {
		w.results <- func() {
			if hasExited {
				w.handlers--
			}
			w.handled(leased, j, why)
		}
	}()
	why = w.call(leased, j.Job)
	hasExited = false
}

func (w *working) leaseLeft(j *heldJob) time.Duration { return w.timeout - time.Since(j.renewed) }

// call runs the handler in its span, and turns a panic into an error.
func (w *working) call(ctx context.Context, j Job) (err error) {
	origin := &cause{
		lineage: lineageOf(j.ID, j.Metadata), group: cmp.Or(w.IDsOf, w.Group), key: j.PartitionKey.String(), run: j.Run,
	}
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

// handled takes the result of a handler. A job that is not done keeps its slot until the group knows that.
func (w *working) handled(leased context.Context, j *heldJob, why error) {
	j.expiry.Stop()
	j.interrupt = nil
	w.noteJobTime(time.Since(j.began))
	if why == nil {
		w.done = append(w.done, j)
		w.vacate(j)
		return
	}
	if leased.Err() != nil && !errors.Is(why, ErrLeaseLost) && laterOf(why) == nil {
		why = fmt.Errorf("%w: %w", ErrLeaseLost, why) // "context canceled" would explain nothing
	}
	w.spawn(func() func() {
		if w.pauseIfAsked(why) { // before the release, or another worker would take the job
			return func() {
				w.giveUp(anyJob)
				w.unwanted = append(w.unwanted, j)
				w.vacate(j)
			}
		}
		err := w.giveBack(&j.Job, why)
		return func() {
			// The later events of the lease have gone back with this one. A redelivery may be waiting already.
			letGoOf(w.takeWaiting(func(other *heldJob) bool { return other.stream == j.stream && other.reply == j.reply }))
			w.vacate(j)
			j.reply.letGo()
			w.noteError(err)
		}
	})
}

// keepAlive gives up the jobs whose handlers are overdue, and extends the other leases.
func (w *working) keepAlive() {
	for j := range w.running {
		if j.interrupt != nil && !j.isOverdue && time.Since(j.began) >= cmp.Or(w.MaxLease, 10*time.Minute) {
			w.c.log().Warn("the handler takes longer than MaxLease: its event will go to another worker", "group", w.Group)
			j.isOverdue = true
			w.giveUp(anyJob)
		}
	}
	w.mayRepeat = true
	w.renew()
	w.scheduleRenewal()
}

func (w *working) scheduleRenewal() {
	if w.heldCount() > 0 {
		w.renewal.Reset(min(renewEvery, cmp.Or(w.timeout/3, renewEvery)))
	}
}

// renew extends the leases, unless that is under way.
func (w *working) renew() {
	if w.cancelRenewal != nil {
		return
	}
	jobs := slices.Concat(w.done, w.unwanted, w.waiting)
	for j := range w.running {
		if !j.isOverdue {
			jobs = append(jobs, j)
		}
	}
	if len(jobs) == 0 {
		return
	}
	ask := w.aside
	if len(jobs) == len(w.waiting) { // no acknowledgement is in the way, so a quick worker needs only one connection
		ask = w.ask
	}
	ctx, cancel := context.WithCancel(w.ctx)
	w.cancelRenewal = cancel
	sent, cmd := time.Now(), w.about("EGEXTEND", jobs)
	w.spawn(func() func() {
		v, err := ask(ctx, cmd)
		r := fieldReader{v: v, err: err}
		timeout := time.Duration(r.count("timeout_ms")) * time.Millisecond
		tries := r.countIfAny("tries")
		kept := make(map[string]bool)
		for _, receipt := range r.get("receipts").Elems {
			kept[receipt.Text()] = true
		}
		return func() {
			if r.err == nil {
				w.timeout, w.tries = timeout, tries
				w.renewed(jobs, kept, sent)
			} else if ctx.Err() == nil && slices.ContainsFunc(w.waiting, w.isInDoubt) {
				w.noteError(r.err)
			}
			cancel()
			w.cancelRenewal = nil
		}
	})
}

// renewed notes which leases last, and releases the jobs that have waited for too long.
func (w *working) renewed(jobs []*heldJob, kept map[string]bool, sent time.Time) {
	for _, j := range jobs {
		if !kept[j.Receipt] {
			j.lose()
			continue
		}
		j.renewed = sent
		if w.isInDoubt(j) {
			j.lateRenewals++
		}
		if j.interrupt != nil {
			j.expiry.Reset(w.leaseLeft(j))
		}
	}
	letGoOf(w.takeWaiting(func(j *heldJob) bool { return j.isLost }))
	w.startJobs() // first, or no job would ever begin if an extension takes longer than waitMax
	if len(w.running) > 0 {
		w.giveUp(func(j *heldJob) bool { return time.Since(j.reply.arrived) >= waitMax })
	}
	w.scheduleRenewal()
}
