package world

import (
	"testing"

	"sierradb/vfs"
)

func TestCheckRename(t *testing.T) {
	p := testPlan(1)
	p.Faults = nil
	m := New(p, TestingTraffic(), Options{}).Machines[0]
	rename := vfs.Op{Kind: vfs.OpRename, Name: "copy" + vfs.TempSuffix, To: "copy"}
	f, err := m.Disk.Open(rename.Name, vfs.Write|vfs.Create)
	if err == nil {
		_, err = f.WriteAt([]byte("content"), 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	for range 2 { // the check itself syncs nothing
		WantBroken(t, m.Checkers.fileOps.CheckRename(rename), "D1 renames")
	}
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
	WantBroken(t, m.Checkers.fileOps.CheckRename(rename), "")
}
