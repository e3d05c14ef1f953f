package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"sierradb/commands/resp3"
	"sierradb/internal/testkit/servertest"
)

// A subscriber is a connection with a subscription to all partitions.
type subscriber struct{ *servertest.Conn }

// subscribe opens a connection, which ends with ctx, and subscribes from a position on.
func (s *server) subscribe(ctx context.Context, from string) (subscriber, error) {
	c, err := s.connect(ctx)
	if err == nil {
		_, _, err = ask(c, resp3.AppendCommand(nil, "EPSUB", "*", "FROM", from))
	}
	if err != nil {
		return subscriber{}, fmt.Errorf("subscribe: %w", err)
	}
	return subscriber{c}, nil
}

// await reads pushes until one contains some bytes.
func (sub subscriber) await(part []byte) error {
	for {
		frame, err := sub.Frame()
		if err != nil {
			return fmt.Errorf("wait for a push with %q: %w", part, err)
		}
		if frame[0] != '>' {
			return fmt.Errorf("a frame of type %q, expected a push", frame[0])
		}
		if bytes.Contains(frame, part) {
			return nil
		}
	}
}

// catchUp measures a subscriber that reads so many events from the beginning.
func (s *server) catchUp(ctx context.Context, events int) (*sample, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	m := startMeter(s.pid())
	sub, err := s.subscribe(ctx, "0")
	eventField := []byte("event_id")
	for i := 0; i < events && err == nil; i++ {
		err = sub.await(eventField)
	}
	return m.sample(uint64(events)), err
}

// deliveries appends one event after the other at a node, each to a new stream. The sample has the times from sending
// an append until a subscriber at another node has the event.
func (b *bench) deliveries(ctx context.Context, writer, reader *server) (*sample, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c, err := writer.connect(ctx)
	if err != nil {
		return nil, err
	}
	sub, err := reader.subscribe(ctx, "LATEST")
	if err != nil {
		return nil, err
	}
	got := new(sample)
	run := b.newRun()
	from := time.Now().Add(b.warm())
	for i := 0; got.count == 0 || time.Since(from) < b.window(); i++ {
		stream := fmt.Sprintf("delivery-%d-%d", run, i)
		command := appendTo(stream)
		began := time.Now()
		if err := c.Send(command); err != nil {
			return nil, err
		}
		undelivered := sub.await([]byte(stream))
		took := time.Since(began)
		if _, err := c.Result(); err != nil || undelivered != nil {
			return nil, errors.Join(err, undelivered)
		}
		if !began.Before(from) {
			got.count++
			got.latency.record(took)
		}
	}
	return got, nil
}
