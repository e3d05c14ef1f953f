package console

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/core/event"
)

// An address names an event: by its id, or by its stream and version.
type address struct {
	id      uuid.UUID
	stream  stream
	version uint64
}

func parseAddress(q *query) address {
	if q.Get("id") != "" {
		return address{id: q.uuid("id")}
	}
	s := q.stream()
	version, given := q.number("version")
	if !given {
		q.expected("version", "the number of an event in its stream")
	}
	return address{stream: s, version: version}
}

func (a address) get(ctx context.Context, v *visit) (client.Event, error) {
	if a.stream.ID == "" {
		e, found, err := v.db.Get(ctx, a.id)
		if err == nil && !found {
			err = &failure{http.StatusNotFound, fmt.Sprintf("No event has the id %s.", a.id)}
		}
		return e, err
	}
	s, err := v.find(ctx, a.stream)
	if err != nil {
		return client.Event{}, err
	}
	o := client.ScanOptions{PartitionKey: s.Stream.PartitionKey, From: a.version, Before: new(a.version + 1)}
	p, err := v.db.StreamPage(ctx, a.stream.ID, o)
	if err != nil {
		return client.Event{}, err
	}
	if a.version < p.FirstVersion {
		return client.Event{}, &failure{http.StatusNotFound,
			fmt.Sprintf("Version %d was deleted, like all before %d.", a.version, p.FirstVersion)}
	}
	if len(p.Events) == 0 {
		return client.Event{}, &failure{http.StatusNotFound, fmt.Sprintf("The stream has no version %d.", a.version)}
	}
	return p.Events[0], nil
}

// getOrEffect also accepts the id of a request, and then returns the first event that the request has caused.
func (a address) getOrEffect(ctx context.Context, v *visit) (client.Event, error) {
	e, err := a.get(ctx, v)
	if err == nil || a.stream.ID != "" {
		return e, err
	}
	if effect, found, _ := v.db.Get(ctx, v.db.OnceForRequest(a.id).ID()); found {
		return effect, nil
	}
	if f := failureOf(err); f.Status == http.StatusNotFound {
		f.Text += " If it is that of a request with named steps, search for it as a correlation id. " +
			"A transaction has no page of its own: open one of its events."
	}
	return e, err
}

// lineage is what the metadata of an event says of where it comes from.
type lineage struct {
	Causation   reference `json:"$causationId"`
	Correlation reference `json:"$correlationId"`
}

func lineageOf(e *client.Event) (l lineage) {
	_ = json.Unmarshal(e.Metadata, &l) // metadata may be any bytes, and then names nothing
	return l
}

// A reference is an id in metadata. A UUID is kept in its usual spelling, so that all of its spellings are equal.
type reference string

// UnmarshalText ignores what is too long for an id.
func (r *reference) UnmarshalText(text []byte) error {
	if id, err := uuid.ParseBytes(text); err == nil {
		*r = reference(id.String())
	} else if len(text) <= nameMax {
		*r = reference(text)
	}
	return nil
}

// causesMax is how far an eventPage follows causes. It also ends a circle of them.
const causesMax = 5

// eventPage shows one event, its transaction, what led to it, and what the groups have done with it.
type eventPage struct {
	address address
	row
	lineage
	Event        client.Event // without payload and metadata
	Data         [2]data
	Causes       []row  // the nearest first
	NoCause      string // why Causes ends although there is a further id
	Newer, Older string
	Transaction  transaction
	Jobs         eventJobs
}

func parseEvent(q *query) page {
	return &eventPage{address: parseAddress(q), Data: [2]data{parseData(q, "payload"), parseData(q, "metadata")}}
}

func (p *eventPage) Title() string   { return p.Name }
func (p *eventPage) Related() string { return link("related?"+p.Stream.Query(), "version", p.Version) }

// Correlated links to the events with the same correlation id. Only the tag finds them by the index.
func (p *eventPage) Correlated() string {
	if slices.Contains(p.Event.Tags, event.CutText(correlationTag+string(p.Correlation), nameMax)) {
		return link("search", "correlation", p.Correlation)
	}
	return p.Related()
}

func (p *eventPage) load(ctx context.Context, v *visit) error {
	e, err := p.address.getOrEffect(ctx, v)
	if err != nil {
		return err
	}
	p.row, p.lineage = rowOf(&e), lineageOf(&e)
	p.Data[0].show(e.Payload, p.Link())
	p.Data[1].show(e.Metadata, p.Link())
	e.Payload, e.Metadata = nil, nil
	p.Event = e
	s, err := v.find(ctx, p.Stream)
	if err != nil {
		return err
	}
	first, err := v.firstVersion(ctx, s)
	if err != nil {
		return err
	}
	if e.Version+1 < s.Length {
		p.Newer = p.Stream.EventLink(e.Version + 1)
	}
	if e.Version > first {
		p.Older = p.Stream.EventLink(e.Version - 1)
	}
	p.NoCause = p.followCauses(ctx, v)
	if err := p.Transaction.load(ctx, v, &e, p.row); err != nil {
		return err
	}
	return p.Jobs.load(ctx, v, &e)
}

func (p *eventPage) followCauses(ctx context.Context, v *visit) (whyNoMore string) {
	// The first event of a chain often names itself.
	for last, next := p.Event.ID, p.Causation; next != "" && string(next) != last.String(); {
		id, err := uuid.Parse(string(next))
		if err != nil {
			return fmt.Sprintf("The cause %q is not the id of an event.", next)
		}
		if len(p.Causes) == causesMax {
			return "The last of these has a cause, too."
		}
		e, err := address{id: id}.get(ctx, v)
		if codeOf(err) == "NOPERM" {
			return "The cause is in none of the streams that you may read, or it is trimmed."
		} else if err != nil {
			return failureOf(err).Text
		}
		p.Causes = append(p.Causes, rowOf(&e))
		last = id
		next = lineageOf(&e).Causation
	}
	return ""
}
