package group

import (
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// What a group waits for: its leased and delayed events, and why their last tries have failed.

// noteFailure replaces what is known of an event's last failure.
func (g *Group) noteFailure(it *item, cause event.Cause) {
	it.cause = cause
	g.setReason(it, "")
}

func (g *Group) setReason(it *item, reason string) {
	g.reasonBytes += len(reason) - len(it.reason)
	it.reason = reason
}

// Explain keeps the reason for the failure that [Group.Fail] has just taken, if the event is still open.
func (g *Group) Explain(ref event.Ref, reason string) {
	if it := g.open[ref]; it != nil {
		g.setReason(it, strings.Clone(reason))
	}
}

// ReasonBytes is the size of the reasons of the open events.
func (g *Group) ReasonBytes() int { return g.reasonBytes }

// Pending returns the first event of each stream that is leased or delayed, in the order of the log.
func (g *Group) Pending(now actor.Instant) []event.Dealt {
	var firsts []*item
	for _, e := range slices.Concat(g.held, g.delayed) {
		candidates := e.items[:max(e.out, 1)]
		if i := slices.IndexFunc(candidates, func(it *item) bool { return !it.done }); i >= 0 {
			firsts = append(firsts, candidates[i])
		}
	}
	slices.SortFunc(firsts, func(a, b *item) int { return a.place.Compare(b.place) })
	list := make([]event.Dealt, len(firsts))
	for i, it := range firsts {
		list[i] = event.Dealt{
			Receipt: event.Receipt{Ref: it.Ref, Group: g.o.ID, CRC: it.place.CRC}, Tries: it.tries,
			Cause: it.cause, Reason: it.reason, Pending: true, Due: max(it.stream.due-now, 0),
		}
		if it.stream.out > 0 {
			list[i].Consumer = it.stream.consumer
		}
	}
	return list
}

// Holders returns the consumers who hold events. Their idle times count from the last renewal of a lease.
func (g *Group) Holders(now actor.Instant) []event.Consumer {
	var all event.GroupState
	for _, e := range g.held {
		c := event.Consumer{Name: e.consumer, Idle: now - e.renewed}
		for _, it := range e.items[:e.out] {
			if !it.done {
				c.Pending++
			}
		}
		all.AddConsumer(c)
	}
	return all.Consumers
}

// Retry ends the delay of an event, and says whether it had one. The event keeps its tries.
func (g *Group) Retry(r event.Receipt, now actor.Instant) bool {
	it, _, _ := g.find(r)
	return it != nil && g.endDelay(it, now)
}

// RetryAll ends all delays, and returns how many events had one.
func (g *Group) RetryAll(now actor.Instant) (count uint64) {
	for _, s := range g.all {
		for _, it := range s.items {
			if g.endDelay(it, now) {
				count++
			}
		}
	}
	return count
}

func (g *Group) endDelay(it *item, now actor.Instant) bool {
	if it.notBefore <= now {
		return false
	}
	if it.stream.waitEnd == it.notBefore {
		it.stream.waitEnd = now
	}
	it.notBefore = 0
	g.changed = true
	g.put(it.stream)
	return true
}
