package client_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/google/uuid"

	"sierradb/client"
)

// Whatever becomes of the node, each event comes once and in order: those from
// before the subscription, those appended meanwhile, and those around restarts.
// The appends don't notice either.
func TestFollow_ThroughRestarts(t *testing.T) {
	node := serve(t)
	c := open(t, node.addr, func(o *client.Options) { o.Connections = 2 })
	ctx := within(t)
	const streams, each = 20, 60
	var appended sync.WaitGroup
	append1 := func(from, to int) {
		for s := range streams {
			appended.Go(func() {
				for v := from; v < to; v++ {
					a, err := c.Append(ctx, client.NewEvent{Stream: fmt.Sprint("stream-", s), Name: "N", Payload: fmt.Append(nil, v)})
					if err != nil || a.Version != uint64(v) {
						t.Errorf("append %d to stream %d: %+v, %v", v, s, a, err)
						return
					}
				}
			})
		}
	}
	append1(0, each/3)
	appended.Wait()
	append1(each/3, each)
	next := make(map[client.PartitionID]uint64)
	versions := make(map[string]uint64)
	n := 0
	for e, err := range c.Follow(ctx, client.All(), client.Start) {
		if err != nil {
			t.Fatal(err)
		}
		if e.Sequence != next[e.Partition] || e.Version != versions[e.Stream] || string(e.Payload) != fmt.Sprint(e.Version) {
			t.Fatalf("got %+v, want sequence %d, version %d", e, next[e.Partition], versions[e.Stream])
		}
		next[e.Partition]++
		versions[e.Stream]++
		n++
		if n == streams*each {
			break
		}
		if n%200 == 0 {
			node.stop()
			node.start()
		}
	}
	appended.Wait()
}

// What is appended behind a position comes, whatever becomes of the node meanwhile.
func TestFollow_End(t *testing.T) {
	node := serve(t)
	c := open(t, node.addr)
	ctx := within(t)
	put := func(stream string, key uuid.UUID) {
		t.Helper()
		if _, err := c.Append(ctx, client.NewEvent{Stream: stream, Name: "N", PartitionKey: key}); err != nil {
			t.Fatal(err)
		}
	}
	key := uuid.New()
	put("a", uuid.Nil)
	put("a", key)
	put("a", key)
	put("FROM", uuid.Nil)
	end, err := c.End(ctx)
	if err != nil {
		t.Fatal(err)
	}
	put("a", uuid.Nil)
	put("b", uuid.Nil)
	node.stop()
	node.start()
	put("a", key)
	put("FROM", uuid.Nil)
	put("new", uuid.Nil)
	var got []string
	events := collect(t, c, client.KeyedStreams(client.StreamID{ID: "a"}, client.StreamID{ID: "FROM"},
		client.StreamID{ID: "a", PartitionKey: key}, client.StreamID{ID: "new"}), end, 4)
	for _, e := range events {
		keyed := ""
		if e.PartitionKey == key {
			keyed = " keyed"
		}
		got = append(got, fmt.Sprint(e.Stream, " ", e.Version, keyed))
	}
	slices.Sort(got)
	if want := []string{"FROM 1", "a 1", "a 2 keyed", "new 0"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	// A loop over less goes on after these only if the position is one of everything.
	put("new", uuid.Nil)
	if got := collect(t, c, client.Streams("new"), end, 2); got[0].Version != 0 || got[1].Version != 1 {
		t.Errorf("got %+v", got)
	}
	for _, err := range c.Follow(ctx, client.Streams("new"), events[3].Position) {
		if !errors.Is(err, client.ErrInvalidArg) && !errors.Is(err, client.ErrWrongPosition) {
			t.Errorf("a position of other streams: %v", err)
		}
		break
	}
}

// Thousands of streams are one loop.
func TestFollow_ManyStreams(t *testing.T) {
	node := serve(t)
	c := open(t, node.addr, func(o *client.Options) { o.Connections = 2 })
	ctx := within(t)
	const n = 2000
	var streams []string
	for i := range n {
		streams = append(streams, fmt.Sprint("stream-", i))
	}
	put := func(from int) {
		t.Helper()
		var all sync.WaitGroup
		for worker := range 100 {
			all.Go(func() {
				for i := from + worker; i < n; i += 100 {
					if _, err := c.Append(ctx, client.NewEvent{Stream: streams[i], Name: "N"}); err != nil {
						t.Error(err)
					}
				}
			})
		}
		all.Wait()
	}
	put(n / 2) // the second half is at version 0
	end, err := c.End(ctx)
	if err != nil {
		t.Fatal(err)
	}
	put(0)
	seen := make(map[string]bool)
	for i, e := range collect(t, c, client.Streams(streams...), end, n) {
		var number int
		fmt.Sscanf(e.Stream, "stream-%d", &number)
		if want := uint64(number / (n / 2)); seen[e.Stream] || e.Version != want {
			t.Fatalf("event %d is version %d of %s, want %d, once", i, e.Version, e.Stream, want)
		}
		seen[e.Stream] = true
	}
}

func TestFollow_Partition(t *testing.T) {
	c := open(t, serve(t).addr)
	ctx := within(t)
	key := uuid.New()
	for i := range 10 {
		_, err := c.AppendTransaction(ctx, key, client.NewEvent{Stream: "a", Name: "N"},
			client.NewEvent{Stream: fmt.Sprint("b", i), Name: "N"})
		if err != nil {
			t.Fatal(err)
		}
	}
	partition := client.Partitions(client.PartitionKey(key))
	events := collect(t, c, partition, client.Start, 20)
	for i, e := range collect(t, c, partition, events[2].Position, 17) {
		if e.Sequence != uint64(3+i) {
			t.Fatalf("sequence %d, want %d", e.Sequence, 3+i)
		}
	}
	// An id that the node does not have is an error, and no silence.
	for _, err := range c.Follow(ctx, client.Partitions(client.PartitionID(32)), client.Start) {
		if !errors.Is(err, client.ErrInvalidArg) {
			t.Errorf("partition 32: %v", err)
		}
	}
	waiting, cancel := context.WithCancel(ctx)
	for e, err := range c.Follow(waiting, partition, events[18].Position) {
		if err != nil {
			if !errors.Is(err, context.Canceled) {
				t.Error(err)
			}
			break
		}
		if e.Sequence != 19 {
			t.Errorf("sequence %d", e.Sequence)
		}
		cancel() // while it has an event; the loop ends after it
	}
	cancel()
}
