package discovery

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"sierradb/core/actor"
	"sierradb/internal/testkit/testenv"
	"sierradb/node/peer"

	"github.com/google/uuid"
	"github.com/hashicorp/memberlist"
)

// patience is how long tests wait for what must happen.
const patience = 30 * time.Second

var testCluster = uuid.MustParse("11111111-1111-4111-8111-111111111111")

var _ Network = (*peer.Transport)(nil)

// testNode is a transport with its directory.
type testNode struct {
	*Directory
	transport *peer.Transport
	address   string
	received  chan string // messages of other nodes
	changes   chan []Node
	log       strings.Builder
	logLock   sync.Mutex
}

func (n *testNode) Write(p []byte) (int, error) {
	n.logLock.Lock()
	defer n.logLock.Unlock()
	return n.log.Write(p)
}

func (n *testNode) Post(_ actor.ID, ev actor.Event) {
	if ev.Kind == actor.Received {
		n.received <- fmt.Sprint(ev.Token, ": ", string(ev.Body.([]byte)))
	}
}

// startNode starts a node on loopback that knows nobody. change may be nil.
func startNode(t *testing.T, index uint32, life uint64, change func(*Options)) *testNode {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n := &testNode{address: ln.Addr().String(), received: make(chan string, 1000), changes: make(chan []Node, 1000)}
	o := Options{
		Name: "test",
		Self: Node{
			Cluster: testCluster, ID: uuid.MustParse(fmt.Sprintf("00000000-0000-4000-8000-%012d", index)),
			Index: index, Life: life,
			Peer: n.address, Client: fmt.Sprint("127.0.0.1:", 9090+index),
		},
		Nodes: 3, Changed: func(nodes []Node) { n.changes <- nodes },
		Logger: slog.New(slog.NewTextHandler(n, &slog.HandlerOptions{Level: slog.LevelDebug})),
	}
	if change != nil {
		change(&o)
	}
	if o.Self.Peer != n.address { // the test wants another one
		ln.Close()
		if ln, err = net.Listen("tcp", o.Self.Peer); err != nil {
			t.Fatal(err)
		}
		n.address = o.Self.Peer
	}
	replica := actor.ID{Role: actor.Replica}
	n.transport, err = peer.New(peer.Options{
		Self:  peer.Node{Cluster: o.Self.Cluster, ID: o.Self.ID, Index: index, Life: life},
		Nodes: o.Nodes, Listener: ln, Inbox: n, Actors: []actor.ID{replica}, Logger: o.Logger,
	})
	if err != nil {
		t.Fatal(err)
	}
	o.Network = n.transport
	if n.Directory, err = Start(o); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		n.stop()
		if t.Failed() {
			t.Logf("log of node %d:\n%s", index, n.log.String())
		}
	})
	return n
}

func (n *testNode) stop() {
	if n.ctx.Err() == nil {
		n.Directory.Close()
		n.transport.Close()
	}
}

// kill ends the node without a word to others.
func (n *testNode) kill() {
	n.transport.Close()
	n.cancel()
	n.running.Wait()
	n.list.Shutdown()
}

// awaitNodes waits until a node knows what others tell of themselves.
func (n *testNode) awaitNodes(t *testing.T, others ...*testNode) {
	t.Helper()
	var want []Node
	for _, o := range others {
		want = append(want, o.Self())
	}
	late := time.After(patience)
	for got := n.Nodes(); !slices.Equal(got, want); {
		select {
		case got = <-n.changes:
		case <-late:
			t.Fatalf("node %d knows %+v, want %+v", n.o.Self.Index, got, want)
		}
	}
}

// awaitMessage has one node send messages to another one until the first arrives.
func awaitMessage(t *testing.T, from, to *testNode, text string) {
	t.Helper()
	late := time.After(patience)
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	want := fmt.Sprint(from.o.Self.Index, ": ", text)
	for {
		select {
		case <-tick.C:
			replica := actor.ID{Role: actor.Replica}
			from.transport.Send(replica, []actor.Send{{Node: to.o.Self.Index, To: replica, Body: []byte(text)}})
		case got := <-to.received:
			if got == want {
				return
			}
		case <-late:
			t.Fatalf("node %d never got %q", to.o.Self.Index, want)
		}
	}
}

// Three processes of a user on one machine find each other, although none knows an address.
func TestDirectory_OneMachine(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "meeting")
	inFolder := func(o *Options) { o.Folder = dir }
	a, b, c := startNode(t, 0, 1, inFolder), startNode(t, 1, 1, inFolder), startNode(t, 2, 1, inFolder)
	a.awaitNodes(t, b, c)
	b.awaitNodes(t, a, c)
	c.awaitNodes(t, a, b)
	awaitMessage(t, a, b, "hello")
	awaitMessage(t, c, a, "hello")

	// A node that starts again has another address. The others find it.
	b.stop()
	b = startNode(t, 1, 2, inFolder)
	a.awaitNodes(t, b, c)
	b.awaitNodes(t, a, c)
	awaitMessage(t, b, c, "again")
	awaitMessage(t, a, b, "again")
}

// helperVariable makes the test binary run one node: "index folder".
const helperVariable = "SIERRADB_TEST_DISCOVERY"

// The same with real processes.
func TestDirectory_Processes(t *testing.T) {
	if helper := os.Getenv(helperVariable); helper != "" {
		runHelper(t, helper)
		return
	}
	dir := filepath.Join(t.TempDir(), "meeting")
	ready := make(chan error)
	for index := range 3 {
		cmd := exec.Command(os.Args[0], "-test.run=^TestDirectory_Processes$", "-test.count=1")
		cmd.Env = append(os.Environ(), fmt.Sprintf("%s=%d %s", helperVariable, index, dir))
		stdin, err := cmd.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		stdout, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			stdin.Close() // it ends
			io.Copy(io.Discard, stdout)
			if err := cmd.Wait(); err != nil {
				t.Errorf("process %d: %v", index, err)
			}
		})
		go func() {
			line, err := bufio.NewReader(stdout).ReadString('\n')
			if err == nil && line != "ready\n" {
				err = fmt.Errorf("process %d printed %q", index, line)
			}
			ready <- err
		}()
	}
	for range 3 {
		if err := <-ready; err != nil {
			t.Error(err)
		}
	}
}

// runHelper runs a node until standard input ends. It says when it has heard of both others.
func runHelper(t *testing.T, helper string) {
	var index uint32
	var dir string
	if _, err := fmt.Sscan(helper, &index, &dir); err != nil {
		t.Fatal(err)
	}
	n := startNode(t, index, 1, func(o *Options) { o.Folder = dir })
	replica := actor.ID{Role: actor.Replica}
	heard := map[string]bool{}
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	late := time.After(patience)
	ended := make(chan struct{})
	go func() {
		io.Copy(io.Discard, os.Stdin)
		close(ended)
	}()
	for said := false; ; {
		select {
		case text := <-n.received:
			heard[text] = true
			if len(heard) == 2 && !said {
				said = true
				fmt.Println("ready")
			}
		case <-tick.C: // also when ready: the others may not be
			for other := range uint32(3) {
				if other != index {
					n.transport.Send(replica, []actor.Send{{Node: other, To: replica, Body: []byte("hello")}})
				}
			}
		case <-late:
			t.Fatalf("after %s, process %d has heard %v", patience, index, heard)
		case <-ended:
			return
		}
	}
}

// Nodes learn of others from those that they know.
func TestDirectory_Seeds(t *testing.T) {
	a := startNode(t, 0, 1, nil)
	seeded := func(o *Options) { o.Seeds = []string{a.address, o.Self.Peer} }
	b, c := startNode(t, 1, 1, seeded), startNode(t, 2, 1, seeded)
	a.awaitNodes(t, b, c)
	b.awaitNodes(t, a, c)
	c.awaitNodes(t, a, b)
	awaitMessage(t, b, c, "hello")
}

// A node that did not answer for a while is looked for where it was.
func TestDirectory_LooksForLostNodes(t *testing.T) {
	quick := func(o *Options) {
		o.Nodes = 2
		o.tune = func(c *memberlist.Config) {
			c.ProbeInterval, c.ProbeTimeout, c.SuspicionMult = 100*time.Millisecond, 50*time.Millisecond, 1
		}
	}
	b := startNode(t, 1, 1, quick)
	a := startNode(t, 0, 1, func(o *Options) { quick(o); o.Seeds = []string{b.address} })
	a.awaitNodes(t, b)
	b.kill()
	late := time.After(patience)
	for nodes := a.Nodes(); len(nodes) != 1 || !nodes[0].Gone; {
		select {
		case nodes = <-a.changes:
		case <-late:
			t.Fatalf("the loss of a node was not noticed: %+v", nodes)
		}
	}
	again := startNode(t, 1, 2, func(o *Options) { quick(o); o.Self.Peer = b.address })
	a.awaitNodes(t, again)
	again.awaitNodes(t, a)
}

// Other clusters on the same machine are left alone.
func TestDirectory_Strangers(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "meeting")
	inFolder := func(o *Options) { o.Folder = dir }
	a, b := startNode(t, 0, 1, inFolder), startNode(t, 1, 1, inFolder)
	otherName := startNode(t, 1, 1, func(o *Options) {
		o.Folder, o.Name, o.Self.ID = dir, "another", uuid.New()
		o.Seeds = []string{a.address}
	})
	other := startNode(t, 2, 1, func(o *Options) {
		o.Folder, o.Self.Cluster, o.Self.ID = dir, uuid.New(), uuid.New()
	})
	a.awaitNodes(t, b)
	awaitMessage(t, a, b, "hello")
	c := startNode(t, 2, 1, inFolder)
	a.awaitNodes(t, b, c)
	b.awaitNodes(t, a, c)
	awaitMessage(t, a, c, "hello")
	if nodes := append(other.Nodes(), otherName.Nodes()...); len(nodes) > 0 {
		t.Errorf("nodes of other clusters were taken in: %+v", nodes)
	}
}

// A node that was in no cluster tells when it has joined one.
func TestDirectory_SetCluster(t *testing.T) {
	a := startNode(t, 0, 1, nil)
	b := startNode(t, 1, 1, func(o *Options) { o.Self.Cluster, o.Seeds = uuid.Nil, []string{a.address} })
	a.awaitNodes(t, b)
	b.transport.SetCluster(testCluster)
	b.SetCluster(testCluster)
	if b.Self().Cluster != testCluster {
		t.Error("the node does not know its cluster")
	}
	a.awaitNodes(t, b)
	awaitMessage(t, b, a, "hello")
}

func TestFolder_RefusesWhatOthersCanChange(t *testing.T) {
	self := Node{ID: uuid.New(), Peer: "127.0.0.1:1"}
	open := filepath.Join(t.TempDir(), "open")
	if err := os.Mkdir(open, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(open, 0o777); err != nil {
		t.Fatal(err)
	}
	if _, err := newFolder(open, "test", self); err == nil || !strings.Contains(err.Error(), "only this user can change") {
		t.Errorf("a folder that all can change was used: %v", err)
	}
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(t.TempDir(), link); err != nil {
		t.Fatal(err)
	}
	if _, err := newFolder(link, "test", self); err == nil {
		t.Error("a link was taken for a folder")
	}
}

func TestFolder_Notes(t *testing.T) {
	dir := t.TempDir()
	if err := os.Chmod(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	leave := func(cluster, address string) *folder {
		f, err := newFolder(dir, cluster, Node{ID: uuid.New(), Peer: address})
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	f, other, old := leave("test", "127.0.0.1:1"), leave("test", "127.0.0.1:2"), leave("test", "127.0.0.1:3")
	leave("another", "127.0.0.1:4")
	longAgo := time.Now().Add(-time.Hour)
	if err := os.Chtimes(filepath.Join(dir, old.own), longAgo, longAgo); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "large.node"), make([]byte, noteMax+1), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := f.addresses(t.Context()); !slices.Equal(got, []string{"127.0.0.1:2"}) {
		t.Errorf("the notes lead to %v", got)
	}
	other.close()
	if got := f.addresses(t.Context()); len(got) > 0 {
		t.Errorf("after the other node has closed, the notes lead to %v", got)
	}
	if _, err := os.Stat(filepath.Join(dir, old.own)); !os.IsNotExist(err) {
		t.Errorf("an old note was not removed: %v", err)
	}
}

func TestReachable(t *testing.T) {
	f := func(address, want string) {
		t.Helper()
		got, err := reachable(address)
		if err != nil {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%q gave %v, want %q", address, err, want)
			}
		} else if got.String() != want {
			t.Errorf("%q is reached at %s, want %s", address, got, want)
		}
	}
	f("127.0.0.1:80", "127.0.0.1:80")
	f("[::1]:80", "[::1]:80")
	f("0.0.0.0:80", net.JoinHostPort(machineIP().String(), "80"))
	f(":80", net.JoinHostPort(machineIP().String(), "80"))
	f("127.0.0.1:0", "has no port")
	f("127.0.0.1", "missing port")
}

func TestBestIP(t *testing.T) {
	f := func(want string, addresses ...string) {
		t.Helper()
		var list []net.Addr
		for _, a := range addresses {
			ip, network, err := net.ParseCIDR(a)
			if err != nil {
				t.Fatal(err)
			}
			list = append(list, &net.IPNet{IP: ip, Mask: network.Mask})
		}
		if got := bestIP(list).String(); got != want {
			t.Errorf("the best of %v is %s, want %s", addresses, got, want)
		}
	}
	f("127.0.0.1")
	f("127.0.0.1", "127.0.0.1/8", "::1/128", "fe80::1/64", "169.254.1.1/16")
	f("10.0.0.1", "203.0.113.1/24", "10.0.0.1/8", "fd00::1/64")
	f("203.0.113.1", "203.0.113.1/24", "fd00::1/64")
	f("fd00::1", "fe80::1/64", "fd00::1/64")
}

func TestMulticast(t *testing.T) {
	t.Parallel()
	lo, err := net.InterfaceByName("lo")
	if err != nil {
		testenv.Missing(t, "no interface is called lo")
	}
	start := func(port int, cluster string) *multicast {
		m, err := newMulticast(lo, cluster, Node{ID: uuid.New(), Peer: fmt.Sprint("127.0.0.1:", port)},
			slog.New(slog.DiscardHandler))
		if err != nil {
			t.Skipf("this machine has no multicast: %v", err)
		}
		t.Cleanup(m.close)
		return m
	}
	port, unique := 1000, uuid.NewString()
	for _, name := range []string{
		"", "Zürich ", `the "new" one \065 `, "a; b=c, d|e ", strings.Repeat("long", 212/4) + ".",
	} {
		name += unique
		m := start(port+1, name)
		start(port+2, name)
		start(port+3, name+"2")
		want := []string{fmt.Sprint("127.0.0.1:", port+1), fmt.Sprint("127.0.0.1:", port+2)}
		port += 3
		for late := time.Now().Add(patience); ; {
			got, err := m.query(t.Context())
			if err != nil {
				t.Skipf("this machine has no multicast: %v", err)
			}
			slices.Sort(got)
			if slices.Equal(got, want) {
				break
			}
			if time.Now().After(late) {
				t.Fatalf("multicast DNS found %v for the cluster %q, want %v", got, name, want)
			}
		}
	}
}
