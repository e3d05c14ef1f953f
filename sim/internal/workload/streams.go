package workload

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
	"sierradb/sim/plan"
)

var estreamsWork = &world.Workload{
	Name: "ESTREAMS", Weight: 4,
	Gen: func(g *world.Gen) *world.Request {
		args := world.Argv(g.MixCase("ESTREAMS"))
		s := event.Selection{Kind: event.ListStreams}
		if g.Chance(1, 3) {
			name := g.Stream()
			s.Prefix = name[:g.Intn(len(name)+1)]
			args = append(args, world.Argv("PREFIX", s.Prefix)...)
		}
		if proofs := g.World.Proofs; len(proofs) > 0 && g.Chance(1, 3) {
			since := world.Choose(g.Rand, proofs...).Position
			return g.World.AskDeleted(since, s.Prefix, world.Choose(g.Rand, 1, 3, 1000))
		}
		if g.Chance(1, 2) {
			name, _ := streamToRead(g)
			s.Stream = event.StreamKey{ID: name.ID, Key: uuid.Max}
			args = append(args, world.Argv("AFTER", name.ID)...)
			if g.Chance(1, 2) {
				s.Stream.Key = name.Key
				args = append(args, world.Argv("PARTITION_KEY", g.KeyText(name.Key, name.ID))...)
			}
		}
		limit, count := drawLimit(g)
		s.Limit = limit
		return g.NewRead("ESTREAMS", s, append(args, count...)...)
	},
	Bad: func(g *world.Gen) [][]byte {
		return world.Choose(g.Rand, world.Argv("ESTREAMS", "x"), world.Argv("ESTREAMS", "AFTER"),
			world.Argv("ESTREAMS", "AFTER", ""),
			world.Argv("ESTREAMS", "COUNT", "x"), world.Argv("ESTREAMS", "DELETED", "x"),
			world.Argv("ESTREAMS", "PARTITION_KEY", explicitKey(g).String()),
			world.Argv("ESTREAMS", "PREFIX", "a", "PREFIX", "b"))
	},
	Read: func(req *world.Request, k *plan.Knobs) error {
		s := &req.Selection
		*s = event.Selection{Kind: event.ListStreams, Limit: k.ScanCount}
		key := uuid.Max
		for i := 1; i+1 < len(req.Args); i += 2 {
			switch value := string(req.Args[i+1]); strings.ToUpper(string(req.Args[i])) {
			case "PREFIX":
				s.Prefix = value
			case "AFTER":
				s.Stream.ID = value
			case "PARTITION_KEY":
				key = world.KeyIn(value)
			case "COUNT":
				s.Limit, _ = strconv.Atoi(value)
			}
		}
		if s.Stream.ID != "" {
			s.Stream.Key = key
		}
		return nil
	},
	Check: checkStreams,
}

// compareStreams compares the places of two streams in a list.
func compareStreams(a, b event.StreamKey) int {
	return cmp.Or(cmp.Compare(a.ID, b.ID), bytes.Compare(a.Key[:], b.Key[:]))
}

// checkStreams checks ESTREAMS: it shows each stream that there was, in order, and its last version at some point
// between call and return. The buckets answer one by one.
func checkStreams(w *world.World, req *world.Request) *model.Violation {
	if req.Listing != nil {
		return w.Checkers.Positions.CheckListing(req)
	}
	if v := world.WantMap(req, &req.Reply, 2); v != nil {
		return v
	}
	has, _ := req.Reply.Get("has_more")
	more, isBool := has.Bool()
	list, _ := req.Reply.Get("streams")
	if !isBool || list.Kind != resp3.KindArray || list.IsNull() {
		return model.Violated("replies", "%s is answered %s", req, world.Shorten(req.Reply.String()))
	}
	w.Checked("D3 streams")
	got, s := list.Elems, &req.Selection
	if len(got) > s.Limit {
		return model.Violated("D3 streams", "%s returns %d streams", req, len(got))
	}
	iv := req.StepRange(w.Model)
	next, following := 0, false
	versions, inRange := make(map[event.StreamKey]event.Version), make(map[event.StreamKey]bool)
	for _, name := range slices.SortedFunc(maps.Keys(w.Model.Streams), compareStreams) {
		if !strings.HasPrefix(name.ID, s.Prefix) || compareStreams(name, s.Stream) <= 0 {
			continue
		}
		records := w.Model.Streams[name].Records
		lengths := world.LengthsIn(records, iv)
		most := lengths[len(lengths)-1]
		isExcused := func() bool {
			bucket := w.Model.BucketOf(route.PartitionOf(name.Key, w.Knobs.Partitions))
			return req.Conn.Machine.Checkers.Ranges.HasCorruptRanges(bucket) && w.Excuse("events in a corrupt range")
		}
		shown := next < len(got) && world.WantField(req, &got[next], "stream_id", world.BulkValue(name.ID)) == nil &&
			world.WantField(req, &got[next], "partition_key", world.SimpleValue(name.Key.String())) == nil
		inRange[name] = next < len(got) || !more
		switch {
		case shown:
			if v := world.WantMap(req, &got[next], 4); v != nil {
				return v
			}
			if v := world.WantField(req, &got[next], "partition_id",
				world.NumberValue(uint64(route.PartitionOf(name.Key, w.Knobs.Partitions)))); v != nil {
				return v
			}
			last := world.Field64(&got[next], "stream_version")
			if int(last) >= most || !slices.Contains(lengths, int(last)+1) && !isExcused() {
				return model.Violated("D3 streams", "%s shows version %d of %v, but between call and return there were %v events",
					req, last, name, lengths)
			}
			if r := records[last]; req.HorizonOf(r.Partition).Sees(r.Trimmed) {
				return model.Violated("D11 deleted", "%s shows %v, whose events up to version %d are trimmed", req, name, last)
			}
			versions[name] = event.Version(last)
			next++
		case next == len(got) && more:
			following = following || most > 0
		case lengths[0] > 0 && !records[lengths[0]-1].Trimmed.Happened() && !isExcused():
			return model.Violated("D3 streams", "%s lacks stream %v, which had %d events; it has %d others before",
				req, name, lengths[0], next)
		}
	}
	switch {
	case next < len(got):
		return model.Violated("D3 streams", "%s shows a stream that there never was, or in the wrong place: %s",
			req, got[next].String())
	case more && !following:
		return model.Violated("D3 streams", "%s says that there are more than %d streams", req, len(got))
	case more && len(got) == 0 && s.Limit > 0:
		return model.Violated("D3 streams", "%s returns no stream, but there are some", req)
	}
	v := checkListedMoment(w, req, versions, func(s event.StreamKey) bool { return inRange[s] })
	if v != nil && w.Model.SkipsAfterLoss() {
		return nil
	}
	return unlessHidden(w, req, v)
}
