package coordinator

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/progress"
	"sierradb/node/wire"
)

// From format 7 on, all tables of a bucket store their progress in one stream of batches (decision 0245). A batch has
// the groups that have changed, and repeats those that have not for long, so that old batches can be trimmed.

// batches is what a leader knows of that stream. It is valid as long as nobody else appends a batch.
type batches struct {
	next       uint64 // version of the next batch
	from       uint64 // of the last one
	lostBefore int64
	newest     map[uint32]storedProgress // by group
	bytes      int                       // that newest takes in memory

	batchReading

	isOwed    bool          // a batch is due even if no table has a progress
	sent      *sentBatch    // that is not known to be stored; it is repeated until that is known
	appending bool          // the gateway has it
	refused   bool          // the last append was not confirmed
	refusedAt actor.Instant // when that was said
}

// storedProgress is an entry of the batch with a version.
type storedProgress struct {
	progress.Entry
	version uint64
}

type sentBatch struct {
	progress.Batch
	id     uuid.UUID
	tables []*table // whose progress it has
}

const (
	// batchMax is the most bytes of a batch with more than one entry.
	batchMax = 1 << 20
	// batchAround is more than a transaction needs around the entries of a batch, in bytes.
	batchAround = 320
	// repeatAfter is after how many batches the progress of an idle group is repeated.
	repeatAfter = 64
	// storedBytes is about what a storedProgress takes in memory beside its entry.
	storedBytes = 96
)

// keep notes the newest progress of a group.
func (b *batches) keep(e progress.Entry, version uint64) {
	b.drop(e.Group)
	b.newest[e.Group] = storedProgress{e, version}
	b.bytes += storedBytes + e.Size()
}

func (b *batches) drop(id uint32) {
	if s, ok := b.newest[id]; ok {
		b.bytes -= storedBytes + s.Size()
		delete(b.newest, id)
	}
}

// dropper returns a function that drops the groups which a catalog lacks. That catalog has to be read after this
// call: an earlier one would also lack the groups that are new.
func (b *batches) dropper() func(catalog []*event.Group) {
	if b == nil {
		return func([]*event.Group) {}
	}
	known := slices.Sorted(maps.Keys(b.newest))
	return func(catalog []*event.Group) {
		exists := make(map[uint32]bool, len(catalog))
		for _, g := range catalog {
			exists[g.ID] = true
		}
		for _, id := range known {
			if !exists[id] {
				b.drop(id)
			}
		}
	}
}

// dropBatches closes all tables, since another coordinator has appended a batch or may do so.
func (c *Coordinator) dropBatches(env *actor.Env) {
	c.batches = nil
	for _, t := range c.tables {
		t.reopen(env)
	}
}

// fence makes sure that the group's own stream has got no progress since the table has read it. The expected version
// of a batch says nothing of that stream, but no leader appends to it behind the first batch.
func (t *table) fence(env *actor.Env) {
	t.writing = true
	t.findInBatches(env, func(env *actor.Env, b *batches, s *storedProgress, err error) {
		switch {
		case err != nil:
			t.written(env, err)
		case s != nil:
			t.reopen(env)
		case b.next == 0:
			t.writing, b.isOwed = false, true
		default:
			t.readOwnStream(env, b, func(env *actor.Env, _ []byte, next uint64, err error) {
				t.written(env, err)
				t.isFenced = err == nil
				if t.isFenced && next != t.version {
					t.reopen(env)
				}
			})
		}
	})
}

// saveBatch begins the append of a batch, if one is due.
func (c *Coordinator) saveBatch(env *actor.Env) {
	b := c.batches
	if b == nil || b.appending || b.refused && env.Now-b.refusedAt < retryAfter {
		return
	}
	if b.sent == nil {
		tables := c.awaitingBatch()
		if len(tables) == 0 && !b.isOwed {
			return
		}
		room, age := min(c.o.DataMax-batchAround, batchMax), uint64(repeatAfter)
		if env.Hooks.BuggifyFor("dealer/small-batches", uint64(c.o.Bucket)) {
			room, age = 0, 1
		} else if env.Hooks.Buggify("dealer/repeat-early") {
			age = 2
		}
		b.sent = b.compose(tables, room, age)
		b.sent.id = event.NewTransactionID(env.Rand)
	}
	b.appending = true
	payloads := [][]byte{b.sent.Encode()}
	c.appendOwn(env, c.o.Bucket, progress.Stream, progress.EventName, b.next, b.sent.id, payloads,
		func(env *actor.Env, err error) {
			if c.batches == b {
				c.batchSaved(env, err)
			}
		})
}

// awaitingBatch returns the tables whose progress waits for a batch, in the order in which they began to wait.
func (c *Coordinator) awaitingBatch() (tables []*table) {
	for _, t := range c.tables {
		if t.progress != nil && t.isFenced && !t.closed {
			tables = append(tables, t)
		}
	}
	slices.SortStableFunc(tables, func(a, b *table) int { return cmp.Compare(a.savedAt, b.savedAt) })
	return tables
}

// compose returns the next batch: the progress of as many tables as have room, and then that of the groups which no
// batch has had for age versions. One entry may fill a batch, so each second batch begins with the oldest repeat.
// Neither kind can then keep the other out.
func (b *batches) compose(tables []*table, room int, age uint64) *sentBatch {
	s := &sentBatch{Batch: progress.Batch{From: b.next, LostBefore: b.lostBefore}}
	taken := make(map[uint32]bool)
	take := func(e progress.Entry) bool {
		if len(s.Entries) > 0 && e.Size() > room {
			return false
		}
		s.Entries = append(s.Entries, e)
		taken[e.Group] = true
		room -= e.Size()
		return true
	}
	stored := slices.SortedFunc(maps.Values(b.newest), func(x, y storedProgress) int {
		return cmp.Or(cmp.Compare(x.version, y.version), cmp.Compare(x.Group, y.Group))
	})
	waits := make(map[uint32]bool, len(tables))
	for _, t := range tables {
		waits[t.id] = true
	}
	repeats := slices.DeleteFunc(slices.Clone(stored), func(p storedProgress) bool {
		return b.next-p.version < age || waits[p.Group]
	})
	if len(repeats) > 0 && b.next%2 == 0 {
		take(repeats[0].Entry)
		repeats = repeats[1:]
	}
	for _, t := range tables {
		if !take(progress.Entry{Group: t.id, Progress: t.progress.Encode()}) {
			break
		}
		s.tables = append(s.tables, t)
	}
	for len(repeats) > 0 && take(repeats[0].Entry) {
		repeats = repeats[1:]
	}
	if i := slices.IndexFunc(stored, func(p storedProgress) bool { return !taken[p.Group] }); i >= 0 {
		s.From = stored[i].version
	}
	if !b.isComplete() {
		s.From = b.from // the batches that could not be read may have other groups
	}
	return s
}

// batchSaved takes the answer to the append of a batch.
func (c *Coordinator) batchSaved(env *actor.Env, err error) {
	b := c.batches
	b.appending, b.refused, b.refusedAt = false, err != nil, env.Now
	switch {
	case errors.Is(err, event.ErrWrongVersion):
		env.Hooks.Sometimes("coordinator: another one has saved the group")
		c.dropBatches(env)
	case errors.Is(err, event.ErrIDConflict):
		c.dropBatches(env)
	case errors.Is(err, event.ErrTooLarge): // a repeat would be refused too, and would keep all other groups waiting
		for _, t := range b.sent.tables {
			t.fail(env, wire.GroupAnswer{Err: fmt.Errorf("the progress of group %q can't be stored: %w", t.def.Name, err)})
		}
		b.sent, b.refused = nil, len(b.sent.tables) == 0
	}
	if err != nil {
		return
	}
	sent := b.sent
	for _, e := range sent.Entries {
		b.keep(e, b.next)
	}
	b.next++
	b.from, b.sent, b.isOwed = sent.From, nil, false
	for _, t := range sent.tables {
		if !t.closed {
			t.saved(env, nil)
		} else if successor := c.tableOf(t.id); successor != nil {
			successor.reopen(env) // it has begun with the progress before this one
		}
	}
}
