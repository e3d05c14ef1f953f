package world

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/vfs"
)

func TestNoRoom_RefusesOnlyToCreateASegment(t *testing.T) {
	faults := FaultInjector{m: &Machine{Rand: actor.NewRand(1)}}
	refused := make(map[vfs.Flag]bool)
	for range 100 {
		for _, flag := range []vfs.Flag{vfs.Write, vfs.Write | vfs.Create} {
			op := vfs.Op{Kind: vfs.OpOpen, Name: "buckets/00000/0000000001.seg", Flag: flag}
			refused[flag] = refused[flag] || faults.refuses(op)
		}
	}
	if refused[vfs.Write] || !refused[vfs.Write|vfs.Create] {
		t.Errorf("refused, by flag: %v", refused)
	}
}
