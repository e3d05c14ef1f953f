package router

import (
	"testing"

	"sierradb/core/event"
)

// A segment that is misfiled in one bucket may be a segment of the bucket with the deletion.
func TestProof_MisfiledInAnotherBucket(t *testing.T) {
	const misfiled = "buckets/00001/0000000001.seg.misfiled may have what was deleted: remove it"
	for uncompacted, want := range map[string]string{"segments to sweep: 1": "", misfiled: "bucket 1: " + misfiled} {
		c := &event.Cluster{Nodes: []event.NodeState{
			{Condition: event.Up, Buckets: []event.BucketState{{Swept: 9}, {Unswept: uncompacted}}},
		}}
		if got := (&proof{mark: 9}).leftOn(c, 0, 0); got != want {
			t.Errorf("what is left is %q, expected %q", got, want)
		}
	}
}
