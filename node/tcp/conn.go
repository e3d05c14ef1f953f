package tcp

import (
	"container/list"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"sierradb/core/actor"
	"sierradb/node"
	"sierradb/node/internal/loop"
)

const (
	// A slab is a buffer for input whose bytes are never overwritten, because the arguments of commands refer to those
	// bytes until their events are on disk. Slabs start small, so that an idle connection is cheap, and grow while
	// reads fill them.
	slabMin, slabMax = 4 << 10, 32 << 10
	// readMin is how much room a slab must have for another read.
	readMin = 1 << 10
	// longFor is after how many short reads a client no longer counts as having a long pipeline. A single short read
	// shows nothing, because every long pipeline ends with a short read.
	longFor = 4
	// lingerMax is how long input is still read, and dropped, after the session hung up.
	lingerMax = time.Second
)

// conn is one client connection.
type conn struct {
	s   *Server
	raw net.Conn // as it was accepted, or a loop's socket in its place
	nc  net.Conn // raw, or TLS on it; neither changes once there is a session

	records *records // nil without TLS, and before the session

	isSpare bool // it exceeds the limit; only its own goroutine uses this

	// Server.mu guards these.
	stage     stage
	anonymous *list.Element // in Server.anonymous; nil if the client has logged in, or has lost its slot
	timer     *time.Timer   // limits the time for the login
	db        *node.DB      // nil while the connection has no session
	id        actor.ID

	mu      sync.Mutex
	room    sync.Cond // signalled when waiting shrinks or the connection ends
	waiting int       // bytes of input that the session has not taken
	long    int       // for so many more reads, the client counts as one with a long pipeline
	closed  bool

	recalled  atomic.Bool // other sessions wait for the memory that Write may hold: see Recall
	encrypted atomic.Bool // the client has begun with TLS
}

var _ node.GuardedConn = (*conn)(nil)

// Address implements [node.GuardedConn].
func (c *conn) Address() string { return c.raw.RemoteAddr().String() }

// read moves input to the session until the connection ends. first has the bytes that were read to detect the protocol;
// the rest of its capacity is the first slab.
func (c *conn) read(first []byte) {
	if socket := c.Socket(); socket != nil {
		socket.Feed(c)
	}
	read := c.readPlain
	if c.records != nil {
		read = c.readRecords
	}
	if err := read(first); err != io.EOF {
		c.s.o.Logger.Debug("connection lost", "remote", c.Address(), "error", err)
		return
	}
	// The client has closed its side and may still read: what it sent is carried out
	// and answered before the session hangs up.
	c.db.InputClosed(c.id)
	c.awaitHangup()
}

// readPlain moves input to the session, and returns why there is no more.
func (c *conn) readPlain(first []byte) error {
	slab, size := first[:cap(first)], slabMin
	for n, err := len(first), error(nil); ; n, err = c.raw.Read(slab) {
		c.input(slab[:n], n == size || c.isLong(n)) // to fill the rest of a slab shows nothing
		if err != nil {
			return err
		}
		if n == len(slab) {
			size = min(2*size, slabMax)
		}
		slab = slab[n:]
		if len(slab) < readMin {
			slab = make([]byte, size)
		}
	}
}

// input gives p to the session, which keeps it. See admit for long.
func (c *conn) input(p []byte, long bool) {
	if len(p) > 0 && c.admit(len(p), long) {
		c.db.Input(c.id, slices.Clip(p))
	}
}

// admit waits until the session has taken all earlier input, and then counts n more bytes as waiting. So the server
// holds at most two reads of a client's input, unless the session has memory for more. long says that the read was
// large, as in a long pipeline.
//
// After a hang-up admit returns false, and the caller drops the input. The input must still be read: closing a socket
// with unread input resets the connection, and the client could lose the last reply.
func (c *conn) admit(n int, long bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.waiting > 0 && !c.closed {
		c.room.Wait()
	}
	c.waiting, c.long = c.waiting+n, max(c.long-1, 0)
	if long {
		c.long = longFor
	}
	return !c.closed
}

// awaitHangup waits until the session has ended the connection.
func (c *conn) awaitHangup() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for !c.closed {
		c.room.Wait()
	}
}

// Consumed notes that the session has taken n bytes of input. The goroutine that runs the session calls Consumed, as it
// does Write, Abort and Hangup.
func (c *conn) Consumed(n int) {
	c.mu.Lock()
	c.waiting -= n
	c.mu.Unlock()
	c.room.Signal()
}

// writeTries is how often a write is tried within Options.WriteTimeout. The system wakes a blocked write only when a
// third of the send buffer is free, which can take long with a slow reader; a new write takes any room that there is.
const writeTries = 16

// writeMax is how many bytes are written at a time.
const writeMax = 64 << 10

// These limits hold once the memory budget has recalled the memory of a client's replies (see conn.Recall).
// recallTimeout is how long the client may read nothing. recallRate is how many bytes a second the client has to read
// after that time.
const (
	recallTimeout = time.Second
	recallRate    = 1 << 20
)

// Write sends p to the client, however slowly the client reads. It closes the connection if the client has read nothing
// for Options.WriteTimeout, or for recallTimeout while other sessions wait for memory.
func (c *conn) Write(p []byte) error { return c.WriteInTurn(p, loop.Turn{}) }

// WriteInTurn is Write for a session that may be on a loop. It leaves the loop before it waits.
func (c *conn) WriteInTurn(p []byte, turn loop.Turn) error {
	if c.records != nil {
		return c.writeRecords(p, turn)
	}
	w := c.beginWrite(len(p), turn)
	return w.send(p)
}

// write is one call of Write, which reaches the socket in several pieces if the connection has TLS.
type write struct {
	c    *conn
	turn loop.Turn
	size int
	due  time.Time // see conn.writeWaiting; zero until a piece has to wait
}

func (c *conn) beginWrite(size int, turn loop.Turn) write {
	c.recalled.Store(false)
	return write{c: c, turn: turn, size: size}
}

// send writes a piece to the socket.
func (w *write) send(p []byte) error {
	if socket := w.c.Socket(); socket != nil {
		p = p[socket.WriteNow(p):]
		if len(p) == 0 {
			return nil
		}
	}
	w.turn.Leave()
	if w.due.IsZero() {
		w.due = time.Now().Add(recallTimeout + time.Duration(w.size)*time.Second/recallRate)
	}
	return w.c.writeWaiting(p, w.due)
}

// writeWaiting writes p to the socket. While other sessions wait for memory, it gives up at the time due.
func (c *conn) writeWaiting(p []byte, due time.Time) error {
	for progress := time.Now(); len(p) > 0; {
		now := time.Now()
		wait := c.s.o.WriteTimeout / writeTries
		if c.recalled.Load() {
			wait = min(wait, recallTimeout/4)
		}
		if err := c.raw.SetWriteDeadline(now.Add(wait)); err != nil {
			return err
		}
		n, err := c.raw.Write(p[:min(len(p), writeMax)])
		p = p[n:]
		if n > 0 {
			progress = now
		}
		switch silent := now.Sub(progress); {
		case err == nil && n > 0 && now.Before(due):
		case c.recalled.Load() && (silent >= recallTimeout || !now.Before(due)):
			c.s.o.Logger.Info("connection closed: its client reads too slowly while others wait for memory",
				"remote", c.Address(), "unread", len(p))
			c.Abort()
			return os.ErrDeadlineExceeded
		case errors.Is(err, os.ErrDeadlineExceeded) && silent >= c.s.o.WriteTimeout:
			c.s.warn("connection closed: its client has read nothing for session.output_timeout_ms", c.raw)
			c.Abort()
			return err
		case err != nil && !errors.Is(err, os.ErrDeadlineExceeded):
			c.s.o.Logger.Debug("connection closed: output was not taken", "remote", c.Address(), "error", err)
			c.Abort()
			return err
		}
	}
	return nil
}

// Recall says that the memory budget wants back the memory that it has lent to the session, because other sessions
// wait. It wakes a Write that is blocked, so that the shorter limits apply. If Write sets its next deadline just after
// a Recall, the next Recall wakes it.
func (c *conn) Recall() {
	c.recalled.Store(true)
	c.raw.SetWriteDeadline(time.Now())
}

// Abort closes the connection at once. The server calls it, too, when it can't wait for the session.
func (c *conn) Abort() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.room.Signal()
	c.raw.Close()
}

// Hangup ends the connection after the last Write. Where possible it closes only the sending side, so that the client
// still gets the last reply: see admit.
func (c *conn) Hangup() { c.HangupInTurn(loop.Turn{}) }

// HangupInTurn is Hangup for a session that may be on a loop. It leaves the loop before it waits.
func (c *conn) HangupInTurn(turn loop.Turn) {
	if c.records != nil {
		c.closeRecords(turn)
	}
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.room.Signal()
	if t, ok := c.raw.(interface{ CloseWrite() error }); ok {
		t.CloseWrite()
		c.raw.SetReadDeadline(time.Now().Add(lingerMax))
		return
	}
	c.raw.Close()
}
