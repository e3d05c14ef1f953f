package main

import (
	"cmp"
	"fmt"
	"slices"

	"sierradb/sim/linear"
	"sierradb/sim/plan"
)

// How the order of events from different buckets is judged (contract D13).

// A reading is the events that a reader of all partitions has got, in their order.
type reading struct {
	reader string
	events []arrival
}

// An arrival is an event of a reading.
type arrival struct {
	name string
	// part changes when the reader resumes from sequences. Unlike a position, those don't say that it is in the middle
	// of a transaction.
	part uint64
}

// A span is a time of the history.
type span struct{ from, to uint64 }

// A scope is a set of operations among which a cause is promised to come before its effect: those of one life of a
// node, or those of the calm.
type scope struct{ node, life int }

// calmScope has the operations through any node while all nodes hear each other, and none has just started.
var calmScope = scope{node: -1}

func (r *round) scopesOf(op *operation) (scopes []scope) {
	if op.life > 0 {
		scopes = append(scopes, scope{op.node, op.life})
	}
	if op.Outcome == linear.Done && r.calm.from <= op.Call && op.Return <= r.calm.to {
		scopes = append(scopes, calmScope)
	}
	return scopes
}

// judgeMerge wants causes before effects and whole transactions in all readings, and one order in those that began
// after the last append. A live reader may get appends that were under way at once in another order.
func (r *round) judgeMerge(final contents) {
	pagers := slices.Concat(r.liveReadings, r.lateReadings)
	all := slices.Clone(pagers)
	for _, s := range r.subscribers {
		all = append(all, s.reading())
	}
	for _, g := range pagers {
		if err := g.complete(final); err != nil {
			r.violate("%s: %v", g.reader, err)
		}
	}
	for _, g := range all {
		if err := cmp.Or(g.whole(), r.causesFirst(g)); err != nil {
			r.violate("%s: %v", g.reader, err)
		}
	}
	for _, g := range r.lateReadings {
		if err := g.agrees(r.lateReadings[0], final); err != nil {
			r.violate("%s: %v", g.reader, err)
		}
	}
}

func (s *subscriber) reading() reading {
	g := reading{reader: s.String()}
	for _, p := range s.pushes {
		g.events = append(g.events, arrival{p.name, p.opened})
	}
	return g
}

// places returns where each event first comes.
func (g reading) places() map[string]int {
	places := make(map[string]int, len(g.events))
	for i, e := range slices.Backward(g.events) {
		places[e.name] = i
	}
	return places
}

// complete wants each event once, and those of a partition in their order.
func (g reading) complete(final contents) error {
	places := g.places()
	for i, e := range g.events {
		if places[e.name] != i {
			return fmt.Errorf("it gets %s twice", e.name)
		}
	}
	for p := range final {
		last := -1
		for _, e := range final[p] {
			at, there := places[e.Name]
			if !there || at < last {
				return fmt.Errorf("it does not get %+v in its turn", e)
			}
			last = at
		}
	}
	return nil
}

// whole wants nothing between the events of a transaction. A subscriber of streams may get only some of them.
func (g reading) whole() error {
	last := make(map[int]int) // by append
	for i, e := range g.events {
		number, _, _ := plan.ParseEventName(e.name)
		if at, begun := last[number]; begun && at != i-1 && g.events[at].part == e.part {
			return fmt.Errorf("it gets %s in the middle of a transaction, between %s and %s",
				g.events[at+1].name, g.events[at].name, e.name)
		}
		last[number] = i
	}
	return nil
}

// causesFirst wants no event behind one that was sent after an answer had shown it.
func (r *round) causesFirst(g reading) error {
	shownBy := make(map[string][]*operation)
	sentBy := make(map[*linear.Append]*operation)
	for _, op := range r.history.operations {
		// Of several attempts, it is not known which one was stored.
		if op.append != nil && len(op.append.Attempts) == 1 {
			sentBy[op.append] = op
		}
		if op.Outcome == linear.Done {
			for _, e := range op.Events {
				shownBy[e.Name] = append(shownBy[e.Name], op)
			}
		}
	}
	type showing struct {
		name string
		op   *operation
	}
	earliest := make(map[scope]showing) // among the events behind the one at hand
	for _, e := range slices.Backward(g.events) {
		a, _ := r.history.eventNamed(e.name)
		if effect := sentBy[a]; effect != nil {
			for _, s := range r.scopesOf(effect) {
				if cause, ok := earliest[s]; ok && cause.op.Return < effect.Call {
					return fmt.Errorf("it gets the effect %s before its cause %s:\n    %s\n    %s",
						e.name, cause.name, cause.op, effect)
				}
			}
		}
		for _, op := range shownBy[e.name] {
			for _, s := range r.scopesOf(op) {
				if other, ok := earliest[s]; !ok || op.Return < other.op.Return {
					earliest[s] = showing{e.name, op}
				}
			}
		}
	}
	return nil
}

// agrees wants the order of another reading. It leaves out events that have come too late for the final contents.
func (g reading) agrees(other reading, final contents) error {
	isFinal := make(map[string]bool)
	for _, e := range slices.Concat(final...) {
		isFinal[e.Name] = true
	}
	places, last := other.places(), -1
	for _, e := range g.events {
		at, there := places[e.name]
		if !there || !isFinal[e.name] {
			continue
		}
		if at < last {
			return fmt.Errorf("it has %s before %s, unlike %s", other.events[last].name, e.name, other.reader)
		}
		last = at
	}
	return nil
}
