package router

import (
	"sierradb/core/deletion"
	"sierradb/core/event"
)

// An erasure is a deletion that no restore undoes. It also has to reach the events that are trimmed already, because
// an undo of that trim would bring them back.

// trimRecord returns the record of a trim. asked is the first version that the client wants to keep. An erasure ends
// there even if the stream begins later, since the events in between may have been trimmed by mistake.
func trimRecord(d *event.Deletion, stream event.StreamKey, asked event.Version) *deletion.Record {
	kind, first := deletion.Trim, d.Version
	if d.Erase {
		kind, first = deletion.TrimErase, asked
	}
	return &deletion.Record{Kind: kind, Firsts: []deletion.First{{Partition: d.Partition, Stream: stream, Version: first}}}
}

// passOver takes an event that a query does not want. The search of an erasure keeps the first trimmed one, which is
// erased unless the search goes on to find an event that is not trimmed.
func (q *activeQuery) passOver(ev *event.Event) {
	f, isErasure := q.Sink.(*deleting)
	if isErasure && !f.Deletion.WasTrimmed && (f.MayReach == nil || f.MayReach(ev.Stream)) {
		f.Event(ev)
	}
}
