package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"
)

// Once appends one transaction, which is stored once however often its cause is handled. The events get their ids from
// the cause and the step, and $causationId, $correlationId and the trace context in their metadata.
//
// Ids are unique only within a partition, so each repeat must write to the same one: derive the id of a new stream from
// the cause, and make a choice between partitions an event of its own first.
type Once struct {
	c     *Client
	cause *cause
	step  string
	// content is that of WithContent, or nil. It is a pointer so that a Once stays comparable.
	content *string
}

// An Outcome is the result of a call of [Once], or of [DecideAggregate]. It is zero if a decision has had no events.
type Outcome struct {
	Events   []Appended
	Position string // behind the last event, for [Reached]
	// Repeated says that an earlier transaction of the step stands, and then the other fields are empty. A repeat with
	// exactly the same events gets the first result instead, so false does not prove that this call was the first.
	Repeated bool
}

func outcomeOf(placed []Appended, position string, err error) (Outcome, error) {
	return Outcome{Events: placed, Position: position}, err
}

// Once returns the transaction that a job causes. The job must be one that [Client.Work] has passed to a handler. Each
// further transaction of the job needs a [Once.Step] of its own.
func (c *Client) Once(job Job) *Once {
	origin := job.origin
	if origin == nil {
		origin = &cause{mistake: "Once takes a job that Work has passed to the handler: to test a handler, run a " +
			"Worker with UntilEnd"}
	}
	return &Once{c: c, cause: origin}
}

// OnceForRequest returns the transaction that a request causes. Call it one time for each request, and use [Once.Step]
// for further transactions: a second call can't be told from a repeat of the request. If the request's key is no UUID,
// pass [IDFrom] of a fixed UUID and that key.
func (c *Client) OnceForRequest(request uuid.UUID) *Once {
	origin := &cause{lineage: lineageOf(request, nil)}
	if request == uuid.Nil {
		origin.mistake = "the request has the nil UUID, so all such requests would count as one: pass its id"
	}
	return &Once{c: c, cause: origin}
}

// Step returns another transaction of the same cause. Its name must be the same in each try.
func (o *Once) Step(name string) *Once {
	return &Once{c: o.c, cause: o.cause, step: name, content: o.content}
}

// WithStrict is [Client.WithStrict] for the same transaction.
func (o *Once) WithStrict(strict bool) *Once {
	return &Once{c: o.c.WithStrict(strict), cause: o.cause, step: o.step, content: o.content}
}

// AllowDeleted is [Client.AllowDeleted] for the same transaction.
func (o *Once) AllowDeleted() *Once {
	return &Once{c: o.c.AllowDeleted(), cause: o.cause, step: o.step, content: o.content}
}

// ID returns the id of the transaction's first event.
func (o *Once) ID() uuid.UUID { return o.cause.idOf(o.step, 0) }

// Commit is [Client.Commit]. If a job comes again, its first events stand. So do those of a request that comes again
// with the same [Once.WithContent], if the first keeps its name and is readable. Without a content, they stand if the
// types of the new events read them as the same data, as after the renaming of a field. If any other request comes
// again with other events, the error is [ErrIDConflict], because its id was probably used for two requests.
func (o *Once) Commit(ctx context.Context, events ...NewEvent) (_ Outcome, err error) {
	target := firstStreamOf(events)
	ctx, span := o.c.startCall(ctx, "append", target)
	defer span.end(&err)
	return o.inStep(ctx, target, func(func()) (Outcome, error) {
		effects, err := o.effectsOf(ctx, target, events)
		if err != nil {
			return Outcome{}, err
		}
		outcome, err := outcomeOf(o.c.Commit(ctx, effects...))
		if differsIn(err, "metadata") || differsIn(err, "content") && o.cause.isJob() {
			return Outcome{Repeated: true}, nil
		}
		if differsIn(err, "content") {
			if isRepeat, failure := o.isRepeat(ctx, target, effects); isRepeat || failure != nil {
				return Outcome{Repeated: failure == nil}, failure
			}
		}
		return outcome, err
	})
}

// Decide is [Client.Decide]. The first outcome stands, even if decide now returns an error or other events.
func (o *Once) Decide(
	ctx context.Context, key string, q Query, decide func(matching []Event) ([]NewEvent, error),
) (Outcome, error) {
	run := func(ctx context.Context, watched decider[[]Event]) (Outcome, error) {
		return outcomeOf(o.c.Decide(ctx, key, q, watched))
	}
	return decideOnce(ctx, o, scopeOf(key, q), decide, run)
}

// DecideLast is [Once.Decide] for [Client.DecideLast].
func (o *Once) DecideLast(
	ctx context.Context, key string, q Query, n int, decide func(last []Event) ([]NewEvent, error),
) (Outcome, error) {
	run := func(ctx context.Context, watched decider[[]Event]) (Outcome, error) {
		return outcomeOf(o.c.DecideLast(ctx, key, q, n, watched))
	}
	return decideOnce(ctx, o, scopeOf(key, q), decide, run)
}

// DecideCachedOnce is [Once.Decide] for [DecideCached].
func DecideCachedOnce[S any](
	ctx context.Context, o *Once, key string, q Query, cache *Cache[S], decide func(state S) ([]NewEvent, error),
) (Outcome, error) {
	run := func(ctx context.Context, watched decider[S]) (Outcome, error) {
		return outcomeOf(DecideCached(ctx, o.c, key, q, cache, watched))
	}
	return decideOnce(ctx, o, scopeOf(key, q), decide, run)
}

// DecideStream is [Once.Decide] for [Client.DecideStream]. To decide on a state, pass the Once to [DecideAggregate].
func (o *Once) DecideStream(
	ctx context.Context, stream StreamID, decide func(history []Event) ([]NewEvent, error),
) (Outcome, error) {
	run := func(ctx context.Context, watched decider[[]Event]) (Outcome, error) {
		return outcomeOf(o.c.DecideStream(ctx, stream, watched))
	}
	return decideOnce(ctx, o, stream.scope(), decide, run)
}

// A scope is where the events of a decision lie.
type scope struct {
	target string // the stream or the key, as the program has given it
	key    uuid.UUID
	has    func(stream string) bool
	// isAtVersion says that the decision needs one version, which its own earlier effect has left behind.
	isAtVersion bool
}

func scopeOf(key string, q Query) scope {
	id, _, _ := parseScope(key, q) // the decision reports the error
	return scope{target: key, key: id, has: q.hasPrefixOf}
}

func (s StreamID) scope() scope {
	return scope{target: s.ID, key: s.source().key, has: func(stream string) bool { return stream == s.ID }}
}

// decideOnce has run make a decision. If that appends nothing, its own earlier effect may be why.
func decideOnce[T any](
	ctx context.Context, o *Once, in scope, decide decider[T], run func(context.Context, decider[T]) (Outcome, error),
) (_ Outcome, err error) {
	ctx, span := o.c.startCall(ctx, "decide", in.target)
	defer span.end(&err)
	hasRefused := false
	watched := func(input T) ([]NewEvent, error) {
		decision, err := decide(input)
		if err != nil {
			hasRefused = true
			return nil, err
		}
		return o.effectsOf(ctx, in.target, decision)
	}
	return o.inStep(ctx, in.target, func(keepStep func()) (Outcome, error) {
		outcome, err := run(ctx, watched)
		switch {
		case hasRefused: // the error may be a conflict of another append
		case differsIn(err, "metadata") || differsIn(err, "content"):
			return Outcome{Repeated: true}, nil
		case errors.Is(err, ErrIDConflict) || errors.Is(err, ErrIncompleteHistory) || errors.Is(err, ErrUnreadable):
		case in.isAtVersion && errors.Is(err, ErrWrongVersion):
		case err != nil || len(outcome.Events) > 0:
			return outcome, err
		}
		keepStep()
		if isStored, failure := o.isStored(ctx, in); isStored || failure != nil {
			return Outcome{Repeated: isStored}, failure
		}
		return Outcome{}, err
	})
}

// differsIn reports whether err is an IDCONFLICT that names this kind of difference.
func differsIn(err error, kind string) bool {
	return errors.Is(err, ErrIDConflict) && strings.Contains(err.Error(), "; it differs in: "+kind)
}

// isStored looks for an event of the transaction. Anybody who can read the cause can compute the ids, so only an event
// within the scope of the decision counts.
func (o *Once) isStored(ctx context.Context, in scope) (bool, error) {
	for n := 0; ; n++ {
		id := o.cause.idOf(o.step, n)
		e, found, err := o.c.get(ctx, id, in.key)
		if errors.Is(err, ErrNoPerm) { // a user who may read only some streams gets that in place of null
			return false, nil
		}
		if !found || e.PartitionKey == in.key && in.has(e.Stream) {
			return found, err
		}
	}
}

// inStep runs a call that takes the step. A second transaction of a step would be taken for a repeat of the first, or
// the first for a repeat of the second. So only an error that proves that nothing was stored frees the step, and none
// does once a decision has looked for its earlier effect.
func (o *Once) inStep(
	ctx context.Context, target string, call func(keepStep func()) (Outcome, error),
) (outcome Outcome, err error) {
	if o.cause.mistake != "" {
		return Outcome{}, invalidArg("%s", o.cause.mistake)
	}
	if job, ok := ctx.Value(causeKey{}).(*cause); ok && !o.cause.isJob() && job.isNamedBy(o.cause.id) {
		mistake := "OnceForRequest has got the id of a job, so the ids of two groups can collide and the lineage is " +
			"lost; pass the job to Once, or use WithStrict(false) to keep the ids of earlier effects"
		if err := o.c.suspect(mistake); err != nil {
			return Outcome{}, err
		}
	}
	isLate, end := o.cause.beginCall()
	defer func() { end(err) }()
	if isLate {
		mistake := "a call of Once has begun after its handler, so the event counts as done without its effect; wait for " +
			"the call before the handler returns"
		if err := o.c.suspect(mistake); err != nil {
			return Outcome{}, err
		}
	}
	if _, isTaken := o.cause.steps.LoadOrStore(o.step, true); isTaken {
		return Outcome{}, invalidArg("the step %q of this cause is taken by an earlier call, even if that has failed: "+
			"give each transaction, also a fallback, a step of its own that is the same in each try, as in "+
			`once.Step("invoice"). To repeat a call, let the job fail, or call OnceForRequest again`, o.step)
	}
	isKept := false
	outcome, err = o.checkingReuse(ctx, target, func() (Outcome, error) { return call(func() { isKept = true }) })
	if _, hasCode := errors.AsType[*Error](err); hasCode && !isKept && !errors.Is(err, ErrUnknown) {
		o.cause.steps.Delete(o.step)
	}
	return outcome, err
}

// effectsOf returns copies of the events, with their ids and their lineage.
func (o *Once) effectsOf(ctx context.Context, target string, events []NewEvent) ([]NewEvent, error) {
	from := o.cause.lineage
	from.requestHash = o.hashFor(target)
	if tracing := o.c.o.Tracing; tracing != nil {
		if current := tracing.Current(ctx); current.Parent != "" {
			from.trace = current
		}
	}
	events = slices.Clone(events)
	for n := range events {
		e := &events[n]
		if e.ID != uuid.Nil {
			return nil, invalidArg("event %d has an ID, which Once sets itself: leave it out", n)
		}
		e.ID = o.cause.idOf(o.step, n)
		if err := e.storeSchema(); err != nil { // the lineage follows the fields of the type
			return nil, err
		}
		e.Schema = 0
		if namesOtherCause := from.addTo(e, o.c.o.CorrelationTag); namesOtherCause {
			mistake := fmt.Sprintf("the metadata of an event names another cause; Once sets $causationId itself, so "+
				"copy only your own fields from the cause's metadata to event %d", n)
			if err := o.c.suspect(mistake); err != nil {
				return nil, err
			}
		}
	}
	if o.content != nil && len(events) > 0 && objectOf(events[0].Metadata).text(requestHashField) != from.requestHash {
		return nil, invalidArg("WithContent can't store its hash: give the first event metadata that is a JSON object "+
			"without %s, or none", requestHashField)
	}
	return events, nil
}
