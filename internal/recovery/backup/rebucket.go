package backup

import (
	"cmp"
	"errors"
	"slices"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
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

// A rebucketing writes the logs of a store with another number of buckets.
type rebucketing struct {
	plan     *Plan
	to       vfs.FS
	files    *vfs.Pool
	id       core.Identity // of the new store
	progress func(int64)
	rules    []event.Rule
	made     []Bucket
	bytes    []int64 // by bucket
}

func (p *Plan) newRebucketing(to vfs.FS, r *actor.Rand, progress func(int64)) *rebucketing {
	// Positions name a cluster by the first bytes of its id, and no place in the old logs means anything here. The
	// version stays, because 0.11.0 decides by it whether it serves public addresses.
	id, fresh := p.Identity.Alone(0), core.NewFounding(r, 1)
	fresh.Cluster[6] = id.Cluster[6]
	id.Cluster = fresh.Cluster
	id.Salt = fresh.Salt
	id.Node = core.NewNode(r)
	id.Buckets = p.Buckets
	id.Complete = true
	return &rebucketing{
		plan: p, to: to, files: vfs.NewPool(to, filesMax), id: id, progress: progress,
		made: make([]Bucket, id.Buckets), bytes: make([]int64, id.Buckets),
	}
}

// rebucket makes a store with another number of buckets, without the positions and groups that a split keeps.
func (p *Plan) rebucket(to vfs.FS, r *actor.Rand, progress func(int64)) (made []Bucket, bytes int64, err error) {
	w := p.newRebucketing(to, r, progress)
	old, err := p.survey()
	if err != nil {
		return nil, 0, err
	}
	all := p.sourcesOf(old, p.rounds()...)
	w.rules, p.LeftRules = carriedRules(all)
	p.LeftGroups = slices.ContainsFunc(all, func(o *oldLog) bool { return o.hasGroups })
	begin := func(l *newLog) {
		from := p.sourcesOf(old, l.id)
		l.firstCommitTime = firstCommitTime(all, from)
		l.isNew = slices.ContainsFunc(from, func(o *oldLog) bool { return o.Stored > 0 })
	}
	end := func(l *newLog) error { return l.addRecords(w.rules) }
	for buckets := range slices.Chunk(p.rounds(), logsMax) {
		if err := w.writeLogs(buckets, p.sourcesOf(old, buckets...), r, begin, end); err != nil {
			return nil, 0, err
		}
	}
	return w.commit()
}

// writeLogs writes some new logs in one reading of their old logs. It calls begin before a log gets the transactions of
// clients, and end afterwards.
func (w *rebucketing) writeLogs(
	buckets []event.BucketID, from []*oldLog, r *actor.Rand, begin func(*newLog), end func(*newLog) error,
) (err error) {
	d := &distributor{plan: w.plan, progress: w.progress, logs: make([]*newLog, w.id.Buckets)}
	for _, b := range buckets {
		if d.logs[b], err = openLog(w.files, w.id, b, r); err != nil {
			break
		}
		begin(d.logs[b])
	}
	if err == nil {
		err = merge(from, d.deal)
	}
	for _, b := range buckets {
		l := d.logs[b]
		if l == nil {
			break
		}
		if err == nil {
			err = end(l)
		}
		if err == nil {
			err = l.finish()
		}
		w.made[b] = Bucket{ID: b, Entries: l.bucket.LastIndex()}
		w.bytes[b] = l.bucket.Bytes()
		err = errors.Join(err, l.bucket.Close())
	}
	if err != nil {
		return err
	}
	return countSegments(w.to, w.made, buckets)
}

// commit makes the target a store, and returns what [Plan.Restore] does.
func (w *rebucketing) commit() (made []Bucket, bytes int64, err error) {
	for _, n := range w.bytes {
		bytes += n
	}
	return w.made, bytes, w.plan.commit(w.to, w.id)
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

// survey reads all old logs, for what is deleted in them. The result is by bucket, and nil where there is none.
func (p *Plan) survey() (old []*oldLog, err error) {
	old = make([]*oldLog, len(p.Choices))
	for b := range p.Choices {
		if p.Choices[b].FS != nil && err == nil {
			old[b] = p.oldLog(event.BucketID(b))
			err = old[b].survey(nil)
		}
	}
	return old, err
}

// sourcesOf returns those of the old logs that have partitions of some new buckets.
func (p *Plan) sourcesOf(old []*oldLog, buckets ...event.BucketID) []*oldLog {
	needed := make([]*oldLog, len(old))
	for _, b := range buckets {
		for partition := int(b); partition < p.Identity.Partitions; partition += p.Buckets {
			from := route.BucketOf(event.PartitionID(partition), len(old))
			needed[from] = old[from]
		}
	}
	return slices.DeleteFunc(needed, func(o *oldLog) bool { return o == nil })
}

// distributor hands each transaction of old logs to its new log, if that is being written.
type distributor struct {
	plan     *Plan
	progress func(int64)
	logs     []*newLog // by new bucket

	// Memory that is used again.
	events   []event.NewEvent
	assigned []event.Assigned
	fates    fates
}

func (d *distributor) deal(f *oldFrame) error {
	body := &f.body
	if event.IsOwn(body.Partition, d.plan.Identity.Partitions) {
		return nil
	}
	l := d.logs[route.BucketOf(body.Partition, len(d.logs))]
	if l == nil {
		return nil
	}
	d.events = d.events[:0]
	d.assigned = d.assigned[:0]
	d.fates = fates{body.First, d.fates.of[:0]}
	var ev event.Event
	for body.Next(&ev) {
		ev.Meet(f.log.deletions.Fate(&ev, f.at))
		if ev.Fate != event.Kept {
			// No name is shorter, so the entry fits a segment if it did. The tombstone keeps the day of the time.
			ev.Name, ev.Timestamp = "-", body.Latest()
			l.noteDeleted(&ev, f.log.deletions.State)
		}
		d.events = append(d.events, event.NewEvent{
			Stream: ev.Stream, Name: ev.Name, Metadata: ev.Metadata, Payload: ev.Payload, Tags: ev.Tags, Due: ev.Due,
		})
		d.assigned = append(d.assigned, event.Assigned{ID: ev.ID, Version: ev.Version, Timestamp: ev.Timestamp})
		d.fates.of = append(d.fates.of, ev.Fate)
	}
	txn := event.Transaction{ID: body.Transaction, Key: body.Key, Partition: body.Partition, Events: d.events}
	l.add(l.commitTimeOf(f, d.plan.now), &txn, body.First, d.assigned)
	if d.fates.Any() {
		if err := l.compactLast(&d.fates); err != nil {
			return err
		}
	}
	if !l.isDue() {
		return nil
	}
	d.progress(int64(len(l.data) + len(l.waiting)*segment.FrameHead))
	return l.write()
}
