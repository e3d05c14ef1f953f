// Package fullscan tells what the indexes of a bucket should answer: it reads all
// frames of the bucket's segment files in order, with no index and no recovery.
//
// [Read] the files, then [Scan.Compare] the answers of an [Index] with them.
package fullscan

import (
	"fmt"
	"path"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// place is where an event stands: the segment's number, the offset of its frame,
// and which event of the frame it is.
type place struct {
	number uint64
	offset int64
	item   uint16
}

// Scan is what the frames of one bucket hold up to an entry.
type Scan struct {
	partitions [][]place
	events     [][]event.Event // by partition, without payload and metadata
	streams    map[streamID][]place
	ids        map[uuid.UUID]map[event.PartitionID]place

	streamOrder []streamID
	idOrder     []uuid.UUID
	last        uint64 // entry
	lastSegment uint64 // that has it
}

type streamID struct {
	partition event.PartitionID
	key       event.StreamKey
}

// Read reads the bucket whose files are in the directory dir of a disk, up to the
// entry upto. salt is that of the store, partitions how many it has besides the bucket's own.
func Read(disk vfs.FS, dir string, bucket event.BucketID, salt uint64, partitions int, upto uint64) (*Scan, error) {
	s := &Scan{
		partitions: make([][]place, partitions+1), events: make([][]event.Event, partitions+1),
		streams: make(map[streamID][]place),
		ids:     make(map[uuid.UUID]map[event.PartitionID]place),
	}
	names, err := disk.List(dir)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		digits, ok := strings.CutSuffix(name, ".seg")
		if !ok || s.last >= upto {
			continue
		}
		number, err := strconv.ParseUint(digits, 10, 64)
		if err != nil {
			return nil, err
		}
		if err := s.readFile(disk, path.Join(dir, name), number, segment.Seed(salt, bucket, number), upto); err != nil {
			return nil, err
		}
	}
	if s.last < upto {
		return nil, &EndError{Dir: dir, Segment: s.lastSegment, Last: s.last, Applied: upto}
	}
	return s, nil
}

// An EndError says that the frames of a log end too early.
type EndError struct {
	Dir           string
	Segment       uint64 // that has the last entry, or 0
	Last, Applied uint64
}

func (e *EndError) Error() string {
	return fmt.Sprintf("the frames in %s end with entry %d, but entry %d is applied", e.Dir, e.Last, e.Applied)
}

// readFile reads one segment.
func (s *Scan) readFile(disk vfs.FS, name string, number uint64, seed uint32, upto uint64) error {
	f, err := packed.Open(disk, name, vfs.Read)
	if err != nil {
		return err
	}
	defer f.Close()
	scan, err := segment.NewScanner(segment.NewReader(f, name, number, seed), segment.DataMax)
	if err != nil {
		return err
	}
	h, off, flaw, err := scan.Header()
	if err != nil || flaw != nil || h.Base != s.last+1 {
		return err // prepared, or not of this log: the entries will be missing
	}
	for _, next := range h.NextSequences {
		if next.Unsure {
			continue // the segment was begun when events were hidden
		}
		if int(next.Partition) >= len(s.partitions) || uint64(next.Sequence) != uint64(len(s.partitions[next.Partition])) {
			return fmt.Errorf("the table of %s says that partition %d continues with sequence %d, "+
				"the frames before hold other events", name, next.Partition, next.Sequence)
		}
	}
	for s.last < upto {
		frame, flaw, err := scan.Frame(off)
		if err != nil || off >= scan.Size() {
			return err // the log goes on in the next file, or ends
		}
		if flaw != nil || frame.Entry.Index != s.last+1 {
			off += segment.FrameAlign // a frame that was written to the wrong place may leave a gap
			continue
		}
		if err := s.add(frame.Entry, number, off); err != nil {
			return err
		}
		off += frame.Size
	}
	return nil
}

// add adds the events of one frame.
func (s *Scan) add(e segment.Entry, number uint64, off int64) error {
	s.last = e.Index
	s.lastSegment = number
	if e.Kind != segment.Transaction {
		return nil
	}
	body, err := segment.DecodeBody(e.Index, e.Data)
	if err != nil {
		return err
	}
	var ev event.Event
	for item := uint16(0); body.Next(&ev); item++ {
		if int(ev.Partition) >= len(s.partitions) {
			return fmt.Errorf("entry %d is of partition %d", e.Index, ev.Partition)
		}
		at := place{number, off, item}
		s.partitions[ev.Partition] = append(s.partitions[ev.Partition], at)
		ev.Metadata, ev.Payload = nil, nil
		s.events[ev.Partition] = append(s.events[ev.Partition], ev.Clone())
		stream := streamID{ev.Partition, event.StreamKey{Key: ev.Key, ID: strings.Clone(ev.Stream)}}
		if _, known := s.streams[stream]; !known {
			s.streamOrder = append(s.streamOrder, stream)
		}
		s.streams[stream] = append(s.streams[stream], at)
		if s.ids[ev.ID] == nil {
			s.ids[ev.ID] = make(map[event.PartitionID]place)
			s.idOrder = append(s.idOrder, ev.ID)
		}
		s.ids[ev.ID][ev.Partition] = at
	}
	return nil
}
