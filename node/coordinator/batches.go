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
	"sierradb/internal/base/progress"
	"sierradb/node/internal/await"
	"sierradb/node/wire"
)

// All tables of a bucket store their progress in one stream of batches (decision 0134). A batch has
// the progress of the groups that have changed. It also repeats the progress of groups that have long been idle, so
// that old batches can be trimmed.

// batches is what a leader knows of the stream of batches. The knowledge is valid until another coordinator appends.
type batches struct {
	next       uint64                    // the version of the next batch
	from       uint64                    // the From of the last batch: no earlier batch is needed
	lostBefore int64                     // a group that was created before this time may have been in a lost batch
	newest     map[uint32]storedProgress // by the ID of the group
	bytes      int                       // how much memory newest takes

	batchReading

	isOwed      bool       // a batch is due even if no table has a progress to store
	sent        *sentBatch // not known to be stored yet; the batch is repeated until the outcome is known
	isAppending bool       // the gateway has the append of sent
	failed      bool       // the last append was not confirmed
	failedAt    actor.Instant
}

// storedProgress is the entry of a group, and the version of the batch that has the entry.
type storedProgress struct {
	progress.Entry
	version uint64
}

type sentBatch struct {
	progress.Batch
	id     uuid.UUID
	tables []*table // the tables whose new progress is in the batch
}

const (
	// batchMax is the largest size in bytes of a batch with more than one entry.
	batchMax = 1 << 20
	// batchOverhead is more than a transaction needs in addition to the entries of a batch, in bytes.
	batchOverhead = 320
	// repeatAfter is the number of batches after which the progress of an idle group is repeated.
	repeatAfter = 64
	// storedBytes is about how much memory a storedProgress takes in addition to its entry.
	storedBytes = 96
)

// keep notes the newest progress of a group.
func (b *batches) keep(e progress.Entry, version uint64) {
	b.drop(e.Group)
	b.newest[e.Group] = storedProgress{e, version}
	b.bytes += storedBytes + e.Size()
}

func (b *batches) drop(id uint32) {
	if stored, ok := b.newest[id]; ok {
		b.bytes -= storedBytes + stored.Size()
		delete(b.newest, id)
	}
}

// dropMissing drops the progress of those of some groups which a catalog lacks.
func (b *batches) dropMissing(ids []uint32, catalog []*event.Group) {
	exists := make(map[uint32]bool, len(catalog))
	for _, g := range catalog {
		exists[g.ID] = true
	}
	for _, id := range ids {
		if !exists[id] {
			b.drop(id)
		}
	}
}

// dropBatches closes all tables, because another coordinator has appended a batch or may do so.
func (c *Coordinator) dropBatches(env *actor.Env) {
	c.releaseBatches()
	for _, t := range c.tables {
		t.reopen(env)
	}
}

// releaseBatches also ends the tasks that wait for the search, which nothing would resume.
func (c *Coordinator) releaseBatches() {
	if c.batches != nil {
		for _, w := range c.batches.waiters {
			w.task.Stop()
		}
	}
	c.batches = nil
}

// saveBatch begins the append of a batch, if a batch is due.
func (c *Coordinator) saveBatch(env *actor.Env) {
	b := c.batches
	if b == nil || b.isAppending {
		return
	}
	if b.failed && env.Now-b.failedAt < retryAfter {
		return
	}
	if b.sent == nil {
		tables := c.awaitingBatch()
		if len(tables) == 0 && !b.isOwed {
			return
		}
		room := min(c.opts.DataMax-batchOverhead, batchMax)
		repeatAge := uint64(repeatAfter)
		if env.Hooks.BuggifyFor("dealer/small-batches", uint64(c.opts.Bucket)) {
			room = 0
			repeatAge = 1
		} else if env.Hooks.Buggify("dealer/repeat-early") {
			repeatAge = 2
		}
		b.sent = b.compose(tables, room, repeatAge)
		b.sent.id = event.NewTransactionID(env.Rand)
	}
	await.Go(env, c.appendBatch)
}

// awaitingBatch returns the tables whose progress waits for a batch, in the order in which the tables began to wait.
func (c *Coordinator) awaitingBatch() (tables []*table) {
	for _, t := range c.active {
		if t.progress != nil && !t.closed {
			tables = append(tables, t)
		}
	}
	slices.SortStableFunc(tables, func(a, b *table) int { return cmp.Compare(a.savedAt, b.savedAt) })
	return tables
}

// compose returns the next batch, of about room bytes. The batch has the new progress of as many tables as fit, and
// then repeats each progress that is repeatAge batches old. A single entry may fill a batch, so every second batch
// begins with the oldest repeat. Thus neither kind of entry can keep out the other kind.
func (b *batches) compose(tables []*table, room int, repeatAge uint64) *sentBatch {
	batch := &sentBatch{Batch: progress.Batch{From: b.next, LostBefore: b.lostBefore}}
	inBatch := make(map[uint32]bool)
	add := func(e progress.Entry) bool {
		if len(batch.Entries) > 0 && e.Size() > room {
			return false
		}
		batch.Entries = append(batch.Entries, e)
		inBatch[e.Group] = true
		room -= e.Size()
		return true
	}
	oldestFirst := slices.SortedFunc(maps.Values(b.newest), func(x, y storedProgress) int {
		return cmp.Or(cmp.Compare(x.version, y.version), cmp.Compare(x.Group, y.Group))
	})
	hasNewProgress := make(map[uint32]bool, len(tables))
	for _, t := range tables {
		hasNewProgress[t.id] = true
	}
	repeats := slices.DeleteFunc(slices.Clone(oldestFirst), func(p storedProgress) bool {
		return b.next-p.version < repeatAge || hasNewProgress[p.Group]
	})
	if len(repeats) > 0 && b.next%2 == 0 {
		add(repeats[0].Entry)
		repeats = repeats[1:]
	}
	for _, t := range tables {
		if !add(progress.Entry{Group: t.id, Progress: t.progress.Encode()}) {
			break
		}
		batch.tables = append(batch.tables, t)
	}
	for len(repeats) > 0 && add(repeats[0].Entry) {
		repeats = repeats[1:]
	}
	if i := slices.IndexFunc(oldestFirst, func(p storedProgress) bool { return !inBatch[p.Group] }); i >= 0 {
		batch.From = oldestFirst[i].version
	}
	if !b.isComplete() {
		batch.From = b.from // the batches that could not be read may have other groups
	}
	return batch
}

// appendBatch appends the batch that saveBatch has composed.
func (c *Coordinator) appendBatch(k *await.Task) {
	b := c.batches
	k.IsObsolete = func() bool { return c.batches != b }
	b.isAppending = true
	err := c.appendOwn(k, c.opts.Bucket, progress.Stream, progress.EventName, b.next, b.sent.id, b.sent.Encode())
	b.isAppending = false
	b.failed = err != nil
	b.failedAt = k.Now
	switch {
	case err == nil:
		c.batchCommitted(k.Env)
	case errors.Is(err, event.ErrWrongVersion):
		k.Hooks.Sometimes("coordinator: another one has saved the group")
		c.dropBatches(k.Env)
	case errors.Is(err, event.ErrIDConflict):
		c.dropBatches(k.Env)
	case errors.Is(err, event.ErrTooLarge): // a retry would be refused, too, and would keep all other groups waiting
		for _, t := range b.sent.tables {
			t.fail(k.Env, wire.GroupAnswer{Err: fmt.Errorf("the progress of group %q can't be stored: %w", t.def.Name, err)})
		}
		b.failed = len(b.sent.tables) == 0 // without the failed tables, the next batch need not wait
		b.sent = nil
	}
}

// batchCommitted notes the entries of the batch that was sent, and tells the tables that their progress is stored.
func (c *Coordinator) batchCommitted(env *actor.Env) {
	b := c.batches
	batch := b.sent
	for _, e := range batch.Entries {
		b.keep(e, b.next)
	}
	b.next++
	b.from = batch.From
	b.sent = nil
	b.isOwed = false
	for _, t := range batch.tables {
		if !t.closed {
			t.saved(env)
		} else if successor := c.tableOf(t.id); successor != nil {
			successor.reopen(env) // the successor was loaded from the previous progress
		}
	}
}
