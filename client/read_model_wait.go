package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// Many applications wait in each request, and a read of all buckets sends messages to most nodes, so a wait needs as
// few reads as possible. It begins with a probe, which reads one page from the checkpoint on. If that page has all that
// the model lacks, the call then only polls the checkpoint. Otherwise it notes the end of each log, and waits for
// those. A checkpoint with a filter may never reach them, so the call also searches for a selected event in between.
// The probe is sent even for a model that is up to date, because only a node can detect that a restore has lost applied
// events.
//
// A call can't use a probe that is already running, which may have missed the caller's latest write. So all calls that
// arrive during a probe share the next one, and a call can take as long as two probes.
//
// A restore may split the buckets during a wait. The call then waits for the ends of the new logs, which may be later
// than it needs, because a node can translate only a position, and a list of ends is none.

const (
	longestPoll = 200 * time.Millisecond
	// A probe holds up other calls for so long at most, since its connection may be dead.
	longestShare = time.Second
	// checkAheadEvery is how often a wait looks for trimmed events while the checkpoint stands still.
	checkAheadEvery = time.Second
	// waitTimeout ends a wait without a deadline if the checkpoint stands still.
	waitTimeout = 10 * time.Second
)

var errDatabaseLate = errors.New("its database has not answered in time")

// Wait returns once the tables have each selected event that was acknowledged before this call, whichever process
// applies it. If this ReadModel applies it, Wait returns right after the commit, and otherwise it polls the checkpoint.
// Concurrent calls share their reads of the buckets. Unless ctx has a deadline, Wait returns [ErrBehind] when the read
// model has made no progress for 10 s. It returns [ErrIncompleteHistory] if events that the model lacks are trimmed.
//
// A process that does not run the model learns of the model's failure from SierraDB, if it logs in as the same user,
// and waits for at least half a second.
//
// Wait and the runner each need a connection to the database. So if requests wait inside their own transactions, give
// the read model a small pool of its own.
//
// Inside an SQL transaction, use the isolation level READ COMMITTED. At a higher level, the transaction may keep seeing
// the tables as they were before the wait.
func (m *ReadModel) Wait(ctx context.Context) error { return m.waitFor(ctx, m.measureShared) }

// WaitStream is [ReadModel.Wait] for the events of one stream's partition, and asks only the bucket of that. If the
// stream does not exist, as with a wrong partition key, it waits for all events.
func (m *ReadModel) WaitStream(ctx context.Context, stream StreamID) error {
	return m.waitFor(ctx, func(ctx context.Context) (modelBacklog, error) {
		_, exists, err := m.c.KeyedStreamVersion(ctx, stream.ID, stream.PartitionKey)
		if err != nil && codeOf(err) != "WRONGKEY" {
			return modelBacklog{}, err
		}
		if !exists {
			return m.measureShared(ctx)
		}
		return m.measure(ctx, PartitionKey(stream.source().key))
	})
}

// waitFor waits until the read model has the backlog that measure returns.
func (m *ReadModel) waitFor(ctx context.Context, measure func(context.Context) (modelBacklog, error)) error {
	onProgress := func() {}
	if _, hasDeadline := ctx.Deadline(); !hasDeadline {
		var cancel context.CancelCauseFunc
		ctx, cancel = context.WithCancelCause(ctx)
		defer cancel(nil)
		timeout := time.AfterFunc(waitTimeout, func() { cancel(context.DeadlineExceeded) })
		defer timeout.Stop()
		onProgress = func() { timeout.Reset(waitTimeout) }
	}
	seen := m.latestBatch.Load()
	b, err := measure(ctx)
	if err == nil {
		err = b.await(ctx, seen, onProgress)
	}
	return m.behind(ctx, &b, err)
}

// behind returns the error of a wait.
func (m *ReadModel) behind(ctx context.Context, b *modelBacklog, err error) error {
	if err == nil || ctx.Err() == nil {
		return err
	}
	state := "may lack events: SierraDB or its database has not answered in time"
	if errors.Is(err, errDatabaseLate) {
		state = "may lack events: " + errDatabaseLate.Error() + "; if requests hold all connections of its pool while " +
			"they wait, give the read model a pool of its own"
	} else if b.first != nil {
		advice := cmp.Or(b.reported, "check that an instance runs, and read its log")
		state = "still lacks " + describeEvent(b.first) + ": " + *cmp.Or(m.failure.Load(), &advice)
	}
	return fmt.Errorf("%w the read model %s %s (%w)", ErrBehind, m.name, state, context.Cause(ctx))
}

// await polls the checkpoint. With exact ends, it asks a node only once the wait is long: the events may be deleted.
func (b *modelBacklog) await(ctx context.Context, seen *localBatch, onProgress func()) error {
	before, checked := Start, time.Time{}
	for pause := 2 * time.Millisecond; b.first != nil; pause = min(2*pause, longestPoll) {
		var err error
		if seen, err = b.pause(ctx, seen, pause); err != nil || b.first == nil {
			return err
		}
		err = b.m.fromCheckpoint(ctx, b.selector(), func(at string) error {
			if b.isReachedBy(at) {
				b.first = nil
				return nil
			}
			isLong := pause > longestPoll/2
			if at == before && isLong && b.reported == "" && b.m.failure.Load() == nil {
				b.reported = b.m.reportedFailure(ctx)
			}
			if at != before {
				before = at
				b.reported = ""
				onProgress()
			} else if isLong && time.Since(checked) >= checkAheadEvery {
				checked = time.Now()
				if err := b.checkAhead(ctx, at); err != nil {
					return err
				}
			}
			if b.isExact && !isLong {
				return nil
			}
			return b.search(ctx, at, b.m.selects)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// A localBatch is one that a runner of this ReadModel has committed.
type localBatch struct {
	position string
	hasNext  chan struct{} // closed when a later batch has replaced it
}

// announce tells the waiting calls where a batch has moved the checkpoint.
func (m *ReadModel) announce(position string) {
	close(m.latestBatch.Swap(&localBatch{position, make(chan struct{})}).hasNext)
}

// pause ends early, and empties the backlog, if a batch after seen has reached the ends. It returns the last batch that
// it has looked at. It asks no database, so many calls can wait during a rebuild.
func (b *modelBacklog) pause(ctx context.Context, seen *localBatch, pause time.Duration) (*localBatch, error) {
	timer := time.NewTimer(pause)
	defer timer.Stop()
	for {
		select {
		case <-seen.hasNext:
			seen = b.m.latestBatch.Load()
			if b.isReachedBy(seen.position) {
				b.first = nil
				return seen, nil
			}
		case <-timer.C:
			return seen, nil
		case <-ctx.Done():
			return seen, context.Cause(ctx)
		case <-b.m.c.life.Done():
			return seen, ErrClosed
		}
	}
}

// A sharedProbe measures the backlog for all calls that began before it.
type sharedProbe struct {
	over   <-chan struct{} // closed at its end, or after longestShare
	result atomic.Pointer[modelBacklog]
}

func (m *ReadModel) measureShared(ctx context.Context) (modelBacklog, error) {
	earlier := m.latestProbe.Load() // may have missed an event that was acknowledged before this call
	if earlier != nil {
		earlier.await(ctx)
	}
	if ctx.Err() != nil {
		return modelBacklog{}, ctx.Err()
	}
	sharing, end := context.WithTimeout(ctx, longestShare)
	defer end()
	own := &sharedProbe{over: sharing.Done()}
	if !m.latestProbe.CompareAndSwap(earlier, own) {
		if b := m.latestProbe.Load().await(ctx); b != nil {
			return *b, nil
		}
	}
	b, err := m.measure(ctx, nil)
	if err == nil {
		own.result.Store(&b)
	}
	return b, err
}

// await returns nil if the probe has failed or is late.
func (p *sharedProbe) await(ctx context.Context) *modelBacklog {
	select {
	case <-p.over:
	case <-ctx.Done():
	}
	return p.result.Load()
}
