package sim

import (
	"math"
	"slices"

	"sierradb/commands/resp3"
	"sierradb/core/event"
)

// A position stands for one place in the log of each bucket. Whoever goes on from one that the store has handed out, at
// any time and on any node, gets the events behind it, each once and in the order of the log.

// checkPull checks an EPREAD of several partitions, and learns what its position means.
func (w *World) checkPull(req *Request) *Violation {
	p := req.Pulled
	if p.unknown || p.forked || w.model.lostAny() {
		return nil // damage has taken events, and places in the log have moved
	}
	if p.numbered {
		return w.checkNumbered(req)
	}
	if v := wantPage(req, 3); v != nil {
		return v
	}
	w.checked("D3 positions")
	events := fieldList(&req.Reply, "events")
	value, _ := req.Reply.Get("has_more")
	more, _ := value.Bool()
	if len(events) > req.Selection.Limit {
		return violated("D3 positions", "%s returns %d events, COUNT is %d", req, len(events), req.Selection.Limit)
	}
	w.counters.Add("events read", uint64(len(events)))
	at := p.at(make([]placeRange, w.knobs.Buckets))
	read, records := make([][]*Record, w.knobs.Buckets), make([][]*Record, w.knobs.Buckets)
	for b := range records {
		read[b] = w.model.readBy(b, p)
		records[b] = p.filter.of(read[b])
		at.places[b] = w.pullFrom(req, p, b, req.Return)
	}
	for i := range events {
		b := w.model.bucketOf(event.PartitionID(field64(&events[i], "partition_id")))
		r, v := req.comesNext(read[b], &events[i], at.places[b])
		if v != nil && p.from != nil && at.places[b] == p.from.places[b] && req.Conn.machine.mayTakeStalePlace(req, b) &&
			w.excuse("position in a damaged log") {
			return nil
		} else if v != nil {
			return v
		}
		for other, place := range at.places {
			if rest := place.hi.rest(records[other]); other != b && len(rest) > 0 {
				if v := w.checkMerge(req, r, rest[0], place.hi.entry); v != nil {
					return v
				}
			}
		}
		at, p.got = p.at(slices.Clone(at.places)), append(p.got, r)
		at.places[b] = placeRange{behind(r), behind(r)}
		if req.form() == packedAlone {
			continue // its events have no positions
		}
		text := fieldText(&events[i], "position")
		if v := w.checkReaches(req, text, r, at.places[b].hi.rest(records[b])); v != nil {
			return v
		}
		w.positions.note(text, at)
	}
	text := fieldText(&req.Reply, "position")
	if len(events) == 0 && more && req.Selection.Limit > 0 && (req.toPass(w.model) == 0 || text == p.text) {
		return violated("D3 positions", "%s says that there is more, and does not get on", req)
	}
	left := false // there may be events behind the page
	for b := range records {
		if v := w.checkNotBehind(req, text, at.places[b].hi.rest(records[b])); v != nil {
			return v
		}
		for _, r := range read[b] {
			if !at.places[b].lo.isBefore(r) || r.Step > req.Return {
				continue
			}
			left = true
			had := p.filter.wants(r) && at.places[b].hi.isBefore(r) && r.Step <= max(req.Call, req.Conn.ackedStep[b])
			if had && !more && req.Selection.Limit > 0 && !req.Conn.machine.holeIn(r.Partition) {
				return violated("D3 positions", "%s ends before entry %d of bucket %d, which was visible when it was "+
					"sent, and says that there is no more", req, r.Index, b)
			}
		}
	}
	hadHole := func(p *partitionLog) bool { return p.hadHole }
	mayFail := slices.ContainsFunc(w.model.partitions, hadHole) ||
		!req.NoExcuse && !w.isQuiet(req) && (w.faultExplains(req, "UNAVAILABLE") || w.clusterExplains(req, "UNAVAILABLE"))
	if more && !left && !(mayFail && w.excuse("more before an error")) {
		return violated("D3 positions", "%s says that there are more events, and there are none", req)
	}
	w.positions.note(text, at)
	return w.checkPullWait(req, len(events) == 0 && !more)
}

// mayTakeStalePlace says whether a position may be that of a frame which stood in a wrong place of a bucket, and
// can't be compared with the log: it skips a damaged frame, or the log was misread twice.
func (m *machine) mayTakeStalePlace(req *Request, bucket int) bool {
	at, _ := event.ParsePosition([]byte(req.Pulled.text), m.w.knobs.Buckets, m.w.knobs.Partitions)
	place := at.Place(event.BucketID(bucket))
	return slices.Contains(m.strayIn, bucket) &&
		(place.Segment > 0 && place.CRC == 0 || m.failuresOf(bucket).priorAt >= req.CallAt)
}

// checkPulledError learns from an error where the request could go on.
func (w *World) checkPulledError(req *Request) *Violation {
	p := req.Pulled
	if p == nil || p.unknown || p.forked || p.latest || p.since != 0 || p.numbered || req.code() != "READERR" {
		return nil
	}
	from := p.from
	if from == nil {
		from = &pullPosition{places: make([]placeRange, w.knobs.Buckets)}
	}
	from = p.at(from.places)
	var v *Violation
	p.goOn, v = req.Conn.machine.checkSkip(req.Reply.Text(), p, p.text, from)
	return v
}

// inBucket returns the records that a request asks for and that are in a bucket, in the order of its log.
func (m *Model) inBucket(bucket int, want *pulled) []*Record {
	return want.filter.of(m.readBy(bucket, want))
}

// readBy is inBucket with those that are passed over.
func (m *Model) readBy(bucket int, want *pulled) (out []*Record) {
	partitions := want.partitions
	if want.stream != nil {
		if s := m.streams[*want.stream]; s != nil && m.bucketOf(s.partition) == bucket {
			return s.records
		}
		return nil
	}
	for id, p := range m.partitions {
		if p.bucket == bucket && (partitions == nil || slices.Contains(partitions, event.PartitionID(id))) {
			out = append(out, p.records...)
		}
	}
	slices.SortFunc(out, func(a, b *Record) int {
		if a.Index != b.Index {
			return int(a.Index) - int(b.Index)
		}
		return int(a.Sequence) - int(b.Sequence)
	})
	return out
}

// pullFrom says where a request begins in a bucket, which is answered by a given step.
func (w *World) pullFrom(req *Request, p *pulled, bucket int, until uint64) (from placeRange) {
	switch {
	case p.from != nil:
		return p.from.places[bucket]
	case p.since != 0:
		return w.timeRange(req, bucket, p.since, until)
	case !p.latest:
		return from
	}
	for _, r := range w.model.readBy(bucket, p) {
		if r.Step <= max(req.Call, req.Conn.ackedStep[bucket]) && !req.Conn.machine.endsBefore(bucket, r.Index) {
			from.lo = behind(r)
		}
		if r.Step <= until {
			from.hi = behind(r)
		}
	}
	return from
}

// endsBefore says whether damage has ended the log before an entry. What comes after that may be back after a repair.
func (m *machine) endsBefore(bucket int, entry uint64) bool {
	return slices.ContainsFunc(m.lost[bucket], func(l event.EntriesLost) bool {
		return l.First <= entry && l.Last == math.MaxUint64
	})
}

func behind(r *Record) logPlace { return logPlace{r.Index, r.Sequence + 1} }

// comesNext demands that an event is the next one behind a place, but for those that the request may pass over.
func (req *Request) comesNext(records []*Record, ev *resp3.Value, from placeRange) (*Record, *Violation) {
	i := slices.IndexFunc(records, func(r *Record) bool { return from.lo.isBefore(r) && r.is(ev) })
	if i < 0 || slices.ContainsFunc(from.hi.rest(records[:i]), req.filter().wants) {
		return nil, violated("D3 positions", "%s shows %s, which does not come next in its bucket", req, shorten(ev.String()))
	}
	return records[i], wantEvent(req, ev, records[i]).as("D3 positions")
}

// checkPullWait checks how long a request waited that found nothing.
func (w *World) checkPullWait(req *Request, empty bool) *Violation {
	if !req.Blocks || req.Selection.Limit == 0 || !empty || req.Conn.machine.stopping || req.Conn.closeTold ||
		req.Conn.held.PollsEnded > 0 || req.Conn.held.WaitsEnded {
		return nil
	}
	w.checked("D5 long polls")
	if waited := req.LeftAt - req.CallAt; req.BlockFor == 0 || waited < req.BlockFor {
		return violated("D5 long polls", "%s is answered with nothing after %s, expected it to wait longer",
			req, seconds(waited))
	}
	return nil
}
