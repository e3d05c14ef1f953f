package inspect

import (
	"errors"
	"strings"

	"sierradb/core"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// Streams calls each with every stream of a bucket, in no particular order, and returns how many events there are. It
// reads the index files, and of the log only what they lack, so it finds no other damage. The store may be in use.
func Streams(
	fs vfs.FS, id core.Identity, b event.BucketID, each func(event.StreamEnd),
) (events uint64, damage []Damage, err error) {
	x, log, err := openIndexed(fs, id, b)
	if err != nil {
		return 0, nil, err
	}
	defer func() { err = errors.Join(err, x.Close()) }()
	t := tail{behind: x.Sealed().Entry, last: make(map[event.StreamKey]event.StreamEnd), keys: segment.NewKeyCache(4096)}
	if err := log.Walk(&t); err != nil {
		return 0, nil, err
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
			if newer, ok := t.last[s.Stream]; ok {
				s = newer
				delete(t.last, s.Stream)
			}
			each(s)
		}
		if len(list) < page {
			break
		}
	}
	for _, s := range t.last { //det:ok the order is left open
		each(s)
	}
	return x.Events() + t.events, t.damage, nil
}

// openTries is how often index files are listed while a server replaces them.
const openTries = 10

// openIndexed opens the index files of a bucket, and its log at the last segment that they know.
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
	if flaws != nil { // the log says the same
		err = x.Close()
		x = index.New(bucket.IndexOptions(fs, l.Dir, id.Salt, b, id.Partitions))
	}
	if n := len(x.Sealed().Segments); n > 0 {
		err = l.skipTo(uint64(n))
	}
	return x, l, err
}

// skipTo begins with a segment. What its header says of the log before it is believed.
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
		return &event.DamageError{File: s.Name, Reason: flaw.Error()}
	}
	l.started, l.segment = true, number
	l.last, l.lastTerm, l.lastCRC = h.Base-1, h.PrevTerm, h.PrevCRC
	for _, n := range h.NextSequences {
		l.next[n.Partition] = n.Sequence
	}
	for len(l.files) > 0 && l.files[0] < number {
		l.files = l.files[1:]
	}
	return nil
}

// tail is what comes in the log behind an entry.
type tail struct {
	behind uint64
	events uint64
	last   map[event.StreamKey]event.StreamEnd
	damage []Damage
	keys   *segment.KeyCache
}

// Segment implements [Visitor].
func (t *tail) Segment(*Segment) error { return nil }

// Damage implements [Visitor].
func (t *tail) Damage(d *Damage) error {
	t.damage = append(t.damage, *d)
	return nil
}

// Frame implements [Visitor].
func (t *tail) Frame(_ int64, f *segment.Frame) error {
	if f.Entry.Kind != segment.Transaction || f.Entry.Index <= t.behind {
		return nil
	}
	body, err := segment.DecodeBodyWith(f.Entry.Index, f.Entry.Data, t.keys)
	if err != nil {
		return err
	}
	var ev event.Event
	for body.Next(&ev) {
		t.events++
		key := event.StreamKey{Key: ev.Key, ID: ev.Stream}
		s, known := t.last[key]
		if !known {
			key.ID = strings.Clone(key.ID)
			s = event.StreamEnd{Stream: key, Partition: ev.Partition}
		}
		s.Last = ev.Version
		t.last[s.Stream] = s
	}
	return nil
}
