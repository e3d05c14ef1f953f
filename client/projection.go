package client

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"
)

// A Projection says which events a [ReadModel] gets, and what it makes of them. The handlers run in a transaction,
// which they must neither commit nor roll back. Their events share memory, as those of [Client.Pages] do.
// [NewProjection] makes one of cases for event types.
//
// The filter must leave room for one more item within the server's limits, because the runner adds one for the notice
// of [Client.Forget].
type Projection[Tx any] struct {
	// Query selects the events. Snapshots are left out, unless a prefix begins with "snapshot-".
	Query Query
	// Apply gets each event, or ApplyBatch many at once. Set one of them.
	Apply      func(ctx context.Context, tx Tx, e Event) error
	ApplyBatch func(ctx context.Context, tx Tx, events []Event) error
	// OnForgotten gets the notice of [Client.Forget] for each stream with the prefixes of Query, and deletes its rows.
	// With IgnoreForgotten, no handler gets the notice. Set one of them, unless the projection has cases.
	OnForgotten     func(ctx context.Context, tx Tx, notice Event) error
	IgnoreForgotten bool
	// Erased also passes on the erased events of those streams.
	Erased bool
	// AllowDeleted passes over events that were trimmed before the model got them, in place of stopping with
	// [ErrIncompleteHistory]. Erasures and trimmed snapshots stop no model.
	AllowDeleted bool
	// IdleTimeout is how long PostgreSQL lets the transaction be idle, as that of a frozen instance is, 10 s.
	IdleTimeout time.Duration
	// Exhaustive has no effect: a result of [NewProjection] is exhaustive unless it has the case [IgnoreOthers].
	Exhaustive bool
	// NoCreateTable has no effect: a read model never creates its table. See [CheckpointTableSQL].
	NoCreateTable bool

	cases        *caseSummary // of NewProjection, whose results all have the same Apply
	batchNotices bool         // ApplyBatch gets the notices, as that of Batched does
}

// isExhaustive reports whether the model reads all events of its prefixes.
func (p *Projection[Tx]) isExhaustive() bool { return p.cases != nil && !p.cases.ignoresOthers }

// handler returns a text that tells the handlers of two projections apart.
func (p *Projection[Tx]) handler() string {
	return codeIdentity(p.Apply) + codeIdentity(p.ApplyBatch) + cmp.Or(p.cases, &caseSummary{}).identity
}

// Batched lets a result of [NewProjection] change rows in memory, so that a batch takes a few statements. load returns
// the rows, which each case gets in place of the transaction, and save stores them.
//
// That pays for a model with one row for each stream if the handlers must read their rows, if a batch changes the same
// rows many times, or if the driver sends one statement at a time. The program examples/orders has such a model. When
// you adapt it:
//
//   - In save, name the columns and update the rows, and delete those that a handler has removed. If save replaced
//     whole rows, an old instance would silently reset a column that the next release adds.
//   - Name each new column in load, in the INSERT and in its SET.
//   - Pass each value as the driver expects it in any INSERT. With lib/pq 1.10.9, wrap a slice in pq.Array.
//   - Declare a unique column as UNIQUE DEFERRABLE INITIALLY DEFERRED. save writes its rows in no particular order, so
//     a plain UNIQUE can stop the model when a value moves from one row to another.
func Batched[Tx, Rows any](
	p Projection[Rows],
	load func(ctx context.Context, tx Tx, events []Event) (Rows, error),
	save func(ctx context.Context, tx Tx, rows Rows, events []Event) error,
) Projection[Tx] {
	if p.cases == nil || p.Apply == nil {
		panic(invalidArg("Batched takes a result of NewProjection"))
	}
	applyBatch := func(ctx context.Context, tx Tx, events []Event) error {
		rows, err := load(ctx, tx, events)
		for i := 0; i < len(events) && err == nil; i++ {
			apply := p.Apply
			if events[i].Name == ForgottenName && p.OnForgotten != nil {
				apply = p.OnForgotten
			}
			err = apply(ctx, rows, events[i])
		}
		if err != nil {
			return err
		}
		return save(ctx, tx, rows, events)
	}
	return Projection[Tx]{
		Query: p.Query, ApplyBatch: applyBatch, Erased: p.Erased, AllowDeleted: p.AllowDeleted,
		IdleTimeout: p.IdleTimeout, cases: p.cases, batchNotices: p.OnForgotten != nil,
	}
}

// filter returns the query for the node. A checkpoint is valid with one filter only, so the filter has the notice even
// before a handler wants it.
func (p *Projection[Tx]) filter() Query {
	items := p.items()
	if len(items) == 0 {
		return p.Query
	}
	notices := QueryItem{Names: []string{ForgottenName}}
	if p.Erased {
		notices.Names = append(notices.Names, ErasedName)
	}
	return Query{Prefixes: p.Query.Prefixes, Items: append(slices.Clip(items), notices)}
}

// items returns those that select the events with a handler. An exhaustive model needs them to go on from the
// checkpoint of one that has selected by name.
func (p *Projection[Tx]) items() []QueryItem {
	if p.isExhaustive() {
		return p.cases.items()
	}
	return p.Query.Items
}

func (p *Projection[Tx]) handlesNotices() bool { return p.OnForgotten != nil || p.batchNotices }

// selects reports whether a handler gets an event that has passed the filter.
func (p *Projection[Tx]) selects(e *Event) bool {
	if p.isExhaustive() && e.Name != ForgottenName && slices.Contains(p.cases.ignored, e.Name) {
		return false
	}
	switch e.Name {
	case ForgottenName:
		// An event with data is no notice, so ignoring notices must not hide it.
		isOwnEvent := len(e.Payload) > 0 && p.Query.matches(NewEvent{Stream: e.Stream, Name: e.Name, Tags: e.Tags})
		return p.handlesNotices() || isOwnEvent
	case ErasedName, snapshotName, "Reset":
		isOfSnapshots := func(id string) bool { return strings.HasPrefix(id, "snapshot-") }
		wantsStream := !isOfSnapshots(e.Stream) || slices.ContainsFunc(p.Query.Prefixes, isOfSnapshots)
		return wantsStream && (p.Erased || e.Name != ErasedName)
	}
	return true
}

// apply passes events to their handlers. It returns the event that a handler got last, or the first of those that it
// got together.
func (p *Projection[Tx]) apply(ctx context.Context, c *Client, handle any, events []Event) (last *Event, err error) {
	defer func() {
		if v := recover(); v != nil { // one event must not end all instances of a service
			err = newPanicError(v)
		}
	}()
	takesForNotice := p.handlesNotices() || p.cases != nil // also a case that ignores it
	hasData := func(e Event) bool { return e.Name == ForgottenName && len(e.Payload) > 0 && takesForNotice }
	if i := slices.IndexFunc(events, hasData); i >= 0 && !c.isLenient {
		return &events[i], c.suspect("an event named Forgotten has data, but would count as the notice of Forget; give " +
			"your own events another name, and define the model with WithStrict(false) to pass this one")
	}
	tx := handle.(Tx)
	isNotice := func(e *Event) bool { return p.OnForgotten != nil && e.Name == ForgottenName }
	for i := 0; i < len(events) && err == nil; {
		e := &events[i]
		i++
		if !p.selects(e) {
			continue
		}
		last = e
		switch {
		case isNotice(e):
			err = p.OnForgotten(ctx, tx, forHandler(*e))
		case p.Apply != nil:
			err = p.Apply(ctx, tx, forHandler(*e))
		default:
			batch := append(make([]Event, 0, len(events)-i+1), forHandler(*e))
			for ; i < len(events) && !isNotice(&events[i]); i++ {
				if p.selects(&events[i]) {
					batch = append(batch, forHandler(events[i]))
				}
			}
			err = p.ApplyBatch(ctx, tx, batch)
		}
	}
	return last, err
}

// forHandler returns a copy that a handler may change, since a retry needs the event as it is stored.
func forHandler(e Event) Event {
	e.copyData(e.Metadata, e.Payload)
	e.Tags = slices.Clone(e.Tags)
	return e
}
