package tcp

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"sierradb/core/actor"
	"sierradb/node"
)

const (
	// Input is read into slabs that are never written again, since arguments alias them
	// until their events are on disk. Slabs start small, so that an idle connection is
	// cheap, and grow with what arrives.
	slabMin, slabMax = 4 << 10, 32 << 10
	// readMin is how much room a slab must have for another read.
	readMin = 1 << 10
	// lingerMax is how long input is still read, and dropped, after the session hung up.
	lingerMax = time.Second
)

// conn is one client connection.
type conn struct {
	s  *Server
	nc net.Conn
	id actor.ID

	mu      sync.Mutex
	room    sync.Cond // signalled when waiting shrinks or the connection ends
	waiting int       // bytes of input that the session has not taken
	closed  bool

	recalled atomic.Bool // others wait for the memory that Write may hold
}

var _ node.Conn = (*conn)(nil)

// read moves input to the session until the connection ends.
func (c *conn) read() {
	defer c.s.end(c)
	defer c.nc.Close()
	var slab []byte
	size := slabMin
	for {
		if len(slab) < readMin {
			slab = make([]byte, size)
		}
		n, err := c.nc.Read(slab)
		if n > 0 && c.admit(n) {
			if n == len(slab) {
				size = min(2*size, slabMax)
			}
			c.s.db.Input(c.id, slab[:n:n])
			slab = slab[n:]
		}
		if err == io.EOF {
			// The client has closed its side and may still read: what it sent is carried out
			// and answered before the session hangs up.
			c.s.db.InputClosed(c.id)
			c.awaitHangup()
			return
		}
		if err != nil {
			c.s.o.Logger.Debug("connection lost", "remote", c.nc.RemoteAddr().String(), "error", err)
			return
		}
	}
}

// admit waits until the session has taken all earlier input, and counts n bytes more. So the
// server holds no more of a client's input than two reads, unless the session has memory for it.
// After a hang-up it returns false, and input is dropped: it must still be read,
// since closing a socket with unread input resets the connection, and the client could
// lose the last reply.
func (c *conn) admit(n int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.waiting > 0 && !c.closed {
		c.room.Wait()
	}
	c.waiting += n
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
	begin := time.Now()
	most := recallTimeout + time.Duration(len(p))*time.Second/recallRate
	for progress := begin; len(p) > 0; {
		now := time.Now()
		wait := c.s.o.WriteTimeout / writeTries
		if c.recalled.Load() {
			wait = min(wait, recallTimeout/4)
		}
		if err := c.nc.SetWriteDeadline(now.Add(wait)); err != nil {
			return err
		}
		n, err := c.nc.Write(p[:min(len(p), writeMax)])
		if p = p[n:]; n > 0 {
			progress = now
		}
		switch silent := now.Sub(progress); {
		case err == nil && n > 0 && now.Sub(begin) < most:
		case c.recalled.Load() && (silent >= recallTimeout || now.Sub(begin) >= most):
			c.s.o.Logger.Info("connection closed: its client reads too slowly while others wait for memory",
				"remote", c.nc.RemoteAddr().String(), "unread", len(p))
			c.Abort()
			return os.ErrDeadlineExceeded
		case err != nil && (!errors.Is(err, os.ErrDeadlineExceeded) || silent >= c.s.o.WriteTimeout):
			c.s.o.Logger.Debug("connection closed: output was not taken", "remote", c.nc.RemoteAddr().String(), "error", err)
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
	c.nc.SetWriteDeadline(time.Now())
}

// Abort is also called by a server that can't wait.
func (c *conn) Abort() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.room.Signal()
	c.nc.Close()
}

// Hangup is called after the last Write.
func (c *conn) Hangup() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.room.Signal()
	if t, ok := c.nc.(*net.TCPConn); ok {
		t.CloseWrite()
		c.nc.SetReadDeadline(time.Now().Add(lingerMax))
		return
	}
	c.nc.Close()
}
