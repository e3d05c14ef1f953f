package world

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"sierradb/core/event"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
)

// PositionChecker checks the positions that readers get ("D3 positions", "D5 passed").
//
// A reader with a filter gets what it wants as any reader gets all, and its position moves on behind the rest but never
// behind an event that it wants and has not got (rule D5). The positions that appends are answered with show where a
// reader's position is.
type PositionChecker struct {
	*checker.Run
	w *World
}

// ExcusesPlaces says whether a check of the places in a bucket may fail, because the log of a replica was corrupt.
func (ck *PositionChecker) ExcusesPlaces(bucket int) bool {
	return slices.ContainsFunc(ck.w.Machines, func(m *Machine) bool { return m.Disk.LogWasCorrupt(bucket) }) &&
		ck.Excuse("positions beside corruption")
}

// excusesPlaceOf is ExcusesPlaces for the bucket of an event.
func (ck *PositionChecker) excusesPlaceOf(r *model.Record) bool {
	return ck.ExcusesPlaces(ck.Model.BucketOf(r.Partition))
}

// reaches says whether a position is behind an event. That is known of the last one of an acknowledged append.
func (ck *PositionChecker) reaches(position string, r *model.Record) (reached, known bool) {
	ap := r.Append
	if ap.Position == "" || r != ap.Landed[len(ap.Landed)-1] || ck.Model.SkipsAfterLoss() {
		return false, false
	}
	reached, _ = event.Reached(position, ap.Position)
	return reached, true
}

// CheckReaches demands that a position which comes with an event is behind that event, and not behind the next one that
// its reader wants of the bucket, if there is any.
func (ck *PositionChecker) CheckReaches(
	req *Request, position string, got *model.Record, next []*model.Record,
) *model.Violation {
	if reached, known := ck.reaches(position, got); known && !reached && !ck.excusesPlaceOf(got) {
		return model.Violated("D3 positions", "%s shows %s with a position that has not reached it", req, got.Append)
	}
	return ck.CheckNotBehind(req, position, next)
}

// CheckNotBehind checks that a position has not passed the first of the events that the reader has yet to get.
func (ck *PositionChecker) CheckNotBehind(req *Request, position string, next []*model.Record) *model.Violation {
	if len(next) == 0 {
		return nil
	}
	if reached, _ := ck.reaches(position, next[0]); reached && !ck.excusesPlaceOf(next[0]) {
		return model.Violated("D3 positions", "%s gets position %s, which is behind %s, and has not got that",
			req, position, next[0].Append)
	}
	return nil
}

// checkPassed checks the push with which a position moves on without an event.
func (ck *PositionChecker) checkPassed(f *frame) *model.Violation {
	sub := f.sub
	ck.Checked("D5 passed")
	if v := wantParts(f, 4); v != nil {
		return v
	}
	if v := ck.w.Checkers.subscriptions.checkForm(f, nil); v != nil {
		return v
	}
	text := f.value.Elems[3].Text()
	if !sub.passesOver(ck.Model) || sub.at == nil || text == sub.position ||
		!sub.mayBeNextCursor(uint64(f.value.Elems[2].Int), ck.Model) {
		return model.Violated("D5 passed", "%s gets %s after %d events and position %q: expected that only if it passes "+
			"over events, with a position that has moved, and the next cursor",
			sub.Request, Shorten(f.value.String()), sub.sent, sub.position)
	}
	for _, s := range sub.Sources {
		if v := ck.CheckNotBehind(sub.Request, text, s.due(ck.Model, sub.Conn.Machine.Index)); v != nil {
			return v
		}
	}
	sub.position = text
	ck.w.Positions.Note(text, sub.at)
	return nil
}

// owesPosition says whether a subscription has yet to be told that its position is behind events that it does not want.
func (ck *PositionChecker) owesPosition(sub *Subscription) bool {
	if sub.at == nil || sub.room() == 0 || !sub.passesOver(ck.Model) {
		return false
	}
	return slices.ContainsFunc(sub.Sources, func(s *source) bool {
		rest := s.rest(ck.Model, sub.Conn.Machine.Index)
		if len(rest) == 0 || !s.wholePartition { // one of a stream begins behind what is trimmed, and passes nothing
			return false
		}
		last := rest[len(rest)-1]
		if last.Trimmed.Happened() && last.Trimmed.Step <= sub.Request.Return &&
			slices.ContainsFunc(ck.Model.Buckets[ck.Model.BucketOf(s.Partition)].Rules, func(r model.Rule) bool {
				return r.Prefix == "" && r.MaxAge > 0
			}) {
			return false // it begins behind what has expired in all streams
		}
		reached, known := ck.reaches(cmp.Or(sub.position, sub.From), last)
		return known && !reached && !ck.excusesPlaceOf(last)
	})
}

// passesOver says whether a subscription may leave out events of its sources.
func (sub *Subscription) passesOver(m *model.Model) bool {
	return sub.filter != nil ||
		slices.ContainsFunc(sub.Sources, func(s *source) bool { return model.CountTrimmed(s.records(m)) > 0 })
}

// toPass is how many events a subscription may have to pass over before it sends another one.
func (sub *Subscription) toPass(m *model.Model) (n int) {
	for _, s := range sub.Sources {
		records := s.records(m)
		if s.decided() {
			records = records[min(s.next, uint64(len(records))):]
		}
		n += len(records) - len(sub.filter.Of(records))
	}
	return n
}

// ToPass is how many events a read may pass over.
func (req *Request) ToPass(m *model.Model) (n int) {
	p := req.Pulled
	if p == nil {
		return model.CountTrimmed(m.RecordsOf(&req.Selection))
	}
	for b := range m.Buckets {
		records := ReadBy(m, b, p)
		n += len(records) - len(p.Filter.Of(records))
	}
	return n
}

// timeRange says where a reader from a time on begins in a bucket, who is answered by a given step: not before all
// transactions that come before the first one of that time, and not behind the last older one.
func (ck *PositionChecker) timeRange(req *Request, bucket int, since int64, until uint64) (from PlaceRange) {
	// An older event may be lost, and then the reader begins before it.
	reached := ck.Model.SkipsAfterLoss() || ck.ExcusesPlaces(bucket)
	for _, e := range ck.Model.Buckets[bucket].Entries { // those of its own partition count, too
		landed := e.Records
		if landed == nil || e.Step > until {
			continue
		}
		r := landed[len(landed)-1]
		older := !slices.ContainsFunc(landed, func(r *model.Record) bool { return cmp.Or(r.Commit, r.Timestamp) >= since })
		// a tombstone knows no more than its day
		unsure := r.Stored == 0 && slices.ContainsFunc(landed, (*model.Record).IsDeleted)
		unsure = unsure || r.CorrectedAt > req.Call ||
			r.Commit != r.Stored && req.Conn.Machine.Checkers.Ranges.hadCorruptRange[bucket] &&
				ck.Excuse("pause in a corrupt range")
		reached = reached || !older || unsure || r.Step > req.SeesUpTo(bucket)
		if !reached {
			from.Lo = PlaceBehind(r)
		}
		if older || unsure {
			from.Hi = PlaceBehind(r)
		}
	}
	return from
}

// MayTakeStalePlace says whether a position may be that of a frame which stood in a wrong place of a bucket, and
// can't be compared with the log: it skips a corrupt frame, or the log was misread twice.
func (ck *PositionChecker) MayTakeStalePlace(m *Machine, req *Request, bucket int) bool {
	at, _ := event.ParsePosition([]byte(req.Pulled.Text), ck.Knobs.Buckets, ck.Knobs.Partitions)
	place := at.Place(event.BucketID(bucket))
	return slices.Contains(m.Corrupter.StrayIn, bucket) &&
		(place.Segment > 0 && place.CRC == 0 || m.failures.of(bucket).priorAt >= req.CallAt)
}

// checkPulledError learns from an error where the request could go on.
func (ck *PositionChecker) checkPulledError(req *Request) *model.Violation {
	p := req.Pulled
	if p == nil || p.Unknown || p.Forked || p.Latest || p.Since != 0 || p.Numbered || req.Code() != "READERR" {
		return nil
	}
	from := p.From
	if from == nil {
		from = &PullPosition{Places: make([]PlaceRange, ck.Knobs.Buckets)}
	}
	from = p.At(from.Places)
	var v *model.Violation
	p.GoOn, v = ck.checkSkip(req.Conn.Machine, req.Reply.Text(), p, p.Text, from)
	return v
}

// inBucket returns the records that a request asks for and that are in a bucket, in the order of its log.
func inBucket(m *model.Model, bucket int, want *Pulled) []*model.Record {
	return want.Filter.Of(ReadBy(m, bucket, want))
}

// ReadBy is inBucket with those that are passed over.
func ReadBy(m *model.Model, bucket int, want *Pulled) (out []*model.Record) {
	partitions := want.Partitions
	if want.Stream != nil {
		if s := m.Streams[*want.Stream]; s != nil && m.BucketOf(s.Partition) == bucket {
			return s.Records
		}
		return nil
	}
	for id, p := range m.Partitions {
		if p.Bucket == bucket && (partitions == nil || slices.Contains(partitions, event.PartitionID(id))) {
			out = append(out, p.Records...)
		}
	}
	slices.SortFunc(out, func(a, b *model.Record) int {
		if a.Index != b.Index {
			return int(a.Index) - int(b.Index)
		}
		return int(a.Sequence) - int(b.Sequence)
	})
	return out
}

// PullFrom says where a request begins in a bucket, which is answered by a given step.
func (ck *PositionChecker) PullFrom(req *Request, p *Pulled, bucket int, until uint64) (from PlaceRange) {
	switch {
	case p.From != nil:
		return p.From.Places[bucket]
	case p.Since != 0:
		return ck.timeRange(req, bucket, p.Since, until)
	case !p.Latest:
		return from
	}
	for _, r := range ReadBy(ck.Model, bucket, p) {
		if r.Step <= req.SeesUpTo(bucket) &&
			!req.Conn.Machine.Checkers.Ranges.endsBefore(bucket, r.Index) {
			from.Lo = PlaceBehind(r)
		}
		if r.Step <= until {
			from.Hi = PlaceBehind(r)
		}
	}
	return from
}

// PlaceBehind returns the place that follows an event.
func PlaceBehind(r *model.Record) LogPlace { return LogPlace{r.Index, r.Sequence + 1} }

// Whoever reads behind a position and comes to corruption is told with which position to go on. That leaves out what is
// corrupt and nothing else, and goes on being valid when the corruption is repaired.

// checkSkip learns what the position in an error means, which ended a read behind another one, was. want is what was
// read.
func (ck *PositionChecker) checkSkip(
	m *Machine, reason string, want *Pulled, was string, from *PullPosition,
) (text string, v *model.Violation) {
	w := ck.w
	_, text, _ = strings.Cut(reason, goOnFrom)
	text, _, _ = strings.Cut(text, ":")
	if !strings.HasPrefix(text, string(event.PositionBegins)) || ck.Model.SkipsAfterLoss() {
		return "", nil
	}
	ck.Checked("D3 positions")
	at, err := event.ParsePosition([]byte(text), ck.Knobs.Buckets, ck.Knobs.Partitions)
	if err != nil {
		return "", model.Violated("D3 positions", "a reader is told to go on from %s: %v", text, err)
	}
	old, _ := event.ParsePosition([]byte(was), ck.Knobs.Buckets, ck.Knobs.Partitions) // none: the beginning
	to := from.clone()
	for b, place := range at.Places {
		if place == old.Place(event.BucketID(b)) {
			continue
		}
		if m.Disk.IsBeyondRepair(b) && ck.Excuse("positions beside corruption") {
			return "", nil
		}
		last, lost := m.Checkers.Ranges.lastBefore(b, place)
		end := LogPlace{lost, math.MaxUint64}
		first := uint64(0)
		for _, r := range inBucket(ck.Model, b, want) {
			if !from.Places[b].Hi.IsBefore(r) || r.Index > end.Entry {
				continue
			}
			if first == 0 {
				first = r.Index // it may be whole: a disk can return other bytes than it has
			}
			if r.Index != first && !m.Checkers.Ranges.isHidden(b, r.Index) {
				return "", model.Violated("D3 positions", "who goes on from %s never gets entry %d of bucket %d, which is whole",
					text, r.Index, b)
			}
		}
		to.Places[b] = PlaceRange{LogPlace{last, math.MaxUint64}, end}
		ck.Counters.Add("positions behind damage", 1)
	}
	w.Positions.Note(text, to)
	return text, nil
}
