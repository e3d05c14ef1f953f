package coordinator

import (
	"cmp"
	"errors"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/node/feed"
	"sierradb/node/group"
	"sierradb/node/replica"
	"sierradb/vfs"
)

// What a coordinator asks of the gateways on its node. Each request names the function that goes on with its answer.

type (
	afterLookup func(*actor.Env, *replica.Lookup)
	afterSurvey func(*actor.Env, *replica.Survey)
	afterFetch  func(*actor.Env, *feed.Fetch)
	afterAppend func(*actor.Env, *event.Append)
	afterDone   func(*actor.Env, error)
)

func (c *Coordinator) takeAnswer(env *actor.Env, ev *actor.Event) {
	switch body := ev.Body.(type) {
	case *replica.Lookup:
		body.Owner.(afterLookup)(env, body)
	case *replica.Survey:
		body.Owner.(afterSurvey)(env, body)
	case *feed.Fetch:
		body.Owner.(afterFetch)(env, body)
	case *event.Append:
		then := c.appends[body]
		delete(c.appends, body)
		then(env, body)
	}
}

func (c *Coordinator) askGateway(env *actor.Env, sources []event.Source, then afterSurvey) {
	s := &replica.Survey{Owner: then, Sources: sources}
	env.Tell(replica.ID(c.o.Bucket), actor.Event{Kind: replica.SurveyRequest, Body: s})
}

func lookUp(env *actor.Env, b event.BucketID, l *replica.Lookup, then afterLookup) {
	l.Owner = then
	env.Tell(replica.ID(b), actor.Event{Kind: replica.LookupRequest, Body: l})
}

// ownStream selects a stream of a bucket's own partition.
func (c *Coordinator) ownStream(id string) event.Selection {
	return event.Selection{
		Kind: event.ScanStream, Partition: event.PartitionID(c.o.Partitions), To: event.NoVersion,
		Stream: event.StreamKey{Key: route.HomeOf(id), ID: id},
	}
}

// appendOwn appends an event to such a stream, which must have next events. It may be repeated with the same id.
func (c *Coordinator) appendOwn(
	env *actor.Env, b event.BucketID, stream, name string, next uint64, id uuid.UUID, payloads [][]byte, then afterDone,
) {
	events := make([]event.NewEvent, len(payloads))
	for i, payload := range payloads {
		events[i] = event.NewEvent{Name: name, Payload: payload, Expected: event.Expected{Kind: event.Empty}}
		if next+uint64(i) > 0 {
			events[i].Expected = event.At(event.Version(next + uint64(i) - 1))
		}
	}
	c.appendEvents(env, b, stream, id, events, func(env *actor.Env, a *event.Append) { then(env, a.Err) })
}

// appendEvents gives events their ids, their time and an own stream, and appends them.
func (c *Coordinator) appendEvents(
	env *actor.Env, b event.BucketID, stream string, id uuid.UUID, events []event.NewEvent, then afterAppend,
) {
	s := c.ownStream(stream)
	a := &event.Append{Transaction: event.Transaction{ID: id, Key: s.Stream.Key, Partition: s.Partition, Events: events}}
	for i := range events {
		ev := &events[i]
		ev.ID, ev.GivenID, ev.Stream, ev.Timestamp = id, true, stream, min(max(env.Wall, 0), event.TimestampMax)
		if len(events) > 1 {
			ev.ID = event.NewID(env.Rand, ev.Timestamp, s.Stream.Key)
		}
	}
	c.appends[a] = then
	env.Tell(replica.ID(b), actor.Event{Kind: event.AppendRequest, Body: a})
}

// scan reads some events of a stream: visit gets them until it returns false, and then done the answer of the gateway,
// with Err set if an event can't be read. Events are valid during the call.
func (c *Coordinator) scan(
	env *actor.Env, b event.BucketID, s event.Selection, visit func(group.Event) bool, done afterLookup,
) {
	lookUp(env, b, &replica.Lookup{Selection: s}, func(env *actor.Env, l *replica.Lookup) {
		if l.Err != nil || len(l.Positions) == 0 {
			l.Err = cmp.Or(l.Err, l.EndLost)
			done(env, l)
			return
		}
		n, err := c.readFound(l, visit)
		if moved := errors.Is(err, vfs.ErrClosed); moved && n == 0 {
			c.scan(env, b, s, visit, done)
			return
		} else if err != nil && !moved {
			replica.ReportUnreadable(env, b, err)
			l.Err = err
		}
		done(env, l)
	})
}

// readFound shows visit the events that a lookup of a stream has found, and returns how many.
func (c *Coordinator) readFound(l *replica.Lookup, visit func(group.Event) bool) (int, error) {
	c.cursor.Plan(l.Positions)
	defer c.cursor.Plan(nil)
	var stored event.Event
	source := event.Source{Partition: l.Partition, Stream: &l.Stream}
	for i, pos := range l.Positions {
		version := max(l.From, l.First) + uint64(i)
		if l.Reverse {
			version = min(l.To, l.Last) - uint64(i)
		}
		ev, err := read(&c.cursor, pos, &stored, func() bool { return source.Has(&stored, version) })
		if err != nil {
			return i, err
		}
		if !visit(ev) {
			return i + 1, nil
		}
	}
	return len(l.Positions), nil
}

// readLast reads the last event of an own stream. then gets its payload, and how many events the stream has.
func (c *Coordinator) readLast(
	env *actor.Env, b event.BucketID, stream string, then func(env *actor.Env, payload []byte, next uint64, err error),
) {
	s := c.ownStream(stream)
	s.Reverse, s.Limit = true, 1
	var last event.Event
	c.scan(env, b, s, func(ev group.Event) bool {
		last = ev.Clone()
		return false
	}, func(env *actor.Env, l *replica.Lookup) {
		switch err := cmp.Or(l.Err, l.EndLost); {
		case err != nil || !l.Found:
			then(env, nil, 0, err)
		case last.Fate != event.Kept: // it has got a successor meanwhile
			c.readLast(env, b, stream, then)
		default:
			then(env, last.Payload, l.Last+1, nil)
		}
	})
}
