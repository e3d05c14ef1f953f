package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"sierradb/client"
	"sierradb/internal/testkit/slowtest"
)

// These tests mostly wait for the pauses of a cluster, so they run beside each other.

// A growing cluster has a secret and a name of its own, and its nodes come by --join.
type growing struct {
	*testing.T
	settings []string // of all nodes
	door     string   // the cluster address of the first one
	first    *server
	events   int // that each stream has
}

// streams are enough for each bucket to have some.
const streams = 8

func newGrowing(t *testing.T) *growing {
	t.Parallel()
	g := &growing{T: t, door: freeAddr(t)}
	g.settings = []string{"--secret-file", writeConfig(t, strings.Repeat("secret", 4)), "--set", "cluster.name=" + g.door}
	return g
}

func (g *growing) newDir() string { return filepath.Join(g.TempDir(), "data") }

// begin starts the first node.
func (g *growing) begin(args ...string) {
	g.Helper()
	g.first = start(g.T, "", slices.Concat(g.settings, []string{"--cluster-address", g.door}, args)...)
}

// launch starts a node that joins, and does not wait for it. Its arguments override the usual ones.
func (g *growing) launch(dir string, args ...string) *server {
	g.Helper()
	own := []string{"--cluster-address", freeAddr(g.T), "--join", g.door}
	return launch(g.T, dir, slices.Concat(g.settings, own, args)...)
}

// join returns a new node once it has its index.
func (g *growing) join() *server {
	g.Helper()
	s := g.launch(g.newDir())
	s.await(g.T)
	return s
}

// settle waits until so many nodes are all that the cluster has, and nothing moves.
func (g *growing) settle(nodes int) {
	g.Helper()
	wantTool(g.T, 0, fmt.Sprintf("nodes up: %d of %[1]d", nodes), "status", g.first.addr, "--wait", "60s")
}

// use appends to each stream through each node, and reads all of it there.
func (g *growing) use(nodes ...*server) {
	g.Helper()
	for _, n := range nodes {
		c := dial(g.T, n.addr)
		for i := range streams {
			stream, expected := fmt.Sprint("order-", i), "empty"
			if g.events > 0 {
				expected = strconv.Itoa(g.events - 1)
			}
			c.must(g.T, "EAPPEND", stream, "Changed", "EXPECTED_VERSION", expected)
			if got, err := c.scanStream(stream, ""); err != nil || len(got) != g.events+1 {
				g.Fatalf("%s has %d events at %s, want %d: %v", stream, len(got), n.addr, g.events+1, err)
			}
		}
		g.events++
		c.Close()
	}
}

func (s *server) cluster(t *testing.T) client.Cluster {
	t.Helper()
	db, err := client.New(client.Options{Addr: s.addr})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	c, err := db.Cluster(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// ecluster returns the reply to ECLUSTER with some arguments, as text.
func (s *server) ecluster(t *testing.T, args string) string {
	t.Helper()
	c := dial(t, s.addr)
	defer c.Close()
	v, err := c.Do(strings.Fields("ECLUSTER " + args)...)
	if err != nil {
		t.Fatal(err)
	}
	text := v.Text()
	for _, line := range v.Elems {
		text += line.Text() + "\n"
	}
	return text
}

func (s *server) wantReply(t *testing.T, args string, parts ...string) {
	t.Helper()
	got := s.ecluster(t, args)
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Fatalf("ECLUSTER %s is answered\n%s\nwant %q", args, got, part)
		}
	}
}

func (s *server) wantRefusal(t *testing.T, args string, parts ...string) {
	t.Helper()
	s.wantReply(t, args, append(parts, "INVALIDARG ")...)
}

func (s *server) awaitLine(t *testing.T, text string) {
	t.Helper()
	eventually(t, "ECLUSTER says "+text, func() bool { return strings.Contains(s.ecluster(t, ""), text) })
}

// wantEnd wants the process to end by itself, and to say why.
func (s *server) wantEnd(t *testing.T, code int, parts ...string) {
	t.Helper()
	got := s.exitCode(t)
	for _, part := range parts {
		if got != code || !strings.Contains(s.log.String(), part) {
			t.Fatalf("%q ends with %d, want %d and %q:\n%s", s.args, got, code, part, s.log.String())
		}
	}
}

// TestJoin_GrowAndShrink goes from one node to four, and takes one out while it is down.
func TestJoin_GrowAndShrink(t *testing.T) {
	slowtest.Skip(t)
	g := newGrowing(t)
	g.begin("--set", "bucket.count=2")
	g.use(g.first)
	nodes := []*server{g.first, g.join()}
	g.use(nodes...)
	g.settle(2)
	g.first.wantReply(t, "", "node 1 is a learner and has caught up",
		"waiting: the replication factor is 3, but there are 2 nodes")
	nodes = append(nodes, g.join(), g.join())
	g.settle(4)
	c := g.first.cluster(t)
	if len(c.Buckets) != 2 || len(c.Buckets[0].Replicas) != 3 || len(c.Buckets[1].Replicas) != 3 ||
		c.Nodes[2].Copies == 0 || c.Nodes[3].Copies == 0 {
		t.Fatalf("want three copies of both buckets, spread over four nodes: %+v", c)
	}
	g.use(nodes...) // one node lacks each bucket
	g.first.wantRefusal(t, "REMOVE 1", "node 1 has replicas", "ECLUSTER DRAIN 1")
	g.first.wantRefusal(t, "DRAIN 1 2", "factor 3 needs 3 nodes", "let another one join first")

	nodes[1].Kill()
	nodes[2].wantReply(t, "DRAIN 1", "OK")
	nodes[2].awaitLine(t, "node 1 is drained")
	g.use(nodes[3])
	back := nodes[1].restart(t)
	if v, err := dial(t, back.addr).Do("ESVER", "order-0"); err != nil ||
		int(v.Int) != g.events-1 && !strings.HasPrefix(v.Text(), "UNAVAILABLE") {
		t.Errorf("the node answers from its old copy: %v, %v", v, err)
	}
	eventually(t, "the old copies are deleted", func() bool {
		logs, _ := filepath.Glob(filepath.Join(back.dir, "buckets", "*", "*.seg"))
		return len(logs) == 0
	})
	g.use(back)
	g.first.wantReply(t, "REMOVE 1", "OK")
	back.wantEnd(t, 0, "this node was removed from its cluster")
	launch(t, back.dir, back.args...).wantEnd(t, 1, "node 1 was removed", "with an empty one")
	g.settle(3)
	g.first.wantRefusal(t, "UNDRAIN 1", "node 1 was removed", "can join as a new node")
	g.use(g.first)
}

// TestJoin_Refused: each mistake is told with the way out, and uses up no index.
func TestJoin_Refused(t *testing.T) {
	slowtest.Skip(t)
	g := newGrowing(t)
	g.begin("--set", "bucket.count=2")
	g.use(g.first)
	g.launch(g.newDir(), "--set", "bucket.count=4").wantEnd(t, 1, "bucket.count = 4, the others with 2", "leave that")
	g.launch(g.newDir(), "--set", "cluster.name=other").wantEnd(t, 1, "cluster.name is", "set the same")
	g.launch(g.newDir(), "--cluster-address", g.door).wantEnd(t, 1, "already in use", "choose another")
	g.launch(g.newDir(), "--set", "existing=true").wantEnd(t, 1, "no database")
	loner := start(t, "")
	loner.stop(t)
	g.launch(loner.dir).wantEnd(t, 1, "is a database of its own", "join them with an empty directory")
	if err := os.Remove(filepath.Join(loner.dir, "store.state")); err != nil {
		t.Fatal(err)
	}
	g.launch(loner.dir).wantEnd(t, 1, "the file is missing, but there are buckets")
	original := g.newDir()
	if err := os.MkdirAll(filepath.Join(original, "buckets", "00000", "segments"), 0o700); err != nil {
		t.Fatal(err)
	}
	g.launch(original).wantEnd(t, 1, "a data directory of the original SierraDB")
	unusable := g.newDir()
	if err := os.MkdirAll(filepath.Join(unusable, "LOCK"), 0o700); err != nil { // permissions would not stop root
		t.Fatal(err)
	}
	g.launch(unusable).wantEnd(t, 1, "can't be used")

	for reason, s := range map[string]*server{
		"give all nodes of a cluster the same one": g.launch(g.newDir(), "--secret-file", writeConfig(t, g.door+g.door)),
		"not the one for clients":                  g.launch(g.newDir(), "--join", freeAddr(t)),
	} {
		s.awaitLog(t, reason)
		wantTool(t, 0, "alive", "status", s.addr, "--alive", "--wait", "10s")
		s.stop(t)
	}
	g.first.wantRefusal(t, "DRAIN 0", "the last replica", "let one join first")
	g.first.wantRefusal(t, "REMOVE 0", "node 0 has replicas of 2 buckets")
	g.first.wantRefusal(t, "DRAIN 1", "the cluster has no node 1")
	g.first.wantRefusal(t, "RECOVER 0", "node 0 is up")

	second := g.join()
	second.awaitLog(t, `msg="joined the cluster" node=1`)
	second.wantReply(t, "FACTOR 5", "OK")
	second.awaitLine(t, "waiting: the replication factor is 5, but there are 2 nodes: add nodes")
	namesake := g.launch(g.newDir(), "--node-count", "2", "--node-index", "1")
	namesake.awaitLog(t, "give each node an index of its own")
	namesake.stop(t)
	second.stop(t)
	twin := copyDir(t, second.dir)
	second = second.restart(t)
	g.use(second)
	copied := g.launch(twin)
	copied.awaitLog(t, "this machine can --join as a new node")
	copied.Kill()

	stranger := &growing{T: t, settings: g.settings, door: freeAddr(t)}
	stranger.begin()
	theirs := stranger.join()
	theirs.stop(t)
	stranger.first.stop(t)
	g.launch(theirs.dir).awaitLog(t, "belong to different clusters")
	g.use(g.first, second)
	if c := g.first.cluster(t); len(c.Nodes) != 2 {
		t.Errorf("the cluster has the nodes %+v", c.Nodes)
	}
}

// TestJoin_RemovesItself: whoever takes a machine out may well ask the node on that machine.
func TestJoin_RemovesItself(t *testing.T) {
	archive := "backup.to=" + t.TempDir()
	g := newGrowing(t)
	g.begin("--set", "replication.factor=1", "--set", "bucket.count=1", "--set", archive)
	second := g.launch(g.newDir(), "--set", archive)
	second.await(t)
	second.wantReply(t, "REMOVE 1", "OK")
	second.wantEnd(t, 0, "this node was removed from its cluster")
	if log := second.log.String(); strings.Contains(log, "may lack its last events") {
		t.Errorf("a node without replicas warns about the archive:\n%s", log)
	}
}

func TestJoin_NoRoom(t *testing.T) {
	slowtest.Skip(t)
	g := newGrowing(t)
	disk, _ := smallDisk(t, 2)
	g.begin("--set", "replication.factor=1", "--set", "bucket.count=1")
	dial(t, g.first.addr).must(t, "EAPPEND", "large", "Stored", "PAYLOAD", strings.Repeat("x", 3<<20))
	small := g.launch(filepath.Join(disk, "data"))
	small.await(t)
	g.settle(2)
	g.first.wantRefusal(t, "DRAIN 0", "take 3 MiB", "make room, or let another node join first")
	small.wantReply(t, "FACTOR 3", "OK")
	small.awaitLine(t, "waiting: buckets lack replicas: other disks would be over 80% full; make room")
	awaitStatusCode := func(want int, says string, flags ...string) {
		t.Helper()
		eventually(t, "status says: "+says, func() bool {
			code, stdout, _ := runTool(t, append([]string{"status", small.addr}, flags...)...)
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
	c := newCluster(t)
	for i := range c.nodes {
		c.launch(t, i, g.newDir(), g.settings...)
	}
	c.awaitWell(t)
	g.first, g.door = c.nodes[0], c.addresses[0]
	g.use(g.first)
	c.nodes[1].Kill()
	c.nodes[2].Kill()
	late := g.launch(g.newDir())
	late.awaitLog(t, "bucket 0 has the map of the cluster, and no leader")
	g.first.wantReply(t, "", "ECLUSTER RECOVER 1 2 resumes")
	g.first.wantRefusal(t, "RECOVER 1", "node 2 is not up", "name it, too")

	g.first.wantReply(t, "RECOVER 1 2", "removed: nodes 1, 2", "bucket 3: resumes from the replica on node 0",
		"lost: whatever was acknowledged after", "Deletions among what is lost are undone")
	g.first.awaitLog(t, "later deletions are undone")
	late.await(t)
	g.use(g.first, late)
	launch(t, c.nodes[1].dir, c.nodes[1].args...).wantEnd(t, 0, "this node was removed from its cluster")
	g.use(g.first)
}

// TestAlone_NeedsNoPort: settings for other nodes keep no node from serving that has none.
func TestAlone_NeedsNoPort(t *testing.T) {
	g := newGrowing(t)
	g.begin()
	for reason, args := range map[string][]string{
		"address already in use": {"--cluster-address", g.door},
		"no such file":           {"--cluster-address", freeAddr(t), "--secret-file", "missing"},
	} {
		s := start(t, "", slices.Concat(g.settings, args)...)
		s.awaitLog(t, "no other node can join this one")
		s.awaitLog(t, reason)
		tellNext(t, s, 0)
		s.stop(t)
	}
}

// TestAlone_IsNotFound: a new cluster on the same machine must not take a node that is alone for its node 0.
func TestAlone_IsNotFound(t *testing.T) {
	slowtest.Skip(t)
	g := newGrowing(t)
	g.begin()
	c := newCluster(t)
	for i := 1; i < 3; i++ {
		c.launch(t, i, g.newDir(), g.settings...)
		c.nodes[i].awaitLog(t, "waiting for the other nodes of a new cluster")
	}
	c.nodes[1].awaitLog(t, "node connected")
	c.launch(t, 0, g.newDir(), g.settings...)
	c.awaitWell(t)
	if log := g.first.log.String(); strings.Contains(log, "node connected") || len(g.first.cluster(t).Nodes) != 1 {
		t.Errorf("the node that is alone has met others:\n%s", log)
	}
}
