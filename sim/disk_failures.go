package sim

import (
	"fmt"
	"path"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/journal"
	"sierradb/sim/damage"
	"sierradb/vfs"
)

// ioFailures says which operations on the files of one bucket, or of the store, failed
// in the present life of the process. A fault that no operation met counts for nothing.
type ioFailures struct {
	changes bool          // a change or a sync of a file failed
	reads   bool          // a read failed or returned wrong bytes
	readAt  actor.Instant // when the last such read was, in whichever life
	priorAt actor.Instant // and the one before it
	ever    bool          // there was one
}

// failuresOf returns the failures of a bucket; -1 stands for the store's own files.
func (m *machine) failuresOf(bucket int) *ioFailures { return &m.failures[bucket+1] }

// noteFailure notes that an operation failed, or that a read returned wrong bytes.
func (m *machine) noteFailure(op vfs.Op) {
	name := op.Name
	switch op.Kind {
	case vfs.OpMkdir, vfs.OpList, vfs.OpSyncDir:
		name = path.Join(name, "entry")
	}
	f := m.failuresOf(damage.BucketOf(name))
	if m.redoing {
		f = m.failuresOf(-1) // no bucket may start before the journal is redone in all of them
	}
	if op.Kind == vfs.OpRead {
		f.reads, f.priorAt, f.readAt, f.ever = true, f.readAt, m.w.sched.Now(), true
		return
	}
	f.changes = true
	// A bucket that has to drain the journal writes its file, and the segments of the others.
	id := m.w.sched.Running()
	drained := name == journal.Name || strings.HasSuffix(name, ".seg")
	if drained && (id.Role == actor.Replica || id.Role == actor.Indexer) {
		m.failuresOf(int(id.N)).changes = true
	}
}

// noteSyncFailure notes that a sync for an actor fails.
func (m *machine) noteSyncFailure(id actor.ID) {
	bucket := -1
	if id.Role == actor.Replica {
		bucket = int(event.BucketID(id.N))
	}
	m.failuresOf(bucket).changes = true
	if bucket >= 0 && len(m.w.machines) > 1 {
		// A backup that is made now has what only the page cache holds. Other nodes may say that it is committed, and a later
		// one finds that the store has lost it.
		m.noteCostly()
		m.backups.costly[bucket] = true
	}
}

// failuresExplainStart says whether failed operations explain that a bucket is not
// served after the start, or with -1 that the node does not start.
func (m *machine) failuresExplainStart(bucket int) bool {
	own, store := m.failuresOf(bucket), m.failuresOf(-1)
	return own.changes || own.reads || store.changes || store.reads
}

// failuresExplainRead says whether a read that failed since the request was sent
// explains an error.
func (m *machine) failuresExplainRead(req *Request) bool {
	for i := range m.isDamaged {
		if f := m.failuresOf(i); f.ever && f.readAt >= req.CallAt && req.concerns(m.w.model, i) {
			return true
		}
	}
	return false
}

func (f ioFailures) String() string { return fmt.Sprintf("{changes %v, reads %v}", f.changes, f.reads) }

// noChangeFailed says whether no change or sync failed in this life.
func (m *machine) noChangeFailed() bool {
	for _, f := range m.failures {
		if f.changes {
			return false
		}
	}
	return true
}
