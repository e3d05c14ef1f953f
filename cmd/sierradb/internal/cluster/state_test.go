package cluster

import (
	"strings"
	"testing"

	"sierradb/internal/health"
)

func TestState_NamesTheWayPastAFailedDisk(t *testing.T) {
	verdicts := map[string]bool{"degraded: 1 of 4 buckets " + health.ReplicaFailed: true, "degraded": false}
	for verdict, want := range verdicts {
		err := State{Verdict: verdict}.checkSettled("db1")
		if strings.Contains(err.Error(), "Replace a node") != want {
			t.Errorf("%s: %v", verdict, err)
		}
	}
}
