package index

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"sort"

	"sierradb/core/deletion"
	"sierradb/core/event"
)

// purge takes deleted events out of the posting lists that a job writes, without a look at the log. The records of
// streams come before those of terms, and have the version, location and sequence of each event. So the purge first
// notes in a bitmap which events are deleted, and then moves their postings to the list of DeletedName.
//
// It numbers the events of the file by partition and then by sequence, which is also the order of one term's postings.
// The bitmap covers a window of these numbers, so a very large file takes several passes.
type purge struct {
	state  *deletion.Set
	starts []uint64 // the first sequence of each partition of clients
	bases  []uint64 // the number of that event, and at the end the count of all

	from, to uint64   // the window
	deleted  []uint64 // a bit for each event of the window; nil while none is set
	posted   bool     // the list of DeletedName has got those events
	listKey  []byte   // of that list, without partition and number

	stream      purgedStream
	goneRun     int    // the least count of neighbouring streams without events that get a record
	goneCount   int    // of such streams right before the current one
	first, last []byte // keys of these
}

// purgedStream is the stream whose runs the purge is reading.
type purgedStream struct {
	source    []byte
	partition event.PartitionID
	first     event.Version // the first that is not trimmed
	expired   deletion.Mark
	isGone    bool // its last event so far is trimmed or has expired
}

func (x *Index) newPurge(starts, next []uint64) *purge {
	p := &purge{state: x.o.Deletions(), bases: []uint64{0}, goneRun: x.shape.goneRun}
	for i, end := range next[:x.o.Partitions] {
		p.starts = append(p.starts, starts[i])
		p.bases = append(p.bases, p.bases[i]+end-starts[i])
	}
	p.to = x.shape.window
	p.listKey = appendTermKey(nil, termRecord, TermHash(x.o.Salt, NameTerm, DeletedName), 0)[:termKeySize-2]
	return p
}

func (p *purge) events() uint64 { return p.bases[len(p.starts)] }

func (p *purge) isLastPass() bool { return p.to >= p.events() }

func (p *purge) nextPass() {
	p.from, p.to = p.to, 2*p.to-p.from
	p.deleted = nil
	p.posted = false
	p.stream = purgedStream{}
	p.goneCount = 0
}

// numberOf returns the number of an event, or an error if the file does not have it.
func (p *purge) numberOf(partition event.PartitionID, sequence uint64) (uint64, error) {
	if int(partition) >= len(p.starts) || sequence-p.starts[partition] >= p.bases[partition+1]-p.bases[partition] {
		return 0, errRecord
	}
	return p.bases[partition] + sequence - p.starts[partition], nil
}

func (p *purge) covers(n uint64) bool { return n >= p.from && n < p.to }

func (p *purge) setDeleted(n uint64) {
	if p.deleted == nil {
		p.deleted = make([]uint64, (min(p.to, p.events())-p.from+63)/64)
	}
	p.deleted[(n-p.from)/64] |= 1 << ((n - p.from) % 64)
}

func (p *purge) isDeleted(n uint64) bool {
	return p.deleted != nil && p.covers(n) && p.deleted[(n-p.from)/64]&(1<<((n-p.from)%64)) != 0
}

// takeRun notes which events of a stream's run are deleted.
func (p *purge) takeRun(out *builder, r *run) error {
	s := &p.stream
	if !bytes.Equal(r.source, s.source) {
		if err := p.beginStream(out, r.source); err != nil {
			return err
		}
	}
	if int(s.partition) >= len(p.starts) { // lists leave out the bucket's own streams, and their events have no terms
		s.isGone = true
		return nil
	}
	for i, at := range r.at {
		n, err := p.numberOf(s.partition, r.sequences[i])
		if err != nil {
			return err
		}
		s.isGone = r.first+uint64(i) < uint64(s.first) || at.mark() <= s.expired
		numbered := deletion.Numbered{Partition: s.partition, Sequence: event.Sequence(r.sequences[i])}
		if !p.covers(n) {
			continue
		}
		isDeleted := s.isGone
		if !isDeleted {
			if isDeleted, err = p.state.IsErased(numbered); err != nil {
				return err
			}
		}
		if isDeleted {
			p.setDeleted(n)
		}
	}
	return nil
}

func (p *purge) beginStream(out *builder, source []byte) error {
	key, err := decodeStreamKey(source)
	if err != nil {
		return err
	}
	if err := p.endStream(out, false); err != nil {
		return err
	}
	first, err := p.state.First(key.partition, key.key)
	if err != nil {
		return err
	}
	p.stream = purgedStream{
		source: append(p.stream.source[:0], source...), partition: key.partition,
		first: first, expired: p.state.Expired(key.key.ID),
	}
	return nil
}

// endStream adds the current stream to the run of streams without events, and writes that run once it has ended.
func (p *purge) endStream(out *builder, isLast bool) error {
	s := &p.stream
	if s.isGone {
		if p.goneCount == 0 {
			p.first = append(p.first[:0], s.source...)
		}
		p.last = append(p.last[:0], s.source...)
		p.goneCount++
		s.isGone = false
		if !isLast {
			return nil
		}
	}
	count := p.goneCount
	p.goneCount = 0
	if count < p.goneRun {
		return nil
	}
	return out.addGone(p.first, p.last)
}

// takePostings writes those sequences of a term's record that are to stay. key is that of the term.
func (p *purge) takePostings(out *builder, key []byte, sequences []uint64) error {
	order := bytes.Compare(key[:len(p.listKey)], p.listKey)
	for _, sequence := range sequences {
		n, err := p.numberOf(partitionOfTerm(key), sequence)
		switch {
		case err != nil:
		case order == 0 && p.covers(n):
			p.setDeleted(n) // the event was deleted before it was indexed
			continue
		case order > 0 || order == 0 && n >= p.to:
			err = p.postDeleted(out)
		}
		if err == nil && !p.isDeleted(n) {
			err = out.post(key, sequence)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// postDeleted writes the deleted events of the window to the list of DeletedName, once.
func (p *purge) postDeleted(out *builder) error {
	if p.posted {
		return nil
	}
	p.posted = true
	var key []byte
	partition := -1
	for i, word := range p.deleted {
		for ; word != 0; word &= word - 1 {
			n := p.from + uint64(64*i+bits.TrailingZeros64(word))
			if n >= p.bases[partition+1] {
				partition = sort.Search(len(p.starts), func(q int) bool { return p.bases[q+1] > n })
				key = binary.BigEndian.AppendUint16(append(key[:0], p.listKey...), uint16(partition))
			}
			if err := out.post(key, p.starts[partition]+n-p.bases[partition]); err != nil {
				return err
			}
		}
	}
	return nil
}

// bytes returns the most memory that the bitmap takes. Any goroutine may ask.
func (p *purge) bytes(window uint64) int64 { return int64(min(window, p.events()) / 8) }
