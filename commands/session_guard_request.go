package commands

import (
	"cmp"
	"fmt"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/core/route"
)

// The store trusts its requests, since the built-in commands check all that clients send. These are the same checks for
// the requests of other modules. A wrong shape is the module's fault. A wrong value may be the client's.

// wrongShape says what a query lacks or must not have, or returns "".
func wrongShape(q *event.Query) string {
	scans := q.Kind == event.ScanStream || q.Kind == event.ScanPartition
	follows := scans && !q.Reverse || q.Kind == event.PullEvents
	switch {
	case q.Kind < event.GetEvent || q.Kind > event.AcceptLoss:
		return "has no valid Kind"
	case q.Kind == event.AskDeletions || q.Kind == event.RecallEvents:
		return "is of a Kind that only the node itself may use"
	case q.Kind == event.Subscribe && !isSessions(q.Subscription):
		return "opens a subscription, which only ESUB and EPSUB can"
	case q.Sink == nil && needsSink(q):
		return "has no Sink for its events"
	case q.Limit < 0 || q.Timeout < 0:
		return "has a negative Limit or Timeout"
	case q.Wait && !follows && q.Kind != event.UseGroup:
		return "has Wait, which only ascending scans, PullEvents and ReadGroup support"
	case q.Filter != nil && !follows && q.Kind != event.Subscribe:
		return "has a Filter, which only ascending scans and PullEvents support"
	case (q.Group != nil) != (q.Kind == event.UseGroup):
		return "must have a Group if its Kind is UseGroup, and none otherwise"
	case q.Pull != nil && q.Kind != event.PullEvents && q.Kind != event.UseGroup:
		return "has a Pull, which its Kind does not use"
	case needsPull(q) && (q.Pull == nil || len(q.Pull.Sources) == 0):
		return "has no Pull with Sources"
	case q.Kind == event.KillClients && q.Kill == nil:
		return "has no Kill"
	case q.Kind == event.ChangeCluster && q.Change == nil:
		return "has no Change"
	case q.Kind == event.Forget &&
		(q.Deletion == nil || q.Deletion.Kind < event.TrimToLength || q.Deletion.Kind > event.RewindTimes):
		return "has no Deletion with a valid Kind"
	case q.Kind == event.UseGroup:
		return wrongGroupShape(q)
	}
	return ""
}

func wrongGroupShape(q *event.Query) string {
	switch g := q.Group; g.Op {
	case event.AckEvents, event.FailEvents, event.ExtendLeases, event.ReleaseEvents:
		if len(g.Receipts) == 0 {
			return "has no Receipts"
		}
	case event.ReplayParked, event.DiscardParked:
	case event.CreateGroup, event.DropGroup, event.ListGroups, event.DescribeGroup, event.UpdateGroup, event.ReadGroup,
		event.ListParked:
		if len(g.Receipts) > 0 {
			return "has Receipts, which its Op does not use"
		}
	default:
		return "has no valid Op"
	}
	if !q.Group.Group.Filter.IsSimple() {
		return "has a Group whose Filter has more than Prefix and Names"
	}
	if needsSink(q) && (q.Limit < 1 || q.Limit > event.DealMax) {
		return fmt.Sprintf("must have a Limit from 1 to %d", event.DealMax)
	}
	return ""
}

func isSessions(f *event.Subscription) bool {
	if f == nil {
		return false
	}
	_, is := f.Sink.(*subscription)
	return is
}

func needsSink(q *event.Query) bool {
	switch q.Kind {
	case event.GetEvent:
		return true
	case event.ScanStream, event.ScanPartition, event.PullEvents, event.ListStreams:
		return q.Limit > 0
	case event.UseGroup:
		return q.Group != nil && (q.Group.Op == event.ReadGroup || q.Group.Op == event.ListParked)
	}
	return false
}

func needsPull(q *event.Query) bool {
	return q.Kind == event.PullEvents || q.Kind == event.UseGroup && q.Group.Op == event.CreateGroup
}

// wrongValue returns an error that wraps event.ErrInvalid if a value in a request of the right shape is out of range.
func (s *Session) wrongValue(r *request) error {
	if r.append != nil {
		return cmp.Or(wrongEvents(r.append.Transaction.Events), r.append.Transaction.Unless.Check())
	}
	if err := r.query.Filter.Check(); err != nil {
		return err
	}
	switch q := r.query; q.Kind {
	case event.ScanStream, event.LastVersion:
		return event.CheckStream(q.Stream.ID)
	case event.ScanPartition, event.LastSequence:
		return s.wrongPartition(q.Partition)
	case event.PullEvents:
		return s.wrongPull(q.Pull)
	case event.Forget:
		if q.Deletion.Kind == event.TrimToLength || q.Deletion.Kind == event.TrimToVersion {
			return event.CheckStream(q.Stream.ID)
		}
		return s.wrongPosition(&q.Deletion.Position)
	case event.UseGroup:
		return s.wrongGroup(q)
	}
	return nil
}

// missingKey refuses an append whose partition key is not set, since no other command would find its events. Only
// Sequential commands are checked: modules of earlier releases may rely on the zero key.
func missingKey(c *Call) error {
	if a := c.req.append; a != nil && c.req.sequential && a.Transaction.Key == uuid.Nil {
		return invalidf("the transaction has no partition key: set Transaction.Key, for example with route.HomeOf")
	}
	return nil
}

func wrongEvents(events []event.NewEvent) error {
	if n := len(events); n == 0 || n > event.EventsMax {
		return invalidf("a transaction has 1 to %d events, got %d", event.EventsMax, n)
	}
	for i := range events {
		ev := &events[i]
		switch err := cmp.Or(event.CheckStream(ev.Stream), event.CheckName(ev.Name), ev.Tags.Check()); {
		case err != nil:
			return err
		case ev.GivenID && ev.ID == uuid.Nil:
			return invalidf("event id must not be the nil UUID")
		case ev.GivenTime && (ev.Timestamp < 0 || ev.Timestamp > event.TimestampMax):
			return invalidf("timestamp must be 0 to %d, got %d", int64(event.TimestampMax), ev.Timestamp)
		case ev.Expected.Kind > event.Exact:
			return invalidf("an expected version has no valid kind")
		}
	}
	return nil
}

func (s *Session) wrongPartition(p event.PartitionID) error {
	if int(p) >= s.partitions {
		return invalidf("partition must be 0 to %d, got %d", s.partitions-1, p)
	}
	return nil
}

func (s *Session) wrongPosition(p *event.Position) error {
	if n := len(p.Places); p.Places != nil && n != s.store.Info().Buckets || int(p.Turn) >= max(n, 1) {
		return invalidf("the position is that of a store with another number of buckets")
	}
	return nil
}

func (s *Session) wrongPull(p *event.Pull) error {
	if err := s.wrongPosition(&p.At); err != nil {
		return err
	}
	for i, source := range p.Sources {
		switch err := s.wrongPartition(source.Partition); {
		case err != nil:
			return err
		case i > 0 && (source.Stream != nil || p.Sources[0].Stream != nil || source.Partition <= p.Sources[i-1].Partition):
			return invalidf("the sources must be one stream, or partitions in ascending order")
		case source.Stream == nil:
		case source.Partition != route.PartitionOf(source.Stream.Key, s.partitions):
			return invalidf("stream %q is not in partition %d", source.Stream.ID, source.Partition)
		case event.CheckStream(source.Stream.ID) != nil:
			return event.CheckStream(source.Stream.ID)
		}
	}
	return nil
}

func (s *Session) wrongGroup(q *event.Query) error {
	g := q.Group
	least := 0 // of the settings; UpdateGroup leaves those as they are that are 0
	if g.Op == event.CreateGroup {
		least = 1
	}
	switch {
	case g.Op == event.ListGroups:
		return nil
	case len(g.Receipts) > event.ReceiptsMax:
		return invalidf("a request may have %d receipts, got %d", event.ReceiptsMax, len(g.Receipts))
	case g.Group.Tries < least || g.Group.Tries > event.TriesMax || int64(g.Group.Timeout) < int64(least) || g.Delay < 0:
		return invalidf("a group needs a positive timeout and 1 to %d tries, and a delay must not be negative",
			event.TriesMax)
	case g.Op == event.CreateGroup:
		return cmp.Or(event.CheckGroupName("group", g.Group.Name), s.wrongPull(q.Pull))
	case g.Op == event.ReadGroup:
		return cmp.Or(event.CheckGroupName("group", g.Group.Name), event.CheckGroupName("consumer", g.Consumer))
	}
	for _, r := range g.Receipts {
		if err := s.wrongPartition(r.Partition); err != nil {
			return err
		}
	}
	return event.CheckGroupName("group", g.Group.Name)
}

func invalidf(format string, args ...any) error {
	return fmt.Errorf("%w: %s", event.ErrInvalid, fmt.Sprintf(format, args...))
}
