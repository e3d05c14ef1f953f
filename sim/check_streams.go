package sim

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
	"sierradb/sim/plan"
)

var estreamsWork = &Workload{
	Name: "ESTREAMS", Weight: 4,
	Gen: func(g *Gen) *Request {
		args := argv(g.mixCase("ESTREAMS"))
		s := event.Selection{Kind: event.ListStreams}
		if g.Chance(1, 3) {
			name := g.stream()
			s.Prefix = name[:g.Intn(len(name)+1)]
			args = append(args, argv("PREFIX", s.Prefix)...)
		}
		if g.Chance(1, 2) {
			name, _ := g.streamToRead()
			s.Stream = event.StreamKey{ID: name.ID, Key: uuid.Max}
			args = append(args, argv("AFTER", name.ID)...)
			if g.Chance(1, 2) {
				s.Stream.Key = name.Key
				args = append(args, argv("PARTITION_KEY", g.keyText(name.Key, name.ID))...)
			}
		}
		limit, count := g.limit()
		s.Limit = limit
		return g.read("ESTREAMS", s, append(args, count...)...)
	},
	Bad: func(g *Gen) [][]byte {
		return choose(g.Rand, argv("ESTREAMS", "x"), argv("ESTREAMS", "AFTER"), argv("ESTREAMS", "AFTER", ""),
			argv("ESTREAMS", "COUNT", "x"),
			argv("ESTREAMS", "PARTITION_KEY", g.explicitKey().String()), argv("ESTREAMS", "PREFIX", "a", "PREFIX", "b"))
	},
	Read: func(req *Request, k *plan.Knobs) error {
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
				key = keyIn(value)
			case "COUNT":
				s.Limit, _ = strconv.Atoi(value)
			}
		}
		if s.Stream.ID != "" {
			s.Stream.Key = key
		}
		return nil
	},
	Check: (*World).checkStreams,
}

// compareStreams compares the places of two streams in a list.
func compareStreams(a, b event.StreamKey) int {
	return cmp.Or(cmp.Compare(a.ID, b.ID), bytes.Compare(a.Key[:], b.Key[:]))
}

// checkStreams checks ESTREAMS: it shows each stream that there was, in order, and its last version at some point
// between call and return. The buckets answer one by one.
func (w *World) checkStreams(req *Request) *Violation {
	if v := wantMap(req, &req.Reply, 2); v != nil {
		return v
	}
	has, _ := req.Reply.Get("has_more")
	more, isBool := has.Bool()
	list, _ := req.Reply.Get("streams")
	if !isBool || list.Kind != resp3.KindArray || list.IsNull() {
		return violated("replies", "%s is answered %s", req, shorten(req.Reply.String()))
	}
	w.checked("D3 streams")
	got, s := list.Elems, &req.Selection
	if len(got) > s.Limit {
		return violated("D3 streams", "%s returns %d streams", req, len(got))
	}
	iv := req.stepRange(w.model)
	next, following := 0, false
	for _, name := range slices.SortedFunc(maps.Keys(w.model.streams), compareStreams) {
		if !strings.HasPrefix(name.ID, s.Prefix) || compareStreams(name, s.Stream) <= 0 {
			continue
		}
		records := w.model.streams[name].records
		lengths := lengthsIn(records, iv)
		most := lengths[len(lengths)-1]
		hurt := req.Conn.machine.hasHoles(w.model.bucketOf(route.PartitionOf(name.Key, w.knobs.Partitions)))
		shown := next < len(got) && wantField(req, &got[next], "stream_id", bulk(name.ID)) == nil &&
			wantField(req, &got[next], "partition_key", simple(name.Key.String())) == nil
		switch {
		case shown:
			if v := wantMap(req, &got[next], 4); v != nil {
				return v
			}
			if v := wantField(req, &got[next], "partition_id",
				number(uint64(route.PartitionOf(name.Key, w.knobs.Partitions)))); v != nil {
				return v
			}
			last := field64(&got[next], "stream_version")
			if !hurt && !slices.Contains(lengths, int(last)+1) || int(last) >= most {
				return violated("D3 streams", "%s shows version %d of %v, but between call and return there were %v events",
					req, last, name, lengths)
			}
			if r := records[last]; req.horizonOf(r.Partition).sees(r.trimmed) {
				return violated("D11 deleted", "%s shows %v, whose events up to version %d are trimmed", req, name, last)
			}
			next++
		case next == len(got) && more:
			following = following || most > 0
		case most > 0 && records[max(1, lengths[0])-1].trimmed.happened():
			following = true // it has taken the place of one that would tell whether there are more
		case lengths[0] > 0 && !hurt:
			return violated("D3 streams", "%s lacks stream %v, which had %d events; it has %d others before",
				req, name, lengths[0], next)
		}
	}
	switch {
	case next < len(got):
		return violated("D3 streams", "%s shows a stream that there never was, or in the wrong place: %s",
			req, got[next].String())
	case more && !following:
		return violated("D3 streams", "%s says that there are more than %d streams", req, len(got))
	case more && len(got) == 0 && s.Limit > 0:
		return violated("D3 streams", "%s returns no stream, but there are some", req)
	}
	return nil
}
