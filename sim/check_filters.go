package sim

import (
	"cmp"
	"slices"

	"sierradb/commands/resp3"
	"sierradb/core/event"
)

// A reader with a filter gets what it wants as any reader gets all, and its position moves on behind the rest but never
// behind an event that it wants and has not got (rule D5). The positions that appends are answered with show where a
// reader's position is.

// checkAppendPosition checks that all replies to an append have the same position, and learns what it means.
func (w *World) checkAppendPosition(req *Request) *Violation {
	ap := req.Append
	position, _ := req.Reply.Get("position")
	text := position.Text()
	switch {
	case !req.WithPosition:
		return nil
	case wantNull(req, &position) && len(ap.Attempts) > 1 && w.hasOldVersions():
		return nil
	case position.Kind != resp3.KindBulk || text == "":
		return violated("D3 positions", "%s is answered without a position: %s", req, &req.Reply)
	case !w.placesHold():
		return nil
	case ap.position != "" && ap.position != text:
		return violated("D3 positions", "%s is answered with position %s, and was with %s before", req, text, ap.position)
	}
	w.checked("D3 positions")
	if ap.position = text; ap.N%4 == 0 { // most readers go on from positions of other readers
		at := &pullPosition{partitions: []event.PartitionID{ap.Partition}, places: make([]placeRange, w.knobs.Buckets)}
		last := behind(ap.Landed[len(ap.Landed)-1])
		at.places[w.model.bucketOf(ap.Partition)] = placeRange{last, last}
		w.positions.note(text, at)
	}
	return nil
}

// placesHold says whether events stand where they stood.
func (w *World) placesHold() bool {
	return !w.model.lostAny() && !slices.ContainsFunc(w.machines, (*machine).wasDamaged)
}

// reaches says whether a position is behind an event. That is known of the last one of an acknowledged append.
func (w *World) reaches(position string, r *Record) (reached, known bool) {
	ap := r.Append
	if ap.position == "" || !w.placesHold() || r != ap.Landed[len(ap.Landed)-1] {
		return false, false
	}
	reached, _ = event.Reached(position, ap.position)
	return reached, true
}

// checkReaches demands that a position which comes with an event is behind that event, and not behind the next one that
// its reader wants of the bucket, if there is any.
func (w *World) checkReaches(req *Request, position string, got *Record, next []*Record) *Violation {
	if reached, known := w.reaches(position, got); known && !reached {
		return violated("D3 positions", "%s shows %s with a position that has not reached it", req, got.Append)
	}
	return w.checkNotBehind(req, position, next)
}

func (w *World) checkNotBehind(req *Request, position string, next []*Record) *Violation {
	if len(next) == 0 {
		return nil
	}
	if reached, _ := w.reaches(position, next[0]); reached {
		return violated("D3 positions", "%s gets position %s, which is behind %s, and has not got that",
			req, position, next[0].Append)
	}
	return nil
}

// checkPassed checks the push with which a position moves on without an event.
func (w *World) checkPassed(f *frame) *Violation {
	sub := f.sub
	w.checked("D5 passed")
	if v := wantParts(f, 4); v != nil {
		return v
	}
	if v := w.checkForm(f, nil); v != nil {
		return v
	}
	text := f.value.Elems[3].Text()
	if !sub.passesOver(w.model) || sub.at == nil || text == sub.position ||
		!sub.mayBeNextCursor(uint64(f.value.Elems[2].Int), w.model) {
		return violated("D5 passed", "%s gets %s after %d events and position %q: expected that only if it passes "+
			"over events, with a position that has moved, and the next cursor",
			sub.request, shorten(f.value.String()), sub.sent, sub.position)
	}
	for _, s := range sub.sources {
		if v := w.checkNotBehind(sub.request, text, s.due(w.model, sub.conn.machine.index)); v != nil {
			return v
		}
	}
	sub.position = text
	w.positions.note(text, sub.at)
	return nil
}

// owesPosition says whether a subscription has yet to be told that its position is behind events that it does not want.
func (w *World) owesPosition(sub *subscription) bool {
	if sub.at == nil || sub.room() == 0 || !sub.passesOver(w.model) {
		return false
	}
	return slices.ContainsFunc(sub.sources, func(s *source) bool {
		rest := s.rest(w.model, sub.conn.machine.index)
		if len(rest) == 0 || !s.wholePartition { // one of a stream begins behind what is trimmed, and passes nothing
			return false
		}
		last := rest[len(rest)-1]
		if last.trimmed.happened() && last.trimmed.step <= sub.request.Return &&
			slices.ContainsFunc(w.model.buckets[w.model.bucketOf(s.partition)].rules, func(r rule) bool {
				return r.Prefix == "" && r.MaxAge > 0
			}) {
			return false // it begins behind what has expired in all streams
		}
		reached, known := w.reaches(cmp.Or(sub.position, sub.from), last)
		return known && !reached
	})
}

// passesOver says whether a subscription may leave out events of its sources.
func (sub *subscription) passesOver(m *Model) bool {
	return sub.filter != nil ||
		slices.ContainsFunc(sub.sources, func(s *source) bool { return countTrimmed(s.records(m)) > 0 })
}

// toPass is how many events a subscription may have to pass over before it sends another one.
func (sub *subscription) toPass(m *Model) (n int) {
	for _, s := range sub.sources {
		records := s.records(m)
		if s.decided() {
			records = records[min(s.next, uint64(len(records))):]
		}
		n += len(records) - len(sub.filter.of(records))
	}
	return n
}

// toPass is how many events a read may pass over.
func (req *Request) toPass(m *Model) (n int) {
	p := req.Pulled
	if p == nil {
		return countTrimmed(m.recordsOf(&req.Selection))
	}
	for b := range m.buckets {
		records := m.readBy(b, p)
		n += len(records) - len(p.filter.of(records))
	}
	return n
}

// checkNumbered checks an EPREAD with a filter from a sequence on.
func (w *World) checkNumbered(req *Request) *Violation {
	if v := wantMap(req, &req.Reply, 3); v != nil {
		return v
	}
	w.checked("D3 reads")
	from := req.Selection.From
	records := w.model.partitions[req.Selection.Partition].records
	lengths := lengthsIn(records, req.stepRange(w.model))
	value, _ := req.Reply.Get("has_more")
	more, _ := value.Bool()
	events, next := fieldList(&req.Reply, "events"), field64(&req.Reply, "next_sequence")
	if next < from || next > max(from, uint64(lengths[len(lengths)-1])) || !more && next < uint64(lengths[0]) ||
		more && next == from && req.Selection.Limit > 0 {
		return violated("D3 reads", "%s goes on at %d and has_more is %v, but there were %v events", req, next, more, lengths)
	}
	var want []*Record
	if next > from {
		want = records[from:next]
	}
	if v := req.matches(want, events, false); v != nil {
		return v
	}
	return w.checkPullWait(req, len(events) == 0 && !more)
}

// timeRange says where a reader from a time on begins in a bucket, who is answered by a given step: not before all
// transactions that come before the first one of that time, and not behind the last older one.
func (w *World) timeRange(req *Request, bucket int, since int64, until uint64) (from placeRange) {
	reached := !w.placesHold()                          // an older event may be lost, and then the reader begins before it
	for _, e := range w.model.buckets[bucket].entries { // those of its own partition count, too
		landed := e.records
		if landed == nil || e.step > until {
			continue
		}
		r := landed[len(landed)-1]
		older := !slices.ContainsFunc(landed, func(r *Record) bool { return cmp.Or(r.commit, r.Timestamp) >= since })
		unsure := r.Stored == 0 && slices.ContainsFunc(landed, (*Record).isDeleted) // a shell knows no more than its day
		unsure = unsure || r.correctedAt > req.Call ||
			r.commit != r.Stored && req.Conn.machine.hadHole[bucket] // the record that corrects it may be lost
		if reached = reached || !older || unsure || r.Step > max(req.Call, req.Conn.ackedStep[bucket]); !reached {
			from.lo = behind(r)
		}
		if older || unsure {
			from.hi = behind(r)
		}
	}
	return from
}
