package cli

import (
	"fmt"
	"log/slog"
	"time"

	"sierradb/cmd/sierradb/internal/objectstore"
	"sierradb/core/actor"
	"sierradb/internal/recovery/archive"
	"sierradb/node"
)

// openArchive returns the store of backup.to, or nil without that setting. It does not look at the target: what is
// wrong there must not keep an existing store from starting, and shows in the log and in the state of the archive.
func (c *config) openArchive(log *slog.Logger) (node.ArchiveStore, error) {
	if c.Backup.To == "" {
		return nil, nil
	}
	to, err := objectstore.Parse(c.Backup.To)
	if err != nil {
		return nil, fmt.Errorf("backup.to: %w", err)
	}
	limit := time.Duration(archive.PutLimit(actor.Instant(c.Backup.Interval)))
	store, err := objectstore.Open(to, objectstore.Options{Limit: limit, DataDir: c.Dir})
	if err != nil {
		return nil, fmt.Errorf("backup.to: %w", err)
	}
	log.Info("the logs are shipped to an archive", "to", to.String(), "interval", c.Backup.Interval.String())
	return store, nil
}
