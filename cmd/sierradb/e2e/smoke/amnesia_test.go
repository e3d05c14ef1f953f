package smoke

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/servertest"
)

// TestAmnesia_CrashNeedsNoThirdNode kills a node in the middle of large appends while another one is down for good.
// Each time it must vote again without an operator, and all that was acknowledged must stay.
func TestAmnesia_CrashNeedsNoThirdNode(t *testing.T) {
	rounds, err := strconv.Atoi(cmp.Or(os.Getenv("SIERRADB_KILL_ROUNDS"), "3"))
	if err != nil {
		t.Fatalf("SIERRADB_KILL_ROUNDS: %v", err)
	}
	c := e2e.StartCluster(t)
	c.Nodes[2].Kill()
	e2e.AwaitService(t, c.Nodes[0], 4)
	payload, torn, longest := strings.Repeat("x", 1<<20), 0, time.Duration(0)
	for round := range rounds {
		victim, other := round%2, c.Nodes[1-round%2]
		var writers sync.WaitGroup
		acked, busy, addr := make([]int64, 4), make(chan struct{}, 4), c.Nodes[victim].Addr
		stream := func(writer int) string { return fmt.Sprintf("large-%d-%d", round, writer) }
		for w := range acked {
			writers.Go(func() {
				for {
					_, err := servertest.Ask(addr, "EAPPEND", stream(w), "Stored", "PAYLOAD", payload)
					if err != nil || acked[w] == 2 {
						busy <- struct{}{}
					}
					if err != nil {
						return
					}
					acked[w]++
				}
			})
		}
		<-busy
		c.Nodes[victim].Kill()
		go func() { writers.Wait(); close(busy) }()
		for range busy {
		}
		began := time.Now()
		c.Relaunch(t, victim)
		e2e.AwaitService(t, other, 4)
		longest = max(longest, time.Since(began))
		c.Nodes[victim].AwaitPing(t)
		for w, n := range acked {
			if v, err := servertest.Ask(other.Addr, "ESVER", stream(w)); err != nil || n > 0 &&
				(v.IsNull() || v.Int < n-1) {
				t.Fatalf("round %d: %d events of %s were acknowledged, and its version is %s: %v", round, n, stream(w),
					&v, err)
			}
		}
		log := c.Nodes[victim].Log.String()
		if strings.Contains(log, "does not vote until") || strings.Contains(log, "may have lost power") {
			t.Fatalf("round %d: the node has amnesia after the crash of its process:\n%s", round, log)
		}
		if strings.Contains(log, "are truncated") {
			torn++
		}
	}
	t.Logf("%d kills, of which %d tore a write; all buckets served again after %s at most", rounds, torn, longest)
}
