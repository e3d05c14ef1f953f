package workload

import (
	"slices"
	"strconv"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
	"sierradb/sim/plan"
)

var egetWork = &world.Workload{
	Name: "EGET", Weight: 8,
	Gen: func(g *world.Gen) *world.Request { return drawAnyGet(g, knownID(g)) },
	Bad: func(g *world.Gen) [][]byte {
		return world.Choose(g.Rand, world.Argv("EGET"), world.Argv("EGET", "no-uuid"),
			world.Argv("EGET", knownID(g).String(), "more"), world.Argv("EGET", ""))
	},
	Read: func(req *world.Request, k *plan.Knobs) error {
		if err := needWords(req, 2); err != nil {
			return err
		}
		req.Selection = event.Selection{Kind: event.GetEvent, ID: world.IDIn(string(req.Args[1]))}
		if len(req.Args) > 2 {
			readOptions(&req.Selection, req.Args[2:])
			req.Selection.Partition = route.PartitionOf(req.Selection.Stream.Key, k.Partitions)
			req.Selection.InPartition = true
		}
		return nil
	},
	Check: checkGet,
}

// DrawGet makes an EGET.
func DrawGet(g *world.Gen, id uuid.UUID) *world.Request {
	return g.NewRead("EGET", event.Selection{Kind: event.GetEvent, ID: id}, world.Argv("EGET", g.UUIDText(id))...)
}

// drawAnyGet makes an EGET that may name a partition: mostly that of the event, and otherwise any.
func drawAnyGet(g *world.Gen, id uuid.UUID) *world.Request {
	records := g.World.Model.ByID[id]
	if len(records) == 0 || !g.Rand.Chance(1, 4) {
		return DrawGet(g, id)
	}
	key := records[0].Key
	if g.Rand.Chance(1, 3) {
		key = model.HomeOf("s0")
	}
	return g.Understood("EGET", g.UUIDText(id), "PARTITION_KEY", key.String())
}

var escanWork = &world.Workload{
	Name: "ESCAN", Weight: 14,
	Gen: func(g *world.Gen) *world.Request {
		name, keyed := streamToRead(g)
		bounds := drawBounds(g, g.StreamLength(name))
		limit, count := drawLimit(g)
		return DrawScan(g, name, keyed, bounds, limit, count)
	},
	Bad: func(g *world.Gen) [][]byte {
		s := g.Stream()
		return world.Choose(g.Rand, world.Argv("ESCAN"), world.Argv("ESCAN", s), world.Argv("ESCAN", s, "-"),
			world.Argv("ESCAN", s, "+", "+"),
			world.Argv("ESCAN", s, "-", "-"),
			world.Argv("ESCAN", s, "a", "+"), world.Argv("ESCAN", s, "0", "-1"), world.Argv("ESCAN", s, "-", "+", "COUNT"),
			world.Argv("ESCAN", s, "-", "+", "COUNT", "x"),
			world.Argv("ESCAN", s, "-", "+", "COUNT", "1", "COUNT", "1"), world.Argv("ESCAN", s, "-", "+", "PARTITION_KEY", "5"),
			world.Argv("ESCAN", "", "-", "+"),
			world.Argv("ESCAN", s, "-", "+", "more"))
	},
	Read: func(req *world.Request, k *plan.Knobs) error {
		if err := readStream(req, k, event.ScanStream, 2); err != nil {
			return err
		}
		readRange(&req.Selection, req.Args[2], req.Args[3])
		return nil
	},
	Check: checkScan,
}

// streamToRead draws a stream, often one that has events. keyed: its partition key must
// be given.
func streamToRead(g *world.Gen) (name event.StreamKey, keyed bool) {
	name.ID = g.Stream()
	name.Key = model.HomeOf(name.ID)
	if g.Chance(1, 2) {
		name.Key, keyed = explicitKey(g), true
	}
	if m := g.World.Model; len(m.Appends) > 0 && g.Chance(1, 2) {
		ap := m.Appends[g.Intn(len(m.Appends))]
		name = event.StreamKey{Key: ap.Key, ID: ap.Events[0].Stream}
		keyed = ap.Key != model.HomeOf(name.ID)
	}
	return name, keyed
}

// DrawScan makes an ESCAN.
func DrawScan(
	g *world.Gen, name event.StreamKey, keyed bool, r world.ScanRange, limit int, count [][]byte,
) *world.Request {
	args := append(world.Argv(g.MixCase("ESCAN"), name.ID), r.Words[:]...)
	if g.GivesKey(name, keyed) {
		args = append(args, []byte("PARTITION_KEY"), []byte(g.KeyText(name.Key, name.ID)))
	}
	selection := event.Selection{
		Kind: event.ScanStream, Partition: route.PartitionOf(name.Key, g.Knobs.Partitions), Stream: name, From: r.From,
		To: r.To, Reverse: r.Reverse, Limit: limit,
	}
	return g.NewRead("ESCAN", selection, append(args, count...)...)
}

var esverWork = &world.Workload{
	Name: "ESVER", Weight: 8,
	Gen: func(g *world.Gen) *world.Request {
		name, keyed := streamToRead(g)
		return g.Esver(name, keyed)
	},
	Bad: func(g *world.Gen) [][]byte {
		s := g.Stream()
		return world.Choose(g.Rand, world.Argv("ESVER"), world.Argv("ESVER", ""), world.Argv("ESVER", s, "x"),
			world.Argv("ESVER", s, "PARTITION_KEY"), world.Argv("ESVER", s, "PARTITION_KEY", "x"), world.Argv("ESVER", "a\x00"))
	},
	Read:  func(req *world.Request, k *plan.Knobs) error { return readStream(req, k, event.LastVersion, 0) },
	Check: checkLast,
}

var epscanWork = &world.Workload{
	Name: "EPSCAN", Weight: 10,
	Gen: func(g *world.Gen) *world.Request {
		if req := drawSearchForLost(g); req != nil {
			return req
		}
		p, selector := drawPartition(g)
		length := len(g.World.Model.Partitions[p].Records)
		if f := drawFilter(g); f != nil {
			return drawLastMatching(g, p, selector, length, f)
		}
		bounds := drawBounds(g, length)
		limit, count := drawLimit(g)
		return g.Epscan(p, selector, bounds, limit, count)
	},
	Bad: func(g *world.Gen) [][]byte {
		return world.Choose(g.Rand, world.Argv("EPSCAN"), world.Argv("EPSCAN", "0"), world.Argv("EPSCAN", "0", "-"),
			world.Argv("EPSCAN", "0", "+", "+"), world.Argv("EPSCAN", "0", "-", "-"),
			world.Argv("EPSCAN", strconv.Itoa(g.Knobs.Partitions), "-", "+"), world.Argv("EPSCAN", "65536", "-", "+"),
			world.Argv("EPSCAN", "x", "-", "+"),
			world.Argv("EPSCAN", "0", "-", "+", "COUNT", "-1"), world.Argv("EPSCAN", "0", "-", "+", "TAG", "a"),
			append(world.Argv("EPSCAN", "0", "+", "-"), world.Argv(world.Choose(g.Rand, badFilters...)...)...),
			world.Argv("EPSCAN", "0", "-", "+", "PARTITION_KEY", explicitKey(g).String()))
	},
	Read: func(req *world.Request, k *plan.Knobs) error {
		if err := readPartition(req, k, event.ScanPartition, 2); err != nil {
			return err
		}
		readRange(&req.Selection, req.Args[2], req.Args[3])
		readScanFilter(req)
		return nil
	},
	Check: func(w *world.World, req *world.Request) *model.Violation {
		if req.Pulled != nil {
			return checkLastMatching(w, req)
		}
		return checkScan(w, req)
	},
}

// drawPartition draws a partition, by its number or by a key.
func drawPartition(g *world.Gen) (event.PartitionID, string) {
	if g.Chance(1, 3) {
		key := explicitKey(g)
		return route.PartitionOf(key, g.Knobs.Partitions), g.KeyText(key, "")
	}
	p := event.PartitionID(g.Intn(g.Knobs.Partitions))
	return p, strconv.Itoa(int(p))
}

var epseqWork = &world.Workload{
	Name: "EPSEQ", Weight: 6,
	Gen: func(g *world.Gen) *world.Request {
		p, selector := drawPartition(g)
		return DrawLastSequence(g, p, selector)
	},
	Bad: func(g *world.Gen) [][]byte {
		return world.Choose(g.Rand, world.Argv("EPSEQ"), world.Argv("EPSEQ", "x"), world.Argv("EPSEQ", "0", "0"),
			world.Argv("EPSEQ", strconv.Itoa(g.Knobs.Partitions+7)), world.Argv("EPSEQ", "99999999999999999999"))
	},
	Read:  func(req *world.Request, k *plan.Knobs) error { return readPartition(req, k, event.LastSequence, 0) },
	Check: checkLast,
}

// DrawLastSequence makes an EPSEQ.
func DrawLastSequence(g *world.Gen, p event.PartitionID, selector string) *world.Request {
	return g.NewRead("EPSEQ", event.Selection{Kind: event.LastSequence, Partition: p},
		world.Argv(g.MixCase("EPSEQ"), selector)...)
}

// A read shows the log as it was at one point between call and return (rules D3, D4): whole
// transactions (rule D2) and nothing that is not in the log (rule D6). It shows the earlier
// appends of its connection, and none of the later ones (rule S15).

// checkLast checks ESVER and EPSEQ.
func checkLast(w *world.World, req *world.Request) *model.Violation {
	iv := req.StepRange(w.Model)
	lengths := world.LengthsIn(w.Model.RecordsOf(&req.Selection), iv)
	w.Checked("D3 reads")
	last, some := world.IsInt(&req.Reply)
	for _, n := range lengths {
		if n == 0 && wantNull(req, &req.Reply) {
			return w.Checkers.Keys.CheckEmpty(req)
		}
		if some && n > 0 && last == uint64(n-1) {
			return nil
		}
	}
	return model.Violated("D3 reads", "%s is answered %s, but between call and return there were %v events",
		req, &req.Reply, lengths)
}

// checkScan checks ESCAN and EPSCAN.
func checkScan(w *world.World, req *world.Request) *model.Violation {
	if v := wantPage(req, 2); v != nil {
		return v
	}
	more, ok := req.Reply.Get("has_more")
	yes, isBool := more.Bool()
	if !ok || !isBool || (req.Proto == resp3.RESP3) != (more.Kind == resp3.KindBool) {
		return model.Violated("replies", "%s has has_more %s", req, more)
	}
	events, ok := req.Reply.Get("events")
	if !ok || events.Kind != resp3.KindArray || events.IsNull() {
		return model.Violated("replies", "%s has events %s", req, world.Shorten(events.String()))
	}
	w.Counters.Add("events read", uint64(len(events.Elems)))
	w.Checked("D3 reads")
	records := w.Model.RecordsOf(&req.Selection)
	var last *model.Violation
	for _, n := range world.LengthsIn(records, req.StepRange(w.Model)) {
		want := model.InRange(records[:n], &req.Selection)
		last = isSelected(req, want, events.Elems, yes)
		if last != nil && yes && len(events.Elems) > 0 &&
			req.Conn.Machine.Checkers.Ranges.CorruptRangeIn(req.Selection.Partition) &&
			isSelected(req, want, events.Elems, false) == nil && w.Excuse("more before an error") {
			last, req.EndsAtCorruptRange = nil, true // more events may be lost: the next page says so
		}
		if last == nil && n == 0 && req.Selection.From <= req.Selection.To && req.Selection.Limit > 0 {
			return w.Checkers.Keys.CheckEmpty(req)
		} else if last == nil {
			return nil
		}
	}
	return last
}

// isSelected compares a page with the records in its range. A page may have fewer events
// than COUNT if it would get too large, but then has_more must be set.
func isSelected(req *world.Request, want []*model.Record, got []resp3.Value, more bool) *model.Violation {
	rest, f := want, req.Filter()
	for i := range got {
		for len(rest) > 0 && !f.Wants(rest[0]) && !isRecord(rest[0], &got[i]) {
			rest = rest[1:]
		}
		if i == req.Selection.Limit || len(rest) == 0 {
			return model.Violated("D3 reads", "%s returns %d events, COUNT is %d and there were %d: the last is %s",
				req, len(got), req.Selection.Limit, len(want), world.Shorten(got[len(got)-1].String()))
		}
		if v := world.WantEvent(req, &got[i], rest[0]).About("D3 reads"); v != nil {
			return v
		}
		rest = rest[1:]
	}
	switch {
	case more && len(rest) == 0 || !more && slices.ContainsFunc(rest, f.Wants):
		return model.Violated("D3 reads", "%s returns %d events and has_more %v, there were %d", req, len(got),
			more, len(want))
	case more && len(got) == 0 && req.Selection.Limit > 0:
		return model.Violated("D3 reads", "%s returns no event, there were %d", req, len(want))
	}
	return nil
}

// checkGet checks EGET.
func checkGet(w *world.World, req *world.Request) *model.Violation {
	m := w.Model
	iv := req.StepRange(m)
	records := m.Candidates(&req.Selection)
	if wantNull(req, &req.Reply) {
		return w.Checkers.Replies.CheckAbsent(req, records)
	}
	w.Checked("D6 reads")
	var last *model.Violation
	for _, r := range records {
		if r.Step >= iv.To || len(records) > 1 && !isRecord(r, &req.Reply) {
			continue
		}
		last = world.WantEvent(req, &req.Reply, r).About("D3 reads")
		if last == nil {
			return checkFirst(w, req, records, r)
		}
	}
	if last == nil {
		last = model.Violated("D6 reads", "%s is answered %s, but nothing with that id was ever visible", req,
			world.Shortened{Value: &req.Reply})
	}
	return last
}

// checkFirst checks which of several events with one id EGET returns (rule S14): that of the
// partition which the id names, else that of the lowest partition. Another one is right
// only when the bucket of the first may have been unable to answer.
func checkFirst(w *world.World, req *world.Request, records []*model.Record, shown *model.Record) *model.Violation {
	if len(records) == 1 || !req.NoExcuse && !req.InSecondBurst &&
		(w.Checkers.Errors.FaultExplains(req, "UNAVAILABLE") || w.Checkers.Errors.FaultExplains(req, "READERR") ||
			w.Checkers.Errors.ClusterExplains(req, "UNAVAILABLE")) {
		return nil
	}
	m := w.Model
	named := route.PartitionOf(uuid.UUID(req.Selection.ID), m.PartitionCount)
	w.Checked("S14 first")
	for _, r := range records {
		there := r.Step <= req.SeesUpTo(m.BucketOf(r.Partition))
		if there && !r.Trimmed.Happened() && shown.Partition != named &&
			(r.Partition == named || r.Partition < shown.Partition) {
			return model.Violated("S14 first", "%s shows the event of partition %d, but one with that id was in partition "+
				"%d before (the id names partition %d): %s",
				req, shown.Partition, r.Partition, named, r.Append)
		}
	}
	return nil
}

// isRecord says whether an event of a reply has the id and the partition of the record.
func isRecord(r *model.Record, ev *resp3.Value) bool {
	return world.Field64(ev, "partition_id") == uint64(r.Partition) && world.FieldText(ev, "event_id") == r.ID.String()
}

// wantPage demands a map of n pairs. That of a stream has one more if the stream begins above version 0.
func wantPage(req *world.Request, n int) *model.Violation {
	first, told := req.Reply.Get("first_version")
	if told {
		n++
	}
	if v := world.WantMap(req, &req.Reply, n); v != nil {
		return v
	}
	lo, hi := req.FirstVersions(req.Selection.Stream)
	if req.Pulled == nil && req.Selection.From > req.Selection.To {
		lo = 0 // nobody looks at the stream for an empty range
	}
	if got, _ := world.IsInt(&first); told && got == 0 || got < lo || got > hi {
		return model.Violated("D11 deleted", "%s is answered with the first version %d, expected %d to %d, and none for 0",
			req, got, lo, hi)
	}
	return nil
}

// wantNull says whether a value is the null of the protocol.
func wantNull(req *world.Request, r *resp3.Value) bool {
	if req.Proto == resp3.RESP2 {
		return r.Kind == resp3.KindBulk && r.IsNull()
	}
	return r.Kind == resp3.KindNull
}

// wantReply applies the request's own check.
func wantReply(req *world.Request) *model.Violation {
	if req.WantReply == nil || req.WantReply(&req.Reply) {
		return nil
	}
	return model.Violated("replies", "%s is answered %s", req, world.Shorten(req.Reply.String()))
}
