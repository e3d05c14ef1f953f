package coordinator

import (
	"cmp"
	"errors"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/core/route"
	"sierradb/node/feed"
	"sierradb/node/internal/await"
	"sierradb/node/replica"
	"sierradb/vfs"
)

// This file has the requests of a coordinator to the gateways on its node.

// takeGatewayAnswer passes an answer to the owner of its request.
func (c *Coordinator) takeGatewayAnswer(env *actor.Env, ev *actor.Event) {
	switch body := ev.Body.(type) {
	case *replica.Lookup:
		if w, ok := body.Owner.(*commitWait); ok {
			w.isOver = true
		} else if isTaken := body.Owner.(*await.Task).Resume(env, body); !isTaken {
			c.dropSubscriber(env, body.Subscriber)
		}
	case *replica.Survey:
		switch owner := body.Owner.(type) {
		case *await.Task:
			owner.Resume(env, body)
		case tableSurvey:
			owner.table.surveysAnswered = owner.number
		case *commitWait:
			c.takeCommitSurvey(env, owner, body)
		default:
			c.takeSurvey(env, body)
		}
	case *feed.Fetch:
		if k, ok := body.Owner.(*await.Task); ok {
			k.Resume(env, body)
		} else {
			body.Owner.(*table).takeFetch(env, body)
		}
	case *event.Append:
		k := c.appends[body]
		delete(c.appends, body)
		k.Resume(env, body)
	}
}

func (c *Coordinator) sendSurvey(env *actor.Env, s *replica.Survey) {
	env.Tell(replica.ID(c.opts.Bucket), actor.Event{Kind: replica.SurveyRequest, Body: s})
}

// askGateway returns the answer to a survey, which also says where each of the sources ends.
func (c *Coordinator) askGateway(k *await.Task, sources []event.Source) *replica.Survey {
	c.sendSurvey(k.Env, &replica.Survey{Owner: k, Sources: sources})
	return k.Next().(*replica.Survey)
}

func lookUp(k *await.Task, b event.BucketID, l *replica.Lookup) {
	l.Owner = k
	k.Ask(replica.ID(b), replica.LookupRequest, l)
}

// pollReadIndex lets the node's checker give a lookup its read index, so that the lookup wakes no replica. The regular
// reads of the catalog by all coordinators would otherwise never let its bucket sleep.
func (c *Coordinator) pollReadIndex(k *await.Task, b event.BucketID, l *replica.Lookup) {
	if c.opts.Table == nil || len(k.Peers) <= 1 {
		return
	}
	l.Owner = k
	k.Tell(actor.ID{Role: actor.Checker}, actor.Event{Kind: replica.LookupRequest, Token: uint64(b), Body: l})
	k.Next()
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
	k *await.Task, b event.BucketID, stream, name string, next uint64, id uuid.UUID, payloads ...[]byte,
) error {
	events := make([]event.NewEvent, len(payloads))
	for i, payload := range payloads {
		events[i] = event.NewEvent{Name: name, Payload: payload, Expected: event.Expected{Kind: event.Empty}}
		if version := next + uint64(i); version > 0 {
			events[i].Expected = event.At(event.Version(version - 1))
		}
	}
	return c.appendEvents(k, b, stream, id, events).Err
}

// appendEvents gives events their ids and timestamps, and appends the events to a stream of the own partition.
func (c *Coordinator) appendEvents(
	k *await.Task, b event.BucketID, stream string, id uuid.UUID, events []event.NewEvent,
) *event.Append {
	s := c.ownStream(stream)
	a := &event.Append{Transaction: event.Transaction{ID: id, Key: s.Stream.Key, Partition: s.Partition, Events: events}}
	for i := range events {
		ev := &events[i]
		ev.Stream = stream
		ev.Timestamp = min(max(k.Wall, 0), event.TimestampMax)
		ev.GivenID = true
		ev.ID = id // a single event has the id of its transaction (rule S11)
		if len(events) > 1 {
			ev.ID = event.NewID(k.Rand, ev.Timestamp, s.Stream.Key)
		}
	}
	c.appends[a] = k
	k.Ask(replica.ID(b), event.AppendRequest, a)
	return a
}

// scan reads some events of a stream. visit gets the events until it returns false; each event is valid only during
// that call. scan returns the answer of the gateway, with Err set if an event can't be read.
func (c *Coordinator) scan(
	k *await.Task, b event.BucketID, s event.Selection, visit func(group.Event) bool,
) *replica.Lookup {
	for {
		l := &replica.Lookup{Selection: s}
		if s.Stream.ID == group.CatalogStream {
			c.pollReadIndex(k, b, l)
		}
		lookUp(k, b, l)
		if l.Err != nil || len(l.Positions) == 0 {
			l.Err = cmp.Or(l.Err, l.EndLost)
			return l
		}
		visited, err := c.readFound(l, visit)
		fileWasReplaced := errors.Is(err, vfs.ErrClosed)
		if err != nil && !fileWasReplaced {
			replica.ReportUnreadable(k.Env, b, err)
			l.Err = err
		}
		if !fileWasReplaced || visited > 0 {
			return l
		}
	}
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

// readLast returns the payload of the last event of a stream of the own partition, and the stream's next version.
func (c *Coordinator) readLast(k *await.Task, b event.BucketID, stream string) ([]byte, uint64, error) {
	s := c.ownStream(stream)
	s.Reverse = true
	s.Limit = 1
	for {
		var last event.Event
		l := c.scan(k, b, s, func(ev group.Event) bool {
			last = ev.Clone()
			return false
		})
		if err := cmp.Or(l.Err, l.EndLost); err != nil || !l.Found {
			return nil, 0, err
		}
		if last.Fate == event.Kept { // otherwise it was trimmed, so the stream has got a later event meanwhile
			return last.Payload, l.Last + 1, nil
		}
	}
}
