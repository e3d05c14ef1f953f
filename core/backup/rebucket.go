package backup

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/inspect"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// A store with another number of buckets has other logs, so nothing can be copied: each transaction is appended anew,
// to the bucket of its partition. Versions and sequences are counted within partitions, which stay as they are.

const (
	// logsMax is how many logs are written at once. Each has a table of its index in memory, so for more of them the old
	// logs are read again.
	logsMax = 8
	// filesMax is how many files of the new store are open at once.
	filesMax = 64
)

// rebucket makes a store with another number of buckets.
func (p *Plan) rebucket(to vfs.FS, r *actor.Rand, progress func(int64)) (made []Bucket, bytes int64, err error) {
	// Positions name a cluster by the first bytes of its id, and no place in the old logs means anything here. The
	// version stays: see [core.IsProtected].
	id, fresh := p.Identity.Alone(0), core.NewFounding(r, 1)
	fresh.Cluster[6] = id.Cluster[6]
	id.Cluster, id.Salt, id.Node, id.Buckets, id.Complete = fresh.Cluster, fresh.Salt, core.NewNode(r), p.Buckets, true

	made = make([]Bucket, id.Buckets)
	files := vfs.NewPool(to, filesMax)
	for buckets := range slices.Chunk(p.rounds(), logsMax) {
		d := &dealer{plan: p, progress: progress, logs: make([]*newLog, id.Buckets), keys: segment.NewKeyCache(4096)}
		for _, b := range buckets {
			if err == nil {
				d.logs[b], err = openLog(files, id, b)
			}
		}
		if err == nil {
			err = d.deal()
		}
		for _, b := range buckets {
			if l := d.logs[b]; l != nil {
				if err == nil {
					err = l.finish()
				}
				made[b], bytes = Bucket{ID: b, Entries: l.bucket.LastIndex()}, bytes+l.bucket.Bytes()
				err = errors.Join(err, l.bucket.Close())
			}
		}
		if err == nil {
			err = countSegments(to, made, buckets)
		}
		if err != nil {
			return nil, 0, err
		}
	}
	return made, bytes, core.WriteIdentity(to, id)
}

// rounds returns the new buckets in an order in which neighbours get their partitions from the same old ones: those
// whose numbers leave the same remainder by the greatest common divisor of the two counts.
func (p *Plan) rounds() []event.BucketID {
	divisor := p.Buckets
	for rest := p.Identity.Buckets; rest > 0; {
		divisor, rest = rest, divisor%rest
	}
	order := make([]event.BucketID, p.Buckets)
	for b := range order {
		order[b] = event.BucketID(b)
	}
	slices.SortStableFunc(order, func(a, b event.BucketID) int { return cmp.Compare(int(a)%divisor, int(b)%divisor) })
	return order
}

func countSegments(fs vfs.FS, made []Bucket, buckets []event.BucketID) error {
	for _, b := range buckets {
		files, err := inspect.Segments(fs, b)
		if err != nil {
			return err
		}
		made[b].Copied = len(files)
	}
	return nil
}

// dealer visits old logs, and hands each transaction to its new log, if that is being written.
type dealer struct {
	plan     *Plan
	progress func(int64)
	logs     []*newLog // by new bucket
	old      event.BucketID
	last     uint64 // index of the last entry that was read there

	// Memory that is used again.
	keys     *segment.KeyCache
	events   []event.NewEvent
	assigned []event.Assigned
}

// deal reads the old logs that have partitions of the new ones, one after the other.
func (d *dealer) deal() error {
	id := d.plan.Identity
	needed := make([]bool, id.Buckets)
	for p := range id.Partitions {
		if p := event.PartitionID(p); d.logs[route.BucketOf(p, len(d.logs))] != nil {
			needed[route.BucketOf(p, id.Buckets)] = true
		}
	}
	for b := range needed {
		from := &d.plan.Choices[b]
		if !needed[b] || from.FS == nil {
			continue
		}
		d.old, d.last = event.BucketID(b), 0
		log, err := inspect.Open(from.FS, id, d.old)
		if err == nil {
			err = log.Walk(d)
		}
		if err = cmp.Or(checkLook(from.FS, from.id, d.old, from.look), err); err != nil {
			return err
		}
	}
	return nil
}

// Segment implements [inspect.Visitor].
func (d *dealer) Segment(*inspect.Segment) error { return nil }

// Damage implements [inspect.Visitor]. A new log could not say that events are missing in it.
func (d *dealer) Damage(damage *inspect.Damage) error {
	if damage.Segment == 0 || damage.Header != nil {
		return nil // all entries are there
	}
	return &LossError{Choice: &d.plan.Choices[d.old], Damage: &damage.DamageError}
}

// LossError says that the number of buckets can't be changed, because a log lacks entries.
type LossError struct {
	Choice *Choice
	Damage *event.DamageError // nil: an operator has given the entries up
}

func (e *LossError) Error() string {
	if e.Damage == nil {
		return fmt.Sprintf("%s has given up lost events, and a new log can't have gaps", e.Choice.Name)
	}
	return fmt.Sprintf("%s: %v", e.Choice.Name, e.Damage)
}

// Frame implements [inspect.Visitor].
func (d *dealer) Frame(_ int64, f *segment.Frame) error {
	if d.last++; f.Entry.Index != d.last {
		return &LossError{Choice: &d.plan.Choices[d.old]}
	}
	if f.Entry.Kind != segment.Transaction {
		return nil
	}
	body, err := segment.DecodeBodyWith(f.Entry.Index, f.Entry.Data, d.keys)
	if err != nil {
		return err
	}
	l := d.logs[route.BucketOf(body.Partition, len(d.logs))]
	if l == nil {
		return nil
	}
	d.events, d.assigned = d.events[:0], d.assigned[:0]
	var ev event.Event
	for body.Next(&ev) {
		d.events = append(d.events,
			event.NewEvent{Stream: ev.Stream, Name: ev.Name, Metadata: ev.Metadata, Payload: ev.Payload})
		d.assigned = append(d.assigned, event.Assigned{ID: ev.ID, Version: ev.Version, Timestamp: ev.Timestamp})
	}
	l.add(&event.Transaction{ID: body.Transaction, Key: body.Key, Partition: body.Partition, Events: d.events},
		body.First, d.assigned)
	if int64(len(l.data)) < min(writeMax, l.segmentSize) {
		return nil
	}
	if d.progress != nil {
		d.progress(int64(len(l.data) + len(l.waiting)*segment.FrameHead))
	}
	return l.write()
}
