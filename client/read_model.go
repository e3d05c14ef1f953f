package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// The errors of read models. They have codes as those of a node do, but come from the client.
var (
	// ErrStuck is returned by [ReadModel.CatchUp] when a handler keeps failing. It also wraps the handler's error.
	ErrStuck error = &Error{Code: "STUCK"}
	// ErrBehind is returned by [ReadModel.Wait] when its time ends first. It also wraps the context's error.
	ErrBehind error = &Error{Code: "BEHIND"}
	// ErrInconsistent is returned once a handler has ended its transaction. The read model needs a rebuild.
	ErrInconsistent error = &Error{Code: "INCONSISTENT"}
	// ErrNoCheckpoint is returned by [ReadModel.CatchUp] if the table of checkpoints is missing, or was dropped meanwhile.
	ErrNoCheckpoint error = &Error{Code: "NOCHECKPOINT"}
)

// A ReadModel is tables that a [Projection] derives from events. Any number of processes may run it, and each event
// takes effect once. It is safe for concurrent use.
type ReadModel struct {
	c       *Client
	name    string
	names   []string  // that the query selects, sorted and without the notice
	filter  Query     // the query with the notices
	what    Selection // that filter, or only its prefixes if the model is exhaustive
	selects func(*Event) bool
	apply   func(ctx context.Context, c *Client, tx any, events []Event) (last *Event, err error)
	handler string // the identity of its code

	isExhaustive bool
	allowDeleted bool
	gained       sync.Map // by checkpointForm, the result of findGained
	searched     sync.Map // by a list of names, a position before which they have no event

	row         atomic.Pointer[checkpointRow] // as the last run has resolved it
	failure     atomic.Pointer[string]        // of the last try in this process
	latestProbe atomic.Pointer[sharedProbe]
	latestBatch atomic.Pointer[localBatch]
}

// NewReadModel defines a read model in an SQL database, which also gets its checkpoint. A migration must have run
// [CheckpointTableSQL] there. A new name begins at the first event. NewReadModel asks no server.
func NewReadModel[Tx any](c *Client, name string, in Database[Tx], p Projection[Tx]) (*ReadModel, error) {
	idle := orDefault(p.IdleTimeout, 10*time.Second)
	switch {
	case !readModelName.MatchString(name):
		return nil, fmt.Errorf("%w a read model's name has 1 to 64 letters, digits, _, . and -, got %q", ErrInvalidArg, name)
	case in.db.begin == nil:
		return nil, fmt.Errorf("%w a read model needs a database from SQL or Pgx", ErrInvalidArg)
	case (p.Apply == nil) == (p.ApplyBatch == nil):
		return nil, fmt.Errorf("%w a read model takes either Apply or ApplyBatch", ErrInvalidArg)
	case p.cases == nil && (p.OnForgotten == nil) != p.IgnoreForgotten:
		return nil, invalidArg("a read model must say what becomes of a forgotten stream: set either OnForgotten, which " +
			"deletes its rows, or IgnoreForgotten")
	case p.isExhaustive() && len(p.Query.Items) > 0:
		return nil, invalidArg("a projection reads all events of its prefixes: to give its Query items, add IgnoreOthers")
	case idle < time.Millisecond || idle > 24*time.Hour:
		return nil, fmt.Errorf("%w IdleTimeout must be between a millisecond and a day, got %v", ErrInvalidArg, idle)
	}
	what := All().Query(p.filter())
	if p.isExhaustive() {
		what = All().Query(Query{Prefixes: p.Query.Prefixes})
	}
	if err := what.check(c); err != nil {
		return nil, err
	}
	m := &ReadModel{
		c: c, name: name, filter: p.filter(), what: what, selects: p.selects, apply: p.apply, handler: p.handler(),
		names:        sortedSet(without(Query{Items: p.items()}.names(), []string{ForgottenName})),
		isExhaustive: p.isExhaustive(), allowDeleted: p.AllowDeleted,
	}
	m.latestBatch.Store(&localBatch{hasNext: make(chan struct{})})
	db := &watchedDatabase{driver: in.db, log: c.log, name: name}
	m.row.Store(&checkpointRow{db: db, name: name, idleTimeout: idle, table: checkpointsTable})
	return m, nil
}

// Run applies events until ctx ends, which rolls the current batch back, or the client is closed. It outlasts outages,
// and retries an event for which a handler fails. Otherwise it returns only what no retry can cure, such as
// [ErrWrongPosition] and [ErrIncompleteHistory].
func (m *ReadModel) Run(ctx context.Context) error {
	r := modelRunner{ReadModel: m}
	return r.run(ctx)
}

// CatchUp applies the events that are there, and returns. It gives up after three tries.
func (m *ReadModel) CatchUp(ctx context.Context) error {
	r := modelRunner{ReadModel: m, goal: &modelBacklog{m: m}}
	if err := r.goal.readEnds(ctx); err != nil {
		return err
	}
	return r.run(ctx)
}

// Lag returns how long ago the Time of the first missing event is, or 0. It works while no instance runs.
//
// It goes by the events' timestamps, so imported events with old ones give a very high result, and erased events don't
// count.
func (m *ReadModel) Lag(ctx context.Context) (time.Duration, error) {
	b := modelBacklog{m: m}
	if err := b.readEnds(ctx); err != nil {
		return 0, err
	}
	err := m.fromCheckpoint(ctx, b.selector(), func(at string) error {
		err := b.search(ctx, at, func(e *Event) bool { return !e.IsErased() && m.selects(e) })
		if err != nil || b.first == nil {
			return err
		}
		return b.checkAhead(ctx, at)
	})
	if err != nil || b.first == nil {
		return 0, err
	}
	return max(time.Since(b.first.Time), time.Millisecond), nil
}

// allowInModel is the remedy for trimmed events that a read model lacks.
const allowInModel = "give the projection AllowDeleted"

// fromCheckpoint calls read with the position of the checkpoint. Trimmed events count only if the checkpoint is still
// there afterwards, because an instance may have applied them before the trim.
func (m *ReadModel) fromCheckpoint(ctx context.Context, selector string, read func(at string) error) error {
	var failure error
	for before := ""; ; {
		at, err := m.position(ctx, selector)
		if err != nil {
			return err
		}
		if failure != nil && at == before {
			return failure
		}
		before = at
		failure = read(at)
		if !errors.Is(failure, ErrIncompleteHistory) {
			return failure
		}
	}
}

// position checks the checkpoint and returns its position, or [Start] if its row or its table is missing.
func (m *ReadModel) position(ctx context.Context, selector string) (string, error) {
	began := time.Now()
	stored, err := m.row.Load().read(ctx)
	if err != nil && ctx.Err() != nil && time.Since(began) >= longestPoll {
		err = fmt.Errorf("%w: %w", errDatabaseLate, err)
	}
	if err != nil {
		return "", err
	}
	at, err := m.check(ctx, selector, stored.position)
	return at.position, err
}

// named returns a view of the client whose new connections have another name.
func (c *Client) named(name string) *Client {
	view := *c
	view.name = name
	return &view
}

func describeEvent(e *Event) string {
	return fmt.Sprintf("the event %s (%s, version %d of %s)", e.ID, e.Name, e.Version, e.Stream)
}
