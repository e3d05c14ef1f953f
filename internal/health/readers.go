package health

import (
	"fmt"
	"time"

	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/core/placement"
)

// A Reader is an item of the reply to ECLUSTER READERS.
type Reader struct {
	User, Name          string
	IsStuck, Reconnects bool
	Nodes               string // such as "nodes 0, 3"
	At                  []int  // the same nodes
	Connections         int
	Lag                 uint64
	Stalled             time.Duration
	EventID             string // of the first event that it has not confirmed, or ""
}

// ReadersIn returns the readers of a reply to ECLUSTER READERS, the worst first.
func ReadersIn(reply resp3.Value) (readers []Reader) {
	list, _ := reply.Get("readers")
	for _, item := range list.Elems {
		text := func(name string) string {
			v, _ := item.Get(name)
			return v.Text()
		}
		var nodes []int
		at, _ := item.Get("nodes")
		for _, node := range at.Elems {
			nodes = append(nodes, int(node.Int))
		}
		readers = append(readers, Reader{
			User: text("user"), Name: text("name"), EventID: text("event_id"), Nodes: nodeList(nodes), At: nodes,
			IsStuck: text("state") != "ok", Reconnects: text("state") == "reconnecting",
			Connections: int(NumberIn(item, "connections")), Lag: uint64(NumberIn(item, "lag")),
			Stalled: time.Duration(NumberIn(item, "stalled_ms")) * time.Millisecond,
		})
	}
	return readers
}

// gapTexts have a place for the nodes.
var gapTexts = []struct {
	cause event.ReaderGapCause
	text  string
}{
	{event.ReadersDown, "the readers of %s are not known, because of an outage or a lost connection"},
	{event.ReadersOlder, "the readers of %s are not known, because a release before 0.9.0 runs there"},
	{event.ReadersLate, "the readers of %s are not known, because no answer came in time"},
	{event.ReadersCut, "only the worst readers of %s are listed"},
	{event.ReadersUnmeasured, "the lags at %s may be too low, because a bucket did not answer"},
}

// ReaderGaps says what a reply to ECLUSTER READERS lacks, in one clause for each cause.
func ReaderGaps(reply resp3.Value) (clauses []string) {
	gaps, _ := reply.Get("gaps")
	for _, known := range gapTexts {
		var nodes []int
		for _, gap := range gaps.Elems {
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
