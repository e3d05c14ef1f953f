package inspect

import (
	"errors"
	"slices"

	"sierradb/core"
	"sierradb/core/bucket"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// A Trim is what a trim record does to one stream of a client. The record does not say whether a client or a retention
// policy has caused it, so [JudgeTrims] derives that from a log.
type Trim struct {
	deletion.First
	Stored int64 // the stored time of the record

	IsOfPolicy bool // a retention policy of the log deletes these events, too, from the time of the record on
	IsDone     bool // the log has trimmed these events; it may be false if only a table of deletions says so
}

// JudgeTrims sets IsOfPolicy and IsDone of some trims, by the end of a bucket's log. It reads the index files and the
// snapshot of the deletions, and from the log what those lack, which is all of an archive's log. If it meets
// corruption, it stops without an error, and the remaining trims keep their fields.
func JudgeTrims(fs vfs.FS, id core.Identity, b event.BucketID, trims []*Trim) (err error) {
	if len(trims) == 0 {
		return nil
	}
	x, log, err := openIndexed(fs, id, b)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, x.Close()) }()
	j := &trimJudge{tail: newTail(x, log), index: x, log: log}
	j.only = make(map[event.StreamKey]bool)
	for _, t := range trims {
		j.only[t.Stream] = true
	}
	err = errors.Join(j.readSaved(), j.readIndexed(x, log), log.Walk(j.tail))
	for i := 0; i < len(trims) && err == nil && len(j.corruption) == 0; i++ { // a lost record may have ended a policy
		err = j.judge(trims[i])
	}
	if errors.Is(err, event.ErrCorrupt) {
		return nil
	}
	return err
}

type trimJudge struct {
	*tail
	index *index.Index
	log   *Log
}

// readSaved begins with the snapshot of the deletions, if it is one of this log. A store with a retention policy has a
// record for each round, all over its log.
func (j *trimJudge) readSaved() error {
	l := j.log
	saved, err := bucket.ReadDeletionsForCopy(l.fs, l.Dir, segment.Seed(l.identity.Salt, l.Bucket, 0))
	if saved == nil {
		return err
	}
	state, records := saved.State(l.identity.Partitions)
	// If the frame can't be read, the records themselves say the same.
	f, err := l.readFrame(place{saved.Last.Segment, saved.Last.Offset})
	if err == nil && f.CRC == saved.Last.CRC && state != nil {
		j.deletions.State = state
		j.savedRecords = records
		j.savedThrough = deletion.MarkOf(saved.Last)
	}
	return nil
}

func (j *trimJudge) judge(t *Trim) error {
	s := j.last[t.Stream]
	if s == nil {
		next, err := j.index.NextVersion(t.Partition, t.Stream)
		if err != nil || next == 0 {
			return err
		}
		s = &tailStream{StreamEnd: event.StreamEnd{Stream: t.Stream, Partition: t.Partition, Last: next - 1}}
	}
	first, err := s.first(j.index, j.deletions)
	if err != nil || t.Version > s.Last+1 {
		return err
	}
	t.IsDone = t.Version <= first
	t.IsOfPolicy = slices.ContainsFunc(j.deletions.Rules(), func(r event.Rule) bool {
		if !r.AppliesTo(t.Stream.ID) || err != nil {
			return false
		}
		if t.Version == 0 || r.MaxLength > 0 && uint64(s.Last+1-t.Version) >= r.MaxLength {
			return true
		}
		if r.MaxAge == 0 {
			return false
		}
		var time int64
		time, err = j.ageBegins(s, t.Version-1)
		return err == nil && time < t.Stored-r.MaxAge
	})
	return err
}

// ageBegins returns the commit time of an event. An event without one counts as stored with the first event of the
// system partition, where commit times begin.
func (j *trimJudge) ageBegins(s *tailStream, version event.Version) (int64, error) {
	at, err := s.markOf(j.index, uint64(version))
	if err != nil {
		return 0, err
	}
	if time, err := j.commitTime(at); err != nil || time > 0 {
		return time, err
	}
	indexed, err := j.index.Partition(nil, event.PartitionID(j.log.identity.Partitions), 0, 0, 1, false)
	if err != nil {
		return 0, err
	}
	if len(indexed) > 0 {
		return j.commitTime(markAt(indexed[0]))
	}
	return j.commitTime(j.firstOwn)
}

// commitTime returns that of the transaction at a mark, or 0 if it has none.
func (j *trimJudge) commitTime(at deletion.Mark) (int64, error) {
	if at == deletion.Never {
		return deletion.Unknown, nil
	}
	f, err := j.log.readFrame(place{at.Segment(), at.Place(0).Offset})
	if err != nil {
		return 0, err
	}
	body, err := segment.DecodeBodyWithoutKey(f.Entry.Index, f.Entry.Data)
	if err != nil || body.Stored == 0 {
		return 0, err
	}
	return j.deletions.Timeline().Time(at, body.Stored), nil
}
