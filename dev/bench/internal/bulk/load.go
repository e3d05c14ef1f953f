package bulk

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// These counts are the defaults of the server.
const (
	buckets    = 4
	partitions = 32
)

const (
	// batchEntries is how many entries are written at once. Each names the commit index that a
	// leader had when it proposed the batch.
	batchEntries = 64
	// syncEvents is how many events are written between two syncs. They keep the disk busy, and
	// other programs that sync from waiting for gigabytes.
	syncEvents = 1 << 18
	// entryBytes is more than an event takes in the log.
	entryBytes = 384
	// term is that of the first leader.
	term = 1
)

// Load writes the events into the root of fs, which must be empty. They are durable when it
// returns. progress, if not nil, is called with the number of events so far. After an error, or if
// ctx ends, the files that are there are of no use.
//
// The events are committed but not applied, so that a load needs no index: it takes some 50 bytes
// of memory for an event. The next start applies them.
func (c *Contents) Load(ctx context.Context, fs vfs.FS, progress func(events int)) (err error) {
	if err := c.checkRoot(fs); err != nil {
		return err
	}
	o := c.storeOptions()
	store, err := core.Open(fs, o)
	if err != nil {
		return fmt.Errorf("make a store: %w", err)
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	l := &loader{contents: c, fs: fs, logs: make([]log, o.Buckets), versions: make([]uint32, c.o.Streams)}
	for i := range l.logs {
		if err := l.logs[i].begin(store, event.BucketID(i)); err != nil {
			return err
		}
	}
	for i := range c.o.Events {
		if err := l.add(i); err != nil {
			return fmt.Errorf("load event %d: %w", i, err)
		}
		if done := i + 1; done%syncEvents == 0 || done == c.o.Events {
			if err := errors.Join(l.sync(), ctx.Err()); err != nil {
				return fmt.Errorf("load events up to %d: %w", i, err)
			}
			if progress != nil {
				progress(done)
			}
		}
	}
	return l.commit()
}

func (c *Contents) storeOptions() core.Options {
	return core.Options{
		Buckets: cmp.Or(c.o.Buckets, buckets), Partitions: partitions, SegmentSize: c.o.SegmentSize,
		Rand: actor.NewRand(c.o.Seed), Owner: "a loader",
	}
}

// checkRoot returns an error unless fs is empty and has room for the events.
func (c *Contents) checkRoot(fs vfs.FS) error {
	names, err := fs.List(".")
	if err != nil {
		return fmt.Errorf("list the directory: %w", err)
	}
	if len(names) > 0 {
		return fmt.Errorf("the directory holds %s: expected an empty one", names[0])
	}
	free, err := fs.Free(".")
	if err != nil {
		return fmt.Errorf("ask for free space: %w", err)
	}
	if need := uint64(c.o.Events) * entryBytes; free < need {
		return fmt.Errorf("%d events take up to %d MB: the disk has %d MB left", c.o.Events, need>>20, free>>20)
	}
	return nil
}

// A loader writes the events in their order.
type loader struct {
	contents  *Contents
	fs        vfs.FS
	logs      []log
	versions  []uint32 // of the next event, by stream
	sequences [partitions]event.Sequence
	event     Event
}

// add adds event i to its log.
func (l *loader) add(i int) (err error) {
	ev := &l.event
	l.contents.Event(i, ev)
	p := route.PartitionOf(ev.Key, partitions)
	txn := event.Transaction{ID: ev.ID, Key: ev.Key, Home: true, Partition: p,
		Events: []event.NewEvent{{Stream: ev.StreamID, Name: EventName, Payload: ev.Payload[:]}}}
	at := []event.Assigned{{ID: ev.ID, Version: event.Version(l.versions[ev.Stream]), Timestamp: ev.Time}}
	if ev.Tag != "" {
		txn.Events[0].Tags, err = event.NewTags(ev.Tag)
	}
	err = errors.Join(err, l.logs[route.BucketOf(p, len(l.logs))].add(segment.CommitTime{}, &txn, l.sequences[p], at))
	l.versions[ev.Stream]++
	l.sequences[p]++
	return err
}

// sync makes durable what was added.
func (l *loader) sync() error {
	for i := range l.logs {
		if err := l.logs[i].sync(l.fs); err != nil {
			return err
		}
	}
	return nil
}

// commit notes that all entries are committed.
func (l *loader) commit() error {
	for i := range l.logs {
		b := l.logs[i].bucket
		state := b.HardState()
		state.Commit = b.LastIndex()
		if err := b.SaveState(state, true); err != nil {
			return err
		}
	}
	return nil
}

// A log is that of a bucket.
type log struct {
	bucket  *bucket.Bucket
	waiting []segment.Entry // not yet written
	data    []byte          // of these
}

// begin writes what the log of a new bucket begins with: an empty entry of its first leader.
func (l *log) begin(store *core.Store, id event.BucketID) (err error) {
	if l.bucket, err = store.Bucket(id); err != nil {
		return err
	}
	if err := l.bucket.SaveState(segment.State{Term: term, Vote: 1}, true); err != nil {
		return err
	}
	return l.bucket.Append([]segment.Entry{{Kind: segment.Empty, Term: term, Index: 1}})
}

// add adds a transaction, and writes the batch if that is full.
func (l *log) add(
	when segment.CommitTime, txn *event.Transaction, first event.Sequence, assigned []event.Assigned,
) error {
	commit := l.bucket.LastIndex()
	index, start := commit+uint64(len(l.waiting))+1, len(l.data)
	l.data = when.AppendBody(l.data, txn, first, assigned, index, commit)
	l.waiting = append(l.waiting, segment.Entry{
		Kind: segment.Transaction, Term: l.bucket.HardState().Term, Index: index, Data: l.data[start:],
	})
	if len(l.waiting) < batchEntries {
		return nil
	}
	return l.write()
}

func (l *log) write() error {
	err := l.bucket.Append(l.waiting)
	l.waiting, l.data = l.waiting[:0], l.data[:0]
	return err
}

func (l *log) sync(fs vfs.FS) error {
	if err := l.write(); err != nil {
		return err
	}
	files, dirs := l.bucket.Unsynced(nil, nil)
	for _, f := range files {
		if err := f.Sync(); err != nil {
			return err
		}
	}
	for _, dir := range dirs {
		if err := fs.SyncDir(dir); err != nil {
			return err
		}
	}
	return nil
}
