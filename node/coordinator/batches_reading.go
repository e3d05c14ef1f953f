package coordinator

import (
	"bytes"
	"errors"
	"fmt"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/progress"
	"sierradb/node/group"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// batchReading is how a leader finds the newest progress of each group: it reads from the last batch back to the From
// of that. If it meets a corrupt batch, the groups that it has found go on, and an ask for any other tries again.
type batchReading struct {
	hasEnd    bool   // next is known
	hasLast   bool   // and from
	lostLast  bool   // the last batch is given up
	unread    uint64 // the batches from this version on are read
	readTime  int64  // timestamp of the oldest of these
	isReading bool   // a step is under way
	waiting   []batchWaiter
}

// batchWaiter waits until its group is found, or the reading ends.
type batchWaiter struct {
	group uint32
	then  afterDone
}

// batchesAtOnce is how many batches are looked up at a time.
const batchesAtOnce = 2 * repeatAfter

func (b *batches) isComplete() bool { return b.hasEnd && b.unread <= b.from }

// afterFind gets the newest progress of a group in the batches, or nil if they have none.
type afterFind func(*actor.Env, *batches, *storedProgress, error)

// findInBatches looks for the table's group, and calls then unless the table is closed.
func (t *table) findInBatches(env *actor.Env, then afterFind) {
	if t.batches == nil {
		t.batches = &batches{newest: make(map[uint32]storedProgress)}
	}
	b := t.batches
	answer := func(env *actor.Env, err error) {
		switch s, found := b.newest[t.id]; {
		case t.closed:
		case found:
			then(env, b, &s, nil)
		default:
			then(env, b, nil, err)
		}
	}
	if _, found := b.newest[t.id]; found || b.isComplete() {
		answer(env, nil)
		return
	}
	b.waiting = append(b.waiting, batchWaiter{t.id, answer})
	if !b.isReading {
		b.isReading = true
		t.readBatches(env, b)
	}
}

// readOwnStream reads the progress of a group that no batch has. If the group's own stream has none either, a lost
// batch may have had it, and the table fails.
func (t *table) readOwnStream(env *actor.Env, b *batches, then func(*actor.Env, []byte, uint64, error)) {
	t.readLast(env, t.o.Bucket, group.ProgressStream(t.def), func(env *actor.Env, last []byte, next uint64, err error) {
		if err != nil || next > 0 || t.def.Created >= b.lostBefore {
			then(env, last, next, err)
			return
		}
		err = fmt.Errorf("bucket %d: %w: the progress of group %q was among the entries whose loss was accepted: "+
			"drop the group, and create it again", t.o.Bucket, event.ErrCorrupt, t.def.Name)
		t.fail(env, wire.GroupAnswer{Err: err})
	})
}

// readBatches takes the next step of the reading.
func (c *Coordinator) readBatches(env *actor.Env, b *batches) {
	switch {
	case c.batches != b:
	case b.isComplete():
		b.isOwed = b.isOwed || b.lostLast
		b.endReading(env, nil)
	case b.hasEnd:
		c.readOlder(env, b)
	default:
		c.readEnd(env, b, func(env *actor.Env, next uint64) {
			b.next, b.unread, b.hasEnd = next, next, true
			c.readBatches(env, b)
		})
	}
}

func (b *batches) endReading(env *actor.Env, err error) {
	waiting := b.waiting
	b.waiting, b.isReading = nil, false
	if !b.hasLast && err != nil {
		b.hasEnd = false // no table relies on the end yet, and a repair may change it
	}
	for _, w := range waiting {
		w.then(env, err)
	}
}

// answerFound lets the groups go on that are found. The rest of the reading may be long: nothing is trimmed behind a
// corrupt batch.
func (b *batches) answerFound(env *actor.Env) {
	waiting := b.waiting
	b.waiting = nil
	for _, w := range waiting {
		if _, found := b.newest[w.group]; found {
			w.then(env, nil)
		} else {
			b.waiting = append(b.waiting, w)
		}
	}
}

// readEnd gives then the version of the next batch. An error ends the reading.
func (c *Coordinator) readEnd(env *actor.Env, b *batches, then func(*actor.Env, uint64)) {
	l := &replica.Lookup{Selection: c.ownStream(progress.Stream)}
	l.Kind = event.LastVersion
	lookUp(env, c.o.Bucket, l, func(env *actor.Env, l *replica.Lookup) {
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

// readOlder reads some of the batches before those that are read.
func (c *Coordinator) readOlder(env *actor.Env, b *batches) {
	s := c.ownStream(progress.Stream)
	s.Reverse, s.From, s.To, s.Limit = true, b.from, b.unread-1, batchesAtOnce
	before, room := b.unread, batchMax
	var malformed error
	c.scan(env, c.o.Bucket, s, func(ev group.Event) bool {
		if ev.Fate != event.Kept {
			return false
		}
		malformed = b.take(ev.Event)
		room -= len(ev.Payload)
		return malformed == nil && room > 0 && !b.isComplete()
	}, func(env *actor.Env, l *replica.Lookup) {
		switch {
		case c.batches != b:
		case malformed != nil:
			b.endReading(env, malformed)
		case b.unread < before:
			b.answerFound(env)
			c.readBatches(env, b)
		case errors.Is(l.Err, event.ErrCorrupt):
			c.passCorrupt(env, b, l.Err)
		case l.Err != nil:
			b.endReading(env, l.Err)
		default:
			c.passTrimmed(env, b)
		}
	})
}

// take adds the next older batch.
func (b *batches) take(ev *event.Event) error {
	batch, err := progress.Decode(ev)
	if err != nil {
		return err
	}
	if !b.hasLast {
		b.hasLast, b.from, b.lostBefore = true, batch.From, max(b.lostBefore, batch.LostBefore)
	}
	b.unread, b.readTime = uint64(ev.Version), ev.Timestamp
	for _, e := range batch.Entries {
		if _, found := b.newest[e.Group]; !found {
			b.keep(progress.Entry{Group: e.Group, Progress: bytes.Clone(e.Progress)}, b.unread)
		}
	}
	return nil
}

// passCorrupt goes on before a corrupt batch if an operator has accepted its loss. Otherwise the reading fails.
func (c *Coordinator) passCorrupt(env *actor.Env, b *batches, corrupt error) {
	version := b.unread - 1
	s := &replica.Survey{Batch: &version, Owner: afterSurvey(func(env *actor.Env, s *replica.Survey) {
		if s.BatchIsGivenUp {
			b.lose(env, version, c.started)
			c.readBatches(env, b)
		} else if c.batches == b {
			b.endReading(env, corrupt)
		}
	})}
	env.Tell(replica.ID(c.o.Bucket), actor.Event{Kind: replica.SurveyRequest, Body: s})
}

// passTrimmed is called if a batch that is needed is trimmed. Either another coordinator has appended batches
// meanwhile, or the batch that allowed the trim was among the entries whose loss an operator has accepted.
func (c *Coordinator) passTrimmed(env *actor.Env, b *batches) {
	c.readEnd(env, b, func(env *actor.Env, next uint64) {
		if next != b.next {
			c.dropBatches(env)
			return
		}
		b.lose(env, b.from, c.started)
		c.readBatches(env, b)
	})
}

// lose gives up the unread batches from a version on. They can't have a group that was created after a later batch.
// If there is no such batch, the coordinator's start is the bound, since a loss is accepted while the node is stopped.
// A batch is then appended, so that the next leader does not take newer groups for lost.
func (b *batches) lose(env *actor.Env, version uint64, started int64) {
	before := started
	if b.hasLast {
		before = min(env.Wall, b.readTime)
	}
	b.lostBefore, b.unread, b.lostLast = max(b.lostBefore, before+1), version, b.lostLast || !b.hasLast
}
