package sim

import (
	"strconv"
	"strings"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/plan"
)

// race tests optimistic concurrency: the client reads a stream's version and appends
// with that expectation, while others may append first. A loser must be told the
// version that beat it, and must see that version or a later one when it reads again.
type race struct {
	name         event.StreamKey
	keyed        bool
	version      event.Version // of the stream, as far as the client knows
	known        bool          // version was read, or follows from the client's own append
	versionMin   event.Version // version that the stream has surely reached
	id           uuid.UUID     // of the event; kept after refusals
	requestsLeft int           // requests to make
	disconnects  bool          // it loses its connection after some appends, and tries again
}

func (g *Gen) newRace() *race {
	r := &race{requestsLeft: g.Range(2, 10), disconnects: g.Chance(1, 5)}
	r.name, r.keyed = g.streamToRead()
	if g.Chance(1, 2) { // on the stream that others use most
		r.name.ID = streamID(0)
		r.name.Key, r.keyed = homeOf(r.name.ID), false
	}
	return r
}

func (r *race) next(g *Gen) *Request {
	if r.requestsLeft--; r.requestsLeft < 0 {
		return nil
	}
	if !r.known {
		return g.esver(r.name, r.keyed)
	}
	ev := event.NewEvent{
		Stream: r.name.ID, Expected: expectNext(r.version), GivenID: true, ID: r.id, Payload: g.blob(g.knobs.PayloadMax),
	}
	if r.id == uuid.Nil || g.Chance(1, 2) {
		ev.ID = g.freshID(r.name.Key)
		r.id = ev.ID
	}
	if r.disconnects && g.Chance(1, 3) {
		g.disconnectSoon()
	}
	ap := g.w.model.register(&Append{Key: r.name.Key, Events: []event.NewEvent{ev}})
	ap.Events[0].Name = plan.EventName(ap.N, 0)
	return g.attempt(ap)
}

func (r *race) answered(w *World, req *Request) *Violation {
	p := w.model.partitions[route.PartitionOf(r.name.Key, w.knobs.Partitions)]
	switch {
	case p.lostEvents:
		r.requestsLeft = 0 // what the client knows may be lost
		return nil
	case req.Append == nil && req.succeeded():
		r.known, r.version = true, 0
		if last, some := isInt(&req.Reply); some {
			r.version = event.Version(last) + 1
		}
		if r.version < r.versionMin {
			return violated("D3 reads", "%s is answered %s, but the client was told of version %d before",
				req, &req.Reply, r.versionMin-1)
		}
		r.versionMin = r.version
		return nil
	case req.succeeded() && len(req.Append.Attempts) > 1 && req.Append.Landed[0].isDeleted():
		// It may be taken for a retry of another append with the id.
	case req.succeeded():
		return r.won(w, req)
	case req.code() == "WRONGVER":
		return r.lost(w, req)
	}
	r.requestsLeft = 0 // the reply says nothing about the stream
	return nil
}

// won checks an append that landed: it must have the expected version.
func (r *race) won(w *World, req *Request) *Violation {
	w.counters.Add("races won", 1)
	got, _ := req.Reply.Get("stream_version")
	if v := wantValue(req, "stream_version", &got, number(uint64(r.version))); v != nil {
		return v
	}
	r.version++
	r.versionMin = r.version
	r.id = uuid.Nil
	return nil
}

// lost checks a refusal: it must name a version that somebody appended since the client
// looked.
func (r *race) lost(w *World, req *Request) *Violation {
	w.counters.Add("races lost", 1)
	_, rest, _ := strings.Cut(req.Reply.Text(), "current stream version is ")
	word, _, _ := strings.Cut(rest, " ")
	current, err := strconv.ParseUint(word, 10, 63)
	if err != nil || event.Version(current) < r.version {
		return violated("D4 expected version", "%s is answered %s, but the client had seen %d events before it asked",
			req, &req.Reply, r.version)
	}
	r.versionMin = event.Version(current) + 1
	r.known = false
	return nil
}
