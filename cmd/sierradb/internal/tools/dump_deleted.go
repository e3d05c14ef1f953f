package tools

import (
	"fmt"
	"strings"
	"time"

	"github.com/google/uuid"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/internal/base/wording"
)

// dumpedTombstone is what a compaction has left of an event.
type dumpedTombstone struct {
	Fate      string            `json:"fate"`
	ID        uuid.UUID         `json:"event_id"`
	Stream    string            `json:"stream_id"`
	Version   event.Version     `json:"stream_version"`
	Partition event.PartitionID `json:"partition_id"`
	Sequence  event.Sequence    `json:"partition_sequence"`
}

// dumpedOwn is an event of the bucket's own partition.
type dumpedOwn struct {
	Stream  string        `json:"stream_id"`
	Version event.Version `json:"stream_version"`
	Says    string        `json:"says"`
}

var fateNames = [...]string{event.Erased: "erased", event.Trimmed: "trimmed"}

func (d *dumper) isOwn(p event.PartitionID) bool {
	return d.partitions > 0 && event.IsOwn(p, d.partitions)
}

func tombstoneOf(ev *event.Event) dumpedTombstone {
	return dumpedTombstone{fateNames[ev.Fate], ev.ID, ev.Stream, ev.Version, ev.Partition, ev.Sequence}
}

func ownOf(ev *event.Event) dumpedOwn {
	own := dumpedOwn{ev.Stream, ev.Version, fmt.Sprintf("%s, %s", ev.Name, wording.Plural(len(ev.Payload), "byte"))}
	if ev.Fate != event.Kept {
		own.Says = fateNames[ev.Fate]
	} else if deletion.IsRecord(ev) {
		own.Says = describeRecord(deletion.Decode(ev))
	} else if s, ok := deletion.DecodeSubject(ev.Metadata); ok && deletion.IsReason(ev.Stream) {
		own.Says = fmt.Sprintf("reason for [%d:%d]: %s", s.Partition, s.Sequence, appendPrintable(nil, ev.Payload))
	}
	return own
}

func describeRecord(r deletion.Record) string {
	switch r.Kind {
	case deletion.Trim, deletion.TrimErase:
		var streams []string
		for _, f := range r.Firsts {
			streams = append(streams, fmt.Sprintf("%q before version %d", f.Stream.ID, f.Version))
		}
		return string(r.Kind) + " " + strings.Join(streams, ", ")
	case deletion.Erase:
		return fmt.Sprintf("erase sequence %d of partition %d", r.Event.Sequence, r.Event.Partition)
	case deletion.Expire:
		return fmt.Sprintf("expire prefix %q up to %s", r.Expiry.Prefix, markText(r.Expiry.Through))
	case deletion.Keep:
		return fmt.Sprintf("keep prefix %q, age %d ms, length %d (0: any)", r.Rule.Prefix, r.Rule.MaxAge, r.Rule.MaxLength)
	case deletion.KeepStream:
		return fmt.Sprintf("keep stream %q, age %d ms, length %d (0: any)", r.Rule.Prefix, r.Rule.MaxAge, r.Rule.MaxLength)
	case deletion.Purge:
		return "purge the archive of the deletions up to " + markText(r.Archival.Purged)
	case deletion.PurgeErased:
		return "purge the archive of the erasures up to " + markText(r.Archival.Erased)
	case deletion.History:
		return fmt.Sprintf("history %016x of the archive begins", r.Archival.History)
	}
	return string(r.Kind)
}

func markText(m deletion.Mark) string {
	return fmt.Sprintf("segment %d, offset %d", m.Segment(), m.Place(0).Offset)
}

// printDeletions prints what a frame has beside the events of clients.
func (d *dumper) printDeletions(line *dumped) {
	for _, own := range line.Own {
		fmt.Fprintf(d.w, "  own  %s #%d  %s\n", appendPrintable(nil, []byte(own.Stream)), own.Version, own.Says)
	}
	for _, s := range line.Tombstones {
		fmt.Fprintf(d.w, "  %s  %s #%d  id %s  [%d:%d]\n",
			s.Fate, appendPrintable(nil, []byte(s.Stream)), s.Version, s.ID, s.Partition, s.Sequence)
	}
}

// timeText writes a commit time.
func timeText(millis int64) string { return time.UnixMilli(millis).UTC().Format(timeLayout) }
