package coordinator

import (
	"bytes"
	"errors"
	"fmt"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/internal/base/progress"
	"sierradb/node/internal/await"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// batchReading is the state of a leader's search for the newest progress of each group. The leader reads backwards,
// from the last batch to the batch that the last batch names as From. If the search meets a corrupt batch, the groups
// that were found go on, and an ask for any other group tries again.
type batchReading struct {
	hasEnd     bool   // batches.next is known
	hasLast    bool   // the last batch was read, so batches.from is known
	lostLast   bool   // the loss of the last batch was accepted
	oldestRead uint64 // the batches from this version on have been read
	oldestTime int64  // the timestamp of the batch oldestRead
	isReading  bool   // the search is under way
	waiters    []batchWaiter
}

// A batchWaiter waits until its group is found, or the search ends.
type batchWaiter struct {
	group uint32
	task  *await.Task
}

// batchesAtOnce is how many batches are looked up at a time.
const batchesAtOnce = 2 * repeatAfter

// isComplete reports whether all batches that are needed have been read.
func (b *batches) isComplete() bool { return b.hasEnd && b.oldestRead <= b.from }

// findInBatches returns the newest progress of the table's group, or nil if no batch has the group.
func (t *table) findInBatches(k *await.Task) (_ *storedProgress, err error) {
	if t.batches == nil {
		t.batches = &batches{newest: make(map[uint32]storedProgress)}
	}
	b := t.batches
	if _, found := b.newest[t.id]; !found && !b.isComplete() {
		b.waiters = append(b.waiters, batchWaiter{t.id, k})
		if !b.isReading {
			await.Go(k.Env, t.searchBatches)
		}
		err, _ = k.Next().(error)
	}
	if stored, found := b.newest[t.id]; found {
		return &stored, nil
	}
	return nil, err
}

// readOwnStream reads the progress of a group that no batch has. If the group's own stream is empty, too, and a lost
// batch may have had the group, the table fails.
func (t *table) readOwnStream(k *await.Task) (payload []byte, next uint64, err error) {
	payload, next, err = t.readLast(k, t.opts.Bucket, group.ProgressStream(t.def))
	if err == nil && next == 0 && t.def.Created < t.batches.lostBefore {
		err = fmt.Errorf("bucket %d: %w: the progress of group %q was among the entries whose loss was accepted: "+
			"drop the group, and create it again", t.opts.Bucket, event.ErrCorrupt, t.def.Name)
		t.fail(k.Env, wire.GroupAnswer{Err: err})
	}
	return payload, next, err
}

// searchBatches reads all batches that are needed, and resumes the waiters.
func (c *Coordinator) searchBatches(k *await.Task) {
	b := c.batches
	k.IsObsolete = func() bool { return c.batches != b }
	b.isReading = true
	var err error
	if !b.hasEnd {
		b.next, err = c.readEnd(k)
		b.oldestRead = b.next
		b.hasEnd = true
	}
	for err == nil && !b.isComplete() && c.batches == b {
		err = c.readOlder(k, b)
	}
	if err == nil {
		b.isOwed = b.isOwed || b.lostLast
	} else if !b.hasLast {
		b.hasEnd = false // no table relies on the end yet, and a repair may change the end
	}
	b.isReading = false
	b.resumeWaiters(k.Env, err)
}

// resumeWaiters resumes the waiters whose groups were found, and all others if the search has ended. The rest of the
// search may take long, because no batch after a corrupt batch is trimmed.
func (b *batches) resumeWaiters(env *actor.Env, err error) {
	waiters := b.waiters
	b.waiters = nil
	for _, w := range waiters {
		if _, found := b.newest[w.group]; found || !b.isReading {
			w.task.Resume(env, err)
		} else {
			b.waiters = append(b.waiters, w)
		}
	}
}

// readEnd returns the version of the next batch.
func (c *Coordinator) readEnd(k *await.Task) (uint64, error) {
	l := &replica.Lookup{Selection: c.ownStream(progress.Stream)}
	l.Kind = event.LastVersion
	lookUp(k, c.opts.Bucket, l)
	if l.Err != nil || !l.Found {
		return 0, l.Err
	}
	return l.Last + 1, nil
}

// readOlder reads some of the batches before oldestRead.
func (c *Coordinator) readOlder(k *await.Task, b *batches) error {
	s := c.ownStream(progress.Stream)
	s.Reverse = true
	s.From = b.from
	s.To = b.oldestRead - 1
	s.Limit = batchesAtOnce
	oldestBefore := b.oldestRead
	bytesLeft := batchMax
	var malformed error
	l := c.scan(k, c.opts.Bucket, s, func(ev group.Event) bool {
		if ev.Fate != event.Kept {
			return false
		}
		malformed = b.takeOlder(ev.Event)
		bytesLeft -= len(ev.Payload)
		return malformed == nil && bytesLeft > 0 && !b.isComplete()
	})
	switch {
	case malformed != nil:
		return malformed
	case b.oldestRead < oldestBefore:
		b.resumeWaiters(k.Env, nil)
		return nil
	case errors.Is(l.Err, event.ErrCorrupt):
		return c.skipCorrupt(k, b, l.Err)
	case l.Err != nil:
		return l.Err
	}
	return c.skipTrimmed(k, b)
}

// takeOlder takes the next older batch, and keeps the progress of the groups that no later batch has.
func (b *batches) takeOlder(ev *event.Event) error {
	batch, err := progress.Decode(ev)
	if err != nil {
		return err
	}
	if !b.hasLast {
		b.hasLast = true
		b.from = batch.From
		b.lostBefore = max(b.lostBefore, batch.LostBefore)
	}
	b.oldestRead = uint64(ev.Version)
	b.oldestTime = ev.Timestamp
	for _, e := range batch.Entries {
		if _, found := b.newest[e.Group]; !found {
			b.keep(progress.Entry{Group: e.Group, Progress: bytes.Clone(e.Progress)}, b.oldestRead)
		}
	}
	return nil
}

// skipCorrupt goes on before a corrupt batch if an operator has accepted its loss. Otherwise the search fails.
func (c *Coordinator) skipCorrupt(k *await.Task, b *batches, corruption error) error {
	version := b.oldestRead - 1
	s := &replica.Survey{Owner: k, Batch: &version}
	k.Ask(replica.ID(c.opts.Bucket), replica.SurveyRequest, s)
	if !s.BatchIsGivenUp {
		return corruption
	}
	b.giveUpFrom(k.Env, version, c.startWall)
	return nil
}

// skipTrimmed is called if a batch that is needed is trimmed. Either another coordinator has appended batches
// meanwhile, or the batch that allowed the trim was among the entries whose loss an operator has accepted.
func (c *Coordinator) skipTrimmed(k *await.Task, b *batches) error {
	next, err := c.readEnd(k)
	if err == nil && next != b.next {
		c.dropBatches(k.Env)
	} else if err == nil {
		b.giveUpFrom(k.Env, b.from, c.startWall)
	}
	return err
}

// giveUpFrom gives up the unread batches from a version on, and notes a time after which no group of these batches was
// created. That time is the timestamp of the next later batch. If there is no later batch, the time is the start of the
// coordinator, because a loss is accepted while the node is stopped. The coordinator then owes a batch with that time,
// so that the next leader does not take newer groups for lost.
func (b *batches) giveUpFrom(env *actor.Env, version uint64, startWall int64) {
	latest := startWall
	if b.hasLast {
		latest = min(env.Wall, b.oldestTime)
	} else {
		b.lostLast = true
	}
	b.lostBefore = max(b.lostBefore, latest+1)
	b.oldestRead = version
}
