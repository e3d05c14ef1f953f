package world

import (
	"strings"

	"sierradb/sim/internal/model"
	"sierradb/vfs"
)

// A missing sync shows only if the power fails soon afterwards, and some files are written too seldom for that. So each
// rename is checked when it happens.

// checkRename checks that a temporary file is synced before it gets its final name. Otherwise a power cut could keep
// the name and lose the content, together with the file that had the name before.
func (m *Machine) checkRename(op vfs.Op) *model.Violation {
	if op.Kind != vfs.OpRename || !strings.HasSuffix(op.Name, vfs.TempSuffix) {
		return nil
	}
	f, err := m.Disk.Open(op.Name, vfs.Read)
	if err != nil {
		return nil // the rename will fail, too
	}
	defer f.Close()
	m.World.Checked("D1 renames")
	// This sync is never completed, so it changes nothing.
	if unsynced := m.Disk.BeginSync([]vfs.File{f}, nil).Bytes(); unsynced > 0 {
		return model.Violated("D1 renames", "node %d renames %s to %s, and %d of its bytes are not synced", m.Index, op.Name,
			op.To, unsynced)
	}
	return nil
}
