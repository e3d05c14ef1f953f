package virtual

import (
	"testing"
	"time"

	"sierradb/client"
	"sierradb/internal/recovery/archive/archivetest"
)

// The last nodes of a cluster get no new point when they stop. They must warn if and only if the last one lacks events.
func TestArchive_StopOfAllNodesWarnsOnlyOfALoss(t *testing.T) {
	warmCompressor(t)
	eachSeed(t, func(r *run) {
		target := &targetLink{Memory: new(archivetest.Memory)}
		c := newCluster(r, 3)
		c.options.Archive, c.options.ArchiveInterval = target, time.Second
		db := c.start().client("writer")
		r.awaitArchive(db, "state", "ok")
		r.ship(db, target, "order-1")
		time.Sleep(3 * time.Second) // of virtual time, in which all nodes hear of the point
		isLoss := r.seed%2 == 0
		if isLoss {
			target.isCut.Store(true)
			_, err := db.Append(r.Context(), client.NewEvent{Stream: "order-2", Name: "Paid"})
			r.must(err)
		}
		if pick(r, false, true) {
			atOnce(c.machines, (*machine).stop)
		}
		for _, m := range c.machines {
			m.stop()
		}
		warnings := r.history.count("may lack its last events")
		if isLoss && warnings < 2 || !isLoss && warnings > 0 {
			r.Errorf("the archive lacks an event: %t; %d nodes have warned", isLoss, warnings)
		}
	})
}
