package main

import (
	"strconv"
	"time"

	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/linear"
)

const (
	// courses is how many tags all clients decide on.
	courses = 3
	// seatTime is for how long all clients want the same seats.
	seatTime = 200 * time.Millisecond
)

// claim is the condition that no event from a sequence on has a tag. Package linear judges it: an append must not land
// behind such an event, and a refusal must name one.
type claim struct {
	tag  string
	from uint64
}

// attempt returns an attempt at an append of one event, which gets the tag.
func (c claim) attempt(a *linear.Append) *operation {
	ev := &a.Events[0]
	op := &operation{append: a, args: []string{
		"ETAPPEND", "UNLESS", "UNCHECKED", "TAG", c.tag, "FROM", strconv.FormatUint(c.from, 10),
		a.Key.String(), ev.Stream, ev.Name, "TAG", c.tag, "PAYLOAD", string(ev.Payload),
	}}
	if ev.GivenID {
		op.args = append(op.args, "EVENT_ID", ev.ID.String())
	}
	op.Unless = &linear.Condition{From: c.from, Matches: func(ev *event.NewEvent) bool { return ev.Tags.Has(c.tag) }}
	return op
}

// claim returns the first attempt at a new append with a condition.
func (c *client) claim(s event.StreamKey, unless claim) *operation {
	ev := c.event(s.ID, c.rand.IntN(2) == 0)
	ev.Tags, _ = event.NewTags(unless.tag) // it is valid
	a := c.r.history.newAppend(s.Key, []event.NewEvent{ev})
	c.claims[a] = unless
	return unless.attempt(a)
}

// decide appends an event with a tag if nobody else has since the client looked at the partition.
func (c *client) decide(s event.StreamKey) bool {
	read := lastSequence(route.PartitionOf(s.Key, c.r.history.partitions))
	if !c.do(read) || read.Outcome != linear.Done {
		return false
	}
	return c.do(c.claim(s, claim{"course:" + strconv.Itoa(c.rand.IntN(courses)), read.Count}))
}

// claimSeats claims some seats without waiting. Each is given once in a partition, and it asks for some twice.
func (c *client) claimSeats(s event.StreamKey) bool {
	row := "seat:" + strconv.FormatUint(c.r.history.now()/uint64(seatTime), 10) + ":"
	var all []*operation
	for range 2 + c.rand.IntN(4) {
		all = append(all, c.claim(s, claim{tag: row + strconv.Itoa(c.rand.IntN(4))}))
	}
	return c.do(all...)
}
