package client

import (
	"context"
	"fmt"
	"maps"
	"slices"
)

// Typed is an event whose Data has the present schema of its type.
type Typed[T any] struct {
	Event
	Data T
}

// A Case says what a reader does with an event type. C is the state, the job or the transaction that the reader has.
//
// A reader skips erased events, and the notice [Forgotten] unless that has a case. For any other name without a case,
// it returns [ErrUnreadable]: otherwise an old instance would decide without an event that a newer one has appended.
//
// Cases are declarations, so the functions that make and take them panic for a mistake, such as an invalid event type
// or two cases for one name.
type Case[C any] struct {
	names   []string
	run     caseFunc[C] // nil: the events are ignored
	handler string      // see codeIdentity

	isForOthers bool // it comes from IgnoreOthers
}

type caseFunc[C any] func(context.Context, C, Event) (C, error)

// Evolve returns a case for [NewEvolver].
func Evolve[T, S any](t EventType[T], evolve func(state S, e Typed[T]) S) Case[S] {
	return caseOf(t, evolve, func(_ context.Context, state S, e Typed[T]) (S, error) { return evolve(state, e), nil })
}

// On returns a case for [NewHandler], whose handler gets a [Job], or for [NewProjection], whose handler gets the
// transaction.
func On[T, C any](t EventType[T], handle func(context.Context, C, Typed[T]) error) Case[C] {
	return caseOf(t, handle, func(ctx context.Context, c C, e Typed[T]) (C, error) { return c, handle(ctx, c, e) })
}

// AnyEventType is an [EventType] with any data.
type AnyEventType interface{ eventName() string }

// Ignore returns the case for types that don't matter to a reader, as in Ignore[int](Noted). It decodes nothing, and
// adds no name to a filter.
func Ignore[C any](types ...AnyEventType) (c Case[C]) {
	for _, t := range types {
		c.names = append(c.names, t.eventName())
	}
	return c
}

// IgnoreOthers returns the case that lets a projection pass over all types without a case. Its read model then selects
// events by name, so that a further handler changes its filter, and stops it.
func IgnoreOthers[Tx any]() Case[Tx] { return Case[Tx]{isForOthers: true} }

func caseOf[T, C any](t EventType[T], handler any, run func(context.Context, C, Typed[T]) (C, error)) Case[C] {
	codec, err := t.codec()
	if err != nil {
		panic(err)
	}
	read := func(ctx context.Context, c C, e Event) (C, error) {
		data, err := t.read(codec, &e)
		if err != nil {
			return c, err
		}
		return run(ctx, c, Typed[T]{e, data})
	}
	return Case[C]{names: []string{t.Name}, run: read, handler: codeIdentity(handler)}
}

// A caseTable has the cases of one reader.
type caseTable[C any] struct {
	byName map[string]caseFunc[C]
	caseSummary
}

// A caseSummary describes a table. Its names are sorted, so that the order of the cases changes no filter.
type caseSummary struct {
	handled, ignored []string
	handlers         map[string]string // the codeIdentity for each handled name
	identity         string            // equal for tables with the same handlers for the same names
	ignoresOthers    bool
}

func tableOf[C any](cases []Case[C]) caseTable[C] {
	byName, handlers := make(map[string]caseFunc[C]), make(map[string]string)
	for _, c := range cases {
		if c.isForOthers {
			panic(invalidArg("IgnoreOthers is only for NewProjection: name each type in a case from Ignore"))
		}
		for _, name := range c.names {
			if _, isTaken := byName[name]; isTaken || name == "" {
				panic(invalidArg("a reader has two cases for the event type %q, or that type has no Name", name))
			}
			byName[name] = c.run
			if c.run != nil {
				handlers[name] = c.handler
			}
		}
	}
	isHandled := func(name string) bool { return byName[name] != nil }
	return caseTable[C]{byName, caseSummary{
		handled:  slices.Sorted(maps.Keys(handlers)),
		ignored:  slices.DeleteFunc(slices.Sorted(maps.Keys(byName)), isHandled),
		handlers: handlers,
		identity: fmt.Sprint(handlers), // fmt sorts the keys
	}}
}

func (t caseTable[C]) names() []string { return slices.Clone(t.handled) }

func (t caseTable[C]) run(ctx context.Context, c C, e *Event) (C, error) {
	switch run, hasCase := t.byName[e.Name]; {
	case run != nil:
		return run(ctx, c, *e)
	case hasCase || t.ignoresOthers || e.IsErased() || e.Name == ForgottenName:
		return c, nil
	}
	return c, unreadable(e, "has no case: add a handler, or ignore its type", &noCaseError{t.caseSummary})
}

// A noCaseError is the cause of [ErrUnreadable] for a name without a case.
type noCaseError struct{ table caseSummary }

func (*noCaseError) Error() string { return "the reader has no case for the name" }

// An Evolver makes a state of typed events. Its method Evolve serves an [Aggregate] or a [Cache]. Let its query select
// by tags alone, because a list of names would hide a new type from an old instance.
type Evolver[S any] struct{ cases caseTable[S] }

// NewEvolver takes cases from [Evolve] and [Ignore].
func NewEvolver[S any](cases ...Case[S]) Evolver[S] { return Evolver[S]{tableOf(cases)} }

// Evolve returns the state after one more event.
func (v Evolver[S]) Evolve(state S, e Event) (S, error) {
	return v.cases.run(context.Background(), state, &e)
}

// Fold returns the state after some events, such as those that [Client.Decide] passes.
func (v Evolver[S]) Fold(state S, events []Event) (_ S, err error) {
	for i := 0; i < len(events) && err == nil; i++ {
		state, err = v.Evolve(state, events[i])
	}
	return state, err
}

// A Handler passes each job to the case for its type. Its method Handle serves a [Worker].
type Handler struct{ cases caseTable[Job] }

// NewHandler takes cases from [On] and [Ignore].
func NewHandler(cases ...Case[Job]) Handler {
	t := tableOf(cases)
	if len(t.handled) == 0 {
		panic(invalidArg("a Handler needs a case from On, because a group without names selects all events"))
	}
	return Handler{t}
}

// Names returns the event names that have a handler, for the Events of a [Group].
func (h Handler) Names() []string { return h.cases.names() }

// Handle runs the case for a job.
func (h Handler) Handle(ctx context.Context, job Job) error {
	_, err := h.cases.run(ctx, job, &job.Event)
	return err
}

// NewProjection takes cases from [On], [Ignore] and [IgnoreOthers] for the streams with some prefixes. It needs a case
// for [Forgotten], so that no personal data stays in the tables by oversight. A loop over [Client.Follow] can use Query
// and Apply.
//
// Its read model stops with [ErrStuck] at a type without a case. In return, the model keeps its tables when it gains a
// case for a new type, and old and new instances can run side by side.
func NewProjection[Tx any](prefixes []string, cases ...Case[Tx]) Projection[Tx] {
	named := slices.DeleteFunc(slices.Clone(cases), func(c Case[Tx]) bool { return c.isForOthers })
	t := tableOf(named)
	t.ignoresOthers = len(named) < len(cases)
	onForgotten, hasCase := t.byName[ForgottenName]
	if !hasCase {
		panic(invalidArg("a projection must say what becomes of a forgotten stream: add On or Ignore for Forgotten"))
	}
	p := Projection[Tx]{Query: Query{Prefixes: prefixes}, cases: &t.caseSummary}
	p.Apply = func(ctx context.Context, tx Tx, e Event) error {
		_, err := t.run(ctx, tx, &e)
		return err
	}
	if onForgotten != nil {
		p.OnForgotten = p.Apply
	}
	if t.ignoresOthers {
		p.Query.Items = t.items()
	}
	return p
}

// items returns those of a projection's query. The notice has an item of its own, as in the filter of any read model.
// So a checkpoint stays valid when its read model adopts event types, and in all languages.
func (s *caseSummary) items() []QueryItem {
	items := []QueryItem{{Names: []string{ForgottenName}}}
	if names := without(s.handled, []string{ForgottenName}); len(names) > 0 {
		items = slices.Insert(items, 0, QueryItem{Names: names})
	}
	return items
}
