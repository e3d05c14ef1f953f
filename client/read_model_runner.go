package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"sierradb/core/event"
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
	ends     []event.Place // nil: the runner does not end when it has caught up
	at       string        // the checkpoint, as this instance has last seen it
	failures int           // since the last progress
}

func (r *modelRunner) run(ctx context.Context) error {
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
	ask, disconnect := r.c.named(r.checkpoint.name).consumer()
	defer disconnect()
	err := r.follow(ctx, ask)
	if errors.Is(err, errOvertaken) {
		disconnect() // the node would report an idle connection as a stuck reader
		err = r.standBy(ctx)
	}
	if err == nil || errors.Is(err, errCaughtUp) {
		return err
	}
	return r.backOff(ctx, err)
}

func (r *modelRunner) follow(ctx context.Context, ask asker) (err error) {
	if r.at, err = r.checkpoint.load(ctx); err != nil {
		return err
	}
	from := puller{c: r.c, ask: ask, what: &r.what, positions: true}
	if r.ends == nil {
		from.block = min(runnerBlock, r.c.o.quiet()/2)
	}
	var events []Event // between pages, those of a transaction that may go on
	for {
		for page, err := range from.pages(ctx, cmp.Or(r.at, "0")) {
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
			if err := r.commit(ctx, events[:cut], to); err != nil {
				return err
			}
			events = slices.Delete(events, 0, cut)
			if page.More && r.hasPassedAnEnd() {
				if err := r.checkEnds(ctx); err != nil {
					return err
				}
			}
		}
		if r.ends != nil {
			return errCaughtUp
		}
	}
}

// commit applies whole transactions. It halves a batch that fails, down to one transaction.
func (r *modelRunner) commit(ctx context.Context, events []Event, to string) error {
	last, err := r.try(ctx, events, to)
	if err == nil || errors.Is(err, errOvertaken) {
		r.at = to
		r.failures = 0
		r.failure.Store(nil)
		return err
	}
	if err := r.confirm(ctx); err != nil { // after a conflict, or a commit whose reply was lost
		return err
	}
	if last == nil {
		return err
	}
	cut := cmp.Or(startOfTransaction(events, len(events)/2), startOfTransaction(events, len(events)-1))
	if cut == 0 {
		return fmt.Errorf("%w the read model %s can't apply the transaction of %s: %w",
			ErrStuck, r.checkpoint.name, describeEvent(last), err)
	}
	if err := r.commit(ctx, events[:cut], events[cut-1].Position); err != nil {
		return err
	}
	return r.commit(ctx, events[cut:], to)
}

// try applies events in one transaction. last is nil unless a handler was called.
func (r *modelRunner) try(ctx context.Context, events []Event, to string) (last *Event, err error) {
	if to == r.at {
		return nil, r.confirm(ctx) // the database may have lost commits, in a failover or a restore
	}
	won, err := r.checkpoint.swap(ctx, r.at, to, func(tx any) (err error) {
		last, err = r.apply(ctx, tx, events)
		return err
	})
	if err == nil && !won {
		err = errOvertaken
	}
	return last, err
}

// confirm returns an error unless the checkpoint is where this instance has last seen it.
func (r *modelRunner) confirm(ctx context.Context) error {
	at, err := r.checkpoint.load(ctx)
	if err == nil && at != r.at {
		return errOvertaken
	}
	return err
}

// standBy waits while another instance moves the checkpoint.
func (r *modelRunner) standBy(ctx context.Context) error {
	for looks := 0; ; looks++ {
		if err := r.checkEnds(ctx); err != nil {
			return err
		}
		at, err := r.checkpoint.load(ctx)
		if at != r.at {
			r.at = at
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

// hasPassedAnEnd reports whether the runner is applying events that came after the call of CatchUp.
func (r *modelRunner) hasPassedAnEnd() bool {
	places, _ := event.PlacesOf(r.at) // checkEnds reports a wrong position
	return !slices.EqualFunc(places, r.ends, func(at, end event.Place) bool { return at.Compare(end) <= 0 })
}

// checkEnds returns errCaughtUp if the runner has ends, and the model has all events before them.
func (r *modelRunner) checkEnds(ctx context.Context) error {
	if r.ends == nil {
		return nil
	}
	missing, err := r.firstMissing(ctx, r.ends, r.selects)
	if missing != nil {
		return nil
	}
	return cmp.Or(err, errCaughtUp)
}

// backOff logs a failure and pauses, or returns the error that ends the runner.
func (r *modelRunner) backOff(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if r.c.life.Err() != nil {
		return ErrClosed
	}
	text, _, _ := strings.Cut(err.Error(), "\n") // without the stack of a panic
	before := r.failure.Swap(&text)
	isNews := before == nil || *before != text || r.failures%30 == 0
	r.failures++
	if slices.Contains(finalCodes, codeOf(err)) || r.ends != nil && r.failures == triesUntilEnd {
		return err
	}
	if isNews {
		r.c.log().Warn("a read model will try again", "name", r.checkpoint.name, "error", err)
	}
	return r.c.wait(ctx, min(50*time.Millisecond<<min(r.failures, 6), 2*time.Second))
}

func startOfTransaction(events []Event, i int) int {
	for i > 0 && events[i-1].TransactionID == events[i].TransactionID {
		i--
	}
	return i
}
