package world

import (
	"sierradb/core/actor"
	"sierradb/sim/internal/model"
	"sierradb/vfs"
)

// On ext4 and XFS, a direct read holds the lock of its file until the disk has answered, and each write needs that
// lock. A step takes no simulated time, so no check of latency would notice a replica that waits for it (rule S32).

// lockTime is how long a direct read holds the lock. The scrub also meets the slowest sectors.
const lockTime = 500 * actor.Millisecond

// checkFileLock notes the lock that an operation takes, and checks that no append needs a lock that is held. The repair
// of an earlier segment may wait.
func (m *Machine) checkFileLock(op vfs.Op) *model.Violation {
	now := m.World.Sched.Now()
	switch {
	case op.Locks:
		if m.cold.lockedUntil == nil {
			m.cold.lockedUntil = make(map[string]actor.Instant)
		}
		m.cold.lockedUntil[op.Name] = now + lockTime
	case op.Kind == vfs.OpRemove || op.Kind == vfs.OpRename || m.Booting: // a later segment may be gone
		clear(m.cold.lockedUntil)
	case op.Kind == vfs.OpWrite:
		m.World.Checked("S32 appends")
		if left := m.cold.lockedUntil[op.Name] - now; left > 0 && m.isLastSegment(op.Name) {
			return model.Violated("S32 appends", "%v of node %d waits %s for a direct read", op, m.Index, model.Seconds(left))
		}
	}
	return nil
}
