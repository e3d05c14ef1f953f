package console

import (
	"context"
	"slices"

	"sierradb/client"
	"sierradb/core/access"
	"sierradb/core/event"
)

// The events of a transaction follow each other in one partition. So the console reads on from one of them in both
// directions, until it meets an event of another transaction.

// A transaction is the events that were appended together with one event, up to rowsMax on each side of it.
type transaction struct {
	Rows               []row
	At                 int            // the place of that event in Rows
	HasBefore, HasMore bool           // there may be events before and after Rows
	Limits             access.Streams // in which events were looked for; nil: in all streams
	Trouble            string         // why Rows may lack events
}

// IsSingle reports whether the event is known to be alone, as far as its reader may know.
func (t *transaction) IsSingle() bool {
	return len(t.Rows) == 1 && !t.HasBefore && !t.HasMore && t.Trouble == ""
}

// First and Last are the rows from whose pages the list goes on.
func (t *transaction) First() row { return t.Rows[0] }
func (t *transaction) Last() row  { return t.Rows[len(t.Rows)-1] }

func (t *transaction) load(ctx context.Context, v *visit, e *client.Event, own row) error {
	rights, err := v.rights()
	if err != nil {
		return err
	}
	t.Limits = searchedFor(e.Stream, rights)
	t.Rows = []row{own}
	var reading part
	err = reading.read(ctx, v, func(ctx context.Context) error {
		before, hasBefore, err := t.readSide(ctx, v, e, true)
		if err != nil {
			return err
		}
		after, hasMore, err := t.readSide(ctx, v, e, false)
		slices.Reverse(before)
		t.Rows = slices.Concat(before, t.Rows, after)
		t.At, t.HasBefore, t.HasMore = len(before), hasBefore, hasMore
		return err
	})
	t.Trouble = reading.Trouble
	return err
}

// searchedFor returns in which streams a user can look for the neighbours of an event, or nil for all. A filter takes
// only prefixes, so that is the event's stream alone if the user has no prefix for it.
func searchedFor(streamID string, rights access.Streams) access.Streams {
	if rights.Cover(access.AllStreams) {
		return nil
	}
	own := access.Pattern{Text: streamID}
	prefixes := slices.DeleteFunc(slices.Clone(rights), func(p access.Pattern) bool { return !p.Prefix })
	i := slices.IndexFunc(prefixes, func(p access.Pattern) bool { return access.Streams{p}.Cover(own) })
	if i < 0 {
		return access.Streams{own}
	}
	prefixes[0], prefixes[i] = prefixes[i], prefixes[0]
	return prefixes[:min(len(prefixes), event.FilterPrefixesMax)]
}

// readSide returns the events on one side of e, the nearest first, and whether there may be more. Its pages begin with
// one event and grow, since most transactions are small, and the events beside them may be large.
func (t *transaction) readSide(
	ctx context.Context, v *visit, e *client.Event, isBackwards bool,
) (rows []row, hasMore bool, _ error) {
	isOfStream := len(t.Limits) == 1 && !t.Limits[0].Prefix
	numberOf := func(e *client.Event) int64 {
		if isOfStream {
			return int64(e.Version)
		}
		return int64(e.Sequence)
	}
	step, resume := int64(1), "next_sequence"
	if isBackwards {
		step, resume = -1, "next_start"
	}
	for next := numberOf(e) + step; next >= 0 && (next-numberOf(e))*step < event.EventsMax; {
		reply, err := v.db.Do(ctx, append(t.request(e, next, isBackwards, isOfStream), "COUNT", len(rows)+1)...)
		if err != nil {
			return rows, false, err
		}
		for _, item := range field(reply, "events").Elems {
			other, err := listedEvent(item)
			if err != nil || other.TransactionID != e.TransactionID {
				return rows, false, err
			}
			if len(rows) == rowsMax || v.spent() {
				return rows, true, nil
			}
			v.count(&other)
			rows = append(rows, rowOf(&other))
			next = numberOf(&other) + step
		}
		if more, _ := field(reply, "has_more").Bool(); !more {
			break
		}
		if behindFiltered, isSaid := reply.Get(resume); isSaid && !behindFiltered.IsNull() {
			next = behindFiltered.Int
		}
	}
	return rows, false, nil
}

// request returns the command that reads from a version of e's stream, or from a sequence of its partition.
func (t *transaction) request(e *client.Event, from int64, isBackwards, isOfStream bool) []any {
	var words []any
	switch {
	case isOfStream && isBackwards:
		return []any{"ESCAN", e.Stream, from, "-", "PARTITION_KEY", e.PartitionKey}
	case isOfStream:
		return []any{"ESCAN", e.Stream, from, "+", "PARTITION_KEY", e.PartitionKey}
	case isBackwards:
		words = []any{"EPSCAN", int(e.Partition), from, "-"}
	default:
		words = []any{"EPREAD", int(e.Partition), "FROM", from}
	}
	for _, p := range t.Limits {
		words = append(words, "PREFIX", p.Text)
	}
	return words
}
