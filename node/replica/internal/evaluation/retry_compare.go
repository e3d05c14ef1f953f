package evaluation

import (
	"bytes"
	"slices"

	"sierradb/core/event"
	"sierradb/core/segment"
)

// A retryComparison finds out whether a transaction asks for the same events as an earlier one, or else how the two
// differ. It is shown the events of the earlier transaction in their order.
type retryComparison struct {
	t       *event.Transaction
	subject *event.NewEvent // the event of t whose id is known to be in the earlier transaction; nil: none
	seen    int
	differs event.Difference
}

// add compares the next event of the earlier transaction. What t expects of a stream does not count, and a timestamp
// that t leaves open matches any.
func (c *retryComparison) add(have *event.Event) {
	at := c.seen
	c.seen++
	if c.subject != nil && c.subject.ID == have.ID && (c.t.Key != have.Key || c.subject.Stream != have.Stream) {
		c.differs = event.OtherStream
	}
	if at >= len(c.t.Events) {
		return
	}
	switch want := &c.t.Events[at]; {
	case want.ID != have.ID || want.Stream != have.Stream || c.t.Key != have.Key:
		c.differs = max(c.differs, event.OtherContent)
	case have.Fate != event.Kept: // nothing else is left to compare, and a conflict would break the promise of a retry
	case !hasSameContent(want, have):
		c.differs = max(c.differs, event.OtherContent)
	case !bytes.Equal(want.Metadata, have.Metadata):
		c.differs = max(c.differs, event.OtherMetadata)
	}
}

func hasSameContent(want *event.NewEvent, have *event.Event) bool {
	hasSameTime := !want.GivenTime || want.Timestamp == have.Timestamp
	return hasSameTime && want.Name == have.Name && want.Due == have.Due && want.Tags.Equal(have.Tags) &&
		bytes.Equal(want.Payload, have.Payload)
}

// result returns 0 if the transactions are alike. Only one in which the client has chosen all ids can be a retry.
func (c *retryComparison) result() event.Difference {
	lacksID := func(ev event.NewEvent) bool { return !ev.GivenID }
	if c.seen != len(c.t.Events) || c.subject != nil && slices.ContainsFunc(c.t.Events, lacksID) {
		return max(c.differs, event.OtherContent)
	}
	return c.differs
}

// compareWithStored compares an append with the transaction of a body, and fills in what was assigned to that one.
func compareWithStored(a *event.Append, subject *event.NewEvent, body *segment.Body) event.Difference {
	defer body.Reset()
	c := retryComparison{t: &a.Transaction, subject: subject}
	a.Assigned = a.Assigned[:0]
	var ev event.Event
	for body.Next(&ev) {
		c.add(&ev)
		if len(a.Assigned) < len(a.Transaction.Events) {
			a.Assigned = append(a.Assigned, event.Assigned{ID: ev.ID, Version: ev.Version, Timestamp: ev.Timestamp})
		}
	}
	return c.result()
}

// MatchesBody is compareWithStored for an append that may have become the entry with this body.
func MatchesBody(a *event.Append, body *segment.Body) bool {
	return body.Count == len(a.Transaction.Events) && compareWithStored(a, nil, body) == 0
}

// compareWithPending compares a transaction with one that is not committed yet.
func compareWithPending(t *event.Transaction, subject *event.NewEvent, first *event.Transaction) event.Difference {
	c := retryComparison{t: t, subject: subject}
	for i := range first.Events {
		ev := &first.Events[i]
		c.add(&event.Event{
			ID: ev.ID, Key: first.Key, Stream: ev.Stream, Name: ev.Name, Timestamp: ev.Timestamp, Payload: ev.Payload,
			Metadata: ev.Metadata, Tags: ev.Tags, Due: ev.Due,
		})
	}
	return c.result()
}
