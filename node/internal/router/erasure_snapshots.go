package router

import (
	"errors"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/internal/await"
)

// An erasure also erases all snapshots of its stream, by records of their own, so that an undo can tell the streams
// apart. The snapshots go first: if the command breaks off, no event looks erased while a snapshot still shows its
// data. The leader refuses a snapshot that was under way and comes after the erasure, and a second look finds one that
// has come just before it (decision 0360).

// eraseWithSnapshots stores the record of an erasure in a stream, and erases the stream's snapshots.
func (r *Router) eraseWithSnapshots(k *await.Task, f *deleting, record *deletion.Record, stream event.StreamKey) error {
	if err := r.checkSharedSnapshots(k, f.Deletion.Partition, stream); err != nil {
		return err
	}
	t := record.Transaction(event.PartitionID(r.o.Partitions))
	var snapshots []deletion.First
	for _, id := range deletion.SnapshotsOf(stream.ID) {
		// With 0.11.0, the adapter's users take a snapshot in order to keep an aggregate whose events they erase.
		if deletion.IsAdapterSnapshots(id) && r.Format() < segment.Format8 {
			continue
		}
		key := event.StreamKey{Key: stream.Key, ID: id}
		snapshots = append(snapshots, deletion.First{Partition: f.Deletion.Partition, Stream: key})
		// A stream that will be spared needs this note, too, because its first snapshot may be under way.
		t.Events = append(t.Events, event.NewEvent{Stream: deletion.ErasuresOf(key).ID, Name: "erased"})
	}
	if err := r.eraseSnapshots(k, f, snapshots); err != nil {
		return err
	}
	r.appendOwn(k.Env, f, t, r.Bucket(f.Deletion.Partition))
	if err := f.awaitRecords(k); err != nil {
		return err
	}
	return r.eraseSnapshots(k, f, snapshots)
}

// isSpared says whether an erasure leaves a stream alone, although its id is that of the erased stream's snapshots. It
// judges the events up to the version last.
func (r *Router) isSpared(k *await.Task, s *deletion.First, last uint64) (bool, error) {
	// The stream's last events may be erased, or may be those by which a program makes the clients ignore the snapshots.
	// So the stream is read backwards until a snapshot is found, which is nearly always on the first page.
	var check foreignCheck
	page := event.Selection{
		Kind: event.ScanStream, Partition: s.Partition, Stream: s.Stream, To: last, Limit: firstPage, Reverse: true,
	}
	for {
		q := &event.Query{Sink: &check, Selection: page}
		err := r.awaitQuery(k, q)
		if errors.Is(err, event.ErrCorrupt) { // that must not prevent an erasure, so the events so far decide, or the id
			return check.isForeign(), nil
		}
		if err != nil || check.hasSnapshot || !q.More || check.oldest == 0 {
			return check.isForeign(), err
		}
		page.To, page.Limit = uint64(check.oldest)-1, laterPages
	}
}

// The events in the pages of that read.
const firstPage, laterPages = 8, 1000

// A foreignCheck is a sink that applies [deletion.IsForeign].
type foreignCheck struct {
	hasForeign, hasSnapshot bool
	oldest                  event.Version // of the events so far
}

func (c *foreignCheck) isForeign() bool { return c.hasForeign && !c.hasSnapshot }

// Event takes the events of the stream, from the last one on.
func (c *foreignCheck) Event(ev *event.Event) bool {
	c.oldest = ev.Version
	if deletion.IsForeign(ev.Stream, ev.Name, ev.Metadata, ev.Payload) {
		c.hasForeign = true
	} else if len(ev.Payload) > 0 { // a notice or an erased event shows nothing
		c.hasSnapshot = true
	}
	return true
}

// eraseTrimmed erases the trimmed events of a spared stream. They can't be read, so snapshots may be among them, which
// the archive would keep and an undo would bring back.
func (r *Router) eraseTrimmed(k *await.Task, f *deleting, s *deletion.First) error {
	bucket := r.Bucket(s.Partition)
	l := r.awaitLookup(k, event.Selection{Kind: event.LastVersion, Partition: s.Partition, Stream: s.Stream}, bucket)
	if l.Err != nil || event.Version(l.First) <= s.Version {
		return l.Err
	}
	s.Version = event.Version(l.First)
	r.appendRecord(k.Env, f, &deletion.Record{Kind: deletion.TrimErase, Firsts: []deletion.First{*s}}, bucket)
	return f.awaitRecords(k)
}

// eraseSnapshots erases some streams to their ends, if they have grown beyond the given versions and are not spared.
// It updates these versions.
func (r *Router) eraseSnapshots(k *await.Task, f *deleting, snapshots []deletion.First) error {
	for i := range snapshots {
		s := &snapshots[i]
		bucket := r.Bucket(s.Partition)
		l := r.awaitLookup(k, event.Selection{Kind: event.LastVersion, Partition: s.Partition, Stream: s.Stream}, bucket)
		if l.Err != nil {
			return l.Err
		}
		next := event.Version(l.Last + 1)
		if !l.Found || next <= s.Version {
			continue
		}
		isSpared, err := r.isSpared(k, s, l.Last)
		if err == nil && isSpared {
			err = r.eraseTrimmed(k, f, s)
		}
		if err != nil {
			return err
		}
		if isSpared {
			continue
		}
		k.Hooks.Sometimes("router: snapshots erased")
		s.Version = next
		f.Deletion.Snapshots += uint64(next) - l.First
		r.appendRecord(k.Env, f, &deletion.Record{Kind: deletion.TrimErase, Firsts: []deletion.First{*s}}, bucket)
		if err := f.awaitRecords(k); err != nil {
			return err
		}
	}
	return nil
}
