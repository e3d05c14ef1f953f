package sim

import (
	"slices"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/core/route"
)

// A read shows the log as it was at one point between call and return (rules D3, D4): whole
// transactions (rule D2) and nothing that is not in the log (rule D6). It shows all that was
// acknowledged earlier on its connection and nothing that was sent later there (rule S15).

// stepRange says when a request may have looked at the log: after all steps up to from
// and all entries up to entry, and before step to.
type stepRange struct{ from, to, entry uint64 }

// stepRange returns when a read, or the decision about an append, may have looked at
// the log. A read sees the earlier appends of its connection. An append is decided
// directly after them in the order of the log, which may be long before they are
// visible.
func (req *Request) stepRange(m *Model) stepRange {
	iv := stepRange{from: req.Call, to: req.Return + 1}
	if req.Append != nil {
		iv.entry = req.Conn.ackedIndex[m.bucketOf(req.Append.Partition)]
		return iv
	}
	for b, step := range req.Conn.ackedStep {
		if req.concerns(m, b) {
			iv.from = max(iv.from, step)
		}
	}
	for _, later := range req.Conn.waiting {
		ap := later.Append
		if ap == nil || later.Bad || ap.Landed == nil || len(ap.Attempts) > 1 || !req.concerns(m, m.bucketOf(ap.Partition)) {
			continue
		}
		iv.to = min(iv.to, ap.Step)
	}
	return iv
}

// lengthsIn returns the lengths that a list of records had in a range of steps: at
// least one, ascending, each at the end of a transaction.
func lengthsIn(records []*Record, iv stepRange) []int {
	before := func(step uint64) int {
		n, _ := slices.BinarySearchFunc(records, step, func(r *Record, t uint64) int {
			if r.Step < t {
				return -1
			}
			return 1
		})
		return n
	}
	lo, hi := before(iv.from+1), before(iv.to)
	for lo < len(records) && records[lo].Index <= iv.entry {
		lo++
	}
	out := []int{lo}
	for n := lo + 1; n <= hi; n++ {
		if n == len(records) || records[n].Index != records[n-1].Index {
			out = append(out, n)
		}
	}
	return out
}

// recordsOf returns the records of the stream or partition that a query is about.
func (m *Model) recordsOf(a *event.Selection) []*Record {
	switch a.Kind {
	case event.ScanPartition, event.LastSequence:
		return m.partitions[a.Partition].records
	}
	if s := m.streams[a.Stream]; s != nil {
		return s.records
	}
	return nil
}

// checkLast checks ESVER and EPSEQ.
func (w *World) checkLast(req *Request) *Violation {
	iv := req.stepRange(w.model)
	lengths := lengthsIn(w.model.recordsOf(&req.Selection), iv)
	w.checked("D3 reads")
	last, some := isInt(&req.Reply)
	for _, n := range lengths {
		if n == 0 && wantNull(req, &req.Reply) {
			return w.checkEmpty(req)
		}
		if some && n > 0 && last == uint64(n-1) {
			return nil
		}
	}
	return violated("D3 reads", "%s is answered %s, but between call and return there were %v events",
		req, &req.Reply, lengths)
}

// checkScan checks ESCAN and EPSCAN.
func (w *World) checkScan(req *Request) *Violation {
	if v := wantPage(req, 2); v != nil {
		return v
	}
	more, ok := req.Reply.Get("has_more")
	yes, isBool := more.Bool()
	if !ok || !isBool || (req.Proto == resp3.RESP3) != (more.Kind == resp3.KindBool) {
		return violated("replies", "%s has has_more %s", req, more)
	}
	events, ok := req.Reply.Get("events")
	if !ok || events.Kind != resp3.KindArray || events.IsNull() {
		return violated("replies", "%s has events %s", req, shorten(events.String()))
	}
	w.counters.Add("events read", uint64(len(events.Elems)))
	w.checked("D3 reads")
	records := w.model.recordsOf(&req.Selection)
	var last *Violation
	for _, n := range lengthsIn(records, req.stepRange(w.model)) {
		want := inRange(records[:n], &req.Selection)
		last = req.matches(want, events.Elems, yes)
		if last != nil && yes && len(events.Elems) > 0 && req.Conn.machine.holeIn(req.Selection.Partition) &&
			req.matches(want, events.Elems, false) == nil && w.excuse("more before an error") {
			last, req.endsAtHole = nil, true // more events may be lost: the next page says so
		}
		if last == nil && n == 0 && req.Selection.From <= req.Selection.To && req.Selection.Limit > 0 {
			return w.checkEmpty(req)
		} else if last == nil {
			return nil
		}
	}
	return last
}

// inRange returns the records that a scan asks for, in the order of reading.
func inRange(records []*Record, s *event.Selection) []*Record {
	n := uint64(len(records))
	if s.From >= n || s.From > s.To {
		return nil
	}
	records = records[s.From:min(s.To+1, n)]
	if s.Reverse {
		records = slices.Clone(records)
		slices.Reverse(records)
	}
	return records
}

// matches compares a page with the records in its range. A page may have fewer events
// than COUNT if it would get too large, but then has_more must be set.
func (req *Request) matches(want []*Record, got []resp3.Value, more bool) *Violation {
	rest, f := want, req.filter()
	for i := range got {
		for len(rest) > 0 && !f.wants(rest[0]) && !rest[0].is(&got[i]) {
			rest = rest[1:]
		}
		if i == req.Selection.Limit || len(rest) == 0 {
			return violated("D3 reads", "%s returns %d events, COUNT is %d and there were %d: the last is %s",
				req, len(got), req.Selection.Limit, len(want), shorten(got[len(got)-1].String()))
		}
		if v := wantEvent(req, &got[i], rest[0]).as("D3 reads"); v != nil {
			return v
		}
		rest = rest[1:]
	}
	switch {
	case more && len(rest) == 0 || !more && slices.ContainsFunc(rest, f.wants):
		return violated("D3 reads", "%s returns %d events and has_more %v, there were %d", req, len(got), more, len(want))
	case more && len(got) == 0 && req.Selection.Limit > 0:
		return violated("D3 reads", "%s returns no event, there were %d", req, len(want))
	}
	return nil
}

// checkGet checks EGET.
func (w *World) checkGet(req *Request) *Violation {
	m := w.model
	iv := req.stepRange(m)
	records := m.byID[uuid.UUID(req.Selection.ID)]
	if wantNull(req, &req.Reply) {
		return w.checkAbsent(req, records)
	}
	w.checked("D6 reads")
	var last *Violation
	for _, r := range records {
		if r.Step >= iv.to || len(records) > 1 && !r.is(&req.Reply) {
			continue
		}
		if last = wantEvent(req, &req.Reply, r).as("D3 reads"); last == nil {
			return w.checkFirst(req, records, r)
		}
	}
	if last == nil {
		last = violated("D6 reads", "%s is answered %s, but nothing with that id was ever visible", req,
			shortened{&req.Reply})
	}
	return last
}

// checkAbsent checks the answer that no event has an id. records are those that have it.
func (w *World) checkAbsent(req *Request, records []*Record) *Violation {
	w.checked("D1 reads")
	for _, r := range records {
		if !r.trimmed.happened() && (r.Step <= req.Call || r.Step <= req.Conn.ackedStep[w.model.bucketOf(r.Partition)]) {
			return violated("D1 reads", "%s finds nothing, but the event is in partition %d at sequence %d: %s",
				req, r.Partition, r.Sequence, r.Append)
		}
	}
	return nil
}

// checkFirst checks which of several events with one id EGET returns (rule S14): that of the
// partition which the id names, else that of the lowest partition. Another one is right
// only when the bucket of the first may have been unable to answer.
func (w *World) checkFirst(req *Request, records []*Record, shown *Record) *Violation {
	if len(records) == 1 || !req.NoExcuse && !req.InSecondBurst &&
		(w.faultExplains(req, "UNAVAILABLE") || w.faultExplains(req, "READERR") || w.clusterExplains(req, "UNAVAILABLE")) {
		return nil
	}
	m := w.model
	named := route.PartitionOf(uuid.UUID(req.Selection.ID), m.partitionCount)
	w.checked("S14 first")
	for _, r := range records {
		there := r.Step <= req.Call || r.Step <= req.Conn.ackedStep[m.bucketOf(r.Partition)]
		if there && !r.trimmed.happened() && shown.Partition != named &&
			(r.Partition == named || r.Partition < shown.Partition) {
			return violated("S14 first", "%s shows the event of partition %d, but one with that id was in partition "+
				"%d before (the id names partition %d): %s",
				req, shown.Partition, r.Partition, named, r.Append)
		}
	}
	return nil
}
