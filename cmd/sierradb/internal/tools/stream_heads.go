package tools

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
)

// A streamStart says from which version on a stream is read.
type streamStart struct {
	client.StreamID
	from uint64
}

// doAll sends commands in pipelines, and repeats each that fails on its own, so that the client's retries apply. failed
// is the index of the command that has the error.
func doAll(
	ctx context.Context, db *client.Client, commands [][]any, take func(int, client.Value),
) (failed int, _ error) {
	i := 0
	for some := range slices.Chunk(commands, endsAtOnce) {
		for _, r := range db.Pipeline(ctx, some...) {
			if r.Err != nil {
				r.Value, r.Err = db.Do(ctx, commands[i]...)
			}
			if r.Err != nil {
				return i, r.Err
			}
			take(i, r.Value)
			i++
		}
	}
	return 0, nil
}

// firstEvents returns the first event from each start on that is not trimmed, or nil where there is none. The events
// have no payload.
func firstEvents(ctx context.Context, db *client.Client, starts []streamStart) ([]*client.Event, error) {
	commands, events := make([][]any, len(starts)), make([]*client.Event, len(starts))
	for i, s := range starts {
		commands[i] = []any{"ESCAN", s.ID, s.from, "+", "PARTITION_KEY", s.PartitionKey, "COUNT", 1}
	}
	failed, err := doAll(ctx, db, commands, func(i int, page client.Value) {
		if found := field(page, "events").Elems; len(found) > 0 {
			id, _ := uuid.Parse(field(found[0], "event_id").Text()) // the server has written it
			events[i] = &client.Event{
				Stream: starts[i].ID, PartitionKey: starts[i].PartitionKey, ID: id,
				Version: uint64(field(found[0], "stream_version").Int), Name: field(found[0], "event_name").Text(),
				Metadata: slices.Clone(field(found[0], "metadata").Str), Time: time.UnixMilli(field(found[0], "timestamp").Int),
			}
		}
	})
	if err != nil {
		return nil, fmt.Errorf("read stream %q: %w", starts[failed].ID, err)
	}
	return events, nil
}

// firstUnerased is firstEvents, but passes over erased events.
func firstUnerased(ctx context.Context, db *client.Client, starts []streamStart) ([]*client.Event, error) {
	events, err := firstEvents(ctx, db, starts)
	for err == nil {
		var erased []int
		var behind []streamStart
		for i, e := range events {
			if e != nil && e.IsErased() {
				erased = append(erased, i)
				behind = append(behind, streamStart{starts[i].StreamID, e.Version + 1})
			}
		}
		if erased == nil {
			break
		}
		var next []*client.Event
		next, err = firstEvents(ctx, db, behind)
		for i, e := range next {
			events[erased[i]] = e
		}
	}
	return events, err
}

func field(v client.Value, name string) client.Value {
	v, _ = v.Get(name)
	return v
}
