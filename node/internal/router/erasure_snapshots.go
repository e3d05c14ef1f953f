package router

import (
	"errors"
	"fmt"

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
	if err := r.eraseSnapshots(k, f, stream, snapshots); err != nil {
		return err
	}
	r.appendOwn(k.Env, f, t, r.Bucket(f.Deletion.Partition))
	if err := f.awaitRecords(k); err != nil {
		return err
	}
	return r.eraseSnapshots(k, f, stream, snapshots)
}

// readSnapshots gives a check as many events of a stream as it needs, from the version last on.
func (r *Router) readSnapshots(k *await.Task, s *deletion.First, last uint64, check *snapshotCheck) error {
	// The stream's last events may be erased, or may be those by which a program makes the clients ignore the snapshots.
	// So the stream is read backwards until a snapshot is found, which is nearly always on the first page.
	page := event.Selection{
		Kind: event.ScanStream, Partition: s.Partition, Stream: s.Stream, To: last, Limit: firstPage, Reverse: true,
	}
	for {
		q := &event.Query{Sink: check, Selection: page}
		err := r.awaitQuery(k, q)
		if errors.Is(err, event.ErrCorrupt) { // that must not prevent an erasure, so the events so far decide, or the id
			return nil
		}
		if err != nil || check.hasSnapshot || !q.More || check.oldest == 0 {
			return err
		}
		page.To, page.Limit = uint64(check.oldest)-1, laterPages
	}
}

// The events in the pages of that read. The first page has all snapshots that a client would load.
const firstPage, laterPages = 8, 1000

// A snapshotCheck is a sink that finds out what a stream with the id of an erased stream's snapshots holds.
type snapshotCheck struct {
	other string // a second stream whose snapshots have that id, as for a and {a}, or ""

	hasForeign, hasSnapshot, hasSnapshotOfOther bool
	oldest                                      event.Version // of the events so far
}

func newSnapshotCheck(snapshots, erased string) *snapshotCheck {
	var c snapshotCheck
	for _, source := range deletion.SourcesOf(snapshots) {
		if source != erased {
			c.other = source
		}
	}
	return &c
}

// isForeign says whether the erasure has to leave the stream alone.
func (c *snapshotCheck) isForeign() bool { return c.hasForeign && !c.hasSnapshot }

// Event takes the events of the stream, from the last one on.
func (c *snapshotCheck) Event(ev *event.Event) bool {
	c.oldest = ev.Version
	if deletion.IsForeign(ev.Stream, ev.Name, ev.Metadata, ev.Payload) {
		c.hasForeign = true
	} else if len(ev.Payload) > 0 { // a notice or an erased event shows nothing
		c.hasSnapshot = true
		c.hasSnapshotOfOther = c.hasSnapshotOfOther || c.other != "" && deletion.IsSnapshotOf(ev.Metadata, c.other)
	}
	return true
}

// checkOtherSource refuses to erase snapshots among which is the only copy of another stream's state. That of a stream
// without any event is of no use, because a load needs the last event that its snapshot covers.
func (r *Router) checkOtherSource(k *await.Task, s *deletion.First, other string) error {
	stream := event.StreamKey{Key: s.Stream.Key, ID: other}
	ends := event.Selection{Kind: event.LastVersion, Partition: s.Partition, Stream: stream}
	l := r.awaitLookup(k, ends, r.Bucket(s.Partition))
	if l.Err != nil || !l.Found || l.First == 0 || l.First > l.Last {
		return l.Err
	}
	return fmt.Errorf("%w: the erasure would destroy the only copy of the state of the trimmed stream %q, whose "+
		"snapshots are in %q, too: if that state may go, erase these snapshots by ETRIM with MAXLEN 0 ERASE, and repeat "+
		"the command", event.ErrInvalid, other, s.Stream.ID)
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
func (r *Router) eraseSnapshots(k *await.Task, f *deleting, of event.StreamKey, snapshots []deletion.First) error {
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
		check := newSnapshotCheck(s.Stream.ID, of.ID)
		err := r.readSnapshots(k, s, l.Last, check)
		isSpared := check.isForeign()
		if err == nil && isSpared {
			err = r.eraseTrimmed(k, f, s)
		} else if err == nil && check.hasSnapshotOfOther {
			err = r.checkOtherSource(k, s, check.other)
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
