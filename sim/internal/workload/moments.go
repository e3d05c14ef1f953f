package workload

import (
	"slices"

	"sierradb/core/event"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

// A listing and a dry run are true for one moment of each bucket (contract D2). A moment is the index of an entry.

// momentsOf returns the moments in which a bucket may have been read for a request.
func momentsOf(b *model.BucketLog, req *world.Request) (moments []uint64) {
	last := len(b.Entries)
	for ; last > 0 && b.Entries[last-1].Step > req.Call; last-- {
		moments = append(moments, uint64(last))
	}
	return append(moments, uint64(last))
}

// streamsOf returns the events of each stream of a bucket that is wanted.
func streamsOf(w *world.World, b *model.BucketLog, isWanted func(event.StreamKey) bool) (streams [][]*model.Record) {
	for r := range b.Events {
		if r.Append != nil && r.Version == 0 && isWanted(r.StreamKey()) {
			streams = append(streams, w.Model.StreamLogOf(r.Key, r.Stream).Records)
		}
	}
	return streams
}

// keptAt returns the events that a stream had at a moment.
func keptAt(records []*model.Record, moment uint64) []*model.Record {
	return slices.DeleteFunc(slices.Clone(records), func(r *model.Record) bool {
		return r.Index > moment || r.Trimmed.Holds() && r.Trimmed.Entry <= moment
	})
}

// checkListedMoment checks the last versions that a listing shows of the streams in its range.
func checkListedMoment(
	w *world.World, req *world.Request, shown map[event.StreamKey]event.Version, isInRange func(event.StreamKey) bool,
) *model.Violation {
	w.Checked("D2 listings")
	for n, b := range w.Model.Buckets {
		streams := streamsOf(w, b, isInRange)
		fits := func(moment uint64) bool {
			return !slices.ContainsFunc(streams, func(records []*model.Record) bool {
				kept := keptAt(records, moment)
				last, isShown := shown[records[0].StreamKey()]
				return isShown != (len(kept) > 0) || isShown && last != kept[len(kept)-1].Version
			})
		}
		if !slices.ContainsFunc(momentsOf(b, req), fits) {
			return model.Violated("D2 listings", "%s is answered %s, which bucket %d had at no moment", req,
				world.Shorten(req.Reply.String()), n)
		}
	}
	return nil
}

// counts are the numbers of a dry run: the streams that it matches, and the events that its policy would delete.
type counts struct{ matched, events uint64 }

// checkCountedMoment checks the counts of a complete dry run without MAXAGE. Trims beside it may count already.
func checkCountedMoment(w *world.World, req *world.Request, rule event.Rule, got counts) *model.Violation {
	sums := []counts{{}}
	for _, b := range w.Model.Buckets {
		streams := streamsOf(w, b, func(s event.StreamKey) bool { return model.LimitsStream(rule, s.ID) })
		if slices.ContainsFunc(slices.Concat(streams...), func(r *model.Record) bool { return r.Trimmed.Step > req.Call }) {
			return nil
		}
		var next []counts
		for _, moment := range momentsOf(b, req) {
			var own counts
			for _, records := range streams {
				n := uint64(len(keptAt(records, moment)))
				own.matched += min(n, 1)
				own.events += n - min(n, rule.MaxLength)
			}
			for _, sum := range sums {
				if c := (counts{sum.matched + own.matched, sum.events + own.events}); !slices.Contains(next, c) {
					next = append(next, c)
				}
			}
		}
		sums = next
	}
	w.Checked("D2 listings")
	if !slices.Contains(sums, got) {
		return model.Violated("D2 listings", "%s is answered %s, expected one of %v", req, &req.Reply, sums)
	}
	return nil
}
