package health

import (
	"cmp"
	"fmt"
	"time"

	"sierradb/commands/resp3"
	"sierradb/core/placement"
	"sierradb/core/status"
)

// A Reader is an item of the reply to ECLUSTER READERS.
type Reader struct {
	User, Name          string
	IsStuck, Reconnects bool
	Nodes               string // such as "nodes 0, 3"
	At                  []int  // the same nodes; none for a reader that is known only by its failure
	Connections         int
	Lag                 uint64
	Stalled             time.Duration
	EventID             string // of the event of its failure, or else of the first that it has not confirmed, or ""
	Failure             Failure
}

// A Failure is what a read model has reported. Its code is "" if there is none.
type Failure struct {
	Code, Error, Advice string
}

// HasStopped reports whether the read model has stopped for good.
func (f Failure) HasStopped() bool { return f.Code != "" && f.Code != string(status.Stuck) }

// ReadersIn returns the readers of a reply to ECLUSTER READERS, the worst first.
func ReadersIn(reply resp3.Value) (readers []Reader) {
	for _, item := range ListIn(reply, "readers") {
		var nodes []int
		for _, node := range ListIn(item, "nodes") {
			nodes = append(nodes, int(node.Int))
		}
		failure, _ := item.Get("failure")
		readers = append(readers, Reader{
			User: TextIn(item, "user"), Name: TextIn(item, "name"),
			EventID: cmp.Or(TextIn(failure, "event_id"), TextIn(item, "event_id")),
			Failure: Failure{TextIn(failure, "code"), TextIn(failure, "error"), TextIn(failure, "advice")},
			Nodes:   nodeList(nodes), At: nodes,
			IsStuck: !HasText(item, "state", "ok"), Reconnects: HasText(item, "state", "reconnecting"),
			Connections: int(NumberIn(item, "connections")), Lag: uint64(NumberIn(item, "lag")),
			Stalled: time.Duration(NumberIn(item, "stalled_ms")) * time.Millisecond,
		})
	}
	return readers
}

// gapTexts have a place for the nodes.
var gapTexts = []struct {
	cause status.ReaderGapCause
	text  string
}{
	{status.ReadersDown, "the readers of %s are not known, because of an outage or a lost connection"},
	{status.ReadersLate, "the readers of %s are not known, because no answer came in time"},
	{status.ReadersCut, "only the worst readers of %s are listed"},
	{status.ReadersUnmeasured, "the lags at %s may be too low, because a bucket did not answer"},
}

// ReaderGaps says what a reply to ECLUSTER READERS lacks, in one clause for each cause.
func ReaderGaps(reply resp3.Value) (clauses []string) {
	for _, known := range gapTexts {
		var nodes []int
		for _, gap := range ListIn(reply, "gaps") {
			if HasText(gap, "cause", string(known.cause)) {
				nodes = append(nodes, int(NumberIn(gap, "node")))
			}
		}
		if len(nodes) > 0 {
			clauses = append(clauses, fmt.Sprintf(known.text, nodeList(nodes)))
		}
	}
	return clauses
}

func nodeList(nodes []int) string {
	if len(nodes) == 1 {
		return fmt.Sprint("node ", nodes[0])
	}
	return "nodes " + placement.List(nodes)
}
