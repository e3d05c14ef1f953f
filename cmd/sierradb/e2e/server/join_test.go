package server

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// These tests mostly wait for the pauses of a cluster, so they run beside each other.

// A growing cluster has a secret and a name of its own, and its nodes come by --join.
type growing struct {
	*testing.T
	settings []string // of all nodes
	door     string   // the cluster address of the first one
	first    *e2e.Server
	events   int // that each stream has
}

// streams are enough for each bucket to have some.
const streams = 8

func newGrowing(t *testing.T) *growing {
	t.Parallel()
	g := &growing{T: t, door: e2e.FreeAddr(t)}
	g.settings = []string{"--secret-file", e2e.WriteConfig(t, strings.Repeat("secret", 4)), "--set",
		"cluster.name=" + g.door}
	return g
}

func (g *growing) newDir() string { return filepath.Join(g.TempDir(), "data") }

// begin starts the first node.
func (g *growing) begin(args ...string) {
	g.Helper()
	g.first = e2e.Start(g.T, "", slices.Concat(g.settings, []string{"--cluster-address", g.door}, args)...)
}

// launch starts a node that joins, and does not wait for it. Its arguments override the usual ones.
func (g *growing) launch(dir string, args ...string) *e2e.Server {
	g.Helper()
	own := []string{"--cluster-address", e2e.FreeAddr(g.T), "--join", g.door}
	return e2e.Launch(g.T, dir, slices.Concat(g.settings, own, args)...)
}

// join returns a new node once it has its index.
func (g *growing) join() *e2e.Server {
	g.Helper()
	s := g.launch(g.newDir())
	s.AwaitPing(g.T)
	return s
}

// settle waits until so many nodes are all that the cluster has, and nothing moves.
func (g *growing) settle(nodes int) {
	g.Helper()
	e2e.WantTool(g.T, 0, fmt.Sprintf("nodes up: %d of %[1]d", nodes), "status", g.first.Addr, "--wait", "60s")
}

// use appends to each stream through each node, and reads all of it there.
func (g *growing) use(nodes ...*e2e.Server) {
	g.Helper()
	for _, n := range nodes {
		c := e2e.Dial(g.T, n.Addr)
		for i := range streams {
			stream, expected := fmt.Sprint("order-", i), "empty"
			if g.events > 0 {
				expected = strconv.Itoa(g.events - 1)
			}
			c.Must(g.T, "EAPPEND", stream, "Changed", "EXPECTED_VERSION", expected)
			if got, err := c.ScanStream(stream, ""); err != nil || len(got) != g.events+1 {
				g.Fatalf("%s has %d events at %s, want %d: %v", stream, len(got), n.Addr, g.events+1, err)
			}
		}
		g.events++
		c.Close()
	}
}

// TestJoin_GrowAndShrink goes from one node to four, and takes one out while it is down.
func TestJoin_GrowAndShrink(t *testing.T) {
	slowtest.Skip(t)
	g := newGrowing(t)
	g.begin("--set", "bucket.count=2")
	g.use(g.first)
	nodes := []*e2e.Server{g.first, g.join()}
	g.use(nodes...)
	g.settle(2)
	g.first.WantReply(t, "", "node 1 is a learner and has caught up",
		"waiting: the replication factor is 3, but there are 2 nodes")
	nodes = append(nodes, g.join(), g.join())
	g.settle(4)
	c := g.first.Cluster(t)
	if len(c.Buckets) != 2 || len(c.Buckets[0].Replicas) != 3 || len(c.Buckets[1].Replicas) != 3 ||
		c.Nodes[2].Copies == 0 || c.Nodes[3].Copies == 0 {
		t.Fatalf("want three copies of both buckets, spread over four nodes: %+v", c)
	}
	g.use(nodes...) // one node lacks each bucket
	g.first.WantRefusal(t, "REMOVE 1", "node 1 has replicas", "ECLUSTER DRAIN 1")
	g.first.WantRefusal(t, "DRAIN 1 2", "factor 3 needs 3 nodes", "let another one join first")

	nodes[1].Kill()
	nodes[2].WantReply(t, "DRAIN 1", "OK")
	nodes[2].AwaitLine(t, "node 1 is drained")
	g.use(nodes[3])
	back := nodes[1].Restart(t)
	if v, err := e2e.Dial(t, back.Addr).Do("ESVER", "order-0"); err != nil ||
		int(v.Int) != g.events-1 && !strings.HasPrefix(v.Text(), "UNAVAILABLE") {
		t.Errorf("the node answers from its old copy: %v, %v", v, err)
	}
	e2e.Eventually(t, "the old copies are deleted", func() bool {
		logs, _ := filepath.Glob(filepath.Join(back.Dir, "buckets", "*", "*.seg"))
		return len(logs) == 0
	})
	g.use(back)
	g.first.WantReply(t, "REMOVE 1", "OK")
	back.WantEnd(t, 0, "this node was removed from its cluster")
	e2e.Launch(t, back.Dir, back.Args...).WantEnd(t, 1, "node 1 was removed", "with an empty one")
	g.settle(3)
	g.first.WantRefusal(t, "UNDRAIN 1", "node 1 was removed", "can join as a new node")
	g.use(g.first)
}

// TestJoin_Refused: each mistake is told with the way out, and uses up no index.
func TestJoin_Refused(t *testing.T) {
	slowtest.Skip(t)
	g := newGrowing(t)
	g.begin("--set", "bucket.count=2")
	g.use(g.first)
	g.launch(g.newDir(), "--set", "bucket.count=4").WantEnd(t, 1, "bucket.count = 4, the others with 2", "leave that")
	g.launch(g.newDir(), "--set", "cluster.name=other").WantEnd(t, 1, "cluster.name is", "set the same")
	g.launch(g.newDir(), "--cluster-address", g.door).WantEnd(t, 1, "already in use", "choose another")
	g.launch(g.newDir(), "--set", "existing=true").WantEnd(t, 1, "no database")
	loner := e2e.Start(t, "")
	loner.Stop(t)
	g.launch(loner.Dir).WantEnd(t, 1, "is a database of its own", "join them with an empty directory")
	if err := os.Remove(filepath.Join(loner.Dir, "store.state")); err != nil {
		t.Fatal(err)
	}
	g.launch(loner.Dir).WantEnd(t, 1, "the file is missing, but there are buckets")
	original := g.newDir()
	if err := os.MkdirAll(filepath.Join(original, "buckets", "00000", "segments"), 0o700); err != nil {
		t.Fatal(err)
	}
	g.launch(original).WantEnd(t, 1, "a data directory of the original SierraDB")
	unusable := g.newDir()
	if err := os.MkdirAll(filepath.Join(unusable, "LOCK"), 0o700); err != nil { // permissions would not stop root
		t.Fatal(err)
	}
	g.launch(unusable).WantEnd(t, 1, "can't be used")

	for reason, s := range map[string]*e2e.Server{
		"give all nodes of a cluster the same one": g.launch(g.newDir(), "--secret-file",
			e2e.WriteConfig(t, g.door+g.door)),
		"not the one for clients": g.launch(g.newDir(), "--join", e2e.FreeAddr(t)),
	} {
		s.AwaitLog(t, reason)
		e2e.WantTool(t, 0, "alive", "status", s.Addr, "--alive", "--wait", "10s")
		s.Stop(t)
	}
	g.first.WantRefusal(t, "DRAIN 0", "the last replica", "let one join first")
	g.first.WantRefusal(t, "REMOVE 0", "node 0 has replicas of 2 buckets")
	g.first.WantRefusal(t, "DRAIN 1", "the cluster has no node 1")
	g.first.WantRefusal(t, "RECOVER 0", "node 0 is up")

	second := g.join()
	second.AwaitLog(t, `msg="joined the cluster" node=1`)
	second.WantReply(t, "FACTOR 5", "OK")
	second.AwaitLine(t, "waiting: the replication factor is 5, but there are 2 nodes: add nodes")
	namesake := g.launch(g.newDir(), "--node-count", "2", "--node-index", "1")
	namesake.AwaitLog(t, "give each node an index of its own")
	namesake.Stop(t)
	second.Stop(t)
	twin := copyDir(t, second.Dir)
	second = second.Restart(t)
	g.use(second)
	copied := g.launch(twin)
	copied.AwaitLog(t, "this machine can --join as a new node")
	copied.Kill()

	stranger := &growing{T: t, settings: g.settings, door: e2e.FreeAddr(t)}
	stranger.begin()
	theirs := stranger.join()
	theirs.Stop(t)
	stranger.first.Stop(t)
	g.launch(theirs.Dir).AwaitLog(t, "belong to different clusters")
	g.use(g.first, second)
	if c := g.first.Cluster(t); len(c.Nodes) != 2 {
		t.Errorf("the cluster has the nodes %+v", c.Nodes)
	}
}

// TestJoin_RemovesItself: whoever takes a machine out may well ask the node on that machine.
func TestJoin_RemovesItself(t *testing.T) {
	archive := "backup.to=" + t.TempDir()
	g := newGrowing(t)
	g.begin("--set", "replication.factor=1", "--set", "bucket.count=1", "--set", archive)
	second := g.launch(g.newDir(), "--set", archive)
	second.AwaitPing(t)
	second.WantReply(t, "REMOVE 1", "OK")
	second.WantEnd(t, 0, "this node was removed from its cluster")
	if log := second.Log.String(); strings.Contains(log, "may lack its last events") {
		t.Errorf("a node without replicas warns about the archive:\n%s", log)
	}
}

func TestJoin_NoRoom(t *testing.T) {
	slowtest.Skip(t)
	g := newGrowing(t)
	disk, _ := smallDisk(t, 2)
	g.begin("--set", "replication.factor=1", "--set", "bucket.count=1")
	e2e.Dial(t, g.first.Addr).Must(t, "EAPPEND", "large", "Stored", "PAYLOAD", strings.Repeat("x", 3<<20))
	small := g.launch(filepath.Join(disk, "data"))
	small.AwaitPing(t)
	g.settle(2)
	g.first.WantRefusal(t, "DRAIN 0", "take 3 MiB", "make room, or let another node join first")
	small.WantReply(t, "FACTOR 3", "OK")
	small.AwaitLine(t, "waiting: buckets lack replicas: other disks would be over 80% full; make room")
	awaitStatusCode := func(want int, says string, flags ...string) {
		t.Helper()
		e2e.Eventually(t, "status says: "+says, func() bool {
			code, stdout, _ := e2e.RunTool(t, append([]string{"status", small.Addr}, flags...)...)
			return code == want && strings.Contains(stdout, says)
		})
	}
	awaitStatusCode(3, "1 of them still wait for replicas")
	awaitStatusCode(0, "note: --wait has not waited for the missing replicas", "--wait", "1s")
	g.use(small)
}

// TestJoin_MostNodesAreLost follows docs/operating/backup-and-restore.md. A node that wants to join meanwhile has to
// wait.
func TestJoin_MostNodesAreLost(t *testing.T) {
	slowtest.Skip(t)
	g := newGrowing(t)
	c := e2e.NewCluster(t)
	for i := range c.Nodes {
		c.Launch(t, i, g.newDir(), g.settings...)
	}
	c.AwaitWell(t)
	g.first, g.door = c.Nodes[0], c.Addresses[0]
	g.use(g.first)
	c.Nodes[1].Kill()
	c.Nodes[2].Kill()
	late := g.launch(g.newDir())
	late.AwaitLog(t, "bucket 0 has the map of the cluster, and no leader")
	g.first.WantReply(t, "", "ECLUSTER RECOVER 1 2 resumes")
	g.first.WantRefusal(t, "RECOVER 1", "node 2 is not up", "name it, too")

	g.first.WantReply(t, "RECOVER 1 2", "removed: nodes 1, 2", "bucket 3: resumes from the replica on node 0",
		"lost: whatever was acknowledged after", "Deletions among what is lost are undone")
	g.first.AwaitLog(t, "later deletions are undone")
	late.AwaitPing(t)
	g.use(g.first, late)
	e2e.Launch(t, c.Nodes[1].Dir, c.Nodes[1].Args...).WantEnd(t, 0, "this node was removed from its cluster")
	g.use(g.first)
}

// TestAlone_NeedsNoPort: settings for other nodes keep no node from serving that has none.
func TestAlone_NeedsNoPort(t *testing.T) {
	g := newGrowing(t)
	g.begin()
	for reason, args := range map[string][]string{
		"address already in use": {"--cluster-address", g.door},
		"no such file":           {"--cluster-address", e2e.FreeAddr(t), "--secret-file", "missing"},
	} {
		s := e2e.Start(t, "", slices.Concat(g.settings, args)...)
		s.AwaitLog(t, "no other node can join this one")
		s.AwaitLog(t, reason)
		e2e.TellNext(t, s, 0)
		s.Stop(t)
	}
}

// TestAlone_IsNotFound: a new cluster on the same machine must not take a node that is alone for its node 0.
func TestAlone_IsNotFound(t *testing.T) {
	slowtest.Skip(t)
	g := newGrowing(t)
	g.begin()
	c := e2e.NewCluster(t)
	for i := 1; i < 3; i++ {
		c.Launch(t, i, g.newDir(), g.settings...)
		c.Nodes[i].AwaitLog(t, "waiting for the other nodes of a new cluster")
	}
	c.Nodes[1].AwaitLog(t, "node connected")
	c.Launch(t, 0, g.newDir(), g.settings...)
	c.AwaitWell(t)
	if log := g.first.Log.String(); strings.Contains(log, "node connected") || len(g.first.Cluster(t).Nodes) != 1 {
		t.Errorf("the node that is alone has met others:\n%s", log)
	}
}
