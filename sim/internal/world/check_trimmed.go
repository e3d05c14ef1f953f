package world

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
)

// A page with WITHTRIMMED reports a trimmed event between its start and its end, unless that is erased or a snapshot
// ("D11 reported"). A trim or an erasure that lands while the request runs may count or not.

// WithTrimmed says whether a request has that word. It stands right before those of the form.
func (req *Request) WithTrimmed() bool {
	at := len(req.Args) - 1 - int(req.Form()) // the number of a form is that of its words
	return at >= 4 && IsOption(req.Args[0], "EPREAD") && IsOption(req.Args[at], "WITHTRIMMED")
}

// takeTrimmed moves the field trimmed from a reply to its request, so that every check of a page holds with the word.
func (f *frame) takeTrimmed() {
	req := f.replyTo
	for i := 0; req.WithTrimmed() && i+1 < len(f.value.Elems); i += 2 {
		if f.value.Elems[i].Kind == resp3.KindSimple && f.value.Elems[i].Text() == "trimmed" {
			req.Trimmed = f.value.Elems[i+1].Text()
			f.value.Elems = slices.Delete(f.value.Elems, i, i+2)
		}
	}
}

// passing says of the events that a page reads which it has passed over.
type passing struct{ surely, perhaps func(*model.Record) bool }

// CheckTrimmed checks the field trimmed of a page, or its absence.
func (ck *PositionChecker) CheckTrimmed(req *Request) *model.Violation {
	p := req.Pulled
	if !req.WithTrimmed() || p != nil && (p.Unknown || p.Forked) || ck.Model.SkipsAfterLoss() {
		return nil
	}
	if p == nil {
		p = &Pulled{Numbered: true}
	}
	isExplained := req.Trimmed == ""
	for b := range ck.Knobs.Buckets {
		counting := ck.trimmedFor(req, p, b)
		if len(counting) == 0 {
			continue
		}
		if ck.ExcusesPlaces(b) {
			return nil
		}
		ck.Checked("D11 reported")
		passed := ck.passingOf(req, p, b)
		for _, r := range counting {
			h := req.HorizonOf(r.Partition)
			if req.Trimmed == "" && passed.surely(r) && !r.Erased.Happened() && !r.TrimErased.Happened() && h.Sees(r.Trimmed) {
				return model.Violated("D11 reported", "%s passes over %s, which is trimmed, and does not report it", req, r)
			}
			isErased := h.Sees(r.Erased) || h.Sees(r.TrimErased)
			isExplained = isExplained || r.Stream == req.Trimmed && passed.perhaps(r) && !isErased
		}
	}
	if !isExplained {
		return model.Violated("D11 reported", "%s reports the stream %q, but has passed over no event of it that counts "+
			"and is trimmed without an erasure", req, req.Trimmed)
	}
	return nil
}

// trimmedFor returns the trimmed events of a bucket whose streams count for a request.
func (ck *PositionChecker) trimmedFor(req *Request, p *Pulled, bucket int) []*model.Record {
	want := *p
	if p.Numbered {
		want.Partitions = []event.PartitionID{req.Selection.Partition}
	}
	selector := string(req.Args[1])
	_, notNumber := strconv.Atoi(selector)
	namesKey := p.Numbered && notNumber != nil // lists have only numbers
	return slices.DeleteFunc(ReadBy(ck.Model, bucket, &want), func(r *model.Record) bool {
		isOfOtherKey := namesKey && r.Key != KeyIn(selector)
		return !r.Trimmed.Happened() || isOfOtherKey || !p.Filter.HasPrefixOf(r) || strings.HasPrefix(r.Stream, "snapshot-")
	})
}

func (ck *PositionChecker) passingOf(req *Request, p *Pulled, bucket int) passing {
	if p.Numbered {
		return passingBySequence(req)
	}
	end := ck.reachedBy(FieldText(&req.Reply, "position"), bucket)
	start := ck.reachedBy(p.Text, bucket)
	if p.From == nil {
		from := ck.PullFrom(req, p, bucket, req.Return)
		start = passing{
			surely:  func(r *model.Record) bool { return !from.Lo.IsBefore(r) },
			perhaps: func(r *model.Record) bool { return !from.Hi.IsBefore(r) },
		}
	}
	return passing{
		surely:  func(r *model.Record) bool { return !start.perhaps(r) && end.surely(r) },
		perhaps: func(r *model.Record) bool { return !start.surely(r) && end.perhaps(r) },
	}
}

// passingBySequence is for a page without positions. Only one with a filter says exactly where it ends.
func passingBySequence(req *Request) passing {
	from, events := req.Selection.From, FieldList(&req.Reply, "events")
	lo, hi := from, uint64(math.MaxUint64)
	if len(events) > 0 {
		lo = Field64(&events[len(events)-1], "partition_sequence") + 1
	}
	if req.Filter() != nil {
		lo = Field64(&req.Reply, "next_sequence")
	}
	if req.Filter() != nil || len(events) == req.Selection.Limit {
		hi = lo
	}
	value, _ := req.Reply.Get("has_more")
	if more, _ := value.Bool(); !more {
		lo = hi
	}
	below := func(end uint64) func(*model.Record) bool {
		return func(r *model.Record) bool { return from <= uint64(r.Sequence) && uint64(r.Sequence) < end }
	}
	return passing{below(lo), below(hi)}
}

// reachedBy says which events of a bucket stand before a position. The model does not know the places of frames, so
// this looks at the files of the nodes.
func (ck *PositionChecker) reachedBy(position string, bucket int) passing {
	none, all := func(*model.Record) bool { return false }, func(*model.Record) bool { return true }
	parsed, err := event.ParsePosition([]byte(position), ck.Knobs.Buckets, ck.Knobs.Partitions)
	at := parsed.Place(event.BucketID(bucket))
	if err != nil || at.Segment == 0 {
		return passing{none, none}
	}
	for _, m := range ck.w.Machines {
		for _, f := range m.Disk.Log(bucket) {
			n, _, _ := m.Disk.Segment(f.File)
			order := event.Place{Segment: n, Offset: f.Offset, Item: at.Item}.Compare(at)
			if order < 0 || f.Entry.Index > m.Log(bucket).Shown() {
				continue
			}
			reached := func(r *model.Record) bool {
				item := r.Sequence - ck.Model.Buckets[bucket].Entries[r.Index-1].Records[0].Sequence
				return r.Index < f.Entry.Index || r.Index == f.Entry.Index && order == 0 && item <= event.Sequence(at.Item)
			}
			return passing{reached, reached}
		}
	}
	return passing{none, all} // no node that has applied the frame has its files any more
}
