package virtual

import (
	"testing"
	"time"

	"sierradb/client"
	"sierradb/core/actor"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/archive/archivetest"
)

// timeErasure returns how much virtual time it takes to forget a new stream.
func (r *run) timeErasure(db *client.Client, stream string) time.Duration {
	r.Helper()
	began := time.Now()
	_, err := db.Append(r.Context(), client.NewEvent{Stream: stream, Name: "Registered"})
	r.must(err)
	_, err = db.Forget(r.Context(), client.StreamID{ID: stream})
	r.must(err)
	return time.Since(began)
}

// A new store has no earlier upload to wait for. After a restart, the former process may have one under way.
func TestArchive_ErasureWaitsOnlyAfterARestart(t *testing.T) {
	const interval = 5 * time.Second
	settleTime := time.Duration(archive.SettleTime(actor.Instant(interval)))
	warmCompressor(t)
	eachSeed(t, func(r *run) {
		c := newCluster(r, 1)
		c.options.Archive, c.options.ArchiveInterval = new(archivetest.Memory), interval
		if took := r.timeErasure(c.start().client("first"), "user-1"); took > settleTime/4 {
			r.Errorf("a new store takes %v to forget", took)
		}
		pick(r, (*machine).stop, (*machine).kill)(c.machines[0])
		c.boot(c.machines...)
		if took := r.timeErasure(c.client("second"), "user-2"); took < settleTime {
			r.Errorf("after a restart, the store takes only %v to forget", took)
		}
	})
}
