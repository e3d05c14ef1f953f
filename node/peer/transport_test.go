package peer

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sierradb/core/actor"

	"github.com/google/uuid"
)

func TestTransport_RestartOfAPeer(t *testing.T) {
	a, b := startNode(t, 0, nil), startNode(t, 1, nil)
	connect(a, b)
	awaitConnected(t, a, b)
	b.Close()
	lost, _ := a.inbox.await(t, "the loss", isKind(actor.PeerLost))
	if lost.Token != 1 || lost.to != replica0 {
		t.Errorf("the loss of node 1 was told as %+v", lost)
	}
	if also, _ := a.inbox.await(t, "the loss", isKind(actor.PeerLost)); also.Token != 1 || also.to != replica1 {
		t.Errorf("the loss of node 1 was told the second actor as %+v", also)
	}

	b = startNode(t, 1, func(o *Options) { o.Self.Life = 2 })
	connect(a, b)
	b.send(0, "two", false)
	_, before := a.inbox.await(t, "two", isMessage("two"))
	for _, ev := range before {
		if ev.Kind == actor.PeerLost {
			t.Errorf("one loss was told twice: %+v", ev)
		}
	}
	sendUntil(t, a, b, 1, "three")
}

// sendUntil sends a text until it arrives. The first ones may be dropped, because the sender does
// not know yet that the other node is there.
func sendUntil(t *testing.T, from, to *testNode, node uint32, text string) {
	t.Helper()
	arrived := make(chan struct{})
	go func() {
		defer close(arrived)
		to.inbox.await(t, text, isMessage(text))
	}()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-arrived:
			return
		case <-tick.C:
			from.send(node, text, false)
		}
	}
}

// A proxy is a connection between two nodes that can be cut without either noticing.
type proxy struct {
	net.Listener
	moved   atomic.Int64 // bytes, in both directions
	mu      sync.Mutex
	moving  sync.Cond
	stopped bool
	conns   []net.Conn
}

// startProxy returns a link to an address.
func startProxy(t *testing.T, to string) *proxy {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := &proxy{Listener: ln}
	l.moving.L = &l.mu
	t.Cleanup(func() {
		ln.Close()
		l.stop(false)
	})
	go func() {
		for {
			in, err := ln.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", to)
			if err != nil {
				in.Close()
				continue
			}
			l.mu.Lock()
			l.conns = append(l.conns, in)
			l.mu.Unlock()
			go l.forward(in, out)
			go l.forward(out, in)
		}
	}()
	return l
}

func (l *proxy) stop(stopped bool) {
	l.mu.Lock()
	l.stopped = stopped
	l.mu.Unlock()
	l.moving.Broadcast()
}

// reset breaks all connections.
func (l *proxy) reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.conns {
		c.Close()
	}
	l.conns = nil
}

func (l *proxy) forward(from, to net.Conn) {
	defer from.Close()
	defer to.Close()
	b := make([]byte, 64<<10)
	for {
		n, err := from.Read(b)
		l.mu.Lock()
		for l.stopped {
			l.moving.Wait()
		}
		l.mu.Unlock()
		l.moved.Add(int64(n))
		if _, werr := to.Write(b[:n]); err != nil || werr != nil {
			return
		}
	}
}

func TestTransport_SilentPeerIsLost(t *testing.T) { inEachWay(t, silentPeerIsLost) }

func silentPeerIsLost(t *testing.T, start way) {
	quick := func(o *Options) { o.SilenceMax = time.Second }
	a, b := start(t, 0, quick), start(t, 1, quick)
	l := startProxy(t, b.address)
	a.SetAddress(1, l.Addr().String())
	sendUntil(t, a, b, 1, "one")
	l.stop(true)
	a.inbox.await(t, "the loss of node 1", isKind(actor.PeerLost))
	b.inbox.await(t, "the loss of node 0", isKind(actor.PeerLost))
	a.awaitLog(t, "nothing was heard for 1s")
	l.stop(false)
	sendUntil(t, a, b, 1, "two")
}

// An idle connection stays: both sides send keep-alives.
func TestTransport_IdleConnectionStays(t *testing.T) { inEachWay(t, idleConnectionStays) }

func idleConnectionStays(t *testing.T, start way) {
	quick := func(o *Options) { o.SilenceMax = 2 * time.Second }
	a, b := start(t, 0, quick), start(t, 1, quick)
	l := startProxy(t, b.address)
	a.SetAddress(1, l.Addr().String())
	a.send(1, "one", false)
	b.inbox.await(t, "one", isMessage("one"))
	began := l.moved.Load()
	size := int64(frameHead)
	if a.o.Secret != nil {
		size += 22 // of a TLS record
	}
	awaitTrue(t, "6 keep-alives (4 span SilenceMax) on two connections in each direction", func() bool {
		return l.moved.Load() >= began+4*6*size
	})
	a.send(1, "two", false)
	if _, before := b.inbox.await(t, "two", isMessage("two")); len(before) > 0 {
		t.Errorf("a connection did not survive being idle: %+v", before)
	}
}

// gatedInbox blocks large messages until its gate is open.
type gatedInbox struct {
	*testInbox
	gate chan struct{}
}

func (b gatedInbox) Post(to actor.ID, ev actor.Event) {
	if body, ok := ev.Body.([]byte); ok && len(body) > 1<<10 {
		<-b.gate
	}
	b.testInbox.Post(to, ev)
}

func (b gatedInbox) TryPost(to actor.ID, ev actor.Event) bool {
	body, _ := ev.Body.([]byte)
	return len(body) <= 1<<10 && b.testInbox.TryPost(to, ev)
}

// An actor that takes no more entries slows their sender down until its queue is full, but urgent
// messages pass.
func TestTransport_BulkIsBlocked(t *testing.T) { inEachWay(t, bulkIsBlocked) }

func bulkIsBlocked(t *testing.T, start way) {
	gate := make(chan struct{})
	a := start(t, 0, func(o *Options) { o.Bulk = QueueLimit{Bytes: 1 << 20, Messages: 100} })
	b := start(t, 1, func(o *Options) { o.Inbox = gatedInbox{o.Inbox.(*testInbox), gate} })
	a.SetAddress(1, b.address)
	filler := strings.Repeat("x", 100<<10)
	sent := 0
	for full := false; !full; sent++ { // what the sockets hold is unknown, but finite
		a.send(1, fmt.Sprint(sent, " ", filler), true)
		a.inbox.mu.Lock()
		full = len(a.inbox.events) > 0
		a.inbox.mu.Unlock()
	}
	if ev, _ := a.inbox.await(t, "the report", isKind(actor.Undelivered)); ev.Token != 1 {
		t.Errorf("the full queue to node 1 was reported as %+v", ev)
	}
	a.send(1, "urgent", false)
	if _, before := b.inbox.await(t, "the urgent message", isMessage("urgent")); len(before) > 0 {
		t.Errorf("large messages came through a closed gate: %d", len(before))
	}
	close(gate)
	for i := range sent - 1 { // the last one was dropped
		got, _ := b.inbox.await(t, "all messages that were not dropped", isKind(actor.Received))
		if text := string(got.Body.([]byte)); !strings.HasPrefix(text, fmt.Sprint(i, " ")) {
			t.Fatalf("message %d arrived as %.20q", i, text)
		}
	}
}

// Messages of all sizes arrive whole, also large ones that are received in steps.
func TestTransport_LargeMessages(t *testing.T) { inEachWay(t, largeMessages) }

func largeMessages(t *testing.T, start way) {
	a, b := start(t, 0, nil), start(t, 1, nil)
	a.SetAddress(1, b.address)
	for _, size := range []int{0, 1, writeBuffer - frameHead, writeBuffer, bodyStep, bodyStep + 1, 9<<20 + 5} {
		body := make([]byte, size)
		for i := range body {
			body[i] = byte(i * 7)
		}
		a.Send(replica0, []actor.Send{{Node: 1, To: replica1, Body: body, Bulk: true}})
		got, _ := b.inbox.await(t, fmt.Sprint(size, " bytes"), isKind(actor.Received))
		if string(got.Body.([]byte)) != string(body) {
			t.Errorf("%d bytes arrived as %d others", size, len(got.Body.([]byte)))
		}
	}
	a.Send(replica0, []actor.Send{{Node: 1, To: replica1, Body: make([]byte, a.o.MessageMax+1)}})
	a.inbox.await(t, "the report of a message that is too large", isKind(actor.Undelivered))
}

func TestTransport_WrongAddressesCostOnlyTries(t *testing.T) {
	a, b, c := startNode(t, 0, nil), startNode(t, 1, nil), startNode(t, 2, nil)
	closed := startNode(t, 2, nil)
	closed.Close()
	a.SetAddress(1, closed.address, c.address, a.address, b.address)
	sendUntil(t, a, b, 1, "found")
	a.SetAddress(1, c.address) // a lie, which must not disturb what stands
	a.inbox.mu.Lock()
	a.inbox.events = nil
	a.inbox.mu.Unlock()
	a.send(1, "still there", false)
	b.inbox.await(t, "a message after a lie", isMessage("still there"))
	c.awaitLog(t, "node 1 was looked for at this address, but it is that of node 2")
}

func TestTransport_JoinsACluster(t *testing.T) {
	member := startNode(t, 0, nil)
	joiner := startNode(t, 1, func(o *Options) { o.Self.Cluster = uuid.Nil })
	connect(member, joiner)
	sendUntil(t, joiner, member, 0, "which cluster is this?")
	joiner.SetCluster(testCluster)
	sendUntil(t, joiner, member, 0, "I have joined it")
	sendUntil(t, member, joiner, 1, "welcome")

	// A node that is in no cluster yet does not keep a member from its index.
	stranger := startNode(t, 2, func(o *Options) { o.Self.Cluster, o.Self.ID = uuid.Nil, uuid.New() })
	stranger.SetAddress(0, member.address)
	sendUntil(t, stranger, member, 0, "from the guest")
	owner := startNode(t, 2, nil)
	owner.SetAddress(0, member.address)
	sendUntil(t, owner, member, 0, "from the member")
}

func TestTransport_Streams(t *testing.T) {
	a, b := startNode(t, 0, nil), startNode(t, 1, nil)
	out, err := a.DialStream(b.address)
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	in := <-b.Streams()
	defer in.Close()
	io.WriteString(out, "hello")
	got := make([]byte, 5)
	if _, err := io.ReadFull(in, got); err != nil || string(got) != "hello" {
		t.Errorf("a stream carried %q, %v", got, err)
	}
}

// Over connections that break at any time, messages get lost, but those of one kind stay in order,
// and none is repeated.
func TestTransport_BrokenConnections(t *testing.T) { inEachWay(t, brokenConnections) }

func brokenConnections(t *testing.T, start way) {
	a, b := start(t, 0, nil), start(t, 1, nil)
	l := startProxy(t, b.address)
	a.SetAddress(1, l.Addr().String())
	padding := strings.Repeat(".", 10_000)
	arrived := 0
	last := map[bool]int{}
	check := func(events []posted) {
		for _, ev := range events {
			if ev.Kind != actor.Received || ev.to != replica1 {
				continue
			}
			var n int
			var bulk bool
			if _, err := fmt.Sscanf(string(ev.Body.([]byte)), "%d %t", &n, &bulk); err != nil {
				continue // a mark
			}
			if n <= last[bulk] {
				t.Fatalf("message %d (bulk %t) came after %d", n, bulk, last[bulk])
			}
			last[bulk] = n
			arrived++
		}
	}
	for round, n := 0, 0; round < 7; round++ { // each pause before the next try is longer
		mark := fmt.Sprint("the end of round ", round)
		sendUntil(t, a, b, 1, mark)
		for range 1000 {
			n++
			a.send(1, fmt.Sprint(n, " ", n%2 == 0, padding), n%2 == 0)
			if n%1000 == 500 {
				l.reset()
			}
		}
		b.inbox.mu.Lock()
		events := b.inbox.events
		b.inbox.events = nil
		b.inbox.mu.Unlock()
		check(events)
	}
	if arrived < 100 {
		t.Errorf("only %d of 7,000 messages arrived", arrived)
	}
}

// The address and a message come after the sender has found no address, and before it begins to wait for one.
func TestSender_KeepsMessagesForAnAddressThatHasJustCome(t *testing.T) {
	s := newSender(startNode(t, 0, nil).remote(1), control)
	s.dialNow()
	s.enqueue(frame{kind: kindMessage})
	s.awaitAddress()
	if !s.open || s.count != 1 {
		t.Errorf("the sender has %d messages, and takes more: %t; want 1 and true", s.count, s.open)
	}
}
