package coordinator

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/node/internal/await"
	"sierradb/node/replica"
	"sierradb/vfs"
)

// Recall reads events from the log again, by their partitions and sequences: a group keeps only such
// references. Sessions use a Recall for the events that a coordinator has handed out to them, and coordinators for the
// events that a stored progress names. The type has nothing to do with the memory budget's recall of a loan.
//
// The caller calls Ask, then Answered for each answer, and Read after the last answer.
type Recall struct {
	Bucket  event.BucketID
	Buckets int         // of the store, if Refs may be of any bucket; 0: all are of Bucket
	Refs    []event.Ref // the events that are still to be read, in order

	lookups    []replica.Lookup
	lookupOf   []int // for each of the first Refs, the index of its lookup
	unanswered int
	positions  []segment.Position
}

// lookupsMax is how many lookups a Recall sends at a time.
const lookupsMax = 256

// RefsOf appends the references of some events to refs.
func RefsOf(refs []event.Ref, list []event.Dealt) []event.Ref {
	refs = slices.Grow(refs, len(list))
	for i := range list {
		refs = append(refs, list[i].Ref)
	}
	return refs
}

// A sequenceRun is consecutive sequences of a partition.
type sequenceRun struct {
	first event.Ref
	count int
}

// Ask sends lookups for the first Refs: one lookup for each run.
func (r *Recall) Ask(env *actor.Env, owner any) {
	runs := r.findRuns()
	r.lookups = slices.Grow(r.lookups[:0], len(runs))[:len(runs)] // lookups are too large to be copied while they grow
	r.unanswered = len(runs)
	for i, run := range runs {
		from := uint64(run.first.Sequence)
		r.lookups[i] = replica.Lookup{Owner: owner, Selection: event.Selection{
			Kind: event.RecallEvents, Partition: run.first.Partition, From: from, To: from + uint64(run.count) - 1,
			Limit: run.count,
		}}
		env.Tell(replica.ID(r.bucketOf(run.first.Partition)), actor.Event{Kind: replica.LookupRequest, Body: &r.lookups[i]})
	}
}

// findRuns divides the first Refs into at most lookupsMax runs, and notes in lookupOf which run has each of them.
func (r *Recall) findRuns() []sequenceRun {
	refs := r.Refs[:min(len(r.Refs), event.DealMax)]
	r.lookupOf = slices.Grow(r.lookupOf[:0], len(refs))
	runs := make([]sequenceRun, 0, min(len(refs), lookupsMax))
	lastRun := make(map[event.PartitionID]int, cap(runs))
	for _, ref := range refs {
		i, known := lastRun[ref.Partition]
		if !known || runs[i].first.Sequence+event.Sequence(runs[i].count) != ref.Sequence {
			if len(runs) == lookupsMax {
				break
			}
			i = len(runs)
			lastRun[ref.Partition] = i
			runs = append(runs, sequenceRun{first: ref})
		}
		runs[i].count++
		r.lookupOf = append(r.lookupOf, i)
	}
	return runs
}

func (r *Recall) bucketOf(p event.PartitionID) event.BucketID {
	if r.Buckets == 0 {
		return r.Bucket
	}
	return route.BucketOf(p, r.Buckets)
}

// Answered counts the answer to a lookup, and reports whether that answer was the last.
func (r *Recall) Answered() bool {
	r.unanswered--
	return r.unanswered == 0
}

// Read passes the events that were found to take, and removes each event from Refs for which take returns true. If Refs
// is not empty afterwards, although take has refused no event and there is no error, the caller has to Ask again.
func (r *Recall) Read(env *actor.Env, cursor *segment.Cursor, take func(group.Event) bool) error {
	defer r.releaseFrames(cursor)
	lookupErr := r.collectPositions()
	cursor.Plan(r.positions)
	var stored event.Event
	for _, pos := range r.positions {
		ev, err := readEvent(cursor, pos, &stored, func() bool {
			return r.Refs[0] == event.Ref{Partition: stored.Partition, Sequence: stored.Sequence}
		})
		switch {
		case errors.Is(err, vfs.ErrClosed): // the file was replaced, and the next lookup finds the new file
			return nil
		case err != nil:
			replica.ReportUnreadable(env, r.bucketOf(r.Refs[0].Partition), err)
			return err
		case !take(ev):
			return nil
		}
		r.Refs = r.Refs[1:]
	}
	return lookupErr
}

// collectPositions lists the positions of the Refs, up to the first position that is missing. It returns an error
// unless another lookup may find that position.
func (r *Recall) collectPositions() error {
	r.positions = slices.Grow(r.positions, len(r.lookupOf))
	for i, lookup := range r.lookupOf {
		l := &r.lookups[lookup]
		switch index := uint64(r.Refs[i].Sequence) - l.From; {
		case l.Err != nil:
			return l.Err
		case index < uint64(len(l.Positions)):
			r.positions = append(r.positions, l.Positions[index])
		case index > 0: // the answer of another node was full
			return nil
		default:
			return cmp.Or(l.EndLost, fmt.Errorf("bucket %d: %w: it has lost sequence %d of partition %d",
				r.bucketOf(l.Partition), event.ErrUnavailable, l.From, l.Partition))
		}
	}
	return nil
}

// releaseFrames drops all references to frames and files, so that their memory can be freed.
func (r *Recall) releaseFrames(cursor *segment.Cursor) {
	cursor.Plan(nil)
	clear(r.positions)
	r.positions = r.positions[:0]
	clear(r.lookups)
}

// readEvent reads the event at a position into stored. isExpected then checks that stored is the right event, because a
// disk may return another sector.
func readEvent(
	c *segment.Cursor, pos segment.Position, stored *event.Event, isExpected func() bool,
) (group.Event, error) {
	err := c.Event(pos, stored)
	if err == nil && !isExpected() {
		err = pos.Misplaced()
	}
	return group.Event{Event: stored, Place: pos.Place(c.CRC()), Size: c.Size(), Stored: c.Stored()}, err
}

// recall passes the event of each of refs to take, with its index. The event is valid only during that call.
func (t *table) recall(k *await.Task, refs []event.Ref, take func(int, group.Event)) (err error) {
	r := &Recall{Bucket: t.opts.Bucket, Refs: refs}
	for len(r.Refs) > 0 && err == nil {
		r.Ask(k.Env, k)
		for range r.lookups {
			k.Next()
		}
		err = r.Read(k.Env, &t.cursor, func(ev group.Event) bool {
			take(len(refs)-len(r.Refs), ev)
			return true
		})
	}
	return err
}
