//go:build !portable

package loop

import (
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

type taskFunc func(Turn)

func (f taskFunc) Run(turn Turn) { f(turn) }

func start(t *testing.T) *Loop {
	t.Helper()
	l, err := New()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Close)
	return l
}

// TestLoop_Order steps through a round by hand, since a running loop is given away when the machine is slow.
func TestLoop_Order(t *testing.T) {
	p, err := newPoller()
	if err != nil {
		t.Fatal(err)
	}
	defer p.close()
	l := &Loop{poller: p, users: 1, step: len(round) - 1}
	var order []string
	post := func(name string, when Phase, then func()) {
		l.Post(taskFunc(func(Turn) { order = append(order, name); then() }), when)
	}
	post("request 1", Soon, func() {
		post("replica", Gathered, func() {
			post("sync", Last, func() {
				post("ack", Soon, func() { post("answer to the leader", Send, func() {}) })
			})
			post("entries to a follower", Send, func() {})
			post("read", Soon, func() {})
		})
	})
	post("request 2", Soon, func() {})
	for range round {
		for l.advance(); l.left > 0; l.left-- {
			l.queues[round[l.step]].pop().Run(Turn{})
		}
	}
	want := []string{
		"request 1", "request 2", "replica", "entries to a follower", "read", "sync", "ack", "answer to the leader",
	}
	if !slices.Equal(order, want) {
		t.Errorf("one round ran %q, want %q", order, want)
	}
}

func TestLoop_GoesOnWithoutATask(t *testing.T) {
	for name, leaves := range map[string]bool{"that leaves": true, "that hangs": false} {
		t.Run(name, func(t *testing.T) {
			l := start(t)
			var waiting, done sync.WaitGroup
			const tasks = sparesMax + 3
			waiting.Add(tasks)
			done.Add(tasks)
			for range tasks {
				l.Post(taskFunc(func(turn Turn) {
					defer done.Done()
					if leaves {
						turn.Leave()
						if turn.Loop() != nil {
							t.Error("a task that has left has the loop")
						}
					}
					waiting.Done()
					waiting.Wait()
				}), Soon)
			}
			done.Wait()
		})
	}
}

// A replica is woken once for its mail, so a task that is dropped would stop it for good.
func TestLoop_CloseDropsNoTask(t *testing.T) {
	l := start(t)
	var tasks sync.WaitGroup
	const n = 3000
	tasks.Add(n)
	go func() {
		for i := range n {
			l.Post(taskFunc(func(Turn) { tasks.Done() }), Phase(i)%phases)
		}
	}()
	l.Close()
	tasks.Wait()
}

// pair returns a socket of a loop, and the connection at its other end.
func pair(t *testing.T) (*Socket, net.Conn) {
	t.Helper()
	return pairOn(t, start(t))
}

func pairOn(t *testing.T, l *Loop) (*Socket, net.Conn) {
	t.Helper()
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	other, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	accepted, err := ln.AcceptTCP()
	if err != nil {
		t.Fatal(err)
	}
	s, err := l.Adopt(accepted)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close(); other.Close() })
	return s, other
}

// A database may be closed before its server, whose connections must still end in order.
func TestLoop_ServesSocketsAfterClose(t *testing.T) {
	s, other := pair(t)
	s.Loop().Close()
	got := make(chan error)
	go func() {
		_, err := s.Read(make([]byte, 1))
		got <- err
	}()
	other.Write([]byte{1})
	if err := <-got; err != nil {
		t.Fatal(err)
	}
	s.Close()
	<-s.Loop().ended
}

// The reader of a socket waits for input that only the loop can report, so it has to leave the loop.
func TestSocket_ReaderWaitsOffTheLoop(t *testing.T) {
	s, other := pair(t)
	began, got := make(chan struct{}), make(chan string)
	s.OnInput(taskFunc(func(Turn) {
		var first, second [1]byte
		if n, _ := s.ReadNow(first[:]); n == 0 {
			return
		}
		began <- struct{}{}
		s.Read(second[:])
		got <- string(first[:]) + string(second[:])
	}))
	for _, text := range []string{"ab", "cd", "ef"} {
		other.Write([]byte{text[0]})
		<-began
		other.Write([]byte{text[1]})
		if pair := <-got; pair != text {
			t.Fatalf("read %q, want %q", pair, text)
		}
	}
}

func TestSocket_WaitsEnd(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(s *Socket, other net.Conn)
		want error // nil: any
	}{
		"deadline": {func(s *Socket, _ net.Conn) { s.SetDeadline(time.Now().Add(time.Millisecond)) }, os.ErrDeadlineExceeded},
		"close":    {func(s *Socket, _ net.Conn) { s.Close() }, net.ErrClosed},
		"reset":    {func(_ *Socket, other net.Conn) { other.Close() }, nil},
	} {
		s, other := pair(t)
		s.Feed(&choosy{})
		ended := make(chan error)
		go func() { _, err := s.Read(make([]byte, 1)); ended <- err }()
		go func() { _, err := s.Write(make([]byte, 64<<20)); ended <- err }()
		if _, err := io.ReadFull(other, make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		c.end(s, other)
		for range 2 {
			if err := <-ended; err == nil || c.want != nil && !errors.Is(err, c.want) {
				t.Errorf("%s: a wait ends with %v, want %v", name, err, c.want)
			}
		}
	}
}

// choosy wants every other piece of input.
type choosy struct {
	asked int
	got   chan []byte
}

func (c *choosy) Wants() bool   { c.asked++; return c.asked%2 == 1 }
func (c *choosy) Take(p []byte) { c.got <- p }

// greedy wants all input.
type greedy struct{ sizes []int }

func (g *greedy) Wants() bool   { return true }
func (g *greedy) Take(p []byte) { g.sizes = append(g.sizes, len(p)) }

// The test calls ready by hand, since a running loop would take the waiting task away.
func TestSocket_ReadsLessWhileTasksWait(t *testing.T) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fds[0])
	defer unix.Close(fds[1])
	if _, err := unix.Write(fds[1], make([]byte, 2*idleReadMax)); err != nil {
		t.Fatal(err)
	}
	l, taker, scratch := &Loop{users: 1}, new(greedy), make([]byte, idleReadMax)
	s := &Socket{loop: l, fd: fds[0], watched: unix.EPOLLIN, taker: taker}
	s.ready(unix.EPOLLIN, scratch)
	l.Post(taskFunc(func(Turn) {}), Soon)
	s.ready(unix.EPOLLIN, scratch)
	if want := []int{idleReadMax, ReadMax}; !slices.Equal(taker.sizes, want) {
		t.Errorf("the loop has read %v bytes, want %v", taker.sizes, want)
	}
}

func TestSocket_InputGoesToTakerOrReader(t *testing.T) {
	s, other := pair(t)
	taker, read := &choosy{got: make(chan []byte, 1)}, make(chan []byte)
	s.Feed(taker)
	go func() {
		defer close(read)
		for p := make([]byte, 1); ; p = make([]byte, 1) {
			if _, err := s.Read(p); err != nil {
				return
			}
			read <- p
		}
	}()
	var all []byte
	for taken, left := 0, 0; taken < 10 || left < 10; {
		all = append(all, byte(len(all)))
		other.Write(all[len(all)-1:])
		var p []byte
		select {
		case p = <-taker.got:
			taken++
		case p = <-read:
			left++
		}
		if !slices.Equal(p, all[len(all)-1:]) {
			t.Fatalf("byte %d arrives as %v", len(all)-1, p)
		}
	}
	other.Close()
	if p, open := <-read; open {
		t.Errorf("Read returns %v after the end", p)
	}
}

func TestPoller_ReaderPassesACrowdOfSockets(t *testing.T) {
	p, err := newPoller()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.close)
	l := &Loop{poller: p, users: 1}
	for range len(p.events) + 10 {
		s, client := pairOn(t, l)
		s.watch(unix.EPOLLIN)
		client.Write([]byte("request"))
	}
	s, node := pairOn(t, l)
	s.OnInput(taskFunc(func(Turn) {}))
	l.queues[Soon].pop().Run(Turn{})
	node.Write([]byte("heartbeat"))
	for len(p.ready) < len(p.events) {
		p.wait(false)
	}
	p.serve()
	if l.Idle() {
		t.Error("the reader waits behind the input of all clients")
	}
}
