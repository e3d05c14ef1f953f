package world

import (
	"fmt"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/feed"
	"sierradb/node/replica"
	"sierradb/sim/sched"
)

// Level says how much a trace shows. Each level includes the lower levels; zero stands for everything.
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

// wants reports whether this level includes the records of a kind, such as [sched.NoteEntry].
func (l Level) wants(kind uint64) bool {
	least := TraceWorld
	switch kind {
	case sched.NoteEntry, sched.NoteRequest, sched.NoteReply:
		least = TraceRequests
	case sched.NoteStep, sched.NoteOutput, sched.NoteSend, sched.NoteUndelivered, sched.NoteStoreRequest:
		least = TraceActors
	case sched.NoteFile:
		least = TraceFiles
	}
	return l == 0 || l >= least
}

// The hash of an event's body begins with a number for the type of that body. The name of the type must not be in the
// hash, or renaming a type would change the hashes of all runs.
const (
	bodyBytes  = 1
	bodyAppend = 2
	bodyQuery  = 3
	bodyLookup = 4
	bodyOther  = 5
	bodyFetch  = 6
)

// digest returns the hash of an event's body for the trace.
func digest(body any) uint64 {
	switch b := body.(type) {
	case []byte:
		return sched.DigestBytes(bodyBytes, b)
	case *event.Append:
		h := sched.Digest(bodyAppend, b.Token, uint64(b.First), uint64(b.Transaction.Partition),
			uint64(len(b.Transaction.Events)))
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
		return sched.Digest(bodyQuery, b.Token, uint64(b.Kind), b.From, b.To, b.Last)
	case *feed.Fetch:
		return sched.Digest(bodyFetch, uint64(b.Limit), uint64(len(b.Events)))
	case *replica.Lookup:
		return sched.Digest(bodyLookup, uint64(b.Kind), uint64(b.Partition), b.From, b.To, b.Last, uint64(len(b.Positions)))
	}
	return bodyOther // the kind of the event is in the trace already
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
