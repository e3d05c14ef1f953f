package world

import (
	"testing"

	"sierradb/vfs"
)

// To lose such a write would put its old bytes into the next file with that name.
func TestKeepWrite_DropsTheWritesToARemovedFile(t *testing.T) {
	for _, op := range []vfs.Op{{Kind: vfs.OpRemove, Name: "removed"}, {Kind: vfs.OpRename, Name: "new", To: "removed"}} {
		faults := FaultInjector{unsynced: []unsyncedWrite{{name: "removed"}, {name: "kept"}}}
		faults.keepWrite(op)
		if len(faults.unsynced) != 1 || faults.unsynced[0].name != "kept" {
			t.Errorf("after %v, the writes that can be lost are %+v", op, faults.unsynced)
		}
	}
}
