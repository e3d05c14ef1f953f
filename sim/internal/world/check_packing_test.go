package world

import (
	"errors"
	"testing"

	"sierradb/core"
	"sierradb/vfs"
)

func TestCheckCodec_FailsIfTheIdentityIsUnreadable(t *testing.T) {
	p := testPlan(1)
	p.Faults = nil
	m := New(p, TestingTraffic(), Options{}).Machines[0]
	m.Boot()
	m.inspected = true
	err := errors.Join(
		vfs.WriteFile(m.Disk, "copy", []byte("PACKEDSG\x00\x00\x00\x00\x00\x00\x00\x01")),
		vfs.WriteFile(m.Disk, "store.state", make([]byte, core.IdentitySize)),
	)
	if err != nil {
		t.Fatal(err)
	}
	if m.checkCodec(vfs.Op{Kind: vfs.OpRename, Name: "copy", To: "buckets/00000/0000000001.seg"}) == nil {
		t.Error("a segment is compressed by zstd, nothing says the format of the store, and the check passes")
	}
}
