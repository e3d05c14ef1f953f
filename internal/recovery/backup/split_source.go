package backup

import (
	"errors"
	"hash/crc32"
	"path"
	"strings"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/split"
	"sierradb/vfs"
)

// A splitSource is an old log, with what a split takes from it in addition to the transactions of clients.
type splitSource struct {
	*oldLog
	rand     *actor.Rand
	scratch  scratch
	marker   split.Marker        // of an earlier split
	outlines map[string][]extent // the chunks, by stream
	storedGroups
}

func newSplitSource(log *oldLog, r *actor.Rand) *splitSource {
	return &splitSource{oldLog: log, rand: r, outlines: make(map[string][]extent), storedGroups: newStoredGroups()}
}

// collect surveys the log, makes its outline, and reads its own partition.
func (s *splitSource) collect(p *Plan, to vfs.FS, progress func(int64)) error {
	if err := s.scratch.create(to, s.bucket); err != nil {
		return err
	}
	stream := split.OutlineStream(event.ClusterOf(p.Identity.Cluster))
	w := split.NewWriter(p.partitionsPerLog(), p.payloadMax(), func(chunk []byte) error {
		return s.keepChunk(stream, chunk)
	})
	var unreported int64
	err := s.surveyFrames(s.withOwnKeys, func(at event.Place, f *segment.Frame, body *segment.Body) error {
		unreported += f.Size
		if unreported >= writeMax {
			progress(unreported)
			unreported = 0
		}
		frame := split.Frame{Index: f.Entry.Index, Mark: deletion.MarkOf(at), CRC: f.CRC}
		switch {
		case body == nil:
		case s.isOwn(body):
			if err := s.takeOwn(body); err != nil {
				return err
			}
		default:
			frame.Events = uint64(body.Count)
			frame.Slot = uint64(int(body.Partition) / p.Identity.Buckets)
		}
		return w.Add(frame)
	})
	for i := range s.repeated {
		s.deletions.Apply(&s.repeated[i])
	}
	if err == nil {
		err = w.Flush()
	}
	if err == nil {
		err = s.scratch.file.Sync() // a file stays open until it is synced
	}
	return err
}

func (s *splitSource) takeOwn(body *segment.Body) (err error) {
	for ev := new(event.Event); err == nil && body.Next(ev); {
		switch {
		case ev.Stream == split.MarkerStream:
			s.marker, err = split.DecodeMarker(ev.Payload)
		case split.IsStream(ev.Stream):
			err = s.keepChunk(strings.Clone(ev.Stream), ev.Payload)
		default:
			err = s.takeOfGroup(ev)
		}
	}
	return err
}

func (s *splitSource) keepChunk(stream string, chunk []byte) error {
	e, err := s.scratch.add(chunk)
	s.outlines[stream] = append(s.outlines[stream], e)
	return err
}

// outlineOf returns the outline of this log, or that of the same bucket in an ancestor.
func (s *splitSource) outlineOf(cluster uint32) split.Outline {
	chunks := s.outlines[split.OutlineStream(cluster)]
	return split.Outline{Chunks: len(chunks), Read: func(n int) ([]byte, error) { return s.scratch.read(chunks[n]) }}
}

// A scratch is a file of the target that keeps outlines and reasons out of memory until the new logs take them.
type scratch struct {
	fs   vfs.FS
	name string
	file vfs.File
	size int64
}

// An extent is a range of a scratch.
type extent struct {
	offset int64
	size   int32
	crc    uint32
}

func (s *scratch) create(fs vfs.FS, b event.BucketID) (err error) {
	s.fs = fs
	s.name = core.BucketDir(b) + vfs.TempSuffix
	if err := makeBucketDir(fs, b); err != nil {
		return err
	}
	s.file, err = fs.Open(s.name, vfs.Write|vfs.Create|vfs.Excl)
	return err
}

func (s *scratch) add(data []byte) (extent, error) {
	e := extent{s.size, int32(len(data)), crc32.ChecksumIEEE(data)}
	s.size += int64(len(data))
	_, err := s.file.WriteAt(data, e.offset)
	return e, err
}

func (s *scratch) read(e extent) ([]byte, error) {
	data := make([]byte, e.size)
	_, err := s.file.ReadAt(data, e.offset)
	if err == nil && crc32.ChecksumIEEE(data) != e.crc {
		err = &event.CorruptionError{File: s.name, Offset: e.offset, Reason: "the disk returns other bytes than it has got"}
	}
	return data, err
}

// remove durably deletes the file, if it exists, because no erasure would reach its reasons.
func (s *scratch) remove() error {
	file := s.file
	if file == nil {
		return nil
	}
	s.file = nil
	return errors.Join(file.Close(), s.fs.Remove(s.name), s.fs.SyncDir(path.Dir(s.name)))
}
