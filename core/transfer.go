package core

import (
	"errors"
	"fmt"
	"io"
	"path"
	"slices"

	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/segment"
	"sierradb/internal/base/job"
	"sierradb/vfs"
)

// A Transfer makes a replica of a bucket from the files of another node, the source. It copies the committed frames,
// which never change except into tombstones, the snapshot of deletions and the index files; Raft replicates the rest
// afterwards. Until the transfer ends, the directory has the file "removed", so a crash leaves no partial replica. The
// next Transfer continues with the segments that are there.
type Transfer struct {
	job.Job
	store  *Store
	fs     vfs.FS // without the journal
	bucket event.BucketID
	id     uint64
	from   vfs.FS // the source; nil: the replica consists of what earlier transfers have left
	leader vfs.FS // the files of the probable leader, to see whether the source lags; may be nil

	pace *job.Pace
	kept int64 // bytes of the files that are complete
	log  transferredLog
	out  output
}

const (
	// transferName is an empty file. Beside the file "removed", it says that the segments belong to an unfinished
	// Transfer, and are worth keeping.
	transferName = "transfer"
	// pieceCost is the least that a piece of work is charged, in bytes, since it may wait for the source or for a sync.
	pieceCost = 1 << 10
)

// ErrNothingToTransfer says that neither the other node nor an earlier transfer has given a committed entry.
var ErrNothingToTransfer = errors.New("there is no committed entry to transfer")

// NewTransfer prepares the transfer of a replica that gets the Raft id id. Nobody else may use the bucket until the
// transfer has ended.
func (s *Store) NewTransfer(b event.BucketID, id uint64, from, leader vfs.FS) *Transfer {
	t := &Transfer{store: s, fs: s.identityFile.fs, bucket: b, id: id, from: from, leader: leader}
	t.Job = job.Job{Purpose: job.Transfer, Run: t.run, Abandon: t.close}
	t.Bytes = func() int64 { return t.kept + t.out.size }
	return t
}

// run gives the store the replica. After an error the store has no replica.
func (t *Transfer) run(p *job.Pace) error {
	t.pace = p
	err := inTurn(t.begin(), t.resume, t.copyLog, t.copyIndex, t.finish)
	t.close()
	return err
}

// close closes all files, and the connections to other nodes.
func (t *Transfer) close() {
	t.log.closeSource()
	t.out.abandon()
	hangUp(t.from)
	hangUp(t.leader)
}

func hangUp(other vfs.FS) {
	if c, ok := other.(io.Closer); ok {
		_ = c.Close() // it was only read
	}
}

func (t *Transfer) path(name string) string { return path.Join(bucketDir(t.bucket), name) }

func (t *Transfer) seed(number uint64) uint32 { return segment.Seed(t.store.Salt(), t.bucket, number) }

// isTransfer says whether the names in a bucket's directory are those of an unfinished transfer.
func isTransfer(names []string) bool {
	return slices.Contains(names, transferName) && slices.Contains(names, removedName)
}

// begin keeps the segments of an earlier transfer up to the first gap, and deletes everything else.
func (t *Transfer) begin() error {
	if !errors.Is(t.store.errs[t.bucket], ErrNoReplica) {
		return fmt.Errorf("%w: this node has a replica of bucket %d already", event.ErrInvalid, t.bucket)
	}
	names, err := t.fs.List(bucketDir(t.bucket))
	if err != nil && !errors.Is(err, vfs.ErrNotExist) {
		return err
	}
	if !isTransfer(names) {
		return nil
	}
	for slices.Contains(names, bucket.SegmentName(t.log.number+1)) {
		t.log.number++
	}
	for _, name := range names {
		switch n, isSegment := bucket.SegmentNumber(name); {
		case isSegment && n <= t.log.number:
			size, err := sizeOf(t.fs, t.path(name))
			t.kept += size
			if err != nil {
				return err
			}
		case name != transferName && name != removedName && name[len(name)-1] != '/':
			if err := t.fs.Remove(t.path(name)); err != nil {
				return err
			}
		}
	}
	t.store.o.Hooks.Sometimes("transfer: continued")
	t.log.prepared = true
	return t.fs.SyncDir(bucketDir(t.bucket)) // a segment behind a gap must not come back once the gap is filled
}

// prepare makes the directory of a new transfer.
func (t *Transfer) prepare() error {
	if t.log.prepared {
		return nil
	}
	t.log.prepared = true
	err := t.store.deleteReplica(t.bucket)
	if err == nil {
		t.store.o.Hooks.Observe(&fact.ReplicaMade{Bucket: t.bucket})
		err = t.fs.MkdirAll(bucketDir(t.bucket))
	}
	return inTurn(err,
		func() error { return t.fs.SyncDir(path.Dir(bucketDir(t.bucket))) },
		func() error { return vfs.WriteFile(t.fs, t.path(removedName), nil) },
		func() error { return vfs.WriteFile(t.fs, t.path(transferName), nil) })
}

// finish turns the transferred files into a replica, and opens the bucket.
func (t *Transfer) finish() error {
	s := t.store
	b := t.bucket
	last := t.log.last
	// raft.state gets a valid mark (marks.go). Without it, recovery would suspect that confirmed entries are lost.
	state := segment.State{Term: last.Term, Commit: last.Index, Batch: segment.Batch{First: last.Index + 1},
		Mark: s.marks().Running}
	info := ReplicaInfo{ID: t.id, Filling: true, Shared: true, Unconfirmed: true}
	err := inTurn(t.fs.SyncDir(bucketDir(b)),
		func() error { return t.fs.Remove(t.path(transferName)) },
		func() error {
			return vfs.WriteFile(t.fs, t.path(bucket.StateName), segment.EncodeState(t.seed(0), state))
		},
		func() error { return s.writeReplicaInfo(b, info) },
		func() error { return t.fs.Remove(t.path(removedName)) },
		func() error { return t.fs.SyncDir(bucketDir(b)) })
	if err != nil {
		return err
	}
	s.o.Hooks.Observe(&fact.Reopened{Bucket: b, Changed: true})
	made, err := s.openBucket(b, true)
	if err != nil {
		return err
	}
	if !made.IsWhole() || made.Frozen() != nil || made.LastIndex() != last.Index {
		return errors.Join(fmt.Errorf("%w: the transferred log does not read as it was written", vfs.ErrIO), made.Close())
	}
	s.buckets[b], s.errs[b], s.replicas[b] = made, nil, info
	s.unmarkAwaited(b)
	return nil
}

// inTurn returns err if it is not nil. Otherwise it runs the steps in order, and returns the first error.
func inTurn(err error, steps ...func() error) error {
	for i := 0; i < len(steps) && err == nil; i++ {
		err = steps[i]()
	}
	return err
}

func sizeOf(fs vfs.FS, name string) (int64, error) {
	f, err := fs.Open(name, vfs.Read)
	if err != nil {
		return 0, err
	}
	size, err := f.Size()
	return size, errors.Join(err, f.Close())
}
