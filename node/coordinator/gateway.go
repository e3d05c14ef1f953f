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

// This file has the requests of a coordinator to the gateways on its node.

// The callbacks that get the answers.
type (
	afterLookup func(*actor.Env, *replica.Lookup)
	afterSurvey func(*actor.Env, *replica.Survey)
	afterFetch  func(*actor.Env, *feed.Fetch)
	afterAppend func(*actor.Env, *event.Append)
	afterDone   func(*actor.Env, error)
	// afterLast gets the payload of a stream's last event, and the stream's next version.
	afterLast func(env *actor.Env, payload []byte, next uint64, err error)
)

// takeGatewayAnswer calls the callback of a request that a gateway has answered.
func (c *Coordinator) takeGatewayAnswer(env *actor.Env, ev *actor.Event) {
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

// askGateway sends a survey, whose answer also says where each of the sources ends.
func (c *Coordinator) askGateway(env *actor.Env, sources []event.Source, then afterSurvey) {
	s := &replica.Survey{Owner: then, Sources: sources}
	env.Tell(replica.ID(c.opts.Bucket), actor.Event{Kind: replica.SurveyRequest, Body: s})
}

func lookUp(env *actor.Env, b event.BucketID, l *replica.Lookup, then afterLookup) {
	l.Owner = then
	env.Tell(replica.ID(b), actor.Event{Kind: replica.LookupRequest, Body: l})
}

// ownPartition returns the number that the own partition has in each bucket.
func (c *Coordinator) ownPartition() event.PartitionID { return event.PartitionID(c.opts.Partitions) }

// ownStream selects a stream of a bucket's own partition.
func (c *Coordinator) ownStream(id string) event.Selection {
	return event.Selection{
		Kind: event.ScanStream, Partition: c.ownPartition(), To: event.NoVersion,
		Stream: event.StreamKey{Key: route.HomeOf(id), ID: id},
	}
}

// appendOwn appends one event for each payload to a stream of the own partition, if next is the next version of that
// stream. An append of one event may be retried with the same id.
func (c *Coordinator) appendOwn(
	env *actor.Env, b event.BucketID, stream, name string, next uint64, id uuid.UUID, payloads [][]byte, then afterDone,
) {
	events := make([]event.NewEvent, len(payloads))
	for i, payload := range payloads {
		events[i] = event.NewEvent{Name: name, Payload: payload, Expected: event.Expected{Kind: event.Empty}}
		if version := next + uint64(i); version > 0 {
			events[i].Expected = event.At(event.Version(version - 1))
		}
	}
	c.appendEvents(env, b, stream, id, events, func(env *actor.Env, a *event.Append) { then(env, a.Err) })
}

// appendEvents gives events their ids and timestamps, and appends the events to a stream of the own partition.
func (c *Coordinator) appendEvents(
	env *actor.Env, b event.BucketID, stream string, id uuid.UUID, events []event.NewEvent, then afterAppend,
) {
	s := c.ownStream(stream)
	a := &event.Append{Transaction: event.Transaction{ID: id, Key: s.Stream.Key, Partition: s.Partition, Events: events}}
	for i := range events {
		ev := &events[i]
		ev.Stream = stream
		ev.Timestamp = min(max(env.Wall, 0), event.TimestampMax)
		ev.GivenID = true
		ev.ID = id // a single event has the id of its transaction (rule S11)
		if len(events) > 1 {
			ev.ID = event.NewID(env.Rand, ev.Timestamp, s.Stream.Key)
		}
	}
	c.appends[a] = then
	env.Tell(replica.ID(b), actor.Event{Kind: event.AppendRequest, Body: a})
}

// scan reads some events of a stream. visit gets the events until it returns false; each event is valid only during
// that call. Afterwards done gets the answer of the gateway, with Err set if an event can't be read.
func (c *Coordinator) scan(
	env *actor.Env, b event.BucketID, s event.Selection, visit func(group.Event) bool, done afterLookup,
) {
	lookUp(env, b, &replica.Lookup{Selection: s}, func(env *actor.Env, l *replica.Lookup) {
		if l.Err != nil || len(l.Positions) == 0 {
			l.Err = cmp.Or(l.Err, l.EndLost)
			done(env, l)
			return
		}
		visited, err := c.readFound(l, visit)
		fileWasReplaced := errors.Is(err, vfs.ErrClosed)
		if fileWasReplaced && visited == 0 {
			c.scan(env, b, s, visit, done)
			return
		}
		if err != nil && !fileWasReplaced {
			replica.ReportUnreadable(env, b, err)
			l.Err = err
		}
		done(env, l)
	})
}

// readFound passes the events that the lookup of a stream has found to visit, and returns how many visit has got.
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
		ev, err := readEvent(&c.cursor, pos, &stored, func() bool { return source.Has(&stored, version) })
		if err != nil {
			return i, err
		}
		if !visit(ev) {
			return i + 1, nil
		}
	}
	return len(l.Positions), nil
}

// readLast reads the last event of a stream of the own partition.
func (c *Coordinator) readLast(env *actor.Env, b event.BucketID, stream string, then afterLast) {
	s := c.ownStream(stream)
	s.Reverse = true
	s.Limit = 1
	var last event.Event
	visit := func(ev group.Event) bool {
		last = ev.Clone()
		return false
	}
	c.scan(env, b, s, visit, func(env *actor.Env, l *replica.Lookup) {
		switch err := cmp.Or(l.Err, l.EndLost); {
		case err != nil || !l.Found:
			then(env, nil, 0, err)
		case last.Fate != event.Kept: // the event was trimmed, so the stream has got a later event meanwhile
			c.readLast(env, b, stream, then)
		default:
			then(env, last.Payload, l.Last+1, nil)
		}
	})
}
