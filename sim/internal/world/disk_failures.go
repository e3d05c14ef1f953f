package world

import (
	"fmt"
	"path"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/journal"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/damage"
	"sierradb/vfs"
)

// failureRecord knows which file operations of a node have failed. Only those explain an error or a halt.
type failureRecord struct {
	*checker.Run
	m *Machine

	redoing  bool         // the start has not removed the journal of the last life yet
	byBucket []ioFailures // of the store's own files, then by bucket: see failureRecord.of
}

// ioFailures says which operations on the files of one bucket, or of the store, failed
// in the present life of the process. A fault that no operation met counts for nothing.
type ioFailures struct {
	changes bool          // a change or a sync of a file failed
	format  bool          // that file was store.state, in which a bucket raises the store's format before an append
	reads   bool          // a read failed or returned wrong bytes
	readAt  actor.Instant // when the last such read was, in whichever life
	priorAt actor.Instant // and the one before it
	ever    bool          // there was one
}

func (f ioFailures) String() string { return fmt.Sprintf("{changes %v, reads %v}", f.changes, f.reads) }

// beginLife drops the failures of the last life, but for the time of its last failed read. What that read led to may be
// on its way to a client of another node.
func (fr *failureRecord) beginLife() {
	for i, f := range fr.byBucket {
		fr.byBucket[i] = ioFailures{readAt: f.readAt, ever: f.ever}
	}
}

// of returns the failures of a bucket; -1 stands for the store's own files.
func (fr *failureRecord) of(bucket int) *ioFailures { return &fr.byBucket[bucket+1] }

// noteFailure notes that an operation failed, or that a read returned wrong bytes.
func (fr *failureRecord) noteFailure(op vfs.Op) {
	name := op.Name
	switch op.Kind {
	case vfs.OpMkdir, vfs.OpList, vfs.OpSyncDir:
		name = path.Join(name, "entry")
	}
	f := fr.of(damage.BucketOf(name))
	if fr.redoing {
		f = fr.of(-1) // no bucket may start before the journal is redone in all of them
	}
	if op.Kind == vfs.OpRead {
		f.reads = true
		f.priorAt = f.readAt
		f.readAt = fr.Sched.Now()
		f.ever = true
		return
	}
	f.changes = true
	f.format = f.format || name == "store.state"
	// A bucket that has to drain the journal writes its file, and the segments of the others.
	id := fr.Sched.Running()
	drained := name == journal.Name || strings.HasSuffix(name, ".seg")
	if drained && (id.Role == actor.Replica || id.Role == actor.Indexer) {
		fr.of(int(id.N)).changes = true
	}
}

// noteSyncFailure notes that a sync for an actor fails.
func (fr *failureRecord) noteSyncFailure(id actor.ID) {
	bucket := -1
	if id.Role == actor.Replica {
		bucket = int(event.BucketID(id.N))
	}
	fr.of(bucket).changes = true
	if bucket >= 0 && len(fr.m.World.Machines) > 1 {
		// A backup that is made now has what only the page cache holds. Other nodes may say that it is committed, and a later
		// one finds that the store has lost it.
		fr.m.Backups.noteCostly()
		fr.m.Backups.state.costly[bucket] = true
	}
}

// explainStart says whether failed operations explain that a bucket is not
// served after the start, or with -1 that the node does not start.
func (fr *failureRecord) explainStart(bucket int) bool {
	own, store := fr.of(bucket), fr.of(-1)
	return own.changes || own.reads || store.changes || store.reads
}

// noChangeFailed says whether no change or sync failed in this life.
func (fr *failureRecord) noChangeFailed() bool {
	for _, f := range fr.byBucket {
		if f.changes {
			return false
		}
	}
	return true
}
