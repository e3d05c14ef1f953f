package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"sierradb/client"
)

// sierraContestants uses a server with the default settings in two ways.
func sierraContestants(program, dir, address string) []*contestant {
	s := &server{name: "SierraDB", dir: dir, address: address,
		command: []string{program, "--dir", dir, "--client-address", address}}
	s.prepare = func(ctx context.Context) error {
		db, err := client.New(client.Options{Addr: address})
		if err != nil {
			return err
		}
		defer db.Close()
		return ping(ctx, db)
	}
	connect := func(byTag bool) func() (store, error) {
		return func() (store, error) {
			db, err := client.New(client.Options{Addr: address})
			return &sierraStore{db: db, byTag: byTag}, err
		}
	}
	return []*contestant{
		{name: "SierraDB, streams", server: s, connect: connect(false), byStream: true},
		{name: "SierraDB, tags", server: s, connect: connect(true), byTag: true},
	}
}

// ping makes one attempt, so that the pauses of the client's retries do not count as the time of a start.
func ping(ctx context.Context, db *client.Client) error {
	return db.Pipeline(ctx, []any{"PING"})[0].Err
}

// sierraStore uses the calls that the client's README recommends.
type sierraStore struct {
	db    *client.Client
	byTag bool
}

func (s *sierraStore) close() { s.db.Close() }

func taggedEvent(r record) client.NewEvent {
	stream := r.entity.key + r.entity.id
	if r.part > 0 {
		stream = r.entity.key + "{" + r.entity.id + "}" + strconv.Itoa(r.part)
	}
	return client.NewEvent{Stream: stream, Name: r.name, ID: r.id, Tags: r.tags, Payload: r.payload}
}

func tagQuery(e entity) client.Query {
	return client.Query{Prefixes: []string{e.key}, Items: []client.QueryItem{{Tags: []string{e.tag}}}}
}

// fill gives each event a transaction of its own, as an application would.
func (s *sierraStore) fill(ctx context.Context, records []record) error {
	transactions := make([][]client.NewEvent, len(records))
	for i, r := range records {
		transactions[i] = []client.NewEvent{taggedEvent(r)}
	}
	for _, reply := range s.db.PipelineAppends(ctx, transactions...) {
		if reply.Err != nil {
			return reply.Err
		}
	}
	return nil
}

func (s *sierraStore) add(ctx context.Context, records []record, after mark) (mark, error) {
	events := make([]client.NewEvent, len(records))
	for i, r := range records {
		events[i] = taggedEvent(r)
	}
	var placed []client.Appended
	var err error
	if e := records[0].entity; s.byTag {
		from := uint64(0)
		if after.count > 0 {
			from = after.position + 1
		}
		placed, _, err = s.db.AppendUnless(ctx, e.key, tagQuery(e), from, events...)
	} else {
		placed, err = s.addToStream(ctx, events, after.count)
	}
	if errors.Is(err, client.ErrMatched) || errors.Is(err, client.ErrWrongVersion) {
		return after, errConflict
	}
	if err != nil {
		return after, err
	}
	count := after.count + len(records)
	streams := max(records[len(records)-1].part, 1)
	if len(placed) != len(records) || placed[len(placed)-1].Version != uint64(count/streams-1) {
		return after, fmt.Errorf("an append up to event %d has the reply %v", count-1, placed)
	}
	return mark{count: count, position: placed[len(placed)-1].Sequence}, nil
}

func (s *sierraStore) addToStream(ctx context.Context, events []client.NewEvent, count int) ([]client.Appended, error) {
	for i := range events {
		events[i].Tags = nil
	}
	events[0].Expected = client.Empty
	if count > 0 {
		events[0].Expected = client.Exactly(uint64(count - 1))
	}
	if len(events) > 1 {
		return s.db.AppendAll(ctx, events...)
	}
	placed, err := s.db.Append(ctx, events[0])
	return []client.Appended{placed}, err
}

func visitAll(events []client.Event, visit visitor) error {
	for i := range events {
		if err := visit(events[i].Name, events[i].Tags, events[i].Payload); err != nil {
			return err
		}
	}
	return nil
}

func (s *sierraStore) load(ctx context.Context, e entity, visit visitor) error {
	if s.byTag {
		found, err := s.db.Find(ctx, e.key, tagQuery(e), 0)
		return errors.Join(err, visitAll(found.Events, visit))
	}
	_, err := client.Load(ctx, s.db, client.StreamID{ID: e.key + e.id}, client.Aggregate[int]{
		Evolve: func(n int, e client.Event) (int, error) { return n + 1, visit(e.Name, e.Tags, e.Payload) },
	})
	return err
}

func (s *sierraStore) probe(ctx context.Context, e entity) error {
	if err := ping(ctx, s.db); err != nil {
		return err
	}
	if _, err := s.db.End(ctx); err != nil { // it needs all buckets
		return err
	}
	return loadAndCheck(ctx, s, e, shortLength)
}

func (s *sierraStore) enrol(
	ctx context.Context, course entity, student string, visit visitor, decide func() (record, error),
) error {
	query := client.Query{Prefixes: []string{school}, Items: []client.QueryItem{
		{Names: []string{"Defined", "Joined"}, Tags: []string{course.tag}},
		{Names: []string{"Joined"}, Tags: []string{student}},
	}}
	placed, _, err := s.db.Decide(ctx, school, query, func(events []client.Event) ([]client.NewEvent, error) {
		if err := visitAll(events, visit); err != nil {
			return nil, err
		}
		r, err := decide()
		return []client.NewEvent{taggedEvent(r)}, err
	})
	if err == nil && len(placed) != 1 {
		return fmt.Errorf("a decision has stored %d events", len(placed))
	}
	return err
}

func (s *sierraStore) catchUp(ctx context.Context, name string, positions bool, visit visitor) error {
	what := client.All().UntilEnd()
	if name != "" {
		what = what.Events(name)
	}
	for page, err := range s.db.WithStrict(positions).Pages(ctx, what, client.Start) {
		if err := errors.Join(err, visitAll(page.Events, visit)); err != nil {
			return err
		}
	}
	return nil
}

func (s *sierraStore) follow(ctx context.Context) (func(visitor) error, error) {
	end, err := s.db.End(ctx)
	return func(visit visitor) error {
		for e, err := range s.db.Follow(ctx, client.All(), end) {
			if err == nil {
				err = visit(e.Name, e.Tags, e.Payload)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}, err
}
