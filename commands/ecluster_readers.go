package commands

import (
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
	call.Map(9)
	call.Simple("user")
	call.BulkString(r.User)
	call.Simple("name")
	call.textOrNull(r.Name)
	call.Simple("state")
	switch {
	case r.Failure != nil:
		call.Simple("failed")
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
	call.uuidOrNull(r.Oldest)
	call.Simple("failure")
	if r.Failure == nil {
		call.Null()
	} else {
		replyFailure(call, r.Failure)
	}
}

// readersSize returns the most bytes that the reply to ECLUSTER READERS takes.
func readersSize(all *status.Readers) (n int) {
	if all == nil {
		return 0
	}
	const readerFields, nodeField, gapFields = 288, 8, 48
	for i := range all.List {
		r := &all.List[i]
		n += readerFields + len(r.User) + len(r.Name) + nodeField*len(r.Nodes)
		if r.Failure != nil {
			n += failureSize
		}
	}
	return n + gapFields*(len(all.Gaps)+1)
}
