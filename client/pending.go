package client

import (
	"cmp"
	"context"
	"iter"
	"time"
)

// A PendingEvent is the first event of a stream that a group has leased to a worker, or has delayed. Cause and Reason
// are those of its last failure, and its Receipt is for [Client.RetryEvents].
type PendingEvent struct {
	Job
	State    string        // "leased" or "delayed"
	Consumer string        // the name of the worker that has a leased event
	Due      time.Duration // until the lease or the delay ends
}

// Pending returns an iterator over the events that a group waits for. In a busy group, it may skip or repeat some.
func (c *Client) Pending(ctx context.Context, name string) iter.Seq2[PendingEvent, error] {
	return listGroup(ctx, c, "PENDING", name, func(r *fieldReader) (events []PendingEvent) {
		for i, j := range r.jobs() {
			of := fieldReader{v: r.get("events").Elems[i]}
			events = append(events, PendingEvent{
				Job: j, State: of.text("state"), Consumer: of.textIfAny("consumer"),
				Due: time.Duration(of.count("due_ms")) * time.Millisecond,
			})
			r.err = cmp.Or(r.err, of.err)
		}
		return events
	})
}

// RetryAll ends the delays of all events of a group, and returns how many they are. The events keep their tries.
func (c *Client) RetryAll(ctx context.Context, name string) (int, error) {
	return c.unpark(ctx, "RETRY", name, "ALL")
}

// RetryEvents is [Client.RetryAll] for the delayed events with some receipts. Without receipts it does nothing.
func (c *Client) RetryEvents(ctx context.Context, name string, receipts ...string) (int, error) {
	return c.unparkEvents(ctx, "RETRY", name, receipts)
}

// A GroupConsumer is a worker of a group.
type GroupConsumer struct {
	Name    string
	Pending uint64        // events that it holds
	Idle    time.Duration // since its last request
}

// GroupConsumers returns the workers that hold events of a group, or have asked for some in the last 30 seconds.
func (c *Client) GroupConsumers(ctx context.Context, name string) ([]GroupConsumer, error) {
	v, _, err := c.run(ctx, retryRead, newCommand("EGROUP", "CONSUMERS", name))
	if err != nil {
		return nil, err
	}
	consumers := make([]GroupConsumer, len(v.Elems))
	for i, elem := range v.Elems {
		r := fieldReader{v: elem}
		consumers[i] = GroupConsumer{
			Name: r.text("consumer"), Pending: r.count("pending"), Idle: time.Duration(r.count("idle_ms")) * time.Millisecond,
		}
		if r.err != nil {
			return nil, r.err
		}
	}
	return consumers, nil
}
