package backup

import (
	"errors"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/job"
	"sierradb/internal/base/split"
	"sierradb/vfs"
)

const (
	// tableEvents is how many events the index of a new log keeps in memory.
	tableEvents = 1 << 15
	// waitingMax is how many bytes of entries wait for one write. A split writes up to 32 logs at once.
	waitingMax = 256 << 10
	// firstTerm is that of all its entries. Nothing that the old logs say of leaders and members is taken over.
	firstTerm = split.Term
)

// newLog writes the log of a new bucket, and its index.
type newLog struct {
	fs          vfs.FS
	id          event.BucketID
	bucket      *bucket.Bucket
	segmentSize int64
	term        uint64          // of the entries that are added
	unsynced    int64           // bytes
	waiting     []segment.Entry // not written yet
	data        []byte          // of these

	rand            *actor.Rand
	own             event.PartitionID
	ownEvents       event.Sequence           // how many the own partition has
	ownVersions     map[string]event.Version // the same by stream
	firstCommitTime int64
	isNew           bool  // it has tombstones, or one of its old logs has commit times
	stored          int64 // the latest commit time; 0: there is none yet
	tick            int64 // the highest one; 0: there is none yet
	held            bool  // it has a hold record

	format              segment.StoreFormat // of the store
	trims, trimErasures streamFirsts
	erased              []deletion.Numbered
}

func openLog(fs vfs.FS, id core.Identity, b event.BucketID, r *actor.Rand) (*newLog, error) {
	if err := makeBucketDir(fs, b); err != nil {
		return nil, err
	}
	opened, err := bucket.Open(fs, core.BucketDir(b), bucket.Options{
		Bucket: b, Partitions: id.Partitions, SegmentSize: id.SegmentSize, Salt: id.Salt, TableEvents: tableEvents,
	})
	if err != nil {
		return nil, err
	}
	// A log begins with the empty entry of its first leader.
	first := segment.Entry{Kind: segment.Empty, Term: firstTerm, Index: 1}
	return &newLog{
		fs: fs, id: b, bucket: opened, segmentSize: id.SegmentSize, term: firstTerm, waiting: []segment.Entry{first},
		rand: r, own: event.PartitionID(id.Partitions), ownVersions: make(map[string]event.Version),
		format: id.Format,
	}, nil
}

// add adds a transaction. It says that all before it is committed, which is true by the time that anybody reads it, and
// takes the least room: so it fits into a segment if it did before.
func (l *newLog) add(
	commitTime segment.CommitTime, txn *event.Transaction, first event.Sequence, assigned []event.Assigned,
) {
	index, start := l.bucket.LastIndex()+uint64(len(l.waiting))+1, len(l.data)
	l.data = commitTime.AppendBody(l.data, txn, first, assigned, index, index-1)
	l.waiting = append(l.waiting,
		segment.Entry{Kind: segment.Transaction, Term: l.term, Index: index, Data: l.data[start:]})
}

// isDue says whether enough entries wait to be written.
func (l *newLog) isDue() bool { return int64(len(l.data)) >= min(waitingMax, l.segmentSize) }

// write appends and indexes the entries that wait.
func (l *newLog) write() error {
	if err := l.bucket.Append(l.waiting); err != nil {
		return err
	}
	for _, e := range l.waiting {
		if err := l.bucket.Apply(e); err != nil {
			return err
		}
	}
	l.unsynced += int64(len(l.data))
	if l.unsynced >= l.segmentSize { // a file stays open until it is synced
		if err := l.sync(); err != nil {
			return err
		}
	}
	l.waiting, l.data = l.waiting[:0], l.data[:0]
	for j := l.bucket.NextIndexJob(true); j != nil; j = l.bucket.NextIndexJob(true) {
		if err := errors.Join(j.Run(job.Unpaced()), l.bucket.IndexJobDone(j)); err != nil {
			return err
		}
	}
	return nil
}

// finish writes the entries that wait, and commits the log.
func (l *newLog) finish() error {
	if err := l.write(); err != nil {
		return err
	}
	return l.commit()
}

// commit makes all that was written durable and committed.
func (l *newLog) commit() error {
	if err := l.bucket.Finish(); err != nil {
		return err
	}
	if err := l.sync(); err != nil {
		return err
	}
	return l.bucket.SaveState(segment.State{Term: l.term, Commit: l.bucket.LastIndex()}, true)
}

func (l *newLog) sync() error {
	l.unsynced = 0
	files, dirs := l.bucket.Unsynced(nil, nil)
	for _, f := range files {
		if err := f.Sync(); err != nil {
			return err
		}
	}
	for _, dir := range dirs {
		if err := l.fs.SyncDir(dir); err != nil {
			return err
		}
	}
	return nil
}
