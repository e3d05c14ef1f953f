package groups

import (
	"cmp"
	"math"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/fact"
	stored "sierradb/core/group"
	"sierradb/core/segment"
	"sierradb/internal/base/progress"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

// What groups store in the buckets' own partitions must be true when it lands: any leader may go on from it.

// applied checks the own events of an entry that are new to the model.
func (t *Team) applied(m *world.Machine, f *fact.Applied) *model.Violation {
	bucket := int(f.Bucket)
	if segment.EntryKind(f.Kind) == segment.Transaction && !m.Booting && !m.Renews {
		if b := m.Served(bucket); b != nil && b.Applied()+1 == f.Index && b.LastIndex() >= f.Index {
			t.places[[2]int{bucket, int(f.Index)}] = b.PositionOf(f.Index).Place(0)
		}
	}
	for own := t.w.Model.Buckets[bucket].Own; t.seen[bucket] < len(own); {
		r := own[t.seen[bucket]]
		t.seen[bucket]++
		if v := t.checkStored(bucket, r); v != nil {
			return v
		}
	}
	return nil
}

func (t *Team) checkStored(bucket int, r *model.Record) *model.Violation {
	if r.Stream == stored.CatalogStream {
		groups, err := stored.DecodeCatalog(r.Payload)
		for _, g := range groups {
			if g.Name == movedName {
				t.w.Violate(t.moved.checkCatalog(g))
				continue
			}
			if t.groups[g.ID] == nil {
				i := slices.IndexFunc(t.demands, func(d *demand) bool { return d.name == g.Name })
				if i < 0 {
					return model.Violated("I15 errors", "the group %q is stored, though its creation had to be refused", g.Name)
				}
				t.addGroup(g, t.demands[i])
			}
			if v := cmp.Or(t.checkFilter(t.groups[g.ID], g), t.checkStoredPause(t.groups[g.ID], g)); v != nil {
				return v
			}
		}
		return undecodable(r, err)
	}
	if r.Subject != nil {
		return nil
	}
	if r.Stream == progress.Stream {
		return t.checkBatch(bucket, r)
	}
	if deletion.IsRecord(&r.Event) {
		return t.checkBatchesKept(bucket, r)
	}
	for _, g := range t.made {
		switch r.Stream {
		case stored.ProgressStream(g.Group):
			return model.Violated("D12 batches", "version %d of %q has a progress outside a batch", r.Version, r.Stream)
		case stored.ParkedStream(g.Group):
			d, err := stored.DecodeParked(r.Payload)
			g.parked[bucket] = append(g.parked[bucket], d)
			if all := g.numbered(bucket); err == nil && (int(r.Version) >= len(all) || !isSameParked(all[r.Version], d)) {
				return model.Violated("D12 parked once", "group %s records %v as number %d of the parked events of bucket %d, "+
					"which its progress does not say", g.Name, d.Ref, r.Version, bucket)
			}
			return undecodable(r, err)
		}
	}
	return nil
}

// addProgress checks the next progress of a group, which an event has.
func (t *Team) addProgress(g *groupModel, bucket int, r *model.Record, encoded []byte) *model.Violation {
	p, err := stored.DecodeProgress(encoded)
	g.progress[bucket] = append(g.progress[bucket], p)
	if err != nil {
		return undecodable(r, err)
	}
	return cmp.Or(t.checkProgress(g, bucket, p), t.checkRunningTries(g, bucket, p))
}

// isSameParked compares a parked event of a progress with its record. Its reason may have been stored in between.
func isSameParked(saved, recorded stored.Parked) bool {
	saved.Reason = cmp.Or(saved.Reason, recorded.Reason)
	return saved == recorded
}

func undecodable(r *model.Record, err error) *model.Violation {
	if err == nil {
		return nil
	}
	return model.Violated("D12 progress", "version %d of %q: %v", r.Version, r.Stream, err)
}

func (t *Team) addGroup(g *event.Group, d *demand) {
	t.groups[g.ID] = &groupModel{
		Group: g, demand: d, upgrader: &t.w.Upgrader,
		fates: make(map[*model.Record]*groupFate), delayed: make(map[event.StreamKey]bool),
		tables: make(map[[2]int]*groupTable), newest: make(map[int]*groupTable), leases: make(map[event.Receipt]*lease),
		progress: make(map[int][]*stored.Progress), parked: make(map[int][]stored.Parked),
		left: make(map[event.StreamKey]bool), batched: make(map[int][]batched),
	}
	t.made = append(t.made, t.groups[g.ID])
	t.w.StoredGroup = g.Name
}

// numbered returns all events that a group has parked in a bucket according to its last progress, replayed or not.
func (g *groupModel) numbered(bucket int) []stored.Parked {
	saved := g.progress[bucket]
	if len(saved) == 0 {
		return nil
	}
	p := saved[len(saved)-1]
	return slices.Concat(g.parked[bucket][:min(int(p.Recorded), len(g.parked[bucket]))], p.Parking)
}

// checkProgress demands that a progress has passed no event that is not done, and has parked each event for a reason,
// and once.
func (t *Team) checkProgress(g *groupModel, bucket int, p *stored.Progress) *model.Violation {
	w := t.w
	recorded := g.parked[bucket]
	all := g.numbered(bucket)
	w.Checked("D12 parked once")
	if int(p.Recorded) > len(recorded) || len(all) < len(recorded) ||
		!slices.EqualFunc(all[:len(recorded)], recorded, isSameParked) {
		return model.Violated("D12 parked once", "the progress of group %s in bucket %d has parked %v, %d of them recorded; "+
			"recorded are %v", g.Name, bucket, all, p.Recorded, recorded)
	}
	kept, rests := make(map[event.Ref]bool), make(map[event.StreamKey]event.Version)
	for _, o := range p.Open {
		if o.Rest {
			key := w.Model.RecordOf(o.Ref).StreamKey()
			rests[key], g.left[key] = o.From, true
		} else {
			kept[o.Ref] = true
		}
	}
	if v := t.addHolds(g, p, all, rests); v != nil {
		return v
	}
	for n := p.Replayed; n < uint64(len(all)); n++ {
		if !p.IsListed(n) {
			continue
		}
		d := all[n]
		r := w.Model.RecordOf(d.Ref)
		from, has := rests[r.StreamKey()]
		if kept[d.Ref] || g.fate(r).discarded || has && r.Version >= from || !g.fate(r).mayBeParked() {
			return model.Violated("D12 parked once", "group %s has parked %s, which is parked or open already, or has not "+
				"failed in all its tries", g.Name, r.Name)
		}
		kept[d.Ref] = true
	}
	if v := t.checkDueHead(g, bucket, p, kept); v != nil {
		return v
	}
	w.Checked("D12 progress")
	for _, r := range t.upTo(bucket, p.Head) {
		if !g.wants(r) || r.Trimmed.Happened() || g.isBehindDueHead(r, p) {
			continue
		}
		from, has := rests[r.StreamKey()]
		switch fate, open := g.fate(r), kept[r.Ref()] || has && r.Version >= from; {
		case open && fate.storedDone > 0:
			return model.Violated("D12 progress",
				"the progress of group %s goes back to %s, version %d of stream %q, which was "+
					"stored as done", g.Name, r.Name, r.Version, r.Stream)
		case !open && !fate.mayBeDone():
			return model.Violated("D12 progress", "the progress of group %s has passed %s, version %d of stream %q, which "+
				"nobody has processed", g.Name, r.Name, r.Version, r.Stream)
		case !open && fate.storedDone == 0:
			fate.storedDone = len(g.progress[bucket])
		}
	}
	return nil
}

// savedWithin is how long an acknowledgement may stay unsaved once the faults are over.
const savedWithin = 20 * actor.Second

// awaitSaved demands that the acknowledgements which the present leaders have confirmed get into a stored progress.
// It begins with an event whose acknowledgement is the only cause for a save.
func (t *Team) awaitSaved() {
	w := t.w
	w.Pass(actor.Second)
	t.produce("s1-last", 1)
	w.Pass(actor.Second)
	w.Checked("D12 saved")
	end := w.Sched.Now() + savedWithin
	for _, g := range t.made {
		for b := range w.Knobs.Buckets {
			for _, r := range t.upTo(b, event.Place{Segment: math.MaxUint64}) {
				for !w.Over() && t.isUnsaved(g, b, r) {
					if w.Sched.Now() >= end {
						w.Violate(model.Violated("D12 saved", "group %s has not stored that %s is done", g.Name, r.Name))
					}
					w.Pass(200 * actor.Millisecond)
				}
			}
		}
	}
}

// isUnsaved says whether an event is done in the present table, and checkProgress has not seen that, though it would.
func (t *Team) isUnsaved(g *groupModel, bucket int, r *model.Record) bool {
	fate := g.fate(r)
	_, isPlaced := t.places[[2]int{bucket, int(r.Index)}]
	return fate.doneAt != nil && g.isInForce(fate.doneAt) && fate.storedDone == 0 && !fate.mayBeParked() && isPlaced &&
		g.wants(r) && !r.Trimmed.Happened() && !t.w.Model.SkipsAfterLoss()
}

// upTo returns the events of a bucket that are known to stand at a place or before it.
func (t *Team) upTo(bucket int, head event.Place) (records []*model.Record) {
	if t.hasStrayFrames(bucket) {
		return nil
	}
	known := false
	for i, e := range slices.Backward(t.w.Model.Buckets[bucket].Entries) {
		at, placed := t.places[[2]int{bucket, i + 1}]
		known = known || placed && at.Compare(head) <= 0
		if !known || e.Append == nil {
			continue
		}
		if at.Segment == head.Segment && at.Offset == head.Offset {
			e.Records = e.Records[:min(int(head.Item)+1, len(e.Records))]
		}
		records = append(records, e.Records...)
	}
	return records
}

// hasStrayFrames says whether the known places of a bucket may be wrong. A node without peers serves frames from where
// its disk has put them, and the known places are the intended ones.
func (t *Team) hasStrayFrames(bucket int) bool {
	return len(t.w.Machines) == 1 && slices.Contains(t.w.Machines[0].Corrupter.StrayIn, bucket) &&
		t.w.Excuse("positions beside corruption")
}
