package group

import (
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// This file shows an operator the leased and delayed events and why their last tries have failed, and ends delays.

// noteFailure replaces what is known of an event's last failure.
func (g *Group) noteFailure(e *openEvent, cause event.Cause) {
	e.cause = cause
	g.setReason(e, "")
}

func (g *Group) setReason(e *openEvent, reason string) {
	g.reasonBytes += len(reason) - len(e.reason)
	e.reason = reason
}

// Explain keeps the reason for the failure that [Group.Fail] has just taken, if the event is still open.
func (g *Group) Explain(ref event.Ref, reason string) {
	if e := g.open[ref]; e != nil {
		g.setReason(e, strings.Clone(reason))
	}
}

// ReasonBytes returns the size of the reasons of all open events.
func (g *Group) ReasonBytes() int { return g.reasonBytes }

// IsMostlyDelayed reports whether more streams are delayed than leased.
func (g *Group) IsMostlyDelayed() bool { return g.delayed.Len() > g.leased.Len() }

// Pending returns the first event of each stream that is leased or delayed, in the order of the log.
func (g *Group) Pending(now actor.Instant) []event.Dealt {
	var firsts []*openEvent
	for _, s := range slices.Concat(g.leased, g.delayed) {
		candidates := s.events[:max(s.leased, 1)]
		if i := slices.IndexFunc(candidates, func(e *openEvent) bool { return !e.ackedLate }); i >= 0 {
			firsts = append(firsts, candidates[i])
		}
	}
	slices.SortFunc(firsts, compareByPlace)
	list := make([]event.Dealt, len(firsts))
	for i, e := range firsts {
		list[i] = g.describe(e, now)
	}
	return list
}

func (g *Group) describe(e *openEvent, now actor.Instant) event.Dealt {
	d := event.Dealt{
		Receipt: event.Receipt{Ref: e.Ref, Group: g.opts.ID, CRC: e.place.CRC}, Tries: e.tries,
		Cause: e.cause, Reason: e.reason, Pending: true, Due: max(e.stream.due-now, 0),
	}
	if e.stream.leased > 0 {
		d.Consumer = e.stream.consumer
	}
	return d
}

// Holders returns the consumers who hold events. A consumer's idle time counts from the last renewal of a lease.
func (g *Group) Holders(now actor.Instant) []event.Consumer {
	var all event.GroupState
	for _, s := range g.leased {
		c := event.Consumer{Name: s.consumer, Idle: now - s.renewed}
		for _, e := range s.events[:s.leased] {
			if !e.ackedLate {
				c.Pending++
			}
		}
		all.AddConsumer(c)
	}
	return all.Consumers
}

// Retry ends the delay of an event, and reports whether the event was delayed. The count of its tries stays.
func (g *Group) Retry(r event.Receipt, now actor.Instant) bool {
	e, _, _ := g.find(r)
	return e != nil && g.endDelay(e, now)
}

// RetryAll ends all delays, and returns how many events were delayed.
func (g *Group) RetryAll(now actor.Instant) (count uint64) {
	for _, s := range g.all {
		for _, e := range s.events {
			if g.endDelay(e, now) {
				count++
			}
		}
	}
	return count
}

func (g *Group) endDelay(e *openEvent, now actor.Instant) bool {
	if e.notBefore <= now {
		return false
	}
	if e.stream.waitEnd == e.notBefore {
		e.stream.waitEnd = now
	}
	e.notBefore = 0
	g.changed = true
	g.schedule(e.stream)
	return true
}
