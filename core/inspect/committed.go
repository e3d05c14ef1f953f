package inspect

import (
	"errors"

	"sierradb/core"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// Committed returns the commit index that the last frames of a bucket name. It may be ahead of raft.state, which a
// running node updates later.
func Committed(fs vfs.FS, id core.Identity, b event.BucketID) (commit uint64, err error) {
	files, err := Segments(fs, b)
	if err != nil {
		return 0, err
	}
	l := &Log{Bucket: b, fs: fs, identity: id}
	for i := len(files) - 1; i >= 0 && commit == 0 && err == nil; i-- { // the last segments may still be empty
		f, s, openErr := l.open(files[i])
		if openErr != nil {
			return 0, unlessMissing(openErr)
		}
		commit, err = s.scan.Proven(0, s.Size, segment.Batch{})
		err = errors.Join(err, f.Close())
	}
	return commit, err
}
