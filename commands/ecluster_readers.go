package commands

import (
	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/status"
)

// replyReaders answers ECLUSTER READERS.
func replyReaders(call *Call, all *status.Readers) {
	if all == nil { // from a store that knows no other nodes
		all = new(status.Readers)
	}
	call.Map(2)
	call.Simple("readers")
	call.Array(len(all.List))
	for i := range all.List {
		replyReader(call, &all.List[i])
	}
	call.Simple("gaps")
	call.Array(len(all.Gaps))
	for _, gap := range all.Gaps {
		call.Map(2)
		call.Simple("node")
		call.Int(int64(gap.Node))
		call.Simple("cause")
		call.Simple(string(gap.Cause))
	}
}

func replyReader(call *Call, r *status.Reader) {
	call.Map(8)
	call.Simple("user")
	call.BulkString(r.User)
	call.Simple("name")
	call.textOrNull(r.Name)
	call.Simple("state")
	switch {
	case r.Reconnects:
		call.Simple("reconnecting")
	case r.IsStuck():
		call.Simple("stalled")
	default:
		call.Simple("ok")
	}
	call.Simple("nodes")
	call.Array(len(r.Nodes))
	for _, node := range r.Nodes {
		call.Int(int64(node))
	}
	call.Simple("connections")
	call.Int(int64(r.Connections))
	call.Simple("lag")
	call.Uint(r.Behind)
	call.Simple("stalled_ms")
	call.Int(int64(r.Stalled / actor.Millisecond))
	call.Simple("event_id")
	if r.Oldest == uuid.Nil {
		call.Null()
	} else {
		call.UUID(r.Oldest)
	}
}

// readersSize returns the most bytes that the reply to ECLUSTER READERS takes.
func readersSize(all *status.Readers) (n int) {
	if all == nil {
		return 0
	}
	const readerFields, nodeField, gapFields = 256, 8, 48
	for i := range all.List {
		r := &all.List[i]
		n += readerFields + len(r.User) + len(r.Name) + nodeField*len(r.Nodes)
	}
	return n + gapFields*(len(all.Gaps)+1)
}
