package coordinator

import (
	"bytes"
	"errors"
	"fmt"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/progress"
	"sierradb/node/group"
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
	isReading  bool   // a step of the search is under way
	waiters    []batchWaiter
}

// A batchWaiter waits until its group is found, or the search ends.
type batchWaiter struct {
	group uint32
	then  afterDone
}

// batchesAtOnce is how many batches are looked up at a time.
const batchesAtOnce = 2 * repeatAfter

// isComplete reports whether all batches that are needed have been read.
func (b *batches) isComplete() bool { return b.hasEnd && b.oldestRead <= b.from }

// afterFind gets the newest progress of a group in the batches, or nil if no batch has the group.
type afterFind func(*actor.Env, *batches, *storedProgress, error)

// findInBatches looks for the progress of the table's group. The callback is not called if the table is closed.
func (t *table) findInBatches(env *actor.Env, then afterFind) {
	if t.batches == nil {
		t.batches = &batches{newest: make(map[uint32]storedProgress)}
	}
	b := t.batches
	answer := func(env *actor.Env, err error) {
		switch stored, found := b.newest[t.id]; {
		case t.closed:
		case found:
			then(env, b, &stored, nil)
		default:
			then(env, b, nil, err)
		}
	}
	if _, found := b.newest[t.id]; found || b.isComplete() {
		answer(env, nil)
		return
	}
	b.waiters = append(b.waiters, batchWaiter{t.id, answer})
	if !b.isReading {
		b.isReading = true
		t.readBatches(env, b)
	}
}

// readOwnStream reads the progress of a group that no batch has. If the group's own stream is empty, too, and a lost
// batch may have had the group, the table fails.
func (t *table) readOwnStream(env *actor.Env, b *batches, then afterLast) {
	t.readLast(env, t.opts.Bucket, group.ProgressStream(t.def), func(env *actor.Env, last []byte, next uint64, err error) {
		if err != nil || next > 0 || t.def.Created >= b.lostBefore {
			then(env, last, next, err)
			return
		}
		err = fmt.Errorf("bucket %d: %w: the progress of group %q was among the entries whose loss was accepted: "+
			"drop the group, and create it again", t.opts.Bucket, event.ErrCorrupt, t.def.Name)
		t.fail(env, wire.GroupAnswer{Err: err})
	})
}

// readBatches takes the next step of the search.
func (c *Coordinator) readBatches(env *actor.Env, b *batches) {
	switch {
	case c.batches != b: // the batches were dropped meanwhile
	case b.isComplete():
		b.isOwed = b.isOwed || b.lostLast
		b.endReading(env, nil)
	case b.hasEnd:
		c.readOlder(env, b)
	default:
		c.readEnd(env, b, func(env *actor.Env, next uint64) {
			b.next = next
			b.oldestRead = next
			b.hasEnd = true
			c.readBatches(env, b)
		})
	}
}

// endReading ends the search, and calls all waiters.
func (b *batches) endReading(env *actor.Env, err error) {
	waiters := b.waiters
	b.waiters = nil
	b.isReading = false
	if !b.hasLast && err != nil {
		b.hasEnd = false // no table relies on the end yet, and a repair may change the end
	}
	for _, w := range waiters {
		w.then(env, err)
	}
}

// answerFound calls the waiters whose groups were found. The rest of the search may take long, because no batch after a
// corrupt batch is trimmed.
func (b *batches) answerFound(env *actor.Env) {
	waiters := b.waiters
	b.waiters = nil
	for _, w := range waiters {
		if _, found := b.newest[w.group]; found {
			w.then(env, nil)
		} else {
			b.waiters = append(b.waiters, w)
		}
	}
}

// readEnd looks up the version of the next batch. An error ends the search, and the callback is not called.
func (c *Coordinator) readEnd(env *actor.Env, b *batches, then func(env *actor.Env, next uint64)) {
	l := &replica.Lookup{Selection: c.ownStream(progress.Stream)}
	l.Kind = event.LastVersion
	lookUp(env, c.opts.Bucket, l, func(env *actor.Env, l *replica.Lookup) {
		switch {
		case c.batches != b:
		case l.Err != nil:
			b.endReading(env, l.Err)
		case l.Found:
			then(env, l.Last+1)
		default:
			then(env, 0)
		}
	})
}

// readOlder reads some of the batches before oldestRead.
func (c *Coordinator) readOlder(env *actor.Env, b *batches) {
	s := c.ownStream(progress.Stream)
	s.Reverse = true
	s.From = b.from
	s.To = b.oldestRead - 1
	s.Limit = batchesAtOnce
	oldestBefore := b.oldestRead
	bytesLeft := batchMax
	var malformed error
	visit := func(ev group.Event) bool {
		if ev.Fate != event.Kept {
			return false
		}
		malformed = b.takeOlder(ev.Event)
		bytesLeft -= len(ev.Payload)
		return malformed == nil && bytesLeft > 0 && !b.isComplete()
	}
	c.scan(env, c.opts.Bucket, s, visit, func(env *actor.Env, l *replica.Lookup) {
		switch {
		case c.batches != b:
		case malformed != nil:
			b.endReading(env, malformed)
		case b.oldestRead < oldestBefore:
			b.answerFound(env)
			c.readBatches(env, b)
		case errors.Is(l.Err, event.ErrCorrupt):
			c.skipCorrupt(env, b, l.Err)
		case l.Err != nil:
			b.endReading(env, l.Err)
		default:
			c.skipTrimmed(env, b)
		}
	})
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
func (c *Coordinator) skipCorrupt(env *actor.Env, b *batches, corruption error) {
	version := b.oldestRead - 1
	s := &replica.Survey{Batch: &version, Owner: afterSurvey(func(env *actor.Env, s *replica.Survey) {
		if s.BatchIsGivenUp {
			b.giveUpFrom(env, version, c.startWall)
			c.readBatches(env, b)
		} else if c.batches == b {
			b.endReading(env, corruption)
		}
	})}
	env.Tell(replica.ID(c.opts.Bucket), actor.Event{Kind: replica.SurveyRequest, Body: s})
}

// skipTrimmed is called if a batch that is needed is trimmed. Either another coordinator has appended batches
// meanwhile, or the batch that allowed the trim was among the entries whose loss an operator has accepted.
func (c *Coordinator) skipTrimmed(env *actor.Env, b *batches) {
	c.readEnd(env, b, func(env *actor.Env, next uint64) {
		if next != b.next {
			c.dropBatches(env)
			return
		}
		b.giveUpFrom(env, b.from, c.startWall)
		c.readBatches(env, b)
	})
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
