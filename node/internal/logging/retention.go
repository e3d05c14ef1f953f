package logging

import (
	"log/slog"
	"time"

	"sierradb/core/fact"
	"sierradb/core/status"
	"sierradb/internal/base/reserve"
	"sierradb/node/internal/upkeep"
)

// retention logs what retention policies and compaction delete, and why they don't.
func (j *EventLogger) retention(observed any) {
	switch f := observed.(type) {
	case *fact.CompactionFailed:
		j.log.Error("compaction failed: deleted events are still on disk; retrying", "bucket", f.Bucket, "error", f.Err)
	case *upkeep.RebuildFailed:
		j.log.Error("an index file, the saved deletions or the list of segments could not be written; retrying",
			"bucket", f.Bucket, "error", f.Err)
	case *reserve.Unallocated:
		j.log.Warn("the file system allocates no space for the reserve: appends leave that space free, but another " +
			"program can take it")
	case *upkeep.PackingFailed:
		j.log.Warn("packing failed: a segment stays uncompressed; retrying", "bucket", f.Bucket, "error", f.Err)
	case *fact.Compacted:
		j.summaries.add(routine{message: "compaction has removed deleted events"}, f.Bucket,
			slog.Uint64("compactions", 1), slog.Uint64("events", f.Events))
	case *fact.ClockDoubted:
		if f.Doubt == status.ClockTrusted {
			j.log.Info("retention by age resumes: the clock is trusted again", "bucket", f.Bucket)
		} else {
			j.log.Warn("retention by age is paused, and so are groups with AFTER: "+f.Doubt.Explain(), "bucket", f.Bucket,
				"clock", time.UnixMilli(f.Clock).UTC(), "expected", time.UnixMilli(f.Expected).UTC())
		}
	case *fact.CommitsAheadOfClock:
		if f.Millis == 0 {
			j.log.Info("commit times are no longer ahead of the clock", "bucket", f.Bucket)
		} else {
			j.log.Warn("groups with AFTER and retention by age are late: "+status.ClockBehind.Explain(), "bucket", f.Bucket,
				"ahead_ms", f.Millis)
		}
	case *fact.Expired:
		j.summaries.add(routine{"events expire", f.Rule}, f.Bucket,
			slog.Time("stored_before", time.UnixMilli(f.Before).UTC()), committedAt(f.Committed))
		if j.meter != nil {
			j.meter.Expired()
		}
	case *fact.StreamTrimmed:
		j.countTrimmed(f.Events)
	case *fact.RuleApplied:
		j.countTrimmed(f.Events)
		j.summaries.add(routine{"a retention policy has trimmed events", f.Rule}, f.Bucket,
			slog.Uint64("streams", f.Streams), slog.Uint64("events", f.Events), committedAt(f.Committed))
	}
}

// committedKey names the time that "sierradb restore --undo-since" needs. The time of the line itself is too late.
const committedKey = "committed"

// committedAt returns the field of a commit time. For 0 it returns the empty field, which handlers leave out.
func committedAt(millis int64) slog.Attr {
	if millis == 0 {
		return slog.Attr{}
	}
	return slog.Time(committedKey, time.UnixMilli(millis).UTC())
}

func (j *EventLogger) countTrimmed(events uint64) {
	if j.meter != nil {
		j.meter.Trimmed(events)
	}
}
