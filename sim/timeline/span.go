package timeline

import (
	"fmt"
	"regexp"
	"slices"

	"sierradb/core/actor"
)

// Span is one thing that happened in a run: a fault, a request with its reply, an entry
// that became visible.
type Span struct {
	At   actor.Instant
	End  actor.Instant // same as At for what takes no time
	Open bool          // the run ended first
	Lane Lane
	Kind Kind
	Text string // one line
	// Outcome of a request: "done", "refused", "unknown" or "pending"; of a
	// barrier: "done", "failed", "lost" or "pending"; of a file operation
	// "failed" or "died", or "" when all is well. Of a bucket's state: the state.
	Outcome string
	From    Lane          // of messages: who sent it
	Sent    actor.Instant // of messages: when
	Index   uint64        // of an entry
	Details []Detail
	// Tags are the names of what it belongs to: "c0/12" is a request, "append #17" what
	// one or more requests want in the log, "fault 3" a fault of the plan, counted from
	// 0; others are like "bucket 0 entry 41", "partition 2" and "life 5". Spans that
	// share one belong together.
	Tags []string
}

// Detail adds a detail.
func (s *Span) Detail(name, format string, args ...any) {
	s.Details = append(s.Details, Detail{name, fmt.Sprintf(format, args...)})
}

// Detail is more information about a span.
type Detail struct{ Name, Value string }

// Lane is where a span happens.
type Lane struct {
	Node int // of a cluster, counted from 1: whose process, bucket or disk it is; else 0
	Role LaneRole
	N    int // of the bucket, or of the client
}

// LaneRole is the kind of a lane.
type LaneRole string

// The roles of lanes, from the outside in.
const (
	World   LaneRole = "world"   // faults, and the violation
	Node    LaneRole = "node"    // lives of the process
	Bucket  LaneRole = "bucket"  // the replica of bucket N
	Disk    LaneRole = "disk"    // the files of bucket N, -1: of the store
	Session LaneRole = "session" // the connections of client N
	Client  LaneRole = "client"  // client N
)

func (l Lane) String() string {
	switch {
	case l.Node > 0 && l.Role == Node:
		return fmt.Sprintf("node %d", l.Node-1)
	case l.Node > 0:
		return fmt.Sprintf("n%d %s", l.Node-1, Lane{Role: l.Role, N: l.N})
	case l.Role == World || l.Role == Node:
		return string(l.Role)
	case l.Role == Disk && l.N < 0:
		return "disk of the store"
	}
	return fmt.Sprintf("%s %d", l.Role, l.N)
}

// Kind says what happened.
type Kind string

// The kinds. Some last, as their comments say; all others take no time.
const (
	Fault      Kind = "fault"      // a fault of the plan strikes; it may last
	Death      Kind = "death"      // the process ends without a fault of the plan
	Note       Kind = "note"       // any other message of the simulator
	Broken     Kind = "violation"  // a property is broken
	Life       Kind = "life"       // lasts: the process from boot to end
	State      Kind = "state"      // lasts: a bucket recovers, serves, is halted or is corrupt
	Entry      Kind = "entry"      // an entry becomes visible for the first time
	EntryAgain Kind = "again"      // an entry becomes visible again in a later life
	Request    Kind = "request"    // lasts: from call to reply
	Push       Kind = "push"       // an event is pushed to a subscription
	Connection Kind = "connection" // lasts: a connection, with its session
	Message    Kind = "message"    // an actor takes a message of another one
	Bytes      Kind = "bytes"      // a piece of a request or a reply arrives
	Barrier    Kind = "barrier"    // lasts: a sync of what was written before
	File       Kind = "file"       // a file operation of the node
)

// Outcomes of spans.
const (
	Pending = "pending" // the run ended first
	Done    = "done"
	Refused = "refused" // the client was told that nothing changed
	Unknown = "unknown" // the client does not know
	Failed  = "failed"
	Lost    = "lost" // the process died before it was done
	Died    = "died" // the process died during it

	Recovers = "recovers" // not all that was visible before is visible again
	Serves   = "serves"
	Halted   = "halted"
	Corrupt  = "damaged"
)

var (
	tagPattern    = regexp.MustCompile(`\bc\d+/\d+|\bappend #\d+|\bbucket \d+ entry \d+|\bpartition \d+`)
	bucketPattern = regexp.MustCompile(`\bbucket \d+`)
	entryPattern  = regexp.MustCompile(`\bentry \d+`)
	namePattern   = regexp.MustCompile(`=e(\d+)\.\d+\b`)
)

// TagsIn returns the tags in a text, each once, in order. An event's name gives the tag
// of its append.
func TagsIn(text string) []string {
	var tags []string
	add := func(tag string) {
		if !slices.Contains(tags, tag) {
			tags = append(tags, tag)
		}
	}
	for _, tag := range tagPattern.FindAllString(text, -1) {
		add(tag)
	}
	bucket := bucketPattern.FindString(text)
	if bucket != "" {
		for _, entry := range entryPattern.FindAllString(text, -1) {
			add(bucket + " " + entry) // the text names the entry without its bucket
		}
		add(bucket)
	}
	for _, m := range namePattern.FindAllStringSubmatch(text, -1) {
		add("append #" + m[1])
	}
	return tags
}
