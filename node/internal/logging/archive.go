package logging

import (
	"cmp"
	"log/slog"
	"slices"
	"time"

	"sierradb/core/status"
	"sierradb/internal/recovery/archive"
	"sierradb/node/internal/archiver"
)

// archiveFailureEvery is how often a failure of the archive is logged at most. Its text changes with each object.
const archiveFailureEvery = time.Minute

// archiveWarningEvery is the same for each kind of warning.
const archiveWarningEvery = time.Hour

// archiveChanged logs that the archive has failed, works again, or has a warning.
func (j *EventLogger) archiveChanged(s *status.ArchiveState, now time.Time) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, kind := range status.ArchiveWarnings() {
		if cause := s.Warnings[kind]; cause != "" && now.Sub(j.archiveWarnedAt[kind]) >= archiveWarningEvery {
			j.archiveWarnedAt[kind] = now
			j.log.Warn("the archive has a warning", "kind", string(kind), "cause", cause)
		}
	}
	switch {
	case s.Err == "" && !j.archiveFailedAt.IsZero():
		j.archiveFailedAt = time.Time{}
		j.log.Info("the archive works again")
	case s.Condition == status.ArchiveRival && now.Sub(j.archiveFailedAt) >= archiveFailureEvery:
		j.archiveFailedAt = now
		j.log.Error("the archive has a rival", "error", s.Err)
	case s.Err != "" && now.Sub(j.archiveFailedAt) >= archiveFailureEvery:
		j.archiveFailedAt = now
		j.log.Warn("the archive does not work", "error", s.Err, "age", time.Duration(s.Age).Round(time.Second).String())
	}
}

func (j *EventLogger) archiveLeft(l *archiver.Leaving) {
	j.log.Error("the archive has entries that this store lacks, so everything is shipped to a new directory: either a "+
		"copy of this store has run with the same backup.to, or this store has lost entries", "old_directory", l.Directory)
}

// archiveUnfinished gives an age only for an archive that can be restored, since a low one looks like a small loss.
func (j *EventLogger) archiveUnfinished(u *archive.Unfinished) {
	text := "the node stops, and the archive may lack its last events"
	if u.Condition == status.ArchiveFilling || u.Condition == status.ArchiveBroken {
		text += ", and can't be restored at all"
	}
	known := slog.String("state", string(u.Condition))
	if slices.Contains([]status.ArchiveCondition{"", status.ArchiveOK, status.ArchiveRival}, u.Condition) {
		known = slog.String("age", time.Duration(u.Age).Round(time.Second).String())
	}
	j.log.Warn(text+": keep its data directory, unless other nodes go on with its buckets", known,
		"error", cmp.Or(u.Err, "no point came in time"))
}
