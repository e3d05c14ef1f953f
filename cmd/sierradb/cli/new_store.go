package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"sierradb/cmd/sierradb/internal/datadir"
	"sierradb/internal/recovery/archive"
	"sierradb/node"
)

// An empty directory beside an archive usually means that a volume is not mounted. A new store there would take the
// appends that the real one must refuse.

// targetRetry is the pause between two tries to list the target.
const targetRetry = 2 * time.Second

// createsStore says whether a start would make a new store, and not a node of an existing one. Nodes with fixed indexes
// can't found a cluster without node 0, so that one checks for all.
func (c *config) createsStore() bool {
	isEmpty := !datadir.HasStore(c.Dir) && !datadir.HasBuckets(c.Dir)
	return isEmpty && !c.Existing && !c.joins() && !c.Replaces && c.Node.Index == 0
}

// checkNoArchive returns an error that wraps [archive.ErrOtherStore] if a start would make a new store beside an
// archive, and any other error if the target can't be listed.
func (c *config) checkNoArchive(target node.ArchiveStore) error {
	if target == nil || !c.createsStore() {
		return nil
	}
	err := archive.CheckTarget(target, uuid.Nil)
	if !errors.Is(err, archive.ErrOtherStore) {
		return err
	}
	remedy := "mount the volume with the database"
	if c.Node.Count > 1 {
		remedy += ", or start this node with 'sierradb replace-node' if the other nodes still have their data"
	}
	return fmt.Errorf("there is no database in %s, and none is made: %s. Otherwise: %w", c.absDir(), remedy, err)
}

// awaitNoArchive is checkNoArchive, but waits for a target that can't be listed, at most until ctx ends.
func (s *serverRun) awaitNoArchive(ctx context.Context) error {
	if s.archive == nil || !s.c.createsStore() { // the end of ctx must not keep any other store from being opened
		return nil
	}
	for logged := ""; ; {
		checked := make(chan error, 1)
		go func() { checked <- s.c.checkNoArchive(s.archive) }()
		var err error
		select {
		case err = <-checked:
		case <-ctx.Done():
			return ctx.Err()
		}
		if err == nil || errors.Is(err, archive.ErrOtherStore) {
			return err
		}
		if err.Error() != logged {
			logged = err.Error()
			s.log.Error("waiting for backup.to: a new database is made only if the target has no archive. If there "+
				"should be a database, mount its volume", "dir", s.c.absDir(), "error", logged)
			s.notifyReady("waiting for backup.to")
		}
		select {
		case <-time.After(targetRetry):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
