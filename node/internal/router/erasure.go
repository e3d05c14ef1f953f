package router

import (
	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/internal/base/feature"
	"sierradb/node/replica"
)

// An erasure is a deletion that no restore undoes. It also has to reach the events that are trimmed already, because
// an undo of that trim would bring them back.

// erasingTrim is a trim with ERASE that waits for the format of its bucket.
type erasingTrim struct{ *deleting }

// askFormat begins a trim with ERASE. The leader checks the format, too, but a leader of an older release would append
// the record and delete nothing.
func (r *Router) askFormat(env *actor.Env, f *deleting) {
	l := &replica.Lookup{Owner: erasingTrim{f}, Selection: event.Selection{Kind: event.AskDeletions}}
	r.sendLookup(env, l, r.Bucket(f.Partition))
}

// lookedUp takes the answer to askFormat.
func (t erasingTrim) lookedUp(r *Router, env *actor.Env, l *replica.Lookup) *event.Query {
	switch {
	case l.Err != nil:
		t.Err = ofOlderNode(env, l.Err)
	case l.Format < feature.ErasingTrim.Format:
		t.Err = r.lacksFormat(env, feature.ErasingTrim)
	default:
		r.askEnds(env, t.deleting)
		return nil
	}
	return t.Query
}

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
