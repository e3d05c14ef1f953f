package tcp

import (
	"container/list"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"sierradb/core/actor"
	"sierradb/node"
	"sierradb/node/loop"
)

const (
	// Input is read into slabs that are never written again, since arguments alias them
	// until their events are on disk. Slabs start small, so that an idle connection is
	// cheap, and grow with what arrives.
	slabMin, slabMax = 4 << 10, 32 << 10
	// readMin is how much room a slab must have for another read.
	readMin = 1 << 10
	// longFor is how many short reads it takes until a pipeline no longer counts as long. Each ends with one.
	longFor = 4
	// lingerMax is how long input is still read, and dropped, after the session hung up.
	lingerMax = time.Second
)

// conn is one client connection.
type conn struct {
	s   *Server
	raw net.Conn // as it was accepted, or a loop's socket in its place
	nc  net.Conn // raw, or TLS on it; neither changes once there is a session

	// Server.mu guards these.
	stage     stage
	anonymous *list.Element // in Server.guests; nil if it has logged in, or lost its slot
	timer     *time.Timer   // for its login
	db        *node.DB      // nil while it has no session
	id        actor.ID

	mu      sync.Mutex
	room    sync.Cond // signalled when waiting shrinks or the connection ends
	waiting int       // bytes of input that the session has not taken
	long    int       // for so many more reads, the client counts as one with a long pipeline
	closed  bool

	recalled  atomic.Bool               // others wait for the memory that Write may hold
	encrypted atomic.Bool               // it has begun with TLS
	writeDue  atomic.Pointer[time.Time] // with TLS, during Write: the due of write
}

var _ node.GuardedConn = (*conn)(nil)

// Address implements [node.GuardedConn].
func (c *conn) Address() string { return c.raw.RemoteAddr().String() }

// read moves input to the session until the connection ends. first is the beginning of a slab.
func (c *conn) read(first []byte) {
	if socket := c.Socket(); socket != nil {
		socket.Feed(c)
	}
	slab, size := first[:cap(first)], slabMin
	for n, err := len(first), error(nil); ; n, err = c.nc.Read(slab) {
		if n > 0 && c.admit(n, n == len(slab) || n >= loop.ReadMax) {
			if n == len(slab) {
				size = min(2*size, slabMax)
			}
			c.db.Input(c.id, slab[:n:n])
			slab = slab[n:]
		}
		if err == io.EOF {
			// The client has closed its side and may still read: what it sent is carried out
			// and answered before the session hangs up.
			c.db.InputClosed(c.id)
			c.awaitHangup()
			return
		}
		if err != nil {
			c.s.o.Logger.Debug("connection lost", "remote", c.Address(), "error", err)
			return
		}
		if len(slab) < readMin {
			slab = make([]byte, size)
		}
	}
}

// admit waits until the session has taken all earlier input, and counts n bytes more. So the
// server holds no more of a client's input than two reads, unless the session has memory for it.
// After a hang-up it returns false, and input is dropped: it must still be read,
// since closing a socket with unread input resets the connection, and the client could
// lose the last reply.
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

// Consumed is called by whoever runs the session, as are Write, Abort and Hangup.
func (c *conn) Consumed(n int) {
	c.mu.Lock()
	c.waiting -= n
	c.mu.Unlock()
	c.room.Signal()
}

// writeTries is how often a write is tried again within Options.WriteTimeout. A write that
// is blocked is woken only when a third of the system's send buffer is free, which can take
// long with a slow reader; a new one takes any room that there is.
const writeTries = 16

// writeMax is how many bytes are written at a time.
const writeMax = 64 << 10

// recallTimeout is how long a client may read nothing while others wait for the memory of its
// replies. recallRate is how many bytes it has to read in a second after that.
const (
	recallTimeout = time.Second
	recallRate    = 1 << 20
)

// Write serves a client that reads slowly, and closes the connection of one that has read nothing
// for Options.WriteTimeout, or for recallTimeout if others wait for memory.
func (c *conn) Write(p []byte) error {
	c.recalled.Store(false)
	due := time.Now().Add(recallTimeout + time.Duration(len(p))*time.Second/recallRate)
	if !c.encrypted.Load() {
		return c.write(p, due)
	}
	c.writeDue.Store(new(due))
	defer c.writeDue.Store(nil)
	defer c.raw.SetWriteDeadline(time.Time{}) // TLS also writes by itself, when the client changes its key
	_, err := c.nc.Write(p)
	return err
}

// write writes to the socket. If others wait for memory, it gives up when it is due.
func (c *conn) write(p []byte, due time.Time) error {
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
		case err != nil && (!errors.Is(err, os.ErrDeadlineExceeded) || silent >= c.s.o.WriteTimeout):
			c.s.o.Logger.Debug("connection closed: output was not taken", "remote", c.Address(), "error", err)
			c.Abort()
			return err
		}
	}
	return nil
}

// Recall wakes a Write that waits for its client. If it comes just before Write waits again, the next
// one does.
func (c *conn) Recall() {
	c.recalled.Store(true)
	c.raw.SetWriteDeadline(time.Now())
}

// Abort is also called by a server that can't wait.
func (c *conn) Abort() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.room.Signal()
	c.raw.Close()
}

// Hangup is called after the last Write.
func (c *conn) Hangup() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.room.Signal()
	if t, ok := c.nc.(*tls.Conn); ok {
		t.CloseWrite()
	}
	if t, ok := c.raw.(interface{ CloseWrite() error }); ok {
		t.CloseWrite()
		c.nc.SetReadDeadline(time.Now().Add(lingerMax))
		return
	}
	c.raw.Close()
}
