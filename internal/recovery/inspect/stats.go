package inspect

import (
	"cmp"
	"errors"

	"sierradb/core"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/vfs"
)

// KeptStreams calls each for every stream of a bucket that has untrimmed events, with the first untrimmed version, in
// no particular order. It returns the number of untrimmed events. KeptStreams reads the index files, and from the log
// only the deletion records and the entries that are not indexed yet, so it finds no corruption elsewhere. The store
// may be in use.
func KeptStreams(
	fs vfs.FS, id core.Identity, b event.BucketID, each func(s event.StreamEnd, first event.Version),
) (events uint64, corruption []Corruption, err error) {
	x, log, err := openIndexed(fs, id, b)
	if err != nil {
		return 0, nil, err
	}
	defer func() { err = errors.Join(err, x.Close()) }()
	t := newTail(x, log)
	if err := errors.Join(t.readIndexed(x, log), log.Walk(t)); err != nil {
		return 0, nil, err
	}
	events = x.Events() + t.events
	give := func(s *tailStream) error {
		first, err := s.first(x, t.deletions)
		events -= min(events, uint64(first))
		if err == nil && first <= s.Last {
			each(s.StreamEnd, first)
		}
		return err
	}
	for !x.SortStreams(1) {
	}
	const page = 4096
	var list []event.StreamEnd
	for {
		after := event.StreamKey{}
		if len(list) > 0 {
			after = list[len(list)-1].Stream
		}
		if list, err = x.Streams(list[:0], "", after, page); err != nil {
			return 0, nil, err
		}
		for _, s := range list {
			if err := give(cmp.Or(t.last[s.Stream], &tailStream{StreamEnd: s})); err != nil {
				return 0, nil, err
			}
			delete(t.last, s.Stream)
		}
		if len(list) < page {
			break
		}
	}
	for _, s := range t.last { //det:ok the order is left open
		if err := give(s); err != nil {
			return 0, nil, err
		}
	}
	return events, t.corruption, nil
}

// openTries is how often index files are listed while a server replaces them.
const openTries = 10

// openIndexed opens the index files of a bucket, and positions its log at the last segment that the index covers.
func openIndexed(fs vfs.FS, id core.Identity, b event.BucketID) (x *index.Index, l *Log, err error) {
	var flaws []error
	for try := 1; ; try++ {
		if l, err = Open(fs, id, b); err != nil {
			return nil, nil, err
		}
		names, err := fs.List(l.Dir)
		if err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return nil, nil, err
		}
		x, flaws = index.Open(bucket.IndexOptions(fs, l.Dir, id.Salt, b, id.Partitions), names, l.State.Commit)
		if !errors.Is(errors.Join(flaws...), vfs.ErrNotExist) || try == openTries {
			break
		}
		if err := x.Close(); err != nil {
			return nil, nil, err
		}
	}
	if x.IsCorrupt() { // the whole log is read then. Other flaws only shorten the index, or concern its terms
		if err := x.Close(); err != nil {
			return nil, nil, err
		}
		x = index.New(bucket.IndexOptions(fs, l.Dir, id.Salt, b, id.Partitions))
	}
	if n := len(x.Sealed().Segments); n > 0 {
		err = l.skipTo(uint64(n))
	}
	return x, l, err
}

// skipTo makes the walk begin at a segment, and trusts what the segment's header says about the log before it.
func (l *Log) skipTo(number uint64) error {
	f, s, err := l.open(number)
	if err != nil {
		return err
	}
	h, _, flaw, err := s.scan.Header()
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	if flaw != nil {
		return &event.CorruptionError{File: s.Name, Reason: flaw.Error()}
	}
	l.segment = number
	l.beginAt(&h)
	for len(l.files) > 0 && l.files[0] < number {
		l.files = l.files[1:]
	}
	return nil
}
