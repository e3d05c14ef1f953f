package main

import (
	"context"
	"math"
	"time"

	"sierradb/core/event"
	"sierradb/sim/linear"
)

const (
	// erasedName is the name with which reads return an erased event.
	erasedName = "$erased"
	// eraseEvery is the pause between two erasures. Each makes a compaction replace a segment.
	eraseEvery = 100 * time.Millisecond
)

// An erasure is an event that a client has asked to erase.
type erasure struct {
	name string // that the event had
	told uint64 // the tick from which on a client knew that it is erased; the highest one if none did
}

// erase appends events and erases each of them a little later, until ctx ends.
func (rec *recording) erase(ctx context.Context) {
	c := newClient(rec.round, rec.clients+int(rec.connections.Add(1)))
	defer c.disconnect()
	for ctx.Err() == nil {
		key := rec.keys[c.rand.IntN(len(rec.keys))]
		op := attempt(rec.history.newAppend(key, []event.NewEvent{c.event("erasures", false)}))
		c.do(op)
		if !rest(ctx, eraseEvery) || op.Outcome != linear.Done {
			continue
		}
		id := op.Events[0].ID
		e := &erasure{name: op.Events[0].Name, told: math.MaxUint64}
		rec.erased[id] = e
		reply, err := c.conn.Do("EERASE", id)
		rec.history.note("EERASE %s -> %s, %v", id, reply, err)
		if err != nil {
			c.disconnect()
		} else if !reply.IsError() {
			e.told = rec.history.now()
			rec.counts[erasures]++
		}
	}
}

// nameErased gives the erased events in all answers their names back, by which the judge knows them. It notes when a
// read has shown an erasure before its reply.
func (rec *recording) nameErased() {
	for _, op := range rec.history.operations {
		for _, e := range rec.restoreNames(op.Events) {
			e.told = min(e.told, op.Return)
		}
	}
}

// restoreNames gives erased events their names back, and returns their erasures.
func (rec *recording) restoreNames(events []linear.Event) (restored []*erasure) {
	for i := range events {
		if e := rec.erased[events[i].ID]; e != nil && events[i].Name == erasedName {
			events[i].Name = e.name
			restored = append(restored, e)
		}
	}
	return restored
}
