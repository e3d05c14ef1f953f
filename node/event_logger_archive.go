package node

import (
	"cmp"
	"time"

	"sierradb/core/event"
	"sierradb/node/internal/archiver"
)

// archiveFailureEvery is how often a failure of the archive is logged at most. Its text changes with each object.
const archiveFailureEvery = time.Minute

// archiveWarningEvery is the same for each kind of warning.
const archiveWarningEvery = time.Hour

// archiveChanged logs that the archive has failed, works again, or has a warning.
func (j *eventLogger) archiveChanged(s *event.ArchiveState, now time.Time) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, kind := range event.ArchiveWarnings() {
		if cause := s.Warnings[kind]; cause != "" && now.Sub(j.archiveWarnedAt[kind]) >= archiveWarningEvery {
			j.archiveWarnedAt[kind] = now
			j.log.Warn("the archive has a warning", "kind", string(kind), "cause", cause)
		}
	}
	switch {
	case s.Err == "" && !j.archiveFailedAt.IsZero():
		j.archiveFailedAt = time.Time{}
		j.log.Info("the archive works again")
	case s.Err != "" && now.Sub(j.archiveFailedAt) >= archiveFailureEvery:
		j.archiveFailedAt = now
		j.log.Warn("the archive does not work", "error", s.Err, "age", time.Duration(s.Age).Round(time.Second).String())
	}
}

func (j *eventLogger) archiveUnfinished(u *archiver.Unfinished) {
	j.log.Warn("the node stops, and the archive may lack its last events: keep its data directory",
		"age", time.Duration(u.Age).Round(time.Second).String(), "error", cmp.Or(u.Err, "no point came in time"))
}
