package inspect

import (
	"errors"

	"sierradb/core"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// Found is a valid frame and its place. Index is 0 if no frame was found.
type Found struct {
	Index uint64
	CRC   uint32
	at    place
}

// Newest is what the last frames of a bucket say.
type Newest struct {
	// Commit is the commit index that the last frames name, or the caller's commit index if that is higher. The frames
	// may be ahead of raft.state, which a running node updates later.
	Commit    uint64
	Last      Found // the highest entry whose frame is valid
	Committed Found // the highest such entry up to Commit
}

// ReadNewest reads the last frames of a bucket. known is the highest commit index that the caller knows. Unless the
// frames name a higher commit index, each segment is read at most once.
func ReadNewest(fs vfs.FS, id core.Identity, b event.BucketID, known uint64) (n Newest, err error) {
	files, err := Segments(fs, b)
	l := &Log{Bucket: b, fs: fs, identity: id}
	isComplete := func() bool { return n.Commit > 0 && (n.Committed.Index > 0 || known == 0) }
	for i := len(files) - 1; i >= 0 && !isComplete() && err == nil; i-- { // the last segments may still be empty
		f, s, openErr := l.open(files[i])
		if openErr != nil {
			return Newest{Commit: known}, unlessMissing(openErr)
		}
		err = errors.Join(n.search(s, known), f.Close())
	}
	if err == nil && n.Commit > known {
		n.Committed = Found{}
		n.Committed.Index, n.Committed.CRC, err = LastFrame(fs, id, b, n.Commit)
	}
	n.Commit = max(n.Commit, known)
	return n, unlessMissing(err)
}

// search reads one segment, and fills in those fields of n that no later segment has filled in.
func (n *Newest) search(s *Segment, known uint64) error {
	ofLater := *n
	_, err := s.scan.Search(0, func(int64, uint64) bool { return true }, func(off int64, f segment.Frame) bool {
		e := &f.Entry
		found := Found{e.Index, f.CRC, place{s.Number, off}}
		if ofLater.Last.Index == 0 && e.Index > n.Last.Index {
			n.Last = found
		}
		if ofLater.Committed.Index == 0 && e.Index > n.Committed.Index && e.Index <= known {
			n.Committed = found
		}
		h, err := segment.DecodeHead(e.Index, e.Data)
		if ofLater.Commit == 0 && err == nil && e.Kind == segment.Transaction {
			n.Commit = max(n.Commit, segment.Batch{}.Proof(e.Index, h.Commit))
		}
		return true
	})
	return err
}

// IsIn says whether another replica or copy of the log has the same frame. IsIn looks at the same place first, which
// usually saves a search.
func (f Found) IsIn(fs vfs.FS, id core.Identity, b event.BucketID) (bool, error) {
	l := &Log{Bucket: b, fs: fs, identity: id}
	if file, s, err := l.open(f.at.segment); err == nil {
		frame, flaw, err := s.scan.Frame(f.at.off)
		if errors.Join(err, flaw, file.Close()) == nil && frame.Entry.Index == f.Index && frame.CRC == f.CRC {
			return true, nil
		}
	}
	crc, ok, err := FrameCRC(fs, id, b, f.Index)
	return ok && crc == f.CRC, err
}
