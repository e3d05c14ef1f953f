package checker

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/sim/internal/model"
	"sierradb/vfs"
)

// FileOps checks the file operations of a node for mistakes that no client would notice in a run. Its properties are
// "D1 renames", "D3 cut for good", "S30 no sync in a step" and "S32 appends".
type FileOps struct {
	*Run
	m *Machine

	lockedUntil map[string]actor.Instant // by file: see CheckFileLock
}

// NewFileOps returns the checker for a machine.
func NewFileOps(r *Run, m *Machine) *FileOps {
	return &FileOps{Run: r, m: m, lockedUntil: make(map[string]actor.Instant)}
}

// A missing sync shows only if the power fails soon afterwards, and some files are written too seldom for that. So each
// rename is checked when it happens.

// CheckRename checks that a temporary file is synced before it gets its final name. Otherwise a power cut could keep
// the name and lose the content, together with the file that had the name before.
func (ck *FileOps) CheckRename(op vfs.Op) *model.Violation {
	if op.Kind != vfs.OpRename || !strings.HasSuffix(op.Name, vfs.TempSuffix) {
		return nil
	}
	f, err := ck.m.Disk().Open(op.Name, vfs.Read)
	if err != nil {
		return nil // the rename will fail, too
	}
	defer f.Close()
	ck.Checked("D1 renames")
	// This sync is never completed, so it changes nothing.
	if unsynced := ck.m.Disk().BeginSync([]vfs.File{f}, nil).Bytes(); unsynced > 0 {
		return model.Violated("D1 renames", "node %d renames %s to %s, and %d of its bytes are not synced", ck.m.Index,
			op.Name, op.To, unsynced)
	}
	return nil
}

// A sync in a step takes no simulated time, so no check of latency would notice that a real one holds up the actor.

// mayBlock are the actors whose steps may wait for a sync, because no client waits for those steps.
var mayBlock = []actor.Role{actor.Founder, actor.Indexer, actor.Drainer}

// CheckNoSyncInStep checks a file operation against rule S30.
func (ck *FileOps) CheckNoSyncInStep(op vfs.Op) *model.Violation {
	s := ck.Sched
	kind, inStep := s.InStep()
	if op.Kind != vfs.OpSync && op.Kind != vfs.OpSyncDir {
		return nil
	}
	ck.Checked("S30 no sync in a step")
	if !inStep || kind == actor.Stop || slices.Contains(mayBlock, s.Running().Role) {
		return nil
	}
	return model.Violated("S30 no sync in a step", "%s of node %d waits for %v", s.Running(), ck.m.Index, op)
}

// On ext4 and XFS, a direct read holds the lock of its file until the disk has answered, and each write needs that
// lock. A step takes no simulated time, so no check of latency would notice a replica that waits for it (rule S32).

// lockTime is how long a direct read holds the lock. The scrub also meets the slowest sectors.
const lockTime = 500 * actor.Millisecond

// CheckFileLock notes the lock that an operation takes, and checks that no append needs a lock that is held. The repair
// of an earlier segment may wait.
func (ck *FileOps) CheckFileLock(op vfs.Op, isRecovering bool) *model.Violation {
	now := ck.Sched.Now()
	switch {
	case op.Locks:
		ck.lockedUntil[op.Name] = now + lockTime
	case op.Kind == vfs.OpRemove || op.Kind == vfs.OpRename || isRecovering: // a later segment may be gone
		clear(ck.lockedUntil)
	case op.Kind == vfs.OpWrite:
		ck.Checked("S32 appends")
		if left := ck.lockedUntil[op.Name] - now; left > 0 && ck.m.Disk().IsLastSegment(op.Name) {
			return model.Violated("S32 appends", "%v of node %d waits %s for a direct read", op, ck.m.Index, model.Seconds(left))
		}
	}
	return nil
}

// CheckCut checks an operation that has ended. What a bucket cuts from a segment must not be in the journal any more,
// which would write it there again.
func (ck *FileOps) CheckCut(op vfs.Op) *model.Violation {
	m := ck.m
	if op.Kind != vfs.OpTruncate || !strings.HasSuffix(op.Name, ".seg") || m.Node() == nil {
		return nil
	}
	if begun, _ := m.Node().Store().Journal().State(); !begun {
		return nil
	}
	disk := m.Disk().Clone()
	disk.SetCapacity(0)
	f, err := disk.Open(op.Name, vfs.Write)
	if err != nil {
		return nil
	}
	size, err := f.Size()
	left, unreadable := core.ReadJournal(disk, nil)
	if errors.Join(err, unreadable, f.Truncate(ck.Knobs.SegmentSize)) != nil {
		return nil
	}
	ck.Checked("D3 cut for good")
	data, _ := vfs.ReadFile(left.Files, op.Name, ck.Knobs.SegmentSize)
	if int64(len(bytes.TrimRight(data, "\x00"))) > size {
		return model.Violated("D3 cut for good", "node %d cuts %s to %d bytes, and its journal has later ones", m.Index,
			op.Name, size)
	}
	return nil
}
