package storetest

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"slices"

	"sierradb/core"
	"sierradb/core/bucket"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// Written is an event that Append has made.
type Written struct {
	event.Event
	Bucket event.BucketID
	At     event.Place
}

// history is what a bucket has in its own partition.
type history struct {
	records uint64
	events  uint64 // records and others
	state   *deletion.State
}

// nextCommitTime returns that of the next transaction of a bucket. A millisecond passes with each one.
func (s *Store) nextCommitTime(b event.BucketID, own bool) segment.CommitTime {
	s.now++
	if s.tick > 0 && !own {
		s.tick++
	}
	commitTime := segment.CommitTime{Tick: s.tick}
	if own || s.histories[b].events > 0 {
		commitTime.Stored = s.Now()
	}
	if commitTime.Tick > 0 || commitTime.Stored > 0 {
		commitTime.Noise = uint32(s.rand.Uint64())
	}
	return commitTime
}

// SetTick gives ticks to the next transactions, ascending from above a positive one.
func (s *Store) SetTick(tick int64) { s.tick = tick }

// MoveClock makes the next commit times later by some milliseconds, or earlier. After the latter, a rewind record has
// to come first in each bucket.
func (s *Store) MoveClock(millis int64) { s.now += millis }

// Now returns the commit time of the last transaction, as if it had one.
func (s *Store) Now() int64 { return 1_700_000_000_000 + s.now }

// Delete appends and commits a record, and returns where it stands.
func (s *Store) Delete(id event.BucketID, r deletion.Record) (at event.Place, err error) {
	h := &s.histories[id]
	if h.state == nil {
		h.state = deletion.NewState(s.partitions)
	}
	txn, commitTime := r.Transaction(event.PartitionID(s.partitions)), s.nextCommitTime(id, true)
	switch r.Kind {
	case deletion.Rewind:
		commitTime.Format = segment.FormatUpgraded
	case deletion.KeepStream, deletion.Purge, deletion.History:
		commitTime.Format = segment.Format6
	case deletion.TrimErase, deletion.PurgeErased:
		commitTime.Format = segment.Format7
	}
	placed := []event.Assigned{{ID: event.NewID(s.rand, commitTime.Stored, txn.Key), Version: event.Version(h.records)}}
	err = s.commit(id, commitTime, &txn, event.Sequence(h.events), placed)
	h.records++
	h.events++
	h.state.Apply(&r)
	return at, errors.Join(err, s.frames(id, func(f *segment.Frame, here event.Place) {
		at, at.CRC = here, f.CRC
	}))
}

// SaveProgress appends the first event of a stream of the own partition, as a consumer group does with its progress.
func (s *Store) SaveProgress(id event.BucketID, stream string) error {
	return s.AppendOwn(id, stream, nil)
}

// AppendOwn is SaveProgress with a payload.
func (s *Store) AppendOwn(id event.BucketID, stream string, payload []byte) error {
	h, commitTime := &s.histories[id], s.nextCommitTime(id, true)
	txn := event.Transaction{
		Key: route.HomeOf(stream), Partition: event.PartitionID(s.partitions),
		Events: []event.NewEvent{{Stream: stream, Name: "progress", Payload: payload}},
	}
	placed := []event.Assigned{{ID: event.NewID(s.rand, commitTime.Stored, txn.Key)}}
	err := s.commit(id, commitTime, &txn, event.Sequence(h.events), placed)
	h.events++
	return err
}

// Events returns those of clients, bucket by bucket. Each has the fate that the deletions so far give it, and the
// content that its file has.
func (s *Store) Events() (all []Written, err error) {
	for id := range s.histories {
		id, state := event.BucketID(id), s.histories[id].state
		err = errors.Join(err, s.frames(id, func(f *segment.Frame, at event.Place) {
			body, _ := segment.DecodeBody(f.Entry.Index, f.Entry.Data)
			for ev := (event.Event{}); body.Next(&ev) && !event.IsOwn(ev.Partition, s.partitions); {
				if state != nil {
					ev.Fate = state.Fate(&ev, at)
				}
				all = append(all, Written{ev, id, at})
			}
		}))
	}
	return all, err
}

// frames calls each with the frames of a bucket.
func (s *Store) frames(id event.BucketID, each func(*segment.Frame, event.Place)) error {
	for number := uint64(1); ; number++ {
		if _, _, err := s.rewrite(id, number, each); errors.Is(err, vfs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// rewrite returns the name of a segment, and its bytes with the frames as change leaves them.
func (s *Store) rewrite(
	id event.BucketID, number uint64, change func(*segment.Frame, event.Place),
) (name string, out []byte, err error) {
	name = path.Join(core.BucketDir(id), bucket.SegmentName(number))
	data, err := vfs.ReadFile(packed.FS(s.FS), name, 1<<30)
	seed := segment.Seed(s.store.Salt(), id, number)
	_, off, flaw := segment.DecodeHeader(seed, number, data)
	for out = slices.Clone(data[:off]); flaw == nil; off = int64(len(out)) {
		var f segment.Frame
		f, flaw = segment.DecodeFrame(seed, data[off:])
		if flaw == nil {
			change(&f, event.Place{Segment: number, Offset: off})
			out, _ = segment.AppendFrame(out, seed, f.PrevCRC, f.Entry)
		}
	}
	return name, out, err
}

// Compact replaces all segments but the last of each bucket that has records by packed segments with tombstones. Their
// labels, which say how far a segment is compacted, are made up, so a server would compact the segments again.
func (s *Store) Compact() error {
	for id, h := range s.histories {
		id, last := event.BucketID(id), uint64(0)
		err := s.frames(id, func(_ *segment.Frame, at event.Place) { last = at.Segment })
		for number := uint64(1); number < last && h.state != nil && err == nil; number++ {
			err = s.compact(id, number)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *Store) compact(id event.BucketID, number uint64) error {
	h := s.histories[id]
	var flaw error
	name, data, err := s.rewrite(id, number, func(f *segment.Frame, at event.Place) {
		var err error
		f.Entry, _, err = segment.Compact(f, at, deletion.NewSet(h.state), nil)
		flaw = errors.Join(flaw, err)
	})
	if err = errors.Join(err, flaw); err != nil {
		return err
	}
	return vfs.ReplaceFile(s.FS, name, func(f vfs.File) error {
		w := packed.NewWriter(f, int64(len(data)), packed.Label([]byte(fmt.Sprintf("%16d", h.records))))
		return errors.Join(w.Write(data), w.Finish())
	})
}

// Pack replaces a segment by a packed one with the same frames, as packing does.
func Pack(fs vfs.FS, id event.BucketID, number uint64) error {
	name := path.Join(core.BucketDir(id), bucket.SegmentName(number))
	data, err := vfs.ReadFile(packed.FS(fs), name, 1<<30)
	if err != nil {
		return err
	}
	return vfs.ReplaceFile(fs, name, func(f vfs.File) error {
		w := packed.NewWriter(f, int64(len(data)), packed.Label{})
		return errors.Join(w.Write(data), w.Finish())
	})
}

// Holders returns the files that have some bytes, also if they are packed.
func Holders(fs *vfs.Mem, content []byte) (names []string, err error) {
	for _, name := range fs.Names() {
		data, err := vfs.ReadFile(packed.FS(fs), name, 1<<30)
		if err != nil {
			return nil, err
		}
		if bytes.Contains(data, content) {
			names = append(names, name)
		}
	}
	return names, nil
}

// SaveDeletions writes the snapshot of deletions, with all trims and erasures in a table. The store must have no
// snapshot yet.
func (s *Store) SaveDeletions() error {
	s.tableBytes = 1
	if err := errors.Join(s.SaveCommits(), s.Restart(false)); err != nil {
		return err
	}
	s.tableBytes = 0
	return s.Restart(false)
}

// DeleteSome erases an event of the first segment of bucket 0, trims a stream there, and has the streams with the
// prefix "stream-1" expire up to the second segment. It returns the place of the last record, and the deleted events
// whose payloads are long enough to be looked for.
func (s *Store) DeleteSome() (at event.Place, deleted []Written, err error) {
	events, err := s.Events()
	events = slices.DeleteFunc(events, func(e Written) bool { return len(e.Payload) < 16 || e.Fate != event.Kept })
	if err != nil || len(events) < 2 {
		return at, nil, errors.Join(err, errors.New("too few events"))
	}
	erased, trimmed := events[0], events[len(events)/8]
	stream := event.StreamKey{Key: trimmed.Key, ID: trimmed.Stream}
	for _, r := range []deletion.Record{
		{Kind: deletion.Erase, Event: deletion.Numbered{Partition: erased.Partition, Sequence: erased.Sequence}},
		{Kind: deletion.Trim, Firsts: []deletion.First{{Partition: trimmed.Partition, Stream: stream,
			Version: trimmed.Version + 1}}},
		{Kind: deletion.Expire, Expiry: deletion.Expiry{Prefix: "stream-1",
			Through: deletion.MarkOf(event.Place{Segment: 3})}},
	} {
		if at, err = s.Delete(0, r); err != nil {
			return at, nil, err
		}
	}
	events, err = s.Events()
	return at, slices.DeleteFunc(events, func(e Written) bool { return len(e.Payload) < 16 || e.Fate == event.Kept }), err
}
