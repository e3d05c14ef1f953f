package coordinator

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/group"
	"sierradb/node/wire"
)

// A table loads its group in four steps: the settings from the catalog, the newest progress, the last records of parked
// events, and the events that are open in the progress.

// checkEvery is how often the settings of the open tables are compared with the catalog.
const checkEvery = 10 * actor.Second

// loadTables begins to load the groups of some new tables. The tables share one read of the catalog.
func (c *Coordinator) loadTables(env *actor.Env, tables []*table) {
	c.readCatalog(env, func(env *actor.Env, groups []*event.Group, version uint64, err error) {
		for _, t := range tables {
			if err != nil {
				t.fail(env, wire.GroupAnswer{Err: err})
			} else if t.takeSettings(env, groups, version) {
				t.readProgress(env)
			}
		}
	})
}

// checkCatalog reads the catalog regularly, because the announcement of a drop or an update may have been lost.
func (c *Coordinator) checkCatalog(env *actor.Env) {
	if len(c.tables) == 0 || env.Now-c.catalogCheckedAt < checkEvery {
		return
	}
	c.catalogCheckedAt = env.Now
	// The group of a table that is still being loaded may be newer than the catalog that is read here.
	loaded := slices.DeleteFunc(slices.Clone(c.tables), func(t *table) bool { return t.group == nil })
	dropMissing := c.batches.dropper()
	c.readCatalog(env, func(env *actor.Env, groups []*event.Group, version uint64, err error) {
		if err != nil {
			return
		}
		dropMissing(groups)
		for _, t := range loaded {
			t.takeSettings(env, groups, version)
		}
	})
}

// takeSettings takes the settings of the table's group from a version of the catalog. It closes the table if the group
// is gone, and reports whether the table is open.
func (t *table) takeSettings(env *actor.Env, groups []*event.Group, version uint64) bool {
	i := slices.IndexFunc(groups, func(g *event.Group) bool { return g.ID == t.id && len(g.Start) == t.opts.Buckets })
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
	return !t.closed
}

// update takes the timeout and the tries from a version of the catalog, unless the table knows a later version.
func (t *table) update(version uint64, timeout actor.Instant, tries int) {
	if version > t.catalogVersion {
		t.catalogVersion = version
		t.group.Update(timeout, tries)
	}
}

// readProgress reads the group's newest progress. The group's own stream counts only if no batch has the group.
func (t *table) readProgress(env *actor.Env) {
	if !t.usesBatches {
		t.readLast(env, t.opts.Bucket, group.ProgressStream(t.def), t.resume)
		return
	}
	t.findInBatches(env, func(env *actor.Env, b *batches, stored *storedProgress, err error) {
		t.isFenced = b.next > 0
		switch {
		case err != nil:
			t.fail(env, wire.GroupAnswer{Err: err})
		case stored != nil:
			t.loadedBatch = stored.version + 1
			t.resume(env, stored.Progress, 0, nil)
		default:
			t.readOwnStream(env, b, t.resume)
		}
	})
}

// resume takes the newest progress, if there is one. next is how many events were found in the group's own stream.
func (t *table) resume(env *actor.Env, payload []byte, next uint64, err error) {
	if t.closed {
		return
	}
	t.nextVersion = next
	var p *group.Progress
	if err == nil && t.hasStoredProgress() {
		p, err = group.DecodeProgress(payload)
	}
	switch {
	case err != nil:
		t.fail(env, wire.GroupAnswer{Err: err})
	case p != nil && p.Revision > t.def.Revision: // the filter has changed since the table has read the catalog
		t.rereadCatalog(env, func(env *actor.Env, err error) {
			if err != nil {
				t.fail(env, wire.GroupAnswer{Err: err})
			} else {
				t.load(env, p)
			}
		})
	default:
		t.load(env, p)
	}
}

// load makes the group from a progress, which is nil if none is stored.
func (t *table) load(env *actor.Env, p *group.Progress) {
	o := group.Options{Group: t.def, Window: group.WindowFor(t.opts.DataMax), Lease: uint32(env.Rand.Uint64())}
	if env.Hooks.Buggify("dealer/small-window") {
		o.Window = 4
	}
	var g *group.Group
	if p != nil {
		g = group.Resume(o, p)
	} else {
		g = group.New(o, t.def.Start[t.opts.Bucket])
		p = new(group.Progress)
	}
	open := p.Open
	refs := make([]event.Ref, len(open))
	for i := range open {
		refs[i] = open[i].Ref
	}
	restore := func(env *actor.Env, ev group.Event) {
		env.Hooks.Sometimes("coordinator: open event restored")
		g.Restore(&open[0], ev, env.Now, t.ageOf(env, p))
		open = open[1:]
	}
	done := func(env *actor.Env, err error) {
		if err != nil {
			t.loadWithoutForeign(env, p, err)
			return
		}
		t.group = g
		t.loadedAt = env.Now
		env.Hooks.Observe(&Opened{
			Bucket: t.opts.Bucket, Group: t.id, Saved: t.nextVersion, Batch: t.loadedBatch, Term: t.lead.Term,
		})
	}
	t.readRecentParked(env, g, func(env *actor.Env) { t.recall(env, refs, restore, done) })
}

// ageOf returns how much time has certainly passed since a progress was saved.
func (t *table) ageOf(env *actor.Env, p *group.Progress) actor.Instant {
	const millisMax = 1 << 32 // longer than any stored delay, and too short for an overflow
	millis := t.time.Later(env.Now).Earliest - p.Saved
	return actor.Instant(min(max(millis, 0), millisMax)) * actor.Millisecond
}
