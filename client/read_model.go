package client

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"sierradb/core/event"
)

// The errors of read models. They have codes as those of a node do, but come from the client.
var (
	// ErrStuck is returned by [ReadModel.CatchUp] when a handler keeps failing. It also wraps the handler's error.
	ErrStuck error = &Error{Code: "STUCK"}
	// ErrBehind is returned by [ReadModel.Wait] when its context ends first. It also wraps the context's error.
	ErrBehind error = &Error{Code: "BEHIND"}
	// ErrInconsistent is returned once a handler has ended its transaction. The read model needs a rebuild.
	ErrInconsistent error = &Error{Code: "INCONSISTENT"}
)

// probeName is the name of the connections that look for missing events. A node does not take a connection with such a
// name for a reader that falls behind.
const probeName = "read-models:probe"

// A ReadModel is tables that a [Projection] derives from events. Any number of processes may run it, and each event
// takes effect once. It is safe for concurrent use.
type ReadModel struct {
	c          *Client
	what       Selection
	checkpoint *checkpointRow
	selects    func(*Event) bool
	apply      func(ctx context.Context, tx any, events []Event) (last *Event, err error)
	failure    atomic.Pointer[string] // of the last try in this process
}

// NewReadModel defines a read model in an SQL database, which also gets its checkpoint. A new name begins at the first
// event. NewReadModel asks no server.
func NewReadModel[Tx any](c *Client, name string, in Database[Tx], p Projection[Tx]) (*ReadModel, error) {
	idle := orDefault(p.IdleTimeout, 10*time.Second)
	switch {
	case !readModelName.MatchString(name):
		return nil, fmt.Errorf("%w a read model's name has 1 to 64 letters, digits, _, . and -, got %q", ErrInvalidArg, name)
	case in.db.begin == nil:
		return nil, fmt.Errorf("%w a read model needs a database from SQL or Pgx", ErrInvalidArg)
	case (p.Apply == nil) == (p.ApplyBatch == nil):
		return nil, fmt.Errorf("%w a read model takes either Apply or ApplyBatch", ErrInvalidArg)
	case idle < time.Millisecond || idle > 24*time.Hour:
		return nil, fmt.Errorf("%w IdleTimeout must be between a millisecond and a day, got %v", ErrInvalidArg, idle)
	}
	what := All().Query(p.filter())
	if err := what.check(c); err != nil {
		return nil, err
	}
	row := &checkpointRow{db: in.db, name: name, idleTimeout: idle}
	return &ReadModel{c: c, what: what, checkpoint: row, selects: p.selects, apply: p.apply}, nil
}

// Run applies events until ctx ends, which rolls the current batch back, or the client is closed. It outlasts outages,
// and retries an event for which a handler fails. Otherwise it returns only what no retry can cure, such as
// [ErrWrongPosition].
func (m *ReadModel) Run(ctx context.Context) error {
	r := modelRunner{ReadModel: m}
	return r.run(ctx)
}

// CatchUp applies the events that are there, and returns. It gives up after three tries.
func (m *ReadModel) CatchUp(ctx context.Context) error {
	ends, err := m.readEnds(ctx)
	if err != nil {
		return err
	}
	r := modelRunner{ReadModel: m, ends: ends}
	return r.run(ctx)
}

// Wait returns once the tables have each selected event that was acknowledged before this call, whichever process
// applies it. Give ctx a deadline.
func (m *ReadModel) Wait(ctx context.Context) error {
	missing, err := m.awaitEnds(ctx)
	if err == nil || ctx.Err() == nil {
		return err
	}
	state := "may lack events: SierraDB or its database has not answered in time"
	if missing != nil {
		advice := "check that an instance runs, and read its log"
		state = "still lacks " + describeEvent(missing) + ": " + *cmp.Or(m.failure.Load(), &advice)
	}
	return fmt.Errorf("%w the read model %s %s (%w)", ErrBehind, m.checkpoint.name, state, context.Cause(ctx))
}

// awaitEnds also returns the event that was missing at its last look.
func (m *ReadModel) awaitEnds(ctx context.Context) (last *Event, err error) {
	ends, err := m.readEnds(ctx)
	for pause := 2 * time.Millisecond; err == nil; pause = min(2*pause, 200*time.Millisecond) {
		var missing *Event
		missing, err = m.firstMissing(ctx, ends, m.selects)
		if missing == nil {
			break
		}
		last = missing
		err = m.c.wait(ctx, pause)
	}
	return last, err
}

// Lag returns how long ago the Time of the first missing event is, or 0. It works while no instance runs.
func (m *ReadModel) Lag(ctx context.Context) (time.Duration, error) {
	ends, err := m.readEnds(ctx)
	if err != nil {
		return 0, err
	}
	missing, err := m.firstMissing(ctx, ends, func(e *Event) bool { return !e.IsErased() && m.selects(e) })
	if missing == nil {
		return 0, err
	}
	return max(time.Since(missing.Time), time.Millisecond), nil
}

// readEnds returns the present end of each bucket.
func (m *ReadModel) readEnds(ctx context.Context) ([]event.Place, error) {
	v, err := m.probe(ctx, m.what.edge(0, Latest))
	if err != nil {
		return nil, err
	}
	end, err := positionIn(v)
	if err != nil {
		return nil, err
	}
	return event.PlacesOf(end)
}

// firstMissing returns the first event between the checkpoint and the ends, or nil. It leaves out each bucket that it
// has read to its end, so that later appends can't prolong the search.
func (m *ReadModel) firstMissing(ctx context.Context, ends []event.Place, counts func(*Event) bool) (*Event, error) {
	at, err := m.checkpoint.load(ctx)
	if err != nil {
		return nil, err
	}
	what := m.what
	from := puller{c: m.c, ask: m.probe, what: &what, positions: true, count: 1}
	for {
		r := from.request(ctx, cmp.Or(at, "0"))
		if r.err == nil && r.packed.Kind != 0 {
			r.page.Events, r.err = unpack(r.packed)
		}
		if r.err != nil {
			return nil, r.err
		}
		for _, e := range r.page.Events {
			toEnd, err := compareToEnds(e.Position, ends)
			if err != nil {
				return nil, err
			}
			if counts(&e) && toEnd(e.Partition) <= 0 {
				return &e, nil
			}
		}
		toEnd, err := compareToEnds(r.page.Position, ends)
		if err != nil || !r.page.More {
			return nil, err
		}
		if from.partitions == 0 {
			node, err := m.c.Hello(ctx)
			if err != nil {
				return nil, err
			}
			from.partitions = node.Partitions
			for p := range node.Partitions {
				what.partitions = append(what.partitions, PartitionID(p))
			}
		}
		isRead := func(p Partition) bool { return toEnd(p.id(from.partitions)) >= 0 }
		what.partitions = slices.DeleteFunc(what.partitions, isRead)
		if len(what.partitions) == 0 {
			return nil, nil
		}
		at = r.page.Position
		from.count = 100
	}
}

// compareToEnds returns a function that compares a position with the end, in the bucket of a partition.
func compareToEnds(position string, ends []event.Place) (func(PartitionID) int, error) {
	places, err := event.PlacesOf(position)
	if err == nil && len(places) != len(ends) {
		err = fmt.Errorf("%w the positions are of two stores", ErrWrongPosition)
	}
	return func(p PartitionID) int {
		bucket := int(p) % len(ends)
		return places[bucket].Compare(ends[bucket])
	}, err
}

func (m *ReadModel) probe(ctx context.Context, cmd *command) (Value, error) {
	v, _, err := m.c.probes.run(ctx, retryRead, cmd)
	return v, err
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
