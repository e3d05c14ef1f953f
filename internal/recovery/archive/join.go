package archive

import (
	"errors"

	"sierradb/core/actor"
)

// joinJob makes one piece of several small ones. It returns nil if there are too few.
func (s *Shipper) joinJob(v *Visit) *Job {
	if s.joins.grow(v.Now) {
		s.pieces.joinFrom = 0
	}
	parts := s.pieces.toJoin(s.joins.bytes)
	if parts == nil {
		return nil
	}
	v.Hooks.Sometimes("archive: pieces joined")
	b := s.builderAt(parts[0].Piece)
	b.setMarks(sortedPieces(parts).lowestClean())
	job := s.rewriteJob(v, b, parts, true)
	job.MayBeSlow = !s.joins.isQuick
	return job
}

// joinSize adapts joins to the link, which they share with new events.
type joinSize struct {
	o      *Options
	bytes  int64 // that a join may have
	quick  int   // joins since the last change
	growAt actor.Instant
	// The last join was slow, or quick. Before the first one and after a failure, it was neither.
	isSlow, isQuick bool
}

// The size doubles after so many quick joins. It also does after some time, since it may be too small for any join.
const (
	growAfterJoins = 16
	growAfter      = 3600 * actor.Second
)

// note takes the outcome of the Put of a join.
func (j *joinSize) note(now actor.Instant, bytes int64, took actor.Instant, err error) {
	wasSlow := j.isSlow
	// With a very short interval, the latency alone would make each Put a slow one.
	j.isSlow = took > max(j.o.Interval, j.o.PutLimit()/12)
	j.isQuick = !j.isSlow && err == nil
	switch {
	case j.isSlow && wasSlow: // it is the link, and not a single request
		j.bytes = bytes / 2
	case j.isSlow || err != nil:
		j.bytes /= 2
	default:
		j.quick++
		return
	}
	j.bytes = max(j.bytes, j.o.PieceBytes/64)
	j.quick, j.growAt = 0, now+growAfter
}

// grow doubles the size if that is due, and says whether it was.
func (j *joinSize) grow(now actor.Instant) bool {
	if j.bytes == j.o.PieceBytes || j.quick < growAfterJoins && now < j.growAt {
		return false
	}
	j.bytes = min(2*j.bytes, j.o.PieceBytes)
	j.quick, j.growAt = 0, now+growAfter
	return true
}

var errSlowJoins = errors.New("the connection is too slow to join objects, so a restore has to fetch many small " +
	"ones: get a faster one, or raise backup.interval_ms")

func (j *joinSize) warning() error {
	if j.isSlow && j.bytes <= j.o.PieceBytes/4 {
		return errSlowJoins
	}
	return nil
}
