package server

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/servertest"
	"sierradb/internal/testkit/slowtest"
)

// foundFive starts a new cluster of five nodes with 8 buckets and three replicas of each. It begins with five replicas,
// since all buckets give theirs up at once, while replicas move one after the other.
func foundFive(t *testing.T) (nodes []*e2e.Server) {
	t.Helper()
	addresses, err := servertest.FreeAddresses(5)
	if err != nil {
		t.Fatal(err)
	}
	for i, address := range addresses {
		nodes = append(nodes, e2e.Launch(t, filepath.Join(t.TempDir(), "data"), "--node-index", fmt.Sprint(i),
			"--node-count", "5", "--set", "bucket.count=8", "--set", "replication.factor=5",
			"--cluster-address", address, "--join", strings.Join(addresses, ",")))
	}
	for _, n := range nodes {
		n.AwaitPing(t)
	}
	e2e.WantTool(t, 0, "nodes up: 5 of 5", "status", "--address", nodes[0].Addr, "--wait", "60s")
	c := e2e.Dial(t, nodes[0].Addr)
	defer c.Close()
	c.Must(t, "ECLUSTER", "FACTOR", "3")
	return nodes
}

// TestRestore_AllNodes follows docs/operating/backup-and-restore.md: the backups of five nodes, of which none has all
// buckets, become one database that can grow again, and one with more buckets.
func TestRestore_AllNodes(t *testing.T) {
	slowtest.Skip(t)
	e2e.SkipUnderRace(t)
	nodes := foundFive(t)
	c := e2e.Dial(t, nodes[3].Addr)
	defer c.Close()
	for i := range 100 {
		c.Must(t, "EAPPEND", fmt.Sprint("stream-", i%60), "Happened", "PAYLOAD", fmt.Sprint(i))
	}
	want, err := e2e.DumpStore(c, e2e.DefaultPartitions)
	if err != nil {
		t.Fatal(err)
	}
	end, _ := c.Must(t, "EPREAD", "*", "FROM", "LATEST").Get("position")

	var backups []string
	for _, n := range nodes {
		out := filepath.Join(t.TempDir(), "out")
		e2e.Eventually(t, "the node has only some buckets, and none is filling", func() bool {
			code, stdout, stderr := e2e.RunTool(t, "backup", "--dir", n.Dir, out)
			if code != 0 {
				t.Fatalf("backup: exit code %d\n%s%s", code, stdout, stderr)
			}
			return strings.Contains(stdout, "this node has no replica of bucket") &&
				!strings.Contains(stdout, "catching up")
		})
		e2e.WantTool(t, 0, "no corruption", "verify", "--dir", out)
		backups = append(backups, out)
	}
	for _, n := range nodes {
		n.Kill()
	}
	same, wider := filepath.Join(t.TempDir(), "same"), filepath.Join(t.TempDir(), "wider")
	e2e.WantTool(t, 1, "name the backups of all nodes", "restore", backups[0], same)
	e2e.WantTool(t, 0, "copied", slices.Concat([]string{"restore"}, backups, []string{same})...)
	e2e.WantTool(t, 0, "copied",
		slices.Concat([]string{"restore", "--set", "bucket.count=32"}, backups, []string{wider})...)

	// readFrom wants all events at a node, appends one more, and reads from the old cluster's last position.
	readFrom := func(s *e2e.Server) (reply string) {
		t.Helper()
		c := e2e.Dial(t, s.Addr)
		defer c.Close()
		if got, err := e2e.DumpStore(c, e2e.DefaultPartitions); err != nil || want.Diff(got) != "" {
			t.Fatalf("%s: %v, %s", s.Dir, err, want.Diff(got))
		}
		c.Must(t, "EAPPEND", "stream-0", "WentOn", "EXPECTED_VERSION", "1")
		v, err := c.Do("EPREAD", "*", "FROM", end.Text())
		if err != nil {
			t.Fatal(err)
		}
		return v.String()
	}
	if reply := readFrom(e2e.Start(t, wider)); strings.Count(reply, "event_name") != 1 {
		t.Errorf("after a split, an old position gets %s", reply)
	}
	odd := filepath.Join(t.TempDir(), "odd")
	e2e.WantTool(t, 0, "copied",
		slices.Concat([]string{"restore", "--accept-loss", "--set", "bucket.count=12"}, backups, []string{odd})...)
	if reply := readFrom(e2e.Start(t, odd)); strings.Contains(reply, "WentOn") || !strings.Contains(reply, "WRONGPOS") {
		t.Errorf("with other buckets, an old position gets %s", reply)
	}
	seed := e2e.FreeAddr(t)
	e2e.Start(t, same, "--cluster-address", seed)
	joined := e2e.Start(t, "", "--cluster-address", e2e.FreeAddr(t), "--join", seed)
	e2e.Eventually(t, "the new node has the log of bucket 0", func() bool {
		_, stdout, _ := e2e.RunTool(t, "dump", filepath.Join(joined.Dir, "buckets", "00000", "member"))
		return strings.Contains(stdout, "filling false")
	})
	if reply := readFrom(joined); !strings.Contains(reply, "WentOn") || strings.Contains(reply, "Happened") {
		t.Errorf("with the same buckets, an old position gets %s", reply)
	}
	var placed struct{ Nodes []string } // the log has maps of five nodes
	_, stdout, _ := e2e.RunTool(t, "dump", filepath.Join(joined.Dir, "placement"), "--json")
	if err := json.Unmarshal([]byte(stdout), &placed); err != nil || len(placed.Nodes) != 2 {
		t.Errorf("the map of the new cluster is %s, %v", stdout, err)
	}
}
