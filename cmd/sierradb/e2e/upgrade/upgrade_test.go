package upgrade

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// TestUpgrade_NodeByNode upgrades a cluster of the last release under appends, takes it back, upgrades it again, and
// then begins the new format. Of five nodes each lacks buckets, so the readers and workers at a node of either release
// get events from nodes of the other one.
func TestUpgrade_NodeByNode(t *testing.T) {
	last := buildLastRelease(t)
	t.Parallel()
	t.Run("three nodes", func(t *testing.T) { upgradeAndTakeBack(t, last, 3, "bucket.count=4") })
	t.Run("more nodes than replicas", func(t *testing.T) {
		slowtest.Long(t)
		upgradeAndTakeBack(t, last, 5, "bucket.count=8")
	})
}

func upgradeAndTakeBack(t *testing.T, last program, size int, buckets string) {
	t.Parallel()
	archive := t.TempDir()
	c := startRollingCluster(t, last, size,
		"--set", buckets, "--set", "backup.to="+archive, "--set", "backup.interval_ms=200")
	db := e2e.Dial(t, c.nodes[0].Addr)
	db.Must(t, "EGROUP", "CREATE", "mails", "FROM", "0", "PREFIX", "mail-")
	db.Must(t, "EGROUP", "CREATE", "timeouts", "FROM", "0", "PREFIX", "order-", "AFTER", "100")
	db.Must(t, sellSeat...)
	contacted := &e2e.Cluster{Nodes: [3]*e2e.Server(c.nodes[:3])}
	l, f := e2e.StartAppends(t, contacted), startFollower(t, contacted)

	// Each program opens the journal that the other one has left, for node 0 is killed.
	replace := func(node int, p program, stage string) {
		l.Longest()
		if node == 0 {
			c.nodes[node].Kill()
		} else {
			c.nodes[node].Stop(t)
		}
		c.launch(t, node, p)
		c.awaitWell(t)
		t.Logf("node %d is %s: the longest request took %v", node, stage, l.Longest())
		f.await(t, l.Total())
		wantFeatures(t, c.nodes, node, fmt.Sprint(stage, node))
	}
	underOld := f.await(t, 100)
	underMixed := underOld
	for node := range size {
		replace(node, thisRelease, "upgraded")
		if node == 1 {
			e2e.WantChainInOrder(t, 20, c.nodes[:1], c.nodes[1:3])
			underMixed = f.await(t, l.Total())
			wantUpgradeRefused(t, c.nodes[0], "UNAVAILABLE", "node 2 runs version 0.11.0")
		}
	}
	e2e.Eventually(t, "status of the last release says that all is well", func() bool {
		code, _, _ := e2e.RunToolIn(t, last, "status", "--address", c.nodes[0].Addr)
		return code == 0
	})
	for node := range size - 1 {
		replace(node, last, "downgraded")
	}
	l.Stop()
	wantEachOnce(t, l, "the follower", f.await(t, l.Total()))
	wantResumed(t, l, c.nodes[size-1], underOld)
	replace(size-1, last, "downgraded")
	wantResumed(t, l, c.nodes[0], underMixed)
	for _, n := range c.nodes {
		l.Check(t, n)
	}
	t.Logf("%d events were acknowledged", l.Total())

	awaitShipped(t, c.nodes[0])
	for _, p := range []program{last, thisRelease} {
		dir := filepath.Join(t.TempDir(), "restored")
		e2e.WantToolIn(t, p, 0, "copied", "restore", archive, dir)
		e2e.WantToolIn(t, last, 0, "no corruption", "verify", "--dir", dir)
		l.Check(t, e2e.Start(t, dir, "--set", buckets))
	}
	upgradeForGood(t, c, last, l.Resume(t, contacted), archive)
}

// upgradeForGood upgrades the nodes of the last release under appends, and then their format.
func upgradeForGood(t *testing.T, c rollingCluster, last program, l *e2e.Appends, archive string) {
	for node := range c.nodes {
		c.nodes[node].Stop(t)
		if node > 0 {
			e2e.Eventually(t, "the first node sees that another is down", func() bool {
				return !strings.Contains(c.nodes[0].ECluster(t, ""), fmt.Sprintf("node %d: up", node))
			})
			wantUpgradeRefused(t, c.nodes[0], fmt.Sprintf("node %d is not up", node))
		}
		c.launch(t, node, thisRelease)
		c.awaitWell(t)
	}
	wantToolsToKeepFormat(t, c, "format 7", last)
	e2e.Eventually(t, "ECLUSTER UPGRADE succeeds", func() bool {
		return strings.HasPrefix(c.nodes[0].ECluster(t, "UPGRADE"), "OK")
	})
	for _, n := range c.nodes {
		e2e.Eventually(t, n.Addr+" has format 8", func() bool {
			_, state, _ := e2e.RunTool(t, "dump", filepath.Join(n.Dir, "store.state"))
			return strings.Contains(state, "format 8")
		})
	}
	e2e.WantTool(t, 0, "store format 8", "status", c.nodes[0].Addr, "--wait", "60s")
	l.Stop()
	l.Check(t, c.nodes[1])
	wantToolsToKeepFormat(t, c, "format 8", thisRelease)
	awaitShipped(t, c.nodes[0])
	restored := filepath.Join(t.TempDir(), "restored")
	e2e.WantTool(t, 0, "copied", "restore", archive, restored)
	e2e.WantTool(t, 0, "format 8", "dump", filepath.Join(restored, "store.state"))

	c.nodes[1].Stop(t)
	c.launch(t, 1, last)
	c.nodes[1].WantEnd(t, 1, "store.state: the format is not known to this version: it is 8")
}

// wantUpgradeRefused wants ECLUSTER UPGRADE to fail with some texts, and to leave the format as it is.
func wantUpgradeRefused(t *testing.T, n *e2e.Server, parts ...string) {
	t.Helper()
	reply := n.ECluster(t, "UPGRADE")
	for _, part := range parts {
		if !strings.Contains(reply, part) {
			t.Errorf("ECLUSTER UPGRADE is answered %q, want %q", reply, part)
		}
	}
	if lines := n.ECluster(t, ""); !strings.Contains(lines, "store format 7") {
		t.Errorf("after a refused upgrade, ECLUSTER says %s", lines)
	}
}

// wantToolsToKeepFormat has this release back up, restore and split the store of a cluster in which each node has all
// buckets. A program has to find each result in the format, and intact.
func wantToolsToKeepFormat(t *testing.T, c rollingCluster, format string, reader program) {
	t.Helper()
	if len(c.nodes) > 3 {
		return
	}
	folder := t.TempDir()
	saved, restored, split := filepath.Join(folder, "b"), filepath.Join(folder, "r"), filepath.Join(folder, "s")
	e2e.WantTool(t, 0, "", "backup", "--dir", c.nodes[0].Dir, saved)
	e2e.WantTool(t, 0, "", "restore", saved, restored)
	e2e.WantTool(t, 0, "", "restore", "--set", "bucket.count=16", saved, split)
	for _, result := range []string{saved, restored, split} {
		e2e.WantToolIn(t, reader, 0, format, "dump", filepath.Join(result, "store.state"))
		e2e.WantToolIn(t, reader, 0, "no corruption", "verify", "--dir", result)
	}
}

// sellSeat succeeds only once.
var sellSeat = strings.Fields("ETAPPEND UNLESS PREFIX {hall} TAG seat:1 {hall} {hall}seats Sold TAG seat:1")

// wantFeatures uses a condition and a group at each node. Across the node that was replaced and the next one, it also
// uses a timeout and an erasure. The streams end with a suffix.
func wantFeatures(t *testing.T, nodes []*e2e.Server, replaced int, suffix string) {
	t.Helper()
	for _, n := range nodes {
		db := e2e.Dial(t, n.Addr)
		if reply, err := db.Do(sellSeat...); !strings.HasPrefix(reply.Text(), "MATCHED") {
			t.Fatalf("the seat is sold again at %s: %v, %v", n.Addr, reply, err)
		}
		db.Close()
		wantJob(t, n, n, "mails", "mail-"+suffix)
	}
	next, order := nodes[(replaced+1)%len(nodes)], "order-"+suffix
	wantJob(t, nodes[replaced], next, "timeouts", order)
	db := e2e.Dial(t, next.Addr)
	position, _ := db.Must(t, "ETRIM", order, "MAXLEN", "0", "ERASE").Get("position")
	e2e.AwaitDeleted(t, db, position.Text(), "NOW")
	if events, err := e2e.Dial(t, nodes[replaced].Addr).ScanStream(order, ""); err != nil || len(events) > 0 {
		t.Errorf("the erased stream %s has %v, %v", order, events, err)
	}
}

// wantJob appends an event at one node, and wants a worker at another one to get it.
func wantJob(t *testing.T, writer, worker *e2e.Server, group, stream string) {
	t.Helper()
	id, _ := e2e.Dial(t, writer.Addr).Must(t, "EAPPEND", stream, "Wanted").Get("event_id")
	e2e.Eventually(t, "a worker gets "+stream, func() bool {
		return slices.Contains(takeJobs(t, worker, group), uuid.MustParse(id.Text()))
	})
}

// A rollingCluster has nodes that keep their addresses and directories when they get another program.
type rollingCluster struct {
	nodes []*e2e.Server
}

func startRollingCluster(t *testing.T, p program, size int, args ...string) rollingCluster {
	peers := make([]string, size)
	for i := range peers {
		peers[i] = e2e.FreeAddr(t)
	}
	var c rollingCluster
	for i, peer := range peers {
		own := []string{
			"--node-index", fmt.Sprint(i), "--node-count", fmt.Sprint(size), "--cluster-address", peer,
			"--join", strings.Join(peers, ","),
		}
		c.nodes = append(c.nodes, e2e.LaunchIn(t, p, e2e.FreeAddr(t), t.TempDir(), append(own, args...)...))
	}
	c.awaitWell(t)
	return c
}

func (c rollingCluster) launch(t *testing.T, node int, p program) {
	ended := c.nodes[node]
	c.nodes[node] = e2e.LaunchIn(t, p, ended.Addr, ended.Dir, ended.Args...)
}

func (c rollingCluster) awaitWell(t *testing.T) {
	t.Helper()
	for _, n := range c.nodes {
		n.AwaitPing(t)
	}
	e2e.WantTool(t, 0, fmt.Sprintf("nodes up: %d of %[1]d", len(c.nodes)), "status", c.nodes[0].Addr, "--wait", "60s")
}
