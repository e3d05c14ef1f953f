package bucket_test

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/segment"
)

// A sketch describes the segment files of a log in one line, such as "1 #2 3c2 0 | 4t2":
//
//	3      entry 3, a transaction of one event, which takes 96 bytes; 3..5 is three of them
//	3e     an empty entry, which takes 32 bytes
//	3m     a change of members, whose data looks like a transaction
//	3f     a transaction that is so large that it ends exactly with its segment; 3F is eight bytes larger
//	3h     a transaction of 88 bytes, like a header
//	3o     a transaction of the bucket's own partition
//	3s     a transaction that skips a sequence
//	3b     a transaction whose event is cut short, in a frame with a right checksum
//	3c2    the transaction names the commit index 2, and not 0
//	3t2    term 2 begins with the entry
//	#3     the frame has a flipped bit
//	!3     zeros stand in place of the frame
//	-3     the frame is left out, and later ones move up
//	>3     the frame is left out here, and stands at the "<" in the same segment
//	0, ?   64 zeros, and 8 bytes of garbage
//	|      the next segment begins
//	|#     its header has a flipped bit
//	|!     zeros stand in place of its header
//	|<     the frame with ">" stands in place of its header
//	|-     its file is missing
//	|x     the file belongs to another bucket
//	|v     the header names a later format
//	|b     the header names the entry before the right one as the first
//	|t     the header names the term before the right one
//	|s     the header has the sequence 1 for a partition without events
//	|r     the header has the sequence 0 for all partitions
//
// The first segment needs no "|".
type sketch struct {
	files   map[string][]byte
	entries map[uint64]segment.Entry

	tail   segment.Tail
	next   map[event.PartitionID]event.Sequence
	number uint64
	seed   uint32
	start  int // of the first frame
	moved  []byte
}

var entryWord = regexp.MustCompile(`^([#!>-]?)(\d+)(?:\.\.(\d+))?([emfFhosb]?)(?:c(\d+))?(?:t(\d+))?$`)

// parseSketch takes two passes, because a frame may stand before its place.
func parseSketch(text string) *sketch { return parseWith(text, parseWith(text, nil).moved) }

func parseWith(text string, moved []byte) *sketch {
	s := &sketch{
		files: map[string][]byte{}, entries: map[uint64]segment.Entry{}, next: map[event.PartitionID]event.Sequence{},
		moved: moved,
	}
	for _, word := range strings.Fields(text) {
		fault, isHeader := strings.CutPrefix(word, "|")
		switch {
		case isHeader:
			s.addSegment(fault)
			continue
		case s.number == 0:
			s.addSegment("")
		}
		if plain, ok := map[string][]byte{"0": make([]byte, 64), "?": []byte("garbage!"), "<": s.moved}[word]; ok {
			s.write(plain)
			continue
		}
		m := entryWord.FindStringSubmatch(word)
		number := func(i int) uint64 {
			n, _ := strconv.ParseUint(m[i], 10, 64) // a part that is left out is 0
			return n
		}
		for index := number(2); index <= max(number(2), number(3)); index++ {
			s.addFrame(m[1], s.entry(index, m[4], number(5), cmp.Or(number(6), s.tail.Term, 1)))
		}
	}
	return s
}

func (s *sketch) name() string { return dir + "/" + segmentName(int(s.number)) }

func (s *sketch) write(p []byte) {
	if file, exists := s.files[s.name()]; exists {
		s.files[s.name()] = append(file, p...)
	}
}

func (s *sketch) addSegment(fault string) {
	s.number++
	s.seed = segment.Seed(salt, options.Bucket, s.number)
	if fault == "x" {
		s.seed++
	}
	h := segment.Header{Seed: s.seed, Number: s.number, Base: s.tail.Index + 1, PrevTerm: s.tail.Term, PrevCRC: s.tail.CRC}
	if next := s.next[1]; next > 0 {
		h.NextSequences = []segment.NextSequence{{Partition: 1, Sequence: next}}
	}
	switch fault {
	case "b":
		h.Base--
	case "t":
		h.PrevTerm--
	case "s":
		h.NextSequences = append(h.NextSequences, segment.NextSequence{Partition: 99, Sequence: 1})
	case "r":
		h.NextSequences = nil
	}
	header := segment.AppendHeader(nil, h)
	switch fault {
	case "-":
		return
	case "#":
		header[24] ^= 1
	case "!":
		clear(header)
	case "<":
		header = slices.Clone(s.moved)
	case "v":
		header[8]++
		binary.LittleEndian.PutUint32(header[60:], crc32.Update(s.seed, crc32.MakeTable(crc32.Castagnoli), header[:60]))
	}
	s.files[s.name()] = header
	s.start = len(header)
}

func (s *sketch) entry(index uint64, kind string, commit, term uint64) segment.Entry {
	e := segment.Entry{Kind: segment.Transaction, Term: term, Index: index}
	txn := event.Transaction{Key: route.KeyOf("s"), Partition: 1, Events: []event.NewEvent{{Stream: "s", Name: "E"}}}
	size := 96
	switch kind {
	case "e":
		e.Kind = segment.Empty
		return e
	case "m":
		e.Kind = segment.ConfChange
		txn.Partition = 2
	case "f", "F":
		size = segment.SizeMin - segment.HeaderSize - (len(s.files[s.name()]) - s.start) + 8*strings.Count(kind, "F")
	case "h":
		size = 88
	case "o":
		txn.Partition = partitions
	case "s":
		s.next[1]++
	}
	first := s.next[txn.Partition]
	s.next[txn.Partition]++
	placed := []event.Assigned{{ID: [16]byte{1, byte(index)}, Version: event.Version(first)}}
	e.Data = segment.AppendBody(nil, &txn, first, placed, index, commit)
	if kind == "b" {
		e.Data = e.Data[:10]
		return e
	}
	e.Data = append(e.Data, bytes.Repeat([]byte{'p'}, size-segment.FrameHead-len(e.Data))...)
	return e
}

func (s *sketch) addFrame(fault string, e segment.Entry) {
	if e.Index != s.tail.Index+1 {
		panic(fmt.Sprintf("entry %d follows entry %d", e.Index, s.tail.Index))
	}
	frame, crc := segment.AppendFrame(nil, s.seed, s.tail.CRC, e)
	s.entries[e.Index] = e
	s.tail = segment.Tail{Index: e.Index, Term: e.Term, CRC: crc}
	switch fault {
	case "#":
		frame[14] ^= 1
	case "!":
		clear(frame)
	case ">":
		s.moved = frame
		return
	case "-":
		return
	}
	s.write(frame)
}
