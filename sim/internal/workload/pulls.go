package workload

import (
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

// ExactPosition draws a position that goes up to a certain event of each bucket, and covers partitions. It returns nil
// if there is none, or events are lost.
func ExactPosition(g *world.Gen) (string, *world.PullPosition) {
	h := &g.World.Positions
	if len(h.Texts) == 0 || g.World.Model.SkipsAfterLoss() {
		return "", nil
	}
	text := h.Texts[g.Intn(len(h.Texts))]
	at := h.Known[text]
	if at.Streams || at.Filter != nil || !at.IsExact() {
		return "", nil
	}
	return text, at
}

// drawPull makes an EPREAD with a position.
func drawPull(g *world.Gen) *world.Request {
	w := g.World
	p := &world.Pulled{Filter: drawFilter(g)}
	selector := "*"
	if g.Chance(1, 3) {
		selector = partitionRange(g)
		p.Partitions = partitionsOf(selector, g.Knobs.Partitions)
	}
	from := "0"
	switch n := len(w.Positions.Texts); {
	case g.Chance(1, 8):
		from, p.Latest = g.MixCase("LATEST"), true
	case g.Chance(1, 8):
		from, p.Since = g.MixCase("TIME"), drawSince(g)
	case n > 0 && g.Chance(7, 8):
		// Mostly where somebody has just been.
		text := w.Positions.Texts[n-1-g.Intn(min(n, world.Choose(g.Rand, 1, 1, 4, 1000)))]
		at := w.Positions.Known[text]
		if at.Streams {
			break
		}
		from = text
		p.From = at
		p.Text = text
		if at.Partitions != nil {
			p.Partitions = at.Partitions
			selector = listOf(at.Partitions)
		}
		if at.Filter != nil {
			p.Filter = at.Filter
		}
		if g.Chance(1, 30) {
			from, p.Foreign = foreign(text, g.Knobs.Buckets, g.Knobs.Partitions), true
		} else if g.Chance(1, 30) {
			from, p.Forked = hasForked(g.World.Model, text, p)
		}
	}
	req := g.NewRead("EPREAD", event.Selection{Kind: event.PullEvents})
	req.Pulled = p
	opts := pollOptions(g, req, 0)
	opts[0] = [2]string{"FROM", from}
	req.Selection.From, req.Selection.To = 0, 0
	req.Args = withTime(append(world.Argv(g.MixCase("EPREAD"), selector), withFilter(g, opts, p.Filter)...), p.Since)
	return req
}

// drawStreamPull makes an EREAD that goes on behind a position of a read of everything, or from LATEST or a time.
func drawStreamPull(g *world.Gen) *world.Request {
	name, keyed := streamToRead(g)
	id := route.PartitionOf(name.Key, g.Knobs.Partitions)
	p := &world.Pulled{Stream: &name, Partitions: []event.PartitionID{id}, Latest: true}
	from := g.MixCase("LATEST")
	if text, at := ExactPosition(g); at != nil && at.Covers(id) {
		from = text
		p.From = at
		p.Text = text
		p.Latest = false
	} else if g.Chance(1, 3) {
		from = "TIME"
		p.Since = drawSince(g)
		p.Latest = false
	}
	req := g.NewRead("EREAD", event.Selection{Kind: event.PullEvents, Stream: name, Partition: id})
	req.Pulled = p
	opts := pollOptions(g, req, 0)
	opts[0] = [2]string{"FROM", from}
	if g.GivesKey(name, keyed) {
		opts = append(opts, [2]string{"PARTITION_KEY", g.KeyText(name.Key, name.ID)})
	}
	req.Args = withTime(append(world.Argv(g.MixCase("EREAD"), name.ID), g.Shuffled(opts)...), p.Since)
	return req
}

// foreign returns a position as another store would have handed it out.
func foreign(text string, buckets, partitions int) string {
	at, err := event.ParsePosition([]byte(text), buckets, partitions)
	if err != nil {
		panic("sim: a position of the store can't be read: " + err.Error())
	}
	at.Cluster = ^at.Cluster
	return at.String()
}

// hasForked returns a position as the store would have handed it out if its log had gone on differently before that
// place, and false if it covers no event. Then it is the position itself.
func hasForked(m *model.Model, text string, p *world.Pulled) (string, bool) {
	at, err := event.ParsePosition([]byte(text), len(m.Buckets), len(m.Partitions))
	if err != nil {
		panic("sim: a position of the store can't be read: " + err.Error())
	}
	differs := false
	for b := range at.Places {
		if place := &at.Places[b]; place.CRC > 1 && readsOf(m, p, b) {
			place.CRC--
			differs = true
		}
	}
	return at.String(), differs
}

// readsOf says whether a request asks for events of a bucket.
func readsOf(m *model.Model, p *world.Pulled, bucket int) bool {
	for id := range m.Partitions {
		if m.Partitions[id].Bucket == bucket &&
			(p.Partitions == nil || slices.Contains(p.Partitions, event.PartitionID(id))) {
			return true
		}
	}
	return false
}

func listOf(partitions []event.PartitionID) string {
	var items []string
	for _, p := range partitions {
		items = append(items, strconv.Itoa(int(p)))
	}
	if len(items) == 1 { // one alone would be read by sequence if the position were a number
		return items[0]
	}
	return strings.Join(items, ",")
}

// partitionsOf returns what a selector of EPSUB or EPREAD names, ascending; nil for all, or if it is malformed.
func partitionsOf(selector string, partitions int) (list []event.PartitionID) {
	var sub world.Subscription
	sub.SelectPartitions(selector, partitions)
	if len(sub.Sources) == partitions {
		return nil
	}
	for _, s := range sub.Sources {
		list = append(list, s.Partition)
	}
	slices.Sort(list)
	return list
}

// readPull reads the words of a scripted EPREAD that is not for all events of one partition by sequence. It returns
// false if it is.
func readPull(req *world.Request, partitions int) bool {
	selector, stream := string(req.Args[1]), world.IsOption(req.Args[0], "EREAD")
	p, one := &world.Pulled{}, stream
	if !stream {
		_, notNumber := strconv.ParseUint(selector, 10, 64)
		_, notKey := uuid.Parse(selector)
		p.Partitions, one = partitionsOf(selector, partitions), notNumber == nil || notKey == nil
	}
	args := inPairs(req.Args)
	for i := 2; i+1 < len(args); i += 2 {
		p.Filter, _ = world.FilterWith(p.Filter, args[i], args[i+1])
		if !world.IsOption(args[i], "FROM") {
			continue
		}
		n, err := strconv.ParseUint(string(args[i+1]), 10, 64)
		if indexOfTime(req.Args) >= 0 {
			p.Since = int64(n)
			continue
		}
		p.Latest = world.IsOption(args[i+1], "LATEST")
		p.Numbered, p.Unknown = err == nil && one, err != nil && !p.Latest
	}
	if p.Numbered && p.Filter == nil {
		return false
	}
	req.Pulled = p
	return true
}

// A position stands for one place in the log of each bucket. Whoever goes on from one that the store has handed out, at
// any time and on any node, gets the events behind it, each once and in the order of the log.

// checkPull checks an EPREAD of several partitions, and learns what its position means.
func checkPull(w *world.World, req *world.Request) *model.Violation {
	p := req.Pulled
	if p.Unknown || p.Forked || w.Model.SkipsAfterLoss() {
		return nil // corruption has taken events, and places in the log have moved
	}
	if p.Numbered {
		return checkNumbered(w, req)
	}
	if v := wantPage(req, 3); v != nil {
		return v
	}
	w.Checked("D3 positions")
	events := world.FieldList(&req.Reply, "events")
	value, _ := req.Reply.Get("has_more")
	more, _ := value.Bool()
	if len(events) > req.Selection.Limit {
		return model.Violated("D3 positions", "%s returns %d events, COUNT is %d", req, len(events), req.Selection.Limit)
	}
	w.Counters.Add("events read", uint64(len(events)))
	at := p.At(make([]world.PlaceRange, w.Knobs.Buckets))
	read, records := make([][]*model.Record, w.Knobs.Buckets), make([][]*model.Record, w.Knobs.Buckets)
	for b := range records {
		read[b] = world.ReadBy(w.Model, b, p)
		records[b] = p.Filter.Of(read[b])
		at.Places[b] = w.Checkers.Positions.PullFrom(req, p, b, req.Return)
	}
	for i := range events {
		b := w.Model.BucketOf(event.PartitionID(world.Field64(&events[i], "partition_id")))
		r, v := comesNext(req, read[b], &events[i], at.Places[b])
		if v != nil && p.From != nil && at.Places[b] == p.From.Places[b] &&
			w.Checkers.Positions.MayTakeStalePlace(req.Conn.Machine, req, b) &&
			w.Excuse("position in a damaged log") {
			return nil
		} else if v != nil {
			return v
		}
		for other, place := range at.Places {
			if rest := place.Hi.Rest(records[other]); other != b && len(rest) > 0 {
				if v := w.Checkers.Order.CheckMerge(req, r, rest[0], place.Hi.Entry); v != nil {
					return v
				}
			}
		}
		at, p.Got = p.At(slices.Clone(at.Places)), append(p.Got, r)
		at.Places[b] = world.PlaceRange{Lo: world.PlaceBehind(r), Hi: world.PlaceBehind(r)}
		if req.Form() == world.PackedAlone {
			continue // its events have no positions
		}
		text := world.FieldText(&events[i], "position")
		if v := w.Checkers.Positions.CheckReaches(req, text, r, at.Places[b].Hi.Rest(records[b])); v != nil {
			return v
		}
		w.Positions.Note(text, at)
	}
	text := world.FieldText(&req.Reply, "position")
	if len(events) == 0 && more && req.Selection.Limit > 0 && (req.ToPass(w.Model) == 0 || text == p.Text) {
		return model.Violated("D3 positions", "%s says that there is more, and does not get on", req)
	}
	left := false // there may be events behind the page
	for b := range records {
		if v := w.Checkers.Positions.CheckNotBehind(req, text, at.Places[b].Hi.Rest(records[b])); v != nil {
			return v
		}
		for _, r := range read[b] {
			if !at.Places[b].Lo.IsBefore(r) || r.Step > req.Return {
				continue
			}
			left = true
			had := p.Filter.Wants(r) && at.Places[b].Hi.IsBefore(r) && req.MustSee(w.Model, r)
			if had && !more && req.Selection.Limit > 0 &&
				!(req.Conn.Machine.Checkers.Ranges.CorruptRangeIn(r.Partition) && w.Excuse("events in a corrupt range")) {
				return model.Violated("D3 positions", "%s ends before entry %d of bucket %d, which was visible when it was "+
					"sent, and says that there is no more", req, r.Index, b)
			}
		}
	}
	hadCorruptRange := func(p *model.PartitionLog) bool { return p.HadCorruptRange }
	mayFail := slices.ContainsFunc(w.Model.Partitions, hadCorruptRange) ||
		!req.NoExcuse && !w.IsQuiet(req) &&
			(w.Checkers.Errors.FaultExplains(req, "UNAVAILABLE") || w.Checkers.Errors.ClusterExplains(req, "UNAVAILABLE"))
	if more && !left && !(mayFail && w.Excuse("more before an error")) {
		return model.Violated("D3 positions", "%s says that there are more events, and there are none", req)
	}
	w.Positions.Note(text, at)
	return checkPullWait(w, req, len(events) == 0 && !more)
}

// comesNext demands that an event is the next one behind a place, but for those that the request may pass over.
func comesNext(
	req *world.Request, records []*model.Record, ev *resp3.Value, from world.PlaceRange,
) (*model.Record, *model.Violation) {
	i := slices.IndexFunc(records, func(r *model.Record) bool { return from.Lo.IsBefore(r) && isRecord(r, ev) })
	if i < 0 || slices.ContainsFunc(from.Hi.Rest(records[:i]), req.Filter().Wants) {
		return nil, model.Violated("D3 positions", "%s shows %s, which does not come next in its bucket", req,
			world.Shorten(ev.String()))
	}
	return records[i], world.WantEvent(req, ev, records[i]).About("D3 positions")
}

// checkPullWait checks how long a request waited that found nothing.
func checkPullWait(w *world.World, req *world.Request, empty bool) *model.Violation {
	if !req.Blocks || req.Selection.Limit == 0 || !empty || req.Conn.Machine.Stopping || req.Conn.CloseTold ||
		req.Conn.Held.PollsEnded > 0 || req.Conn.Held.WaitsEnded || req.Trimmed != "" {
		return nil
	}
	w.Checked("D5 long polls")
	if waited := req.LeftAt - req.CallAt; req.BlockFor == 0 || waited < req.BlockFor {
		return model.Violated("D5 long polls", "%s is answered with nothing after %s, expected it to wait longer",
			req, model.Seconds(waited))
	}
	return nil
}

// checkNumbered checks an EPREAD with a filter from a sequence on.
func checkNumbered(w *world.World, req *world.Request) *model.Violation {
	if v := world.WantMap(req, &req.Reply, 3); v != nil {
		return v
	}
	w.Checked("D3 reads")
	from := req.Selection.From
	records := w.Model.Partitions[req.Selection.Partition].Records
	lengths := world.LengthsIn(records, req.StepRange(w.Model))
	value, _ := req.Reply.Get("has_more")
	more, _ := value.Bool()
	events, next := world.FieldList(&req.Reply, "events"), world.Field64(&req.Reply, "next_sequence")
	if next < from || next > max(from, uint64(lengths[len(lengths)-1])) || !more && next < uint64(lengths[0]) ||
		more && next == from && req.Selection.Limit > 0 {
		return model.Violated("D3 reads", "%s goes on at %d and has_more is %v, but there were %v events", req, next,
			more, lengths)
	}
	var want []*model.Record
	if next > from {
		want = records[from:next]
	}
	if v := isSelected(req, want, events, false); v != nil {
		return v
	}
	return checkPullWait(w, req, len(events) == 0 && !more)
}
