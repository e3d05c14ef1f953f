package status

import (
	"strings"
	"testing"
)

func TestOutlook_AwaitsDemotedLeaders(t *testing.T) {
	f := func(settled bool, waiting string, demoted ...int) {
		t.Helper()
		c := fourNodes()
		for _, node := range demoted {
			c.Map.Nodes[node].Demoted = true
		}
		o := c.Outlook()
		if got := strings.Join(o.Waiting, "\n"); o.Settled != settled || !strings.HasPrefix(got, waiting) ||
			waiting == "" && got != "" {
			t.Errorf("the nodes %v are demoted, node 0 leads, and the outlook is %+v", demoted, o)
		}
	}
	f(true, "", 1)
	f(false, "node 0 is demoted, and leads bucket 0 until", 0, 1)
	f(true, "node 0 is demoted, and leads bucket 0 until", 0, 1, 2)
}
