package tcp

import (
	"net"
	"runtime"
	"slices"

	"sierradb/node"
	"sierradb/node/internal/loop"
)

// Connections on event loops. All rules for clients are those of conn.go: a loop only takes the input that needs no
// waiting off the connection's goroutine, which sleeps meanwhile.

// NoLoops as Options.Loops gives each session goroutines of its own.
const NoLoops = -1

const (
	// defaultLoopsMax bounds the descriptors that the loops of a large machine take from its clients.
	defaultLoopsMax = 8
	// loopGroup is how many connections a loop gets before the next one gets any. A few clients are faster on one loop,
	// where they share their syncs and wake no thread.
	loopGroup = 16
)

// DefaultLoops returns Options.Loops for a process that may use so many cores: one loop for every two of them that the
// machine has, up to eight. The other cores are for long pipelines, large reads and busy replicas.
func DefaultLoops(cores int) int {
	if runtime.GOOS == "linux" {
		return min(max(min(cores, runtime.NumCPU())/2, 1), defaultLoopsMax)
	}
	return NoLoops
}

// useLoops takes as many loops of the database as the options and the system allow.
func (s *Server) useLoops(db *node.DB) {
	loops, err := db.Loops(s.o.Loops)
	if err != nil {
		s.o.Logger.Warn("threads.loops is lowered", "asked", s.o.Loops, "used", len(loops), "error", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.loops = loops
	s.loopGroup = loopGroup
}

// adopt gives a connection to a loop, after its handshake and before it has a session. One that no loop can
// take, for lack of a second descriptor, is served without.
func (s *Server) adopt(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	accepted, ok := c.raw.(*net.TCPConn)
	if !ok || len(s.loops) == 0 {
		return
	}
	byGroups := func(a, b *loop.Loop) int { return a.Sockets()/s.loopGroup - b.Sockets()/s.loopGroup }
	socket, err := slices.MinFunc(s.loops, byGroups).Adopt(accepted)
	if err != nil {
		return
	}
	c.raw = socket
	if !c.encrypted.Load() {
		c.nc = socket
	}
}

var _ node.LoopConn = (*conn)(nil)

// Socket implements [node.LoopConn].
func (c *conn) Socket() *loop.Socket {
	socket, _ := c.raw.(*loop.Socket)
	return socket
}

// Wants implements [loop.Taker]. A long pipeline is left to the connection's goroutine: it would keep other clients
// waiting, and its commands share the cost of waking that.
func (c *conn) Wants() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.waiting == 0 && c.long == 0 && !c.closed
}

// Take implements [loop.Taker].
func (c *conn) Take(p []byte) {
	if c.records != nil {
		c.takeRecords(p)
		return
	}
	c.inputOnLoop(p, c.isLong(len(p)))
}

// isLong reports whether a read of n bytes shows a pipeline that is too long for the connection's loop.
func (c *conn) isLong(n int) bool {
	socket := c.Socket()
	return n >= loop.ReadMax && socket != nil && n >= socket.Loop().ReadLimit()
}

// inputOnLoop is input for a loop. It need not wait in admit: Wants has found room, and the only other reader sleeps.
func (c *conn) inputOnLoop(p []byte, long bool) {
	if c.admit(len(p), long) && len(p) > 0 {
		c.db.InputOnLoop(c.id, p)
	}
}
