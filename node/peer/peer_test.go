package peer

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"sierradb/core/actor"
	"sierradb/node"
	"sierradb/node/internal/loop"

	"github.com/google/uuid"
)

// patience is how long tests wait for what must happen.
const patience = 20 * time.Second

var (
	replica0 = actor.ID{Role: actor.Replica, N: 0}
	replica1 = actor.ID{Role: actor.Replica, N: 1}
)

var _ Inbox = (*node.Runner)(nil)

// testInbox keeps what is posted.
type testInbox struct {
	loop *loop.Loop // nil: goroutines serve the connections

	mu      sync.Mutex
	changed chan struct{} // closed and replaced with each event
	events  []posted
}

type posted struct {
	to actor.ID
	actor.Event
}

func newTestInbox() *testInbox { return &testInbox{changed: make(chan struct{})} }

func (b *testInbox) Post(to actor.ID, ev actor.Event) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.events = append(b.events, posted{to, ev})
	close(b.changed)
	b.changed = make(chan struct{})
}

func (b *testInbox) TryPost(to actor.ID, ev actor.Event) bool {
	b.Post(to, ev)
	return true
}

func (b *testInbox) Loop(uint32) (*loop.Loop, error) { return b.loop, nil }

// await waits for the first event that matches and returns it with the events before it, which it
// removes.
func (b *testInbox) await(t testing.TB, what string, match func(posted) bool) (posted, []posted) {
	t.Helper()
	late := time.After(patience)
	for {
		b.mu.Lock()
		if i := slices.IndexFunc(b.events, match); i >= 0 {
			found, before := b.events[i], b.events[:i]
			b.events = b.events[i+1:]
			b.mu.Unlock()
			return found, before
		}
		changed := b.changed
		b.mu.Unlock()
		select {
		case <-changed:
		case <-late:
			t.Fatalf("waited %s for %s", patience, what)
		}
	}
}

func isKind(kind actor.Kind) func(posted) bool {
	return func(p posted) bool { return p.Kind == kind }
}

func isMessage(text string) func(posted) bool {
	return func(p posted) bool { return p.Kind == actor.Received && string(p.Body.([]byte)) == text }
}

// logBuffer is where a transport under test logs to.
type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// awaitTrue waits for a condition that nothing signals.
func awaitTrue(t testing.TB, what string, condition func() bool) {
	t.Helper()
	late := time.After(patience)
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for !condition() {
		select {
		case <-tick.C:
		case <-late:
			t.Fatalf("waited %s for %s", patience, what)
		}
	}
}

// awaitLog waits until the node has logged a text.
func (n *testNode) awaitLog(t testing.TB, text string) {
	t.Helper()
	awaitTrue(t, fmt.Sprintf("node %d to log %q", n.o.Self.Index, text), func() bool {
		return strings.Contains(n.log.String(), text)
	})
}

// testNode is a transport under test with what belongs to it.
type testNode struct {
	*Transport
	inbox   *testInbox
	log     *logBuffer
	address string
}

// resetLog empties the log, and lets the same lines appear again.
func (n *testNode) resetLog() {
	n.Transport.log.mu.Lock()
	clear(n.Transport.log.kinds)
	n.Transport.log.mu.Unlock()
	n.log.mu.Lock()
	n.log.b.Reset()
	n.log.mu.Unlock()
}

var testCluster = uuid.MustParse("11111111-1111-4111-8111-111111111111")

func testIdentity(index uint32) Node {
	return Node{
		Cluster: testCluster, ID: uuid.MustParse(fmt.Sprintf("00000000-0000-4000-8000-%012d", index)), Index: index, Life: 1,
	}
}

// startNode starts a transport on loopback. change may be nil.
func startNode(t testing.TB, index uint32, change func(*Options)) *testNode {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n := &testNode{inbox: newTestInbox(), log: new(logBuffer), address: ln.Addr().String()}
	o := Options{
		Self: testIdentity(index), Nodes: 3, Listener: ln, Inbox: n.inbox, Actors: []actor.ID{replica0, replica1},
		Logger: slog.New(slog.NewTextHandler(n.log, nil)),
	}
	if l, err := loop.New(); err == nil {
		n.inbox.loop = l
		t.Cleanup(l.Close)
	} else if !errors.Is(err, errors.ErrUnsupported) {
		t.Fatal(err)
	}
	if change != nil {
		change(&o)
	}
	if n.Transport, err = New(o); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		n.Close()
		if t.Failed() {
			t.Logf("log of node %d:\n%s", index, n.log)
		}
	})
	return n
}

// A way is a way to serve connections. It starts a node as startNode does.
type way func(t testing.TB, index uint32, change func(*Options)) *testNode

// inEachWay runs a test with goroutines, with loops, and with TLS on loops.
func inEachWay(t *testing.T, test func(t *testing.T, start way)) {
	t.Parallel()
	for name, first := range map[string]func(*Options){
		"goroutines": func(o *Options) { o.Inbox.(*testInbox).loop = nil },
		"loop":       func(*Options) {},
		"TLS":        func(o *Options) { o.Secret = []byte("a secret of 24 bytes ...") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, func(t testing.TB, index uint32, change func(*Options)) *testNode {
				return startNode(t, index, func(o *Options) {
					first(o)
					if change != nil {
						change(o)
					}
				})
			})
		})
	}
}

// send sends a text from replica-0 to replica-1 of another node.
func (n *testNode) send(node uint32, text string, bulk bool) {
	n.Send(replica0, []actor.Send{{Node: node, To: replica1, Body: []byte(text), Bulk: bulk}})
}

// connect makes two nodes know each other's address.
func connect(a, b *testNode) {
	a.SetAddress(b.o.Self.Index, b.address)
	b.SetAddress(a.o.Self.Index, a.address)
}

// awaitConnected waits until two nodes have all four connections.
func awaitConnected(t testing.TB, a, b *testNode) {
	t.Helper()
	all := func(n, other *testNode) bool {
		r := n.remote(other.o.Self.Index)
		n.mu.Lock()
		defer n.mu.Unlock()
		return len(r.connected()) == 4
	}
	awaitTrue(t, "four connections", func() bool { return all(a, b) && all(b, a) })
}

func TestTransport_Exchange(t *testing.T) {
	a, b := startNode(t, 0, nil), startNode(t, 1, nil)
	connect(a, b)
	for i, bulk := range []bool{false, true, false, true} {
		text := fmt.Sprint("message ", i)
		a.send(1, text, bulk)
		got, _ := b.inbox.await(t, text, isMessage(text))
		if got.to != replica1 || got.From != replica0 || got.Token != 0 {
			t.Errorf("%s arrived as %+v", text, got)
		}
		b.send(0, "answer to "+text, bulk)
		a.inbox.await(t, "the answer", isMessage("answer to "+text))
	}
}

// TestRemote_Address demands the likeliest address first, and all of them in turn.
func TestRemote_Address(t *testing.T) {
	o := Options{Nodes: 3}
	o.setDefaults()
	among := func(proven string) *remote {
		r := &remote{t: &Transport{o: o}, index: 1, addresses: []string{"a", "b", "c"}, proven: proven}
		r.t.remotes.Store(&[]*remote{nil, r})
		return r
	}
	f := func(proven, want string) {
		t.Helper()
		r := among(proven)
		got := ""
		for try := range 4 {
			got += r.address(try)
		}
		if got != want {
			t.Errorf("a node that was last at %q is looked for at %s, want %s", proven, got, want)
		}
	}
	f("", "bcab")
	f("c", "cabc")
	f("d", "abcd")
	r, other := among("b"), &remote{proven: "c"}
	r.t.remotes.Store(&[]*remote{nil, r, other})
	if got := r.address(0) + r.address(1) + r.address(triesElsewhere+2); got != "bac" {
		t.Errorf("with another node at c it is looked for at %s", got)
	}
	r.addresses, other.addresses = []string{"c"}, []string{"b"}
	if got := r.address(0); got != "c" {
		t.Errorf("after it has changed places with the node at c, it is looked for at %s", got)
	}
}
