package tcp

import (
	"errors"
	"net"
	"os"
	"sync"
	"time"
)

// loadingMax is how many connections wait for the database at a time. The database needs file
// descriptors while it opens.
const loadingMax = 1000

// Loading is a listener whose clients don't wait in vain while the database is being opened:
// whoever sends a command gets the error LOADING, and the connection is closed, so that nothing
// of the node's later greeting is missed. Connections on which nothing was sent wait; [Serve]
// gets them first, after Ready.
//
// Deprecated: use [Listen] and [Server.Open], which also answer TLS and HTTP meanwhile.
type Loading struct {
	net.Listener
	done sync.WaitGroup // the accept loop and the waiting connections

	mu      sync.Mutex // guards the fields below
	ready   bool
	waiting map[net.Conn]struct{}
	silent  []net.Conn // nothing was sent on them; Accept returns them first
}

// deadlineListener is what a listener must be able to do, so that Ready can interrupt Accept.
type deadlineListener interface{ SetDeadline(time.Time) error }

// Load answers the clients of ln until Ready.
//
// Deprecated: use [Listen].
func Load(ln net.Listener) *Loading {
	l := &Loading{Listener: ln, waiting: make(map[net.Conn]struct{})}
	l.done.Add(1)
	go l.acceptLoading()
	return l
}

// acceptLoading takes connections until Ready or until the listener is closed.
func (l *Loading) acceptLoading() {
	defer l.done.Done()
	for {
		nc, err := l.Listener.Accept()
		l.mu.Lock()
		switch {
		case err == nil && (l.ready || len(l.waiting) < loadingMax):
			l.waiting[nc] = struct{}{}
			if l.ready {
				nc.SetReadDeadline(time.Unix(1, 0))
			}
			l.done.Add(1)
			go l.await(nc)
		case err == nil:
			go turnAway(nc, errLoading)
		}
		ready := l.ready
		l.mu.Unlock()
		if ready || errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			time.Sleep(5 * time.Millisecond) // no file descriptor is free
		}
	}
}

// await waits until the client sends something, or until Ready.
func (l *Loading) await(nc net.Conn) {
	var b [1]byte
	n, err := nc.Read(b[:])
	l.mu.Lock()
	delete(l.waiting, nc)
	if n == 0 && l.ready && errors.Is(err, os.ErrDeadlineExceeded) {
		nc.SetReadDeadline(time.Time{})
		l.silent = append(l.silent, nc)
		nc = nil
	}
	l.mu.Unlock()
	l.done.Done()
	if nc != nil {
		turnAway(nc, errLoading)
	}
}

// Ready ends the answers. From now on Accept returns connections: first those that wait.
func (l *Loading) Ready() {
	past := time.Unix(1, 0)
	l.mu.Lock()
	l.ready = true
	for nc := range l.waiting {
		nc.SetReadDeadline(past)
	}
	l.mu.Unlock()
	ln := l.Listener.(deadlineListener)
	ln.SetDeadline(past)
	l.done.Wait()
	ln.SetDeadline(time.Time{})
}

// Accept returns the next connection. It must not be called before Ready.
func (l *Loading) Accept() (net.Conn, error) {
	l.mu.Lock()
	if n := len(l.silent); n > 0 {
		nc := l.silent[n-1]
		l.silent = l.silent[:n-1]
		l.mu.Unlock()
		return nc, nil
	}
	l.mu.Unlock()
	return l.Listener.Accept()
}
