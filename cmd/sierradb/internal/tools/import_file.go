package tools

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"iter"
	"slices"
	"strings"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/textfile"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/internal/base/wording"
)

// lineMax is the longest line of an import, and the most bytes of a transaction.
const lineMax = 256 << 20

// A lineGroup is the events of neighbouring lines that are appended as one transaction.
type lineGroup struct {
	line     int    // of the first one
	name     string // the value of their field transaction, or ""
	size     int    // of all their lines
	events   []client.NewEvent
	filtered bool // it is part of a framed export with a filter
	isLast   bool // of a framed export
	tagged   bool // one of the events has tags
	// tagStream is the id of a stream that ETAPPEND would read as the option TAG of the event before.
	tagStream string

	streams   []*importedStream // of the events, once the importer has them
	versions  []uint64          // of the events, once they are known to be stored
	refusal   error             // of the last attempt
	overtaken bool              // a later line was stored first
	isRest    bool              // the store had the beginning of the transaction, which is left out
}

// transactionsIn returns the transactions of a file. It ends with the first error, which names its line, and then
// withholds the transaction that may be incomplete.
func transactionsIn(file io.Reader, frames frameCheck) iter.Seq2[*lineGroup, error] {
	return func(yield func(*lineGroup, error) bool) {
		in, err := textReader(file)
		if err != nil {
			yield(nil, err)
			return
		}
		r := transactionReader{in: in, frames: frames}
		for {
			complete, err := r.next()
			if complete != nil && !yield(complete, nil) {
				return
			}
			if err != nil {
				if err != io.EOF {
					yield(nil, err)
				}
				return
			}
		}
	}
}

// A transactionReader groups the lines of a file.
type transactionReader struct {
	in     *bufio.Reader
	line   int
	frames frameCheck
	open   *lineGroup // the next line may continue it
}

// next reads a line, and returns the transaction that has ended before it, if any. The last one comes with io.EOF.
func (r *transactionReader) next() (complete *lineGroup, err error) {
	r.line++
	text, isLast, err := readLine(r.in)
	switch {
	case errors.Is(err, io.EOF):
		if err := r.frames.finish(); err != nil {
			return nil, err
		}
		return r.open, io.EOF
	case errors.Is(err, io.ErrUnexpectedEOF): // within a block of gzip
		err = errors.New("the file is truncated: " + exportAgain)
	case err == nil && len(text) > 0:
		complete, err = r.take(text, isLast)
	}
	if err != nil {
		err = fmt.Errorf("line %d: %w", r.line, err)
	}
	return complete, err
}

// take takes a line that is not empty.
func (r *transactionReader) take(text []byte, isLast bool) (complete *lineGroup, err error) {
	e, name, err := parseLine(text)
	if err != nil {
		l, err := parseFrameLine(text, err)
		if err != nil {
			return nil, r.frames.explain(err, text, isLast)
		}
		return r.takeFrameLine(l)
	}
	if err := r.frames.takeEvent(); err != nil {
		return nil, err
	}
	if r.open == nil || name == "" || name != r.open.name {
		complete = r.open
		r.open = &lineGroup{line: r.line, name: name, filtered: r.frames.filtered}
	}
	return complete, r.open.add(e, len(text))
}

// takeFrameLine takes a line that is no event, and so ends a transaction.
func (r *transactionReader) takeFrameLine(l frameLine) (complete *lineGroup, err error) {
	if err := r.frames.takeFrameLine(l, r.line); err != nil {
		return nil, err
	}
	complete = r.open
	r.open = nil
	if complete != nil {
		complete.isLast = l.End != nil
	}
	return complete, nil
}

// inBatches returns the transactions of a file in batches that end at pipelineTransactions or pipelineBytes. A
// goroutine reads the next batch while the loop has the current one. An error comes with the batch that it has ended.
func inBatches(all iter.Seq2[*lineGroup, error]) iter.Seq2[[]*lineGroup, error] {
	type batch struct {
		groups []*lineGroup
		size   int
		err    error
	}
	return func(yield func([]*lineGroup, error) bool) {
		batches, ended := make(chan batch), make(chan struct{})
		defer close(ended) // nobody waits for the goroutine: it may be reading a pipe whose writer is idle
		go func() {
			defer close(batches)
			var b batch
			send := func() bool {
				select {
				case batches <- b:
					b = batch{}
					return true
				case <-ended:
					return false
				}
			}
			for g, err := range all {
				b.err = err
				if err != nil {
					break
				}
				b.groups, b.size = append(b.groups, g), b.size+g.size
				if (len(b.groups) == pipelineTransactions || b.size >= pipelineBytes) && !send() {
					return
				}
			}
			send()
		}()
		for b := range batches {
			if !yield(b.groups, b.err) {
				return
			}
		}
	}
}

// appendOptions would be read as options of the event before.
var appendOptions = []string{"EVENT_ID", "PARTITION_KEY", "EXPECTED_VERSION", "TIMESTAMP", "PAYLOAD", "METADATA"}

func (g *lineGroup) add(e client.NewEvent, size int) error {
	if len(g.events) > 0 && strings.EqualFold(e.Stream, "TAG") {
		g.tagStream = e.Stream
	}
	g.size, g.tagged = g.size+size, g.tagged || len(e.Tags) > 0
	switch {
	case g.tagged && g.tagStream != "":
		return fmt.Errorf("in a transaction with tags, stream %q can only be that of the first event", g.tagStream)
	case len(g.events) > 0 && e.PartitionKey != g.events[0].PartitionKey:
		return fmt.Errorf("stream %q does not share a partition key with %q, which begins its transaction: "+
			"give both the same key, or leave transaction out", e.Stream, g.events[0].Stream)
	case len(g.events) > 0 && slices.Contains(appendOptions, strings.ToUpper(e.Stream)):
		return fmt.Errorf("stream %q can only be that of a transaction's first event", e.Stream)
	case len(g.events) == event.EventsMax || g.size > lineMax:
		return fmt.Errorf("a transaction may have %d events and %s: leave transaction out",
			event.EventsMax, wording.Size(lineMax))
	}
	g.events = append(g.events, e)
	return nil
}

// seenIDs finds an id that a file has for two different events of a partition, which no node would store.
type seenIDs struct {
	partitions int
	hash       maphash.Hash
	first      map[partitionAndID]firstUse
}

type partitionAndID struct {
	partition event.PartitionID
	id        uuid.UUID
}

type firstUse struct {
	line    int // at which its transaction begins
	content uint64
}

// seenIDsMax is after how many events the ids are dropped from memory, so that a file of any size needs some 100 MB at
// most.
const seenIDsMax = 1_000_000

func newSeenIDs(partitions int) *seenIDs {
	return &seenIDs{partitions: partitions, first: make(map[partitionAndID]firstUse)}
}

func (s *seenIDs) add(g *lineGroup) error {
	if len(s.first) >= seenIDsMax {
		clear(s.first)
	}
	for i := range g.events {
		e := &g.events[i]
		s.hash.Reset()
		maphash.WriteComparable(&s.hash, [3]int64{int64(len(e.Payload)), int64(len(e.Tags)), e.Due.UnixMilli()})
		for _, text := range append([]string{e.Stream, e.Name}, e.Tags...) {
			s.hash.WriteString(text)
			s.hash.WriteByte(0)
		}
		s.hash.Write(e.Payload)
		s.hash.Write(e.Metadata)
		key, use := partitionAndID{route.PartitionOf(e.PartitionKey, s.partitions), e.ID}, firstUse{g.line, s.hash.Sum64()}
		if first, ok := s.first[key]; !ok {
			s.first[key] = use
		} else if first.content != use.content {
			return fmt.Errorf("line %d: the id %s is that of another event, from line %d on: give each its own",
				g.line, e.ID, first.line)
		} else if first.line == g.line {
			return fmt.Errorf("line %d: its transaction has the event %s twice: remove the repeated lines", g.line, e.ID)
		}
	}
	return nil
}

// textReader returns the text of a file that may be compressed by gzip, or saved in UTF-16.
func textReader(file io.Reader) (*bufio.Reader, error) {
	in := bufio.NewReaderSize(file, 1<<20)
	head, _ := in.Peek(2) // an error comes again with the first line
	if bytes.Equal(head, []byte{0x1f, 0x8b}) {
		unpacked, err := gzip.NewReader(in)
		if err != nil {
			return nil, err
		}
		in = bufio.NewReaderSize(unpacked, 1<<20)
		in.Peek(2) // it fills the buffer
	}
	if format := archiveFormat(in); format != "" {
		return nil, fmt.Errorf("expected JSON Lines, plain or compressed by gzip, got a %s file: unpack it first", format)
	}
	return bufio.NewReaderSize(textfile.NewReader(in), 1<<20), nil
}

// archiveFormat names the archive or compression with which the input begins, or returns "".
func archiveFormat(in *bufio.Reader) string {
	head, _ := in.Peek(in.Buffered())
	for _, f := range []struct {
		name, magic string
		offset      int
	}{
		{"zip", "PK\x03\x04", 0}, {"xz", "\xfd7zXZ", 0}, {"zstd", "\x28\xb5\x2f\xfd", 0}, {"bzip2", "BZh", 0},
		{"tar", "ustar\x00", 257}, {"tar", "ustar  \x00", 257},
	} {
		if len(head) > f.offset && bytes.HasPrefix(head[f.offset:], []byte(f.magic)) {
			return f.name
		}
	}
	return ""
}

// readLine returns the next line without the blanks around it, valid until the next call, or io.EOF. Files that were
// joined may have a byte order mark on any line. isLast says that the file ends without a line feed after this line.
func readLine(in *bufio.Reader) (text []byte, isLast bool, err error) {
	var parts [][]byte // one growing slice would leave several times the line's size as garbage
	size := 0
	line, err := in.ReadSlice('\n')
	for ; errors.Is(err, bufio.ErrBufferFull); line, err = in.ReadSlice('\n') {
		size += len(line)
		if size > lineMax {
			return nil, false, fmt.Errorf("expected one event a line, and no line longer than %s", wording.Size(lineMax))
		}
		parts = append(parts, bytes.Clone(line))
	}
	if parts != nil {
		line = bytes.Join(append(parts, line), nil)
	}
	isLast = errors.Is(err, io.EOF)
	if isLast && len(line) > 0 {
		err = nil
	}
	return bytes.TrimSpace(bytes.TrimPrefix(line, []byte("\ufeff"))), isLast, err
}
