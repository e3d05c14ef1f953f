package node

import (
	"strings"
	"testing"

	"sierradb/core/segment"
	"sierradb/core/status"
)

func TestReportedFormat(t *testing.T) {
	c := &status.Cluster{Nodes: []status.NodeState{
		{Buckets: []status.BucketState{{Absent: true}}}, {Buckets: []status.BucketState{{}}}, {},
	}}
	other := &c.Nodes[1].Buckets[0]
	for _, want := range []segment.StoreFormat{0, segment.FormatUpgraded, segment.Format6, segment.Format7} {
		other.Format = int(want)
		if got := reportedFormat(c); got != want {
			t.Errorf("the format is %d, want %d", got, want)
		}
	}
}

func TestAdmit_RefusesAnOlderProtocol(t *testing.T) {
	const knock = `{"Kind":"join","Node":"550e8400-e29b-41d4-a716-446655440000","Speaks":11}`
	if answer := openFiltered(t, 1).db.admit(t.Context(), []byte(knock)); !strings.Contains(string(answer), "too old") {
		t.Errorf("the answer is %s", answer)
	}
}
