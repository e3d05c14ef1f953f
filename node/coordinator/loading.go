package coordinator

import (
	"cmp"
	"maps"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/node/internal/await"
	"sierradb/node/wire"
)

// A table loads its group in four steps: the settings from the catalog, the newest progress, the records of parked
// events, and the events that are open in the progress.

// checkEvery is how often the settings of the open tables are compared with the catalog.
const checkEvery = 10 * actor.Second

// loadTables begins to load the groups of some new tables. The tables share one read of the catalog.
func (c *Coordinator) loadTables(k *await.Task, tables []*table) {
	groups, version, err := c.readCatalog(k)
	for _, t := range tables {
		if err != nil {
			t.fail(k.Env, wire.GroupAnswer{Err: err})
		} else if t.takeSettings(k.Env, groups, version) {
			t.start(k.Env, t.load)
		}
	}
}

// checkCatalog reads the catalog regularly, because the announcement of a drop or an update may have been lost.
func (c *Coordinator) checkCatalog(k *await.Task) {
	c.catalogCheckedAt = k.Now
	// A group that is loaded or stored later may be newer than the catalog that is read here.
	loaded := slices.DeleteFunc(slices.Clone(c.tables), func(t *table) bool { return t.group == nil })
	b := cmp.Or(c.batches, new(batches))
	stored := slices.Sorted(maps.Keys(b.newest))
	groups, version, err := c.readCatalog(k)
	if err != nil {
		return
	}
	b.dropMissing(stored, groups)
	for _, t := range loaded {
		t.takeSettings(k.Env, groups, version)
	}
	c.tidyPauses(k, groups)
}

// takeSettings takes the settings of the table's group from a version of the catalog. It closes the table if the group
// is gone, and reports whether the table is open.
func (t *table) takeSettings(env *actor.Env, groups []*event.Group, version uint64) bool {
	i := slices.IndexFunc(groups, func(g *event.Group) bool { return g.ID == t.id && len(g.Start) == t.opts.Buckets })
	t.activate()
	switch {
	case t.closed:
	case i < 0:
		t.fail(env, wire.GroupAnswer{Gone: true})
	case t.group == nil:
		t.def = groups[i]
		t.catalogVersion = version
	default:
		t.update(version, groups[i].Timeout, groups[i].Tries)
		t.refilter(env, groups[i])
	}
	if !t.closed && version >= t.latestVersion {
		t.latest = groups[i]
		t.latestVersion = version
		t.noticeMove()
	}
	return !t.closed
}

// update takes the timeout and the tries from a version of the catalog, unless the table knows a later version.
func (t *table) update(version uint64, timeout actor.Instant, tries int) {
	if version > t.catalogVersion {
		t.catalogVersion = version
		t.group.Update(timeout, tries)
	}
}

// load loads the group of a table that has its settings.
func (t *table) load(k *await.Task) {
	var p *group.Progress
	payload, next, err := t.readProgress(k)
	t.ownVersions = next
	t.hasStoredProgress = next > 0 || t.loadedBatch > 0
	if err == nil && t.hasStoredProgress {
		p, err = group.DecodeProgress(payload)
	}
	hasChanged := err == nil && p != nil && (p.Revision > t.def.Revision || p.Moves.Number > t.def.Move.Number)
	if hasChanged { // since the catalog was read
		err = t.rereadCatalog(k)
	}
	var dueHead event.DueKey
	if err == nil && p == nil {
		dueHead, err = t.firstDueHead(k.Env)
	}
	if err == nil && !t.closed {
		err = t.restore(k, p, dueHead)
		for err != nil && t.dropForeign(k, p) {
			err = t.restore(k, p, dueHead)
		}
	}
	if err != nil {
		t.fail(k.Env, wire.GroupAnswer{Err: err})
	}
}

// readProgress reads the group's newest progress. Stores before format 7 kept it in the group's own stream, which
// counts only if no batch has the group; next is how many events were found there.
func (t *table) readProgress(k *await.Task) (payload []byte, next uint64, err error) {
	stored, err := t.findInBatches(k)
	switch {
	case err != nil:
		return nil, 0, err
	case stored != nil:
		t.loadedBatch = stored.version + 1
		return stored.Progress, 0, nil
	}
	return t.readOwnStream(k)
}

// restore makes the group from a progress, or with dueHead if none is stored. It fails if an open event can't be read.
func (t *table) restore(k *await.Task, p *group.Progress, dueHead event.DueKey) error {
	o := group.Options{Group: t.def, Window: group.WindowFor(t.opts.DataMax), Lease: uint32(k.Rand.Uint64())}
	o.ErasedBelow = t.erasedBelow
	if k.Hooks.Buggify("dealer/small-window") {
		o.Window = 4
	}
	p, isMoved := t.applyMove(p)
	var g *group.Group
	if p != nil {
		t.readLateReasons(k, p)
		g = group.Resume(o, p)
	} else {
		g = group.New(o, t.def.Start[t.opts.Bucket])
		g.AdvanceDue(dueHead)
		p = new(group.Progress)
	}
	t.readRecentParked(k, g)
	if err := t.loadHolds(k, g, p); err != nil {
		return err
	}
	if isMoved {
		if err := t.finishMove(k, g, p); err != nil {
			return err
		}
	}
	if err := t.visitRecords(k, g, g.ParkedBeforeMove, g.LeaveOut); err != nil {
		return err
	}
	err := t.recall(k, refsOfOpen(p), func(i int, ev group.Event) {
		k.Hooks.Sometimes("coordinator: open event restored")
		g.Restore(&p.Open[i], ev, k.Now, t.ageOf(k.Env, p))
	})
	if err != nil {
		return err
	}
	t.group = g
	t.loadedAt = k.Now
	if isMoved {
		t.moveStep = storesAfterMove
		t.isDue = true
	}
	k.Hooks.Observe(&Opened{
		Bucket: t.opts.Bucket, Group: t.id, Saved: t.ownVersions, Batch: t.loadedBatch, Term: t.lead.Term,
	})
	return nil
}

// ageOf returns how much time has certainly passed since a progress was saved.
func (t *table) ageOf(env *actor.Env, p *group.Progress) actor.Instant {
	const millisMax = 1 << 32 // longer than any stored delay, and too short for an overflow
	millis := t.time.Later(env.Now).Earliest - p.Saved
	return actor.Instant(min(max(millis, 0), millisMax)) * actor.Millisecond
}
