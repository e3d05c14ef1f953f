package event

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/google/uuid"

	"sierradb/core/route"
)

// Place is a place in the log of a bucket: behind an event. The zero Place is the beginning.
type Place struct {
	Segment uint64 // its number
	Offset  int64  // of the frame that holds the event
	Item    uint16 // of the event in it, counted from 0; more than there are: behind the whole frame
	// CRC is that of the frame. Frames are chained, so it vouches for all of the log up to there. 0: nobody knows it,
	// because somebody goes on behind a corrupt frame.
	CRC uint32
}

// Compare orders places as they come in the log.
func (p Place) Compare(o Place) int {
	switch { // a merge compares places several times for each event, and cmp.Or would compute all three results
	case p.Segment != o.Segment:
		return cmp.Compare(p.Segment, o.Segment)
	case p.Offset != o.Offset:
		return cmp.Compare(p.Offset, o.Offset)
	}
	return cmp.Compare(p.Item, o.Item)
}

// Skipping returns the position of a reader who leaves out what is corrupt in a bucket, up to a place of its log.
func (p *Position) Skipping(b route.BucketID, to Place) string {
	at := *p
	at.Places = slices.Clone(p.Places)
	at.Places[b] = to
	return at.String()
}

// Position says how far somebody has read the events of some partitions: up to one place in the log of each bucket. The
// logs are the same on all nodes, and so is what a position means there.
type Position struct {
	Cluster    uint32        // the beginning of its id
	Partitions []PartitionID // ascending; nil: all
	Streams    uint32        // a digest of the streams or the filter, if not all of these partitions was read; else 0
	Turn       BucketID      // has no effect; positions of earlier releases have one
	Places     []Place       // by bucket
	History    History       // of the store that has handed it out
}

// OnlyBuckets returns the buckets that a position is about, in order; nil if it is about all of so many.
func (p *Position) OnlyBuckets(count int) (only []BucketID) {
	for _, partition := range p.Partitions {
		only = append(only, route.BucketOf(partition, count))
	}
	slices.Sort(only)
	only = slices.Compact(only)
	if len(only) == count {
		return nil
	}
	return only
}

// Pull is a request for the next events of some partitions, or of a stream, behind a position, and where to go on after
// them.
type Pull struct {
	Sources []Source // partitions, or one stream
	Latest  bool     // begin behind the last event, whatever At says
	Since   int64    // if not 0: begin with the events from this time on, in milliseconds, whatever At says
	At      Position // without places: at the beginning
	Next    Position // the answer: behind the last event that was delivered
	Numbers []uint64 // the same by source: the version or sequence that comes next; read-only
	// Resume accepts a position whose history a restore or a recovery has removed. The read then begins where the two
	// histories part, and Lost says what the reader has to discard before it takes the events.
	Resume bool
	Lost   []LostFrom // the answer, by ascending partition; read-only
}

// LostFrom says that the events which a reader has got of a partition are void from a sequence on.
type LostFrom struct {
	Partition PartitionID
	Sequence  Sequence
}

// ErrWrongPosition is returned for a position that is not one of this store's history.
var ErrWrongPosition = errors.New("wrong position")

// ClusterOf returns how positions name a cluster.
func ClusterOf(id uuid.UUID) uint32 { return binary.BigEndian.Uint32(id[:4]) }

// PositionBegins is the first byte of all positions as text, which no number and no keyword of FROM begins with.
const PositionBegins = 'A'

// The first byte of a position says how it is encoded.
const (
	positionVersion = 1
	appendedVersion = 2 // see AppendPosition
)

// String returns the position as clients keep it:
//
//	version 1 | cluster u32 | partitions uvarint, 0 for all, times 2, and 1 if streams is not 0 | streams u32 |
//	distance from the partition before uvarint, each | turn uvarint | places
//
// in base64 for URLs, without padding. A place is the number of its segment, 0 for the beginning, and then
//
//	offset/8, times 2, and 1 if item is not 0 uvarint | item uvarint | crc u32
//
// The lengths of some varints name the history: see padding.
func (p *Position) String() string { return string(p.Append(nil)) }

// Append appends what String returns to dst.
func (p *Position) Append(dst []byte) []byte {
	const usualPlace = 8 // bytes
	var room [128]byte
	b := slices.Grow(room[:0], usualPlace*len(p.Places))
	b = binary.BigEndian.AppendUint32(append(b, positionVersion), p.Cluster)
	var extra padding
	if p.History != 0 && slices.ContainsFunc(p.Places, func(at Place) bool { return at.Segment > 0 }) {
		extra = p.History.padding()
	}
	if p.Streams != 0 {
		b = appendPadded(b, uint64(2*len(p.Partitions)+1), extra[padSelection])
		b = binary.BigEndian.AppendUint32(b, p.Streams)
	} else {
		b = appendPadded(b, uint64(2*len(p.Partitions)), extra[padSelection])
	}
	last := PartitionID(0)
	for _, id := range p.Partitions {
		b, last = binary.AppendUvarint(b, uint64(id-last)), id
	}
	b = appendPadded(b, uint64(p.Turn), extra[padTurn])
	for _, at := range p.Places {
		b = appendPlace(b, at, &extra)
	}
	return base64.RawURLEncoding.AppendEncode(dst, b)
}

// appendPlace appends a place. Unless that is the beginning, it uses up the padding.
func appendPlace(b []byte, at Place, extra *padding) []byte {
	if at.Segment == 0 {
		return append(b, 0)
	}
	b = appendPadded(b, at.Segment, extra[padSegment])
	offset := uint64(at.Offset) / 8 * 2
	if at.Item > 0 || extra[padItem] > 0 {
		b = appendPadded(appendPadded(b, offset+1, extra[padOffset]), uint64(at.Item), extra[padItem])
	} else {
		b = appendPadded(b, offset, extra[padOffset])
	}
	*extra = padding{}
	return binary.BigEndian.AppendUint32(b, at.CRC)
}

// AppendPosition appends the position behind an append to dst. It is about one partition, and names no other bucket
// than that of the partition, so that replies don't grow with their number:
//
//	version 2 | cluster u32 | partition uvarint | place
func AppendPosition(dst []byte, cluster uint32, p PartitionID, at Place) []byte {
	var room [40]byte
	b := binary.BigEndian.AppendUint32(append(room[:0], appendedVersion), cluster)
	return base64.RawURLEncoding.AppendEncode(dst, appendPlace(binary.AppendUvarint(b, uint64(p)), at, new(padding)))
}

// PositionMax is the most bytes that a position of a store with so many buckets and partitions takes as text.
func PositionMax(buckets, partitions int) int {
	return base64.RawURLEncoding.EncodedLen(1 + 4 + 3 + 4 + 3*partitions + 3 + buckets*(6+6+3+4) + paddingMax)
}

// Select says what is read from the position on: some partitions, or streams of them.
func (p *Position) Select(sources []Source, partitions int) {
	p.Partitions, p.Streams = nil, 0
	for i := range sources {
		p.Partitions = append(p.Partitions, sources[i].Partition)
	}
	slices.Sort(p.Partitions)
	p.Partitions = slices.Compact(p.Partitions)
	if len(sources) > 0 && sources[0].Stream != nil {
		p.Streams = digestStreams(sources)
	} else if len(p.Partitions) == partitions {
		p.Partitions = nil
	}
}

// digestStreams stands for a set of streams. It is not 0.
func digestStreams(sources []Source) (sum uint32) {
	for i := range sources {
		s := sources[i].Stream
		sum += crc32.Update(crc32.ChecksumIEEE(s.Key[:]), crc32.IEEETable, []byte(s.ID)) // in any order
	}
	return max(sum, 1)
}

// Covers returns an error that wraps ErrInvalid if the position says nothing of some of the sources: it was handed out
// by a read of others, and going on from there could skip events.
func (p *Position) Covers(sources []Source) error {
	streams := len(sources) > 0 && sources[0].Stream != nil
	if p.Streams != 0 && (!streams || digestStreams(sources) != p.Streams) {
		return errNarrower
	}
	if p.Partitions == nil {
		return nil
	}
	for i := range sources {
		if _, ok := slices.BinarySearch(p.Partitions, sources[i].Partition); !ok {
			return fmt.Errorf("%w: the position says nothing of partition %d: begin with FROM 0, "+
				"or name the partitions that it is about", ErrInvalid, sources[i].Partition)
		}
	}
	return nil
}

// Place returns the place in a bucket's log.
func (p *Position) Place(b route.BucketID) Place {
	if int(b) >= len(p.Places) {
		return Place{}
	}
	return p.Places[b]
}
