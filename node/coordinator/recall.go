package coordinator

import (
	"cmp"
	"errors"
	"fmt"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/group"
	"sierradb/node/replica"
	"sierradb/vfs"
)

// Recall reads events of a bucket from the log again, by their partitions and sequences: a group keeps only such
// references. Sessions use a Recall for the events that a coordinator has handed out to them, and coordinators for the
// events that a stored progress names. It has nothing to do with the memory budget's recall of a loan.
type Recall struct {
	Bucket event.BucketID
	Refs   []event.Ref // that are still to be read, in order

	lookups    []replica.Lookup
	asked      []int // by index in Refs: its lookup
	unanswered int
	plan       []segment.Position
}

// lookupsMax is how many lookups a Recall sends at a time.
const lookupsMax = 256

// Ask sends lookups for the first Refs: one for each run of sequences in a partition.
func (c *Recall) Ask(env *actor.Env, owner any) {
	c.lookups, c.asked = c.lookups[:0], c.asked[:0]
	last := make(map[event.PartitionID]int)
	for _, ref := range c.Refs[:min(len(c.Refs), event.DealMax)] {
		n, known := last[ref.Partition]
		if number := uint64(ref.Sequence); known && c.lookups[n].To+1 == number {
			c.lookups[n].To++
			c.lookups[n].Limit++
		} else {
			n = len(c.lookups)
			if n < lookupsMax {
				s := event.Selection{Kind: event.RecallEvents, Partition: ref.Partition, From: number, To: number, Limit: 1}
				c.lookups, last[ref.Partition] = append(c.lookups, replica.Lookup{Owner: owner, Selection: s}), n
			} else {
				break
			}
		}
		c.asked = append(c.asked, n)
	}
	c.unanswered = len(c.lookups)
	for i := range c.lookups {
		env.Tell(replica.ID(c.Bucket), actor.Event{Kind: replica.LookupRequest, Body: &c.lookups[i]})
	}
}

// Answered counts the answer to a lookup, and says whether it was the last.
func (c *Recall) Answered() bool {
	c.unanswered--
	return c.unanswered == 0
}

// Read shows take the events that were found, and removes from Refs those that it takes. If some are left, take has not
// refused one and there is no error, the caller has to Ask again.
func (c *Recall) Read(env *actor.Env, cursor *segment.Cursor, take func(group.Event) bool) error {
	defer c.releaseFrames(cursor)
	failed := c.gather()
	cursor.Plan(c.plan)
	var stored event.Event
	for _, pos := range c.plan {
		ev, err := read(cursor, pos, &stored, func() bool {
			return c.Refs[0] == event.Ref{Partition: stored.Partition, Sequence: stored.Sequence}
		})
		switch {
		case errors.Is(err, vfs.ErrClosed): // the events are elsewhere now
			return nil
		case err != nil:
			replica.ReportUnreadable(env, c.Bucket, err)
			return err
		case !take(ev):
			return nil
		}
		c.Refs = c.Refs[1:]
	}
	return failed
}

// gather lists the positions up to the first that is missing, and returns why that can't be had.
func (c *Recall) gather() error {
	for i, n := range c.asked {
		l := &c.lookups[n]
		switch at := uint64(c.Refs[i].Sequence) - l.From; {
		case l.Err != nil:
			return l.Err
		case at < uint64(len(l.Positions)):
			c.plan = append(c.plan, l.Positions[at])
		case at > 0: // the answer of another node was full
			return nil
		default:
			return cmp.Or(l.EndLost, fmt.Errorf("bucket %d: %w: it has lost sequence %d of partition %d", c.Bucket,
				event.ErrUnavailable, l.From, l.Partition))
		}
	}
	return nil
}

// releaseFrames lets go of the frames.
func (c *Recall) releaseFrames(cursor *segment.Cursor) {
	cursor.Plan(nil)
	clear(c.plan)
	c.plan = c.plan[:0]
	clear(c.lookups)
}

// read reads the event at a position into stored, and asks whether it is the one that should stand there: a disk may
// return another sector.
func read(c *segment.Cursor, pos segment.Position, stored *event.Event, expected func() bool) (group.Event, error) {
	err := c.Event(pos, stored)
	if err == nil && !expected() {
		err = pos.Misplaced()
	}
	return group.Event{Event: stored, Place: pos.Place(c.CRC()), Size: c.Size(), Stored: c.Stored()}, err
}

// recall shows take all events of some refs, and then calls done. Neither is called once the table is closed.
func (t *table) recall(env *actor.Env, refs []event.Ref, take func(*actor.Env, group.Event), done afterDone) {
	if len(refs) == 0 {
		done(env, nil)
		return
	}
	c := &Recall{Bucket: t.o.Bucket, Refs: refs}
	c.Ask(env, afterLookup(func(env *actor.Env, _ *replica.Lookup) {
		if !c.Answered() || t.closed {
			return
		}
		if err := c.Read(env, &t.cursor, func(ev group.Event) bool { take(env, ev); return true }); err != nil {
			done(env, err)
			return
		}
		t.recall(env, c.Refs, take, done)
	}))
}
