package world

import (
	"errors"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/recovery/archive/archivefs"
	"sierradb/internal/recovery/archive/archivetest"
	"sierradb/node"
	"sierradb/sim/internal/model"
	"sierradb/vfs"
)

// newArchiveEvery is one in how many seeds start a server on the result of an undo, or of a restore to a moment.
const newArchiveEvery = 8

// checkNewArchive lets a server ship such a result. The new archive may have trimmed events, but none that an erasure
// or a purge of the old store covers.
func (c *revisionCheck) checkNewArchive(disk *vfs.Mem) *model.Violation {
	store := new(archivetest.Memory)
	o := node.Options{KeepPaused: true, Archive: store, ArchiveInterval: node.ArchiveIntervalMin}
	s := c.startSideServerWith("the server after an undo", disk, c.Plan.Seed, c.Time.LatestTime(), o)
	defer s.sched.Close()
	s.pass(2 * actor.Second)
	dirs, _ := archivefs.Directories(store) // this store never fails
	if len(dirs) == 0 {
		return nil // its format is too old for an archive
	}
	fs, err := archivefs.Open(store, dirs[0], archivefs.Options{})
	if errors.Is(err, archivefs.ErrNoPoint) {
		return nil // other checks demand that an archive catches up
	}
	for i := 0; i < len(c.Model.Buckets) && err == nil; i++ {
		var log *frameList
		if log, err = readLog(fs, fs.Identity, i); err != nil {
			break
		}
		final := finalRecords(c.Model.Buckets[i])
		for _, f := range log.frames {
			for _, ev := range f.events() {
				r := c.Model.RecordOf(event.Ref{Partition: ev.Partition, Sequence: ev.Sequence})
				if r != nil && ev.Fate == event.Kept && fateBy(final, r, f.at) != event.Kept {
					return model.Violated("D11 undo", "the new archive has %s, which is erased or purged", r)
				}
			}
		}
	}
	if err != nil {
		return model.Violated("D11 undo", "the new archive of a restored store can't be read: %v", err)
	}
	c.Counters.Add("new archives after an undo", 1)
	return nil
}
