package race

import (
	"fmt"
	"path/filepath"
	"strconv"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// TestGroups_Cluster takes events at each node in turn, and acknowledges them at the next. Each bucket has one replica,
// so most requests go to a node that has none. A node that stops in order loses no acknowledgement. The nodes have two
// event loops, so that the race detector sees requests that pass from one to the other.
func TestGroups_Cluster(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	c := e2e.NewCluster(t)
	for i := range c.Nodes {
		c.Launch(t, i, filepath.Join(t.TempDir(), "data"), "--set", "replication.factor=1", "--set", "threads.loops=2")
	}
	c.AwaitWell(t)
	conns := []*e2e.Conn{e2e.Dial(t, c.Nodes[0].Addr), e2e.Dial(t, c.Nodes[1].Addr), e2e.Dial(t, c.Nodes[2].Addr)}
	const streams, each = 12, 3
	for i := range streams * each {
		conns[0].Must(t, "EAPPEND", fmt.Sprint("order-", i%streams), "Placed", "PAYLOAD", strconv.Itoa(i/streams))
	}
	conns[1].Must(t, "EGROUP", "CREATE", "billing", "FROM", "0")
	seen := make(map[string]int)
	for turn, done := 0, int64(0); done < streams*each; turn++ {
		events, _ := conns[turn%3].Must(t, "EGREAD", "billing", "w", "COUNT", "5", "BLOCK", "0").Get("events")
		ack := []string{"EGACK", "billing"}
		for _, ev := range events.Elems {
			stream, _ := ev.Get("stream_id")
			payload, _ := ev.Get("payload")
			receipt, _ := ev.Get("receipt")
			if payload.Text() != strconv.Itoa(seen[stream.Text()]) {
				t.Fatalf("after %d events of its stream comes %s", seen[stream.Text()], ev.String())
			}
			seen[stream.Text()]++
			ack = append(ack, receipt.Text())
		}
		done += conns[(turn+1)%3].Must(t, ack...).Int
	}
	c.Nodes[0].Stop(t)
	c.Relaunch(t, 0)
	c.AwaitWell(t)
	if lag, _ := e2e.Dial(t, c.Nodes[0].Addr).Must(t, "EGROUP", "STATE", "billing").Get("lag"); lag.Int != 0 {
		t.Errorf("%d events come again", lag.Int)
	}
}
