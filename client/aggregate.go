package client

import (
	"context"
	"errors"
	"fmt"
	"math"
	"reflect"
	"time"
)

// An Aggregate says how the events of a stream become a state, for [Load] and [DecideAggregate]. It keeps nothing
// between calls, so one serves all streams and goroutines.
type Aggregate[S any] struct {
	// Initial returns a new state without events. Nil: the zero value. The calls refuse a function whose results share
	// a map or a slice, or are the same pointer.
	Initial func() S
	// Evolve returns the state after one more event, and may change the state that it gets. It gets no erased event.
	// For event types, it is the method Evolve of an [Evolver].
	Evolve func(state S, e Event) (S, error)
	// Snapshots, unless it is zero, spares a load the events before the last snapshot.
	Snapshots Snapshots
	// TrustSnapshots lets loads use a snapshot that the client of another language has marked as inexact, because a part
	// of the state came back changed. If that part affects a result, loads are wrong. This client marks no snapshot.
	// If events are deleted, a load also uses a snapshot that lacks a field of the state, which then is zero.
	//
	// If the option was a mistake, remove it and change the revision, because later snapshots were computed from a wrong
	// state.
	TrustSnapshots bool
	// AllowDeleted passes over trimmed and erased events, in place of returning [ErrIncompleteHistory].
	AllowDeleted bool

	// At most one of these is set. With neither, the aggregate is at the stream's last version.
	at     *uint64
	atTime *time.Time
}

// At returns the aggregate at one version, such as that of an ETag. [Load] returns the state at that version, or
// [ErrNotFound] if the stream has not reached it. [DecideAggregate] returns a [*VersionError] unless the stream is at
// it, or an earlier transaction of its [Once] stands.
func (a Aggregate[S]) At(version uint64) Aggregate[S] {
	a.at, a.atTime = &version, nil
	return a
}

// AtTime returns the aggregate as of a time. [Load] then returns the state after the events whose CommitTime is not
// later, and before the first event a state that is not Found. An event's own Time never counts, and an import gives
// its events new commit times. For the last moments, an append that is under way can still change the result.
//
// If the last of these events may be trimmed, the error is [ErrIncompleteHistory], even with AllowDeleted. If an event
// around that time has no commit time, it is [ErrUnavailable]. [DecideAggregate] refuses the aggregate.
func (a Aggregate[S]) AtTime(t time.Time) Aggregate[S] {
	a.at, a.atTime = nil, &t
	return a
}

// Loaded is the state of a stream.
type Loaded[S any] struct {
	State   S
	Version uint64 // of the stream's last event, even if that is deleted, or that of At or AtTime
	Found   bool   // false if the stream never had an event, or had none at the time of AtTime
}

// Expected returns what an append expects if the stream must not have changed since the load.
func (l Loaded[S]) Expected() Expected {
	if !l.Found {
		return Empty
	}
	return Exactly(l.Version)
}

// Load returns the state of a stream, which it reads from its last snapshot on. It writes nothing. If events that it
// needs are trimmed or erased, the error is [ErrIncompleteHistory].
func Load[S any](ctx context.Context, c *Client, stream StreamID, a Aggregate[S]) (_ Loaded[S], err error) {
	ctx, span := c.startCall(ctx, "load", stream.ID)
	defer span.end(&err)
	if a.atTime != nil {
		if err := a.check(); err != nil {
			return Loaded[S]{}, err
		}
		count, err := c.countAt(ctx, stream, *a.atTime)
		if err != nil {
			return Loaded[S]{}, err
		}
		if count == 0 {
			return Loaded[S]{State: a.initial()}, nil
		}
		a = a.At(count - 1)
	}
	state, next, err := a.load(ctx, c, stream, false)
	if err != nil {
		return Loaded[S]{}, err
	}
	if !a.endsBefore(next) {
		return Loaded[S]{}, &Error{Code: "NOTFOUND", Text: fmt.Sprintf("the stream %q has no version %d", stream.ID, *a.at)}
	}
	return Loaded[S]{State: state, Version: max(next, 1) - 1, Found: next > 0}, nil
}

// A Writer is a [*Client], or a [*Once] if the decision must be stored once for its cause.
type Writer interface {
	writer() (*Client, *Once)
}

func (c *Client) writer() (*Client, *Once) { return c, nil }
func (o *Once) writer() (*Client, *Once)   { return o.c, o }

// DecideAggregate is [Client.DecideStream] or [Once.DecideStream] with the state that [Load] returns in place of the
// events. It also writes a snapshot when one is due. The decision must expect a version of each other stream to which
// it appends.
func DecideAggregate[S any](
	ctx context.Context, w Writer, stream StreamID, a Aggregate[S], decide func(state S) ([]NewEvent, error),
) (_ Outcome, err error) {
	c, once := w.writer()
	ctx, span := c.startCall(ctx, "decide", stream.ID)
	defer span.end(&err)
	if a.atTime != nil {
		return Outcome{}, invalidArg("a decision needs the present state: leave out AtTime, or give At a version")
	}
	load := func() (S, uint64, error) {
		state, next, err := a.load(ctx, c, stream, true)
		if err == nil && !a.endsBefore(next) {
			err = versionError(next, *a.at)
		}
		return state, next, err
	}
	run := func(ctx context.Context, decide decider[S]) (Outcome, error) {
		return outcomeOf(decideStreamOn(ctx, c, stream, load, decide))
	}
	if once == nil {
		return run(ctx, decide)
	}
	in := stream.scope()
	in.isAtVersion = a.at != nil
	return decideOnce(ctx, once, in, decide, run)
}

// endsBefore reports whether the events before a version are those that the aggregate wants.
func (a *Aggregate[S]) endsBefore(next uint64) bool {
	return a.at == nil || next > 0 && next-1 == *a.at
}

// versionError returns the error of a node for a stream whose next event has another version than expected.
func versionError(next, expected uint64) error {
	current := "empty"
	if next > 0 {
		current = fmt.Sprint(next - 1)
	}
	return parseError(fmt.Sprintf("WRONGVER current stream version is %s but expected %d", current, expected))
}

// load returns the state, and the version of the stream's next event. A decision saves its snapshot here, before the
// program's function can change the state.
func (a *Aggregate[S]) load(ctx context.Context, c *Client, s StreamID, decides bool) (state S, next uint64, _ error) {
	if err := a.check(); err != nil {
		return state, 0, err
	}
	var stored lastSnapshot[S]
	var cases caseSummary
	var err error
	if a.Snapshots != (Snapshots{}) {
		cases = casesOfEvolve(a.Evolve)
		if err := a.checkRevision(c, s, cases.identity); err != nil {
			return state, 0, err
		}
		if stored, err = readSnapshot[S](ctx, c, s, a.revision(), cases.ignored, a.TrustSnapshots); err != nil {
			return state, 0, err
		}
	}
	until := uint64(math.MaxUint64)
	if a.at != nil && !decides { // a decision must see whether the stream has moved on
		until = *a.at
	}
	if stored.last != nil && stored.last.version > until {
		stored.snapshot = snapshot[S]{}
	}
	f, err := a.fold(ctx, c, s, stored.snapshot, until)
	if stored.flaw != "" && a.TrustSnapshots && errors.Is(err, ErrIncompleteHistory) {
		f, err = a.fold(ctx, c, s, snapshot[S]{state: stored.state, last: stored.last}, until)
	}
	if errors.Is(err, errAnchorGone) {
		f, err = a.fold(ctx, c, s, snapshot[S]{}, until)
	}
	if err == nil && decides && stored.isRead && f.last != nil && f.count >= a.Snapshots.Every {
		f.write(ctx, c, s, a.revision(), cases.ignored, &stored)
	}
	return f.state, f.next, err
}

// revision returns the revision as it is stored. A state that may lack deleted events must not reach an aggregate that
// refuses those.
func (a *Aggregate[S]) revision() string {
	if a.AllowDeleted {
		return a.Snapshots.Revision + "+allow-deleted"
	}
	return a.Snapshots.Revision
}

// A streamRevision names the snapshots that one aggregate may use.
type streamRevision struct {
	stream   StreamID
	revision string
}

// checkRevision refuses an aggregate if another one has lately used the same snapshots.
func (a *Aggregate[S]) checkRevision(c *Client, s StreamID, evolve string) error {
	identity := reflect.TypeFor[S]().String() + " " + evolve
	if c.revisions.first(streamRevision{s, a.revision()}, identity) == identity {
		return nil
	}
	return c.suspect(fmt.Sprintf("two aggregates of one stream have the same revision, so each would begin with the "+
		"state of the other; in place of %q for %q, give each a new revision with its own name, such as \"balance-1\"",
		a.Snapshots.Revision, s.ID))
}

// folded is a state after count more events. It has no last event if that is erased: no load would accept it.
type folded[S any] struct {
	snapshot[S]
	count int
	next  uint64 // the version of the stream's next event
}

// fold begins at a snapshot, unless that has a flaw.
func (a *Aggregate[S]) fold(
	ctx context.Context, c *Client, s StreamID, from snapshot[S], until uint64,
) (f folded[S], err error) {
	f.state = from.state
	after := from.last
	if after == nil || from.flaw != "" {
		f.state, after = a.initial(), nil
	}
	var last Event
	f.next, err = c.visitHistory(ctx, s, after, until, historyVisitor{
		onEvent: func(e Event) (err error) {
			f.count++
			last = e
			if !e.IsErased() {
				f.state, err = a.Evolve(f.state, e)
			}
			if err != nil && e.Name == ForgottenName {
				return withCause(fmt.Errorf("client: Evolve has failed for the notice Forgotten, which has no data, with %s: "+
					"let it return a state for that name", textWithoutData(err)), err)
			}
			return err
		},
		onDeleted: func(what string) error {
			const remedy = "give the aggregate AllowDeleted"
			if from.flaw != "" && (a.TrustSnapshots || !a.AllowDeleted) {
				return incompleteHistory(what+", and their snapshot "+from.flaw,
					remedy+". If the snapshot is right, give it TrustSnapshots instead")
			}
			if a.AllowDeleted {
				return nil
			}
			return incompleteHistory(what, remedy)
		},
	})
	if f.count > 0 && !last.IsErased() {
		f.last = new(anchorOf(&last))
	}
	return f, err
}

func (a *Aggregate[S]) initial() (state S) {
	if a.Initial != nil {
		state = a.Initial()
	}
	return state
}

func (a *Aggregate[S]) check() error {
	if a.Evolve == nil {
		return invalidArg("the Aggregate has no Evolve: set the function that applies an event to the state")
	}
	if sharesMemory(reflect.ValueOf(a.initial()), reflect.ValueOf(a.initial()), true) {
		return invalidArg("the results of Aggregate.Initial share memory, so the events of one stream would change the " +
			"state of others: create the state inside the function")
	}
	if a.Snapshots == (Snapshots{}) {
		return nil
	}
	return checkSnapshots(a.Snapshots, a.initial())
}

// sharesMemory reports whether two states are the same pointer, or have a map or a slice in common. A pointer in a
// field does not count, because it may lead to something that never changes, such as the zone of a time.
func sharesMemory(a, b reflect.Value, isWhole bool) bool {
	if !a.IsValid() || !b.IsValid() || a.Type() != b.Type() {
		return false
	}
	switch a.Kind() {
	case reflect.Pointer:
		if !isWhole || a.IsNil() || a.Type().Elem().Size() == 0 {
			return false
		}
		return a.Pointer() == b.Pointer() || sharesMemory(a.Elem(), b.Elem(), false)
	case reflect.Map:
		return !a.IsNil() && a.Pointer() == b.Pointer()
	case reflect.Slice:
		return a.Cap() > 0 && a.Pointer() == b.Pointer()
	case reflect.Struct:
		for i := range a.NumField() {
			if sharesMemory(a.Field(i), b.Field(i), false) {
				return true
			}
		}
	}
	return false
}
