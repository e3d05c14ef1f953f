package workload

import (
	"slices"
	"strconv"

	"sierradb/core/event"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

// An EPSCAN with a filter reads backward, and says which sequences it has searched. Its page has every event among
// those that the filter wants, so that nobody takes an older event for the last one.

// allBackward is the range of a whole partition, from its last event down.
var allBackward = world.ScanRange{To: event.NoVersion, Reverse: true, Words: [2][]byte{[]byte("+"), []byte("-")}}

// drawLastMatching draws an EPSCAN with a filter, in a partition that has length events.
func drawLastMatching(g *world.Gen, p event.PartitionID, selector string, length int, f *model.Filter) *world.Request {
	r := allBackward
	switch bound := g.Uint64n(uint64(length) + 3); g.Intn(4) {
	case 0:
		r.To = bound
		r.Words[0] = strconv.AppendUint(nil, bound, 10)
	case 1:
		r.From = bound
		r.Words[1] = strconv.AppendUint(nil, bound, 10)
	}
	limit, count := drawLimit(g)
	return withScanFilter(g.Epscan(p, selector, r, limit, count), f)
}

// drawSearchForLost draws an EPSCAN for an event that the client's node has lost to corruption, and that its index
// therefore lacks. It returns nil if there is no such event.
func drawSearchForLost(g *world.Gen) *world.Request {
	if g.Client == nil || g.Client.Conn == nil {
		return nil
	}
	var lost []*model.Record
	for _, p := range g.World.Model.Partitions {
		if m := g.Client.Conn.Machine; m.Checkers.Ranges.HasCorruptRanges(p.Bucket) {
			isWhole := func(r *model.Record) bool { return !m.Checkers.Ranges.IsLost(p.Bucket, r.Index) }
			lost = append(lost, slices.DeleteFunc(slices.Clone(p.Records), isWhole)...)
		}
	}
	if len(lost) == 0 || g.Chance(1, 2) {
		return nil
	}
	r := world.Choose(g.Rand, lost...)
	f, _ := world.FilterWith(nil, []byte("EVENTS"), []byte(r.Name))
	selector := strconv.Itoa(int(r.Partition))
	return withScanFilter(g.Epscan(r.Partition, selector, allBackward, 1, world.Argv("COUNT", "1")), f)
}

// withScanFilter adds a filter to an EPSCAN.
func withScanFilter(req *world.Request, f *model.Filter) *world.Request {
	req.Args = append(req.Args, world.FilterWords(f)...)
	noteScanFilter(req, f)
	return req
}

func noteScanFilter(req *world.Request, f *model.Filter) {
	req.Pulled = &world.Pulled{Partitions: []event.PartitionID{req.Selection.Partition}, Filter: f, Numbered: true}
}

// readScanFilter reads the options of a scripted EPSCAN, which may have a filter.
func readScanFilter(req *world.Request) {
	options := inPairs(req.Args)[4:]
	readOptions(&req.Selection, options)
	var f *model.Filter
	for i := 0; i+1 < len(options); i += 2 {
		f, _ = world.FilterWith(f, options[i], options[i+1])
	}
	if f != nil {
		noteScanFilter(req, f)
	}
}

// checkLastMatching checks an EPSCAN with a filter.
func checkLastMatching(w *world.World, req *world.Request) *model.Violation {
	s := &req.Selection
	more, fields := world.FieldBool(&req.Reply, "has_more"), 3
	if more {
		fields++
	}
	if v := world.WantMap(req, &req.Reply, fields); v != nil {
		return v
	}
	w.Checked("D3 last")
	records := w.Model.RecordsOf(s)
	lengths := world.LengthsIn(records, req.StepRange(w.Model))
	end := world.Field64(&req.Reply, "next_sequence")
	if !slices.ContainsFunc(lengths, func(n int) bool { return min(uint64(n), s.To+1) == end }) {
		return model.Violated("D3 last", "%s has searched below sequence %d, but there were %v events", req, end, lengths)
	}
	searched := *s
	if more {
		start := world.Field64(&req.Reply, "next_start")
		if start < s.From || start >= end || start == end-1 && s.Limit > 0 {
			return model.Violated("D3 last", "%s has searched below sequence %d, and goes on at %d", req, end, start)
		}
		searched.From = start + 1
	}
	events := world.FieldList(&req.Reply, "events")
	w.Counters.Add("events read", uint64(len(events)))
	v := isSelected(req, model.InRange(records[:end], &searched), events, false)
	if v != nil && v.Property == "D3 reads" {
		v.Property = "D3 last"
	}
	return v
}
