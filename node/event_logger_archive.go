package node

import (
	"time"

	"sierradb/core/event"
)

// archiveFailureEvery is how often a failure of the archive is logged at most. Its text changes with each object.
const archiveFailureEvery = time.Minute

// archiveChanged logs that the archive has failed, or works again.
func (j *eventLogger) archiveChanged(s *event.ArchiveState, now time.Time) {
	j.mu.Lock()
	defer j.mu.Unlock()
	switch {
	case s.Err == "" && !j.archiveFailedAt.IsZero():
		j.archiveFailedAt = time.Time{}
		j.log.Info("the archive works again")
	case s.Err != "" && now.Sub(j.archiveFailedAt) >= archiveFailureEvery:
		j.archiveFailedAt = now
		j.log.Warn("the archive does not work", "error", s.Err, "age", time.Duration(s.Age).Round(time.Second).String())
	}
}
