package peer

import (
	"crypto/tls"
	"errors"
	"math"
	"net"
	"os"
	"sync/atomic"
	"time"

	"sierradb/node/internal/loop"
)

// Connections on event loops. A loop reads the frames that have arrived, and writes the messages for a node once the
// replicas have run. It does so with the same code as the goroutines of a connection without a loop: a task that has
// to wait, or has much to do, leaves the loop and goes on as an ordinary goroutine.

// turnBytes is how many bytes of a connection a task reads or writes before it leaves the loop.
const turnBytes = 64 << 10

// errNoInput ends a read between two frames. TLS goes on after a timeout, and keeps the part of a record that it has.
var errNoInput = os.ErrDeadlineExceeded

// link stands between TCP and TLS, so that a loop can take the socket over after the handshake.
type link struct {
	net.Conn
	socket atomic.Pointer[loop.Socket] // nil until then

	began time.Time
	heard atomic.Int64 // when input last arrived, as the time since began

	// These belong to the task that reads.
	turn    loop.Turn
	taken   int  // bytes in this turn
	drained bool // the last read took all that had arrived
	inFrame bool // a read has to wait for input
}

// newLink returns a connection that a loop can take over, if that is possible for c.
func newLink(c net.Conn) net.Conn {
	if _, ok := c.(*net.TCPConn); ok {
		return &link{Conn: c}
	}
	return c
}

// belowTLS returns the connection that carries the bytes of c.
func belowTLS(c net.Conn) net.Conn {
	if s, ok := c.(*tls.Conn); ok {
		return s.NetConn()
	}
	return c
}

// adopt gives a connection with a node to its loop. It returns nil if there is no loop, or no descriptor for the copy
// that a loop needs: goroutines then serve the connection.
func (t *Transport) adopt(c net.Conn, node uint32) *link {
	inbox, hasLoops := t.o.Inbox.(loopInbox)
	l, isLink := belowTLS(c).(*link)
	if !hasLoops || !isLink {
		return nil
	}
	home, err := inbox.Loop(node)
	if err != nil && !errors.Is(err, errors.ErrUnsupported) {
		t.log.warn("threads.loops is lowered", err.Error())
	}
	if home == nil {
		return nil
	}
	socket, err := home.Adopt(l.Conn.(*net.TCPConn))
	if err != nil {
		return nil
	}
	l.began = time.Now()
	l.socket.Store(socket)
	return l
}

// Read implements [net.Conn]. On a loop, it returns errNoInput if nothing has arrived and no frame has begun.
func (l *link) Read(p []byte) (n int, err error) {
	switch socket := l.socket.Load(); {
	case socket == nil:
		return l.Conn.Read(p)
	case l.inFrame:
		n, err = socket.Read(p)
	case !l.drained:
		n, err = socket.ReadNow(p)
	}
	if n == 0 && err == nil {
		return 0, errNoInput
	}
	l.noteHeard()
	l.drained = n < len(p)
	l.taken += n
	if l.taken > turnBytes {
		l.turn.Leave()
	}
	return n, err
}

// Write implements [net.Conn].
func (l *link) Write(p []byte) (int, error) {
	if socket := l.socket.Load(); socket != nil {
		return socket.Write(p)
	}
	return l.Conn.Write(p)
}

// Close implements [net.Conn].
func (l *link) Close() error {
	if socket := l.socket.Load(); socket != nil {
		return socket.Close()
	}
	return l.Conn.Close()
}

func (l *link) noteHeard() { l.heard.Store(int64(time.Since(l.began))) }

// silence returns for how long nothing has arrived. It is negative during a pause.
func (l *link) silence() time.Duration { return time.Since(l.began) - time.Duration(l.heard.Load()) }

// pause leaves the loop and calls wait. The socket is not read meanwhile, so that time does not count as silence.
func (l *link) pause(wait func()) {
	l.turn.Leave()
	l.heard.Store(math.MaxInt64)
	wait()
	l.noteHeard()
}

// receiveOnLoop lets the loop read the connection until it breaks or is silent for too long.
func (c *conn) receiveOnLoop() {
	c.link.noteHeard()
	c.link.socket.Load().OnInput(c)
	limit := c.t.o.SilenceMax
	for c.ctx.Err() == nil {
		silence := max(c.link.silence(), 0)
		if silence >= limit {
			c.fail(os.ErrDeadlineExceeded)
		}
		select {
		case <-time.After(limit - silence):
		case <-c.ctx.Done():
		}
	}
	c.link.Close()
	c.awaitDelivery()
}

// Run implements [loop.Task]: it hands over the messages that have arrived.
func (c *conn) Run(turn loop.Turn) {
	l := c.link
	l.turn = turn
	l.taken = 0
	l.drained = false
	for c.ctx.Err() == nil {
		l.inFrame = false
		_, err := c.frames.r.Peek(1)
		if err == errNoInput {
			return
		}
		if err == nil {
			l.inFrame = true
			err = c.receiveFrame()
		}
		if err != nil {
			c.fail(err)
		}
	}
	l.Close() // at once, or the loop would run this task again for the input that is left
}
