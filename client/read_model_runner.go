package client

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"
	"unicode"
)

const (
	// A standby takes over once the checkpoint has stood still for so many looks.
	standbyLooks    = 3
	standbyInterval = 500 * time.Millisecond
	// runnerBlock is less than a standby waits, since a read that skips events moves the checkpoint only after it.
	runnerBlock   = time.Second
	triesUntilEnd = 3
)

// finalCodes are those of the errors that end a read model, because no retry can cure them.
var finalCodes = []string{"WRONGPOS", "INCONSISTENT", "INVALIDARG", "SYNTAX", "NOPERM", "NOAUTH", "WRONGPASS"}

var (
	errOvertaken = errors.New("another instance has moved the checkpoint")
	errCaughtUp  = errors.New("the read model has caught up")
)

// A modelRunner is one instance of a read model. docs/decisions/0277 explains the algorithm.
type modelRunner struct {
	*ReadModel
	checkpoint *runCheckpoint // nil until the first load
	goal       *modelBacklog  // nil: the runner does not end when it has caught up
	at         checked        // the checkpoint, as this instance has last seen it
	reporter   modelReporter  // of the current turn
	failures   int            // since the last progress
}

func (r *modelRunner) run(ctx context.Context) error {
	if other, isKnown := r.c.modelHandlers.LoadOrStore(r.name, r.handler); isKnown && other != r.handler {
		mistake := "two handlers run as the read model " + r.name + "; in one database, each would get only a part of " +
			"the events, so give each its own name. For two databases, define the models with WithStrict(false)"
		if err := r.c.suspect(mistake); err != nil {
			return err
		}
	}
	for {
		err := r.takeTurn(ctx)
		if errors.Is(err, errCaughtUp) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// takeTurn applies events for as long as it can, and then waits until another try makes sense.
func (r *modelRunner) takeTurn(ctx context.Context) error {
	ask, disconnect := r.c.named(r.name).consumer()
	defer disconnect()
	r.reporter = modelReporter{ask: ask}
	err := r.follow(ctx, ask)
	if errors.Is(err, errOvertaken) {
		disconnect() // the node would report an idle connection as a stuck reader
		err = r.standBy(ctx)
	}
	if lacksTrimmedEvents(err) { // another instance may have got them before the trim
		r.checkpoint.awaitLock(ctx, r.at.stored)
		err = cmp.Or(r.confirm(ctx), err)
		if errors.Is(err, errOvertaken) {
			return nil
		}
	}
	if err == nil || errors.Is(err, errCaughtUp) {
		return err
	}
	r.reporter.failure(ctx, err)
	return r.backOff(ctx, err)
}

// lacksTrimmedEvents is false for the same error of a handler.
func lacksTrimmedEvents(err error) bool {
	return errors.Is(err, ErrIncompleteHistory) && !errors.Is(err, ErrStuck)
}

func (r *modelRunner) follow(ctx context.Context, ask asker) (err error) {
	if r.checkpoint == nil {
		if r.checkpoint, err = r.row.Load().open(ctx); err != nil {
			return err
		}
		r.row.Store(&r.checkpoint.checkpointRow)
	}
	stored, err := r.checkpoint.load(ctx)
	if err != nil {
		return err
	}
	if r.at, err = r.check(ctx, "*", stored); err != nil {
		return err
	}
	from := puller{c: r.c, ask: ask, what: &r.what, positions: true, mustBeComplete: !r.allowDeleted}
	if r.goal == nil {
		from.block = min(runnerBlock, r.c.o.quiet()/2)
	}
	var events []Event // between pages, those of a transaction that may go on
	for {
		for page, err := range from.pages(ctx, cmp.Or(r.at.position, "0")) {
			if err != nil {
				return err
			}
			events = append(events, page.Events...)
			cut, to := len(events), page.Position
			if page.More && cut > 0 {
				cut = startOfTransaction(events, cut-1)
				if cut == 0 {
					continue
				}
				to = events[cut-1].Position
			}
			err = r.commit(ctx, events[:cut], to)
			if err == nil || errors.Is(err, errOvertaken) {
				r.reporter.progress(ctx)
				r.checkpoint.writes.report(r.c.log(), r.name)
			}
			if err != nil {
				return err
			}
			events = slices.Delete(events, 0, cut)
			if page.More && r.goal != nil && r.goal.mayEndBefore(r.at.position) {
				if err := r.checkGoal(ctx, r.at.stored); err != nil {
					return err
				}
			}
		}
		if r.goal != nil {
			return errCaughtUp
		}
	}
}

// commit applies whole transactions. It halves a batch that fails, down to one transaction.
func (r *modelRunner) commit(ctx context.Context, events []Event, position string) error {
	to := r.after(r.at, events, position)
	last, err := r.try(ctx, events, to.stored)
	if err == nil && to.stored != r.at.stored {
		r.announce(to.position)
	}
	if err == nil || errors.Is(err, errOvertaken) {
		r.at = to
		r.failures = 0
		r.failure.Store(nil)
		return err
	}
	if errors.Is(err, ErrInconsistent) {
		return err
	}
	if last != nil {
		r.checkpoint.writes.hasRetried = true
	}
	if err := r.confirm(ctx); err != nil { // after a conflict, or a commit whose reply was lost
		return err
	}
	if last == nil {
		return err
	}
	cut := cmp.Or(startOfTransaction(events, len(events)/2), startOfTransaction(events, len(events)-1))
	if cut == 0 && err == errTransactionLost {
		return err
	}
	if cut == 0 {
		r.reporter.stuck(ctx, last, err)
		return r.errStuck(events, last, err)
	}
	if err := r.commit(ctx, events[:cut], events[cut-1].Position); err != nil {
		return err
	}
	return r.commit(ctx, events[cut:], position)
}

// try applies events in one transaction. last is nil unless a handler was called.
func (r *modelRunner) try(ctx context.Context, events []Event, to string) (last *Event, err error) {
	if to == r.at.stored {
		return nil, r.confirm(ctx) // the database may have lost commits, in a failover or a restore
	}
	writes, watched := &r.checkpoint.writes, 0
	for i := 0; writes.isActive() && i < len(events); i++ {
		if r.selects(&events[i]) {
			watched++
		}
	}
	won, err := r.checkpoint.swap(ctx, r.at.stored, to, func(ctx context.Context, tx sqlTransaction) error {
		batch := context.WithValue(ctx, runningBatchKey{}, runningBatch{tx.send, r.checkpoint.idleTimeout})
		return writes.watch(ctx, tx, watched, func() (err error) {
			last, err = r.apply(batch, r.c, tx.handle, events)
			return err
		})
	})
	if err == nil && !won {
		err = errOvertaken
	}
	if err == nil {
		r.logBeginning(to)
	}
	return last, err
}

// logBeginning reports a first batch that is wrong for tables with older rows.
func (r *modelRunner) logBeginning(to string) {
	hasFilter := func(stored string) bool {
		_, position, _ := splitCheckpoint(stored)
		return digestOf(position) != ""
	}
	if r.at.stored == Start {
		r.c.log().Warn("a read model has no checkpoint, and starts from the first event", "name", r.name)
	} else if !hasFilter(r.at.stored) && hasFilter(to) {
		r.c.log().Warn("a read model continues with a new filter, and keeps the rows of earlier events", "name", r.name)
	}
}

// confirm returns an error unless the checkpoint is where this instance has last seen it.
func (r *modelRunner) confirm(ctx context.Context) error {
	at, err := r.checkpoint.load(ctx)
	if err == nil && at != r.at.stored {
		return errOvertaken
	}
	return err
}

// standBy waits while another instance moves the checkpoint.
func (r *modelRunner) standBy(ctx context.Context) error {
	for seen, looks := r.at.stored, 0; ; looks++ {
		at, err := r.checkpoint.load(ctx)
		if err == nil && r.goal != nil {
			err = r.checkGoal(ctx, at)
		}
		if at != seen {
			seen = at
			looks = 0
		}
		if err != nil || looks > standbyLooks {
			return err
		}
		if looks == standbyLooks {
			r.checkpoint.awaitLock(ctx, at) // the other instance may only be slow
		} else if err := r.c.wait(ctx, standbyInterval); err != nil {
			return err
		}
	}
}

// checkGoal returns errCaughtUp if no event of the goal lies behind a checkpoint.
func (r *modelRunner) checkGoal(ctx context.Context, stored string) error {
	at, err := r.check(ctx, "*", stored)
	if err != nil {
		return err
	}
	if err := r.goal.search(ctx, at.position, r.selects); err != nil || r.goal.first != nil {
		return err
	}
	return errCaughtUp
}

// backOff logs a failure and pauses, or returns the error that ends the runner.
func (r *modelRunner) backOff(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if r.c.life.Err() != nil {
		return ErrClosed
	}
	text := err.Error()
	before := r.failure.Swap(new(text))
	isNews := before == nil || withoutDigits(*before) != withoutDigits(text)
	isReminder := r.failures%30 == 0
	r.failures++
	if r.failures == triesUntilEnd && r.checkpoint != nil { // a model that stays stuck completes no batch
		r.checkpoint.writes.report(r.c.log(), r.name)
	}
	if slices.Contains(finalCodes, codeOf(err)) || lacksTrimmedEvents(err) ||
		r.goal != nil && r.failures == triesUntilEnd {
		return err
	}
	details := []any{"name", r.name, "error", text}
	if errors.Is(err, ErrStuck) {
		details = append([]any{"name", r.name}, r.c.stuckDetails(err)...)
	}
	if panicked, ok := errors.AsType[*panicError](err); ok && isNews {
		details = append(details, "stack", panicked.stack)
	}
	if isNews || isReminder {
		r.c.log().Warn("a read model will try again", details...)
	}
	return r.c.wait(ctx, min(50*time.Millisecond<<min(r.failures, 6), 2*time.Second))
}

// withoutDigits removes what differs between the errors of one outage, such as ports and times.
func withoutDigits(text string) string {
	return strings.Join(strings.FieldsFunc(text, unicode.IsDigit), "")
}

func startOfTransaction(events []Event, i int) int {
	for i > 0 && events[i-1].TransactionID == events[i].TransactionID {
		i--
	}
	return i
}
