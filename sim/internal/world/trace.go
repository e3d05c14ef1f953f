package world

import (
	"fmt"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/feed"
	"sierradb/node/replica"
	"sierradb/sim/sched"
)

// Level says how much a trace tells. Each level includes those before it; zero stands
// for everything.
type Level uint8

// The levels.
const (
	TraceWorld    Level = iota + 1 // faults, lives of the process, the violation
	TraceRequests                  // requests and replies, entries that become visible
	TraceActors                    // what actors handle and put out
	TraceFiles                     // file operations
)

var levelNames = [...]string{TraceWorld: "world", TraceRequests: "requests", TraceActors: "actors", TraceFiles: "files"}

// ParseLevel returns the level of a name.
func ParseLevel(name string) (Level, error) {
	for l, s := range levelNames {
		if s == name && l > 0 {
			return Level(l), nil
		}
	}
	return 0, fmt.Errorf("a trace level is world, requests, actors or files, got %q", name)
}

// wants says whether this level includes records whose first word is kind: 1 and 2 are
// lives of the process, 3 and 4 actors, 5 messages of the world, 6 entries, 7 file
// operations, 8 and 9 messages between nodes, 10 requests to the object store, 20 and 21 requests and replies, 99 the
// violation.
func (l Level) wants(kind uint64) bool {
	least := TraceWorld
	switch kind {
	case 6, 20, 21:
		least = TraceRequests
	case 3, 4, 8, 9, 10:
		least = TraceActors
	case 7:
		least = TraceFiles
	}
	return l == 0 || l >= least
}

// digest returns the hash of an event's body for the trace.
func digest(body any) uint64 {
	switch b := body.(type) {
	case []byte:
		return sched.DigestBytes(1, b)
	case *event.Append:
		h := sched.Digest(2, b.Token, uint64(b.First), uint64(b.Transaction.Partition), uint64(len(b.Transaction.Events)))
		h = sched.DigestBytes(h, b.Transaction.Key[:])
		if b.Err != nil {
			h = sched.DigestBytes(h, []byte(b.Err.Error()))
		}
		for i := range b.Transaction.Events {
			ev := &b.Transaction.Events[i]
			h = sched.DigestBytes(sched.DigestBytes(h, ev.ID[:]), []byte(ev.Name))
		}
		return h
	case *event.Query:
		return sched.Digest(3, b.Token, uint64(b.Kind), b.From, b.To, b.Last)
	case *feed.Fetch:
		return sched.Digest(6, uint64(b.Limit), uint64(len(b.Events)))
	case *replica.Lookup:
		return sched.Digest(4, uint64(b.Kind), uint64(b.Partition), b.From, b.To, b.Last, uint64(len(b.Positions)))
	}
	// The kind of the event is in the trace already. The name of the body's type must
	// not be in the hash: then renaming a type would change it.
	return 5
}

// describe shows an event's body in the text trace.
func describe(ev *actor.Event) string {
	s := ""
	if ev.Err != nil {
		s = "failed: " + ev.Err.Error() + " "
	}
	switch b := ev.Body.(type) {
	case nil:
	case []byte:
		s += fmt.Sprintf("%.200q", b)
	case *event.Append:
		s += fmt.Sprintf("append of %d events in partition %d first %d",
			len(b.Transaction.Events), b.Transaction.Partition, b.First)
		if b.Err != nil {
			s += ": " + b.Err.Error()
		}
	case *replica.Lookup:
		s += fmt.Sprintf("ask kind %d partition %d %d..%d last %d positions %d",
			b.Kind, b.Partition, b.From, b.To, b.Last, len(b.Positions))
	case *feed.Fetch:
		s += fmt.Sprintf("feed of %d events, at most %d", len(b.Events), b.Limit)
	default:
		s += fmt.Sprintf("%T", ev.Body)
	}
	return s
}
