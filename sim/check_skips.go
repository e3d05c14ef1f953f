package sim

import (
	"math"
	"strings"

	"sierradb/core/event"
)

// Whoever reads behind a position and comes to damage is told with which position to go on. That leaves out what is
// damaged and nothing else, and goes on being valid when the damage is repaired.

// checkSkip learns what the position in an error means, which ended a read behind another one, was. want is what was
// read.
func (m *machine) checkSkip(reason string, want *pulled, was string, from *pullPosition) (text string, v *Violation) {
	w := m.w
	_, text, _ = strings.Cut(reason, ", go on from ")
	if text, _, _ = strings.Cut(text, ":"); !strings.HasPrefix(text, string(event.PositionBegins)) || w.model.lostAny() {
		return "", nil
	}
	w.checked("D3 positions")
	at, err := event.ParsePosition([]byte(text), w.knobs.Buckets, w.knobs.Partitions)
	if err != nil {
		return "", violated("D3 positions", "a reader is told to go on from %s: %v", text, err)
	}
	old, _ := event.ParsePosition([]byte(was), w.knobs.Buckets, w.knobs.Partitions) // none: the beginning
	to := from.clone()
	for b, place := range at.Places {
		if place == old.Place(event.BucketID(b)) {
			continue
		}
		if m.disk.IsBeyondRepair(b) {
			return "", nil
		}
		last, lost := m.lastBefore(b, place)
		end := logPlace{lost, math.MaxUint64}
		first := uint64(0)
		for _, r := range w.model.inBucket(b, want) {
			if !from.places[b].hi.isBefore(r) || r.Index > end.entry {
				continue
			}
			if first == 0 {
				first = r.Index // it may be whole: a disk can return other bytes than it has
			}
			if r.Index != first && !m.isHidden(b, r.Index) {
				return "", violated("D3 positions", "who goes on from %s never gets entry %d of bucket %d, which is whole",
					text, r.Index, b)
			}
		}
		to.places[b] = placeRange{logPlace{last, math.MaxUint64}, end}
		w.counters.Add("positions behind damage", 1)
	}
	w.positions.note(text, to)
	return text, nil
}

// lastBefore returns the last entry of a bucket that stands before a place of the log, and the last one that is lost
// with it. They differ if a file is gone, or if recovery has found the log to go on inside a damaged entry: what is
// lost comes back with a repair then.
func (m *machine) lastBefore(bucket int, at event.Place) (entry, lost uint64) {
	for _, f := range m.disk.Log(bucket) {
		if n, _, _ := m.disk.Segment(f.File); n < at.Segment || n == at.Segment && f.Offset <= at.Offset {
			entry = f.Entry.Index
		}
	}
	lost = entry
	for _, l := range m.lost[bucket] {
		if l.First <= lost+1 && l.Last > lost && l.Last < math.MaxUint64 {
			lost = l.Last
		}
	}
	return entry, lost
}
