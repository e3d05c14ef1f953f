package replica

import (
	"testing"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
)

const largePayload = 64 << 10

// appendLarge appends an event with a number and largePayload bytes at node 0.
func (c *cluster) appendLarge(number byte) {
	id := uuid.UUID{1, number}
	ev := event.NewEvent{ID: id, Stream: "a", Name: "n", Payload: make([]byte, largePayload)}
	ev.Payload[0] = number
	txn := event.Transaction{ID: id, Key: route.KeyOf("key"), Partition: 1, Events: []event.NewEvent{ev}}
	c.send(&operation{append: &event.Append{Transaction: txn}})
}

// A follower whose sync hangs keeps to its own window, however large that of its leader is.
func TestWindow_BoundsAFollowerWithLessMemory(t *testing.T) {
	c := newTestCluster(t)
	c.trace = func(string, ...any) {} // it would print the payloads
	c.elect(0)
	follower := c.nodes[2].replica
	follower.o.QueueBytes /= 2
	for i := range byte(32) {
		c.appendLarge(i)
		c.settle(2)
		if i < 4 {
			c.deliverAll(0, 2)
		}
	}
	var rest []actor.Event // of one turn
	for _, s := range c.links[0][2] {
		rest = append(rest, actor.Event{Kind: actor.Received, Token: 0, Body: s.Body})
	}
	c.links[0][2] = nil
	c.turn(2, rest...)
	window := int64(follower.o.window())
	if waiting := follower.disk.waitingBytes; waiting < window || waiting > window+2*largePayload {
		t.Errorf("%d bytes wait for the disk, with a window of %d", waiting, window)
	}
	c.finish()
}

// A replica that lags by 4 MiB gets them in parts, so that a leader of many buckets stays within its memory.
func TestWindow_BoundsCatchingUp(t *testing.T) {
	c := newTestCluster(t)
	c.trace = func(string, ...any) {} // it would print the payloads
	c.elect(0)
	c.isolate(2, true)
	for i := range byte(64) {
		c.appendLarge(i)
		c.settle(-1)
	}
	c.links[0][2] = nil
	c.isolate(2, false)
	most := 0
	for range 100 {
		c.tick(0, 1)
		sent := 0
		for _, s := range c.links[0][2] {
			sent += len(s.Body)
		}
		most = max(most, sent)
		c.deliverAll(0, 2)
		c.sync(2, nil)
		c.deliverAll(2, 0)
		c.settle(2)
	}
	if got, want := c.nodes[2].log.LastIndex(), c.nodes[0].log.LastIndex(); got != want || want < 64 {
		t.Fatalf("node 2 has %d of %d entries", got, want)
	}
	if window := int(c.nodes[0].replica.o.window()); window > 1<<20 || most > window*3/2 {
		t.Errorf("%d bytes were under way at once, with a window of %d", most, window)
	}
}
