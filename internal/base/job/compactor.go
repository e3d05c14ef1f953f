package job

import "errors"

// ErrUnpacking says that a repair can go on only when the job of NextUnpacking is done.
var ErrUnpacking = errors.New("the segment has to be unpacked first")

// Compactor chooses the jobs that replace the files of a bucket, one at a time. Only the bucket's replica may call it.
// wall is the present time, and patience how long deleted content may stay in the files, both in milliseconds.
type Compactor interface {
	// Next returns the job that deletions or the inventory need next, or nil if none is due or a job is under way.
	Next(wall, patience int64) *Job
	// NextPacking is Next for segments that are compressed only to save space. Call it only if Next has returned nil.
	NextPacking() *Job
	// NextUnpacking is Next for a packed segment that has to be repaired.
	NextUnpacking() *Job
	// End takes each of these jobs back, finished or not. A job that it returns is under way.
	End(j *Job, failed error) (next *Job, err error)

	// LimitRewrites makes Next call mayBegin when it has found a segment or an index file to rewrite. If the answer is
	// false, that job stays due, and others can run meanwhile.
	LimitRewrites(mayBegin func() bool)
	// AwaitArchive says that the archive lacks the entries from an index on; with 0 it lacks none. Their segments are
	// then compacted only when that is due or the disk is short, so that an undo finds their content in the archive.
	AwaitArchive(first uint64)

	// Overdue says whether deleted content has stayed for longer than patience, or will stay until an operator acts.
	Overdue(wall, patience int64) bool
	// IsAwaited says whether a compaction that needs no repair first has failed, is late, or was asked for with NOW.
	IsAwaited(wall, patience int64) bool
}
