package runner

import (
	"net"
	"sync/atomic"
	"testing"

	"sierradb/core/actor"
	"sierradb/node/internal/loop"
)

// loopConn is the connection of sessions that run on a loop, and write nothing.
type loopConn struct {
	Conn
	socket *loop.Socket
}

func (c loopConn) Socket() *loop.Socket { return c.socket }

func connectTo(t *testing.T, l *loop.Loop) loopConn {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	nc, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	socket, err := l.Adopt(nc.(*net.TCPConn))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { socket.Close() })
	return loopConn{socket: socket}
}

// One commit wakes thousands of subscribers, and a heartbeat arrives meanwhile (rule S31).
func TestRunner_HeartbeatPassesACrowdOfSessions(t *testing.T) {
	const sessions = 5000
	r := newRunner(t)
	inbox := r.PeerInbox(1<<20, 1)
	l, err := inbox.Loop(0)
	if err != nil {
		t.Skipf("this system has no event loops: %v", err)
	}
	on := func(kind actor.Kind, do func(*actor.Env)) stepper {
		return func(env *actor.Env, ev *actor.Event) {
			if ev.Kind == kind {
				do(env)
			}
		}
	}
	var pushed atomic.Int32
	pushedBefore := make(chan int32, 1)
	checker := actor.ID{Role: actor.Checker}
	r.Add(checker, on(actor.Received, func(*actor.Env) { pushedBefore <- pushed.Load() }))
	r.Add(replicaID(0), on(actor.Tick, func(env *actor.Env) {
		for n := range uint32(sessions) {
			env.Tell(actor.ID{Role: actor.Session, N: n}, actor.Event{Kind: actor.Tick})
		}
	}))
	conn := connectTo(t, l)
	for n := range uint32(sessions) {
		r.AddSession(actor.ID{Role: actor.Session, N: n}, on(actor.Tick, func(*actor.Env) {
			if pushed.Add(1) == 100 {
				inbox.Post(checker, actor.Event{Kind: actor.Received, Body: []byte{0}})
			}
		}), conn)
	}
	least := int32(sessions)
	for range 3 { // on a busy machine, a task may lose the loop
		r.Quiesce()
		pushed.Store(0)
		r.Post(replicaID(0), actor.Event{Kind: actor.Tick})
		least = min(least, <-pushedBefore)
		r.Quiesce()
	}
	if least > sessions/5 {
		t.Errorf("the heartbeat was taken after %d of %d sessions", least, sessions)
	}
}
