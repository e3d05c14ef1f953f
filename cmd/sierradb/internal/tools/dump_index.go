package tools

import (
	"bufio"
	"errors"
	"fmt"

	"github.com/google/uuid"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/internal/base/wording"
)

// dumpedRecord is a line of JSON: a record of an index file.
type dumpedRecord struct {
	Entry     uint64             `json:"entry,omitempty"`
	Event     string             `json:"event_id,omitempty"`
	Stream    string             `json:"stream_id,omitempty"`
	GoneFrom  string             `json:"deleted_from,omitempty"` // the streams from this one to Stream have no events
	Key       string             `json:"partition_key,omitempty"`
	Partition *event.PartitionID `json:"partition_id,omitempty"`
	First     *uint64            `json:"first,omitempty"`     // version of a stream, or sequence of a partition
	Term      string             `json:"term,omitempty"`      // the hash of a name, tag or category
	Sequences []uint64           `json:"sequences,omitempty"` // of the events with that term
	Due       int64              `json:"due,omitempty"`       // of the one event in Sequences
	At        []dumpedPlace      `json:"at"`
}

type dumpedPlace struct {
	Segment int    `json:"segment"`
	Offset  int64  `json:"offset"`
	Item    uint16 `json:"item"`
}

// dumpIndex prints the records of an index file.
func (c *toolCall) dumpIndex(o index.Options, name string) (int, error) {
	w := bufio.NewWriterSize(c.stdout, 64<<10)
	line := c.printRecord
	if c.json {
		line = c.encodeRecord
	}
	s, err := index.ReadFile(o, name, func(r *index.Record) error { return line(w, r) })
	if err = errors.Join(err, w.Flush()); errors.Is(err, event.ErrCorrupt) {
		c.printf("%v", err)
		return cmdline.ExitCorruption, nil
	} else if err != nil {
		return 0, err
	}
	if !c.json && index.IsTerms(name) {
		c.printf("names and tags of the entries %d to %d, %s, format %d", s.First, s.Last, wording.Size(s.Size), s.Format)
	} else if !c.json {
		c.printf("entries %d to %d, %s, at most %s and %s, merged %s, %s, format %d",
			s.First, s.Last, wording.Plural(s.Events, "event"), wording.Plural(s.Streams, "stream"),
			wording.Plural(s.Terms, "term"), wording.Plural(s.Level, "time"), wording.Size(s.Size), s.Format)
	}
	return cmdline.ExitOK, nil
}

func (*toolCall) printRecord(w *bufio.Writer, r *index.Record) error {
	switch {
	case r.Entry > 0:
		fmt.Fprintf(w, "entry %d", r.Entry)
	case r.Due > 0:
		fmt.Fprintf(w, "due %s  partition %d  sequence %d", timeText(r.Due), r.Partition, r.Sequences[0])
	case len(r.Sequences) > 0:
		fmt.Fprintf(w, "term %016x  partition %d  sequences", r.Term, r.Partition)
		for _, n := range r.Sequences {
			fmt.Fprintf(w, " %d", n)
		}
	case r.GoneFrom.ID != "":
		fmt.Fprintf(w, "no events are left of the streams %s to %s",
			appendPrintable(nil, []byte(r.GoneFrom.ID)), appendPrintable(nil, []byte(r.Stream.ID)))
	case r.ID != uuid.Nil:
		fmt.Fprintf(w, "event %s  partition %d", r.ID, r.Partition)
	case r.Stream.ID != "":
		fmt.Fprintf(w, "stream %s  partition key %s  partition %d  versions %d to %d",
			appendPrintable(nil, []byte(r.Stream.ID)), r.Stream.Key, r.Partition, r.First, r.First+uint64(len(r.At))-1)
	default:
		fmt.Fprintf(w, "partition %d  sequences %d to %d", r.Partition, r.First, r.First+uint64(len(r.At))-1)
	}
	for i, at := range r.At {
		if i == 0 || at.Segment != r.At[i-1].Segment {
			fmt.Fprintf(w, "  segment %d", at.Segment+1)
		}
		fmt.Fprintf(w, " %d", at.Offset)
		if at.Item > 0 {
			fmt.Fprintf(w, ".%d", at.Item)
		}
	}
	return w.WriteByte('\n')
}

func (*toolCall) encodeRecord(w *bufio.Writer, r *index.Record) error {
	d := dumpedRecord{Entry: r.Entry, Stream: r.Stream.ID, GoneFrom: r.GoneFrom.ID}
	switch {
	case r.Entry > 0 || r.GoneFrom.ID != "":
	case r.Due > 0:
		d.Due = r.Due
		d.Partition = &r.Partition
		d.Sequences = r.Sequences
	case len(r.Sequences) > 0:
		d.Term = fmt.Sprintf("%016x", r.Term)
		d.Partition = &r.Partition
		d.Sequences = r.Sequences
	case r.ID != uuid.Nil:
		d.Event, d.Partition = r.ID.String(), &r.Partition
	default:
		d.Partition, d.First = &r.Partition, &r.First
		if d.Stream != "" {
			d.Key = r.Stream.Key.String()
		}
	}
	for _, at := range r.At {
		d.At = append(d.At, dumpedPlace{at.Segment + 1, at.Offset, at.Item})
	}
	return encodeLine(w, d)
}
