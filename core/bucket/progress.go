package bucket

import (
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/progress"
)

// A segment is compacted when most of its events are trimmed. A batch with the progress of consumer groups may be as
// large as thousands of other events, so it counts by its size.

// batchSamples is how many of the batches of a trim are read for their size.
const batchSamples = 8

// trimmedBatchBytes returns about how large the events are that a trim removes, if they are such batches, and else 0.
func (b *Bucket) trimmedBatchBytes(f deletion.First) uint64 {
	if f.Stream != progress.Key || !event.IsOwn(f.Partition, b.opts.Partitions) {
		return 0
	}
	kept, _ := b.deletions.state.First(f.Partition, f.Stream) // after an error, older batches are among the samples
	first := uint64(min(kept, f.Version))
	count := uint64(f.Version) - first
	samples := min(count, batchSamples)
	var cursor segment.Cursor
	var ev event.Event
	var bytes uint64
	for i := range samples {
		v := first + (2*i+1)*count/(2*samples)
		found, _ := b.StreamPositions(nil, f.Partition, f.Stream, v, v, 1, false)
		if len(found) > 0 && cursor.Event(found[0], &ev) == nil { // an error only delays the compaction
			bytes += uint64(cursor.Size())
		}
	}
	return bytes / max(samples, 1)
}

// weigh returns for how many average events of a segment some of its events count, which have so many bytes each.
func (b *Bucket) weigh(number, events, bytes uint64) uint64 {
	if bytes == 0 {
		return events
	}
	s := b.segs[number-1]
	end := eventsBefore(b.header(s))
	if int(number) < len(b.segs) {
		end = b.segs[number].before
	}
	average := uint64(max(s.end-s.start, 0)) / max(end-s.before, 1)
	return max(events, events*bytes/max(average, 1))
}
