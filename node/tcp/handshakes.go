package tcp

import (
	"context"
	"errors"
	"os"
	"runtime"
	"time"
)

// handshakes bounds how many TLS handshakes compute at once. A signature with RSA takes a millisecond or more, so a
// thousand runnable handshakes would keep heartbeats and connected clients from the processor for seconds.
//
// A handshake holds a place only from the arrival of input to its next read or write, so a silent client holds none.
// Handshakes that the server has answered once have places of their own: their remaining work is small, and behind all
// newcomers their clients would give up after the costly part.
type handshakes struct{ fresh, answered chan struct{} }

// cores is how many the process has, before a server raises GOMAXPROCS.
var cores = runtime.GOMAXPROCS(0)

func newHandshakes() handshakes {
	places := max(cores/2, 1)
	return handshakes{fresh: make(chan struct{}, places), answered: make(chan struct{}, places)}
}

// handshake is the part of one connection in that.
type handshake struct {
	ctx        context.Context
	all        handshakes
	held       chan struct{} // in which it has a place, or nil
	isAnswered bool
}

func (h *handshake) release() {
	if h.held != nil {
		<-h.held
		h.held = nil
	}
}

// read reads from the client, and returns with a place unless it fails.
func (h *handshake) read(from *begun, p []byte) (int, error) {
	if len(from.first) == 0 {
		h.release()
	}
	n, err := from.Read(p)
	switch {
	case err != nil || h.held != nil:
		return n, err
	case h.isAnswered:
		err = h.acquire(h.ctx, h.all.answered)
	default:
		err = h.acquireUnlessGone(from)
	}
	if err != nil {
		return 0, err
	}
	return n, nil
}

func (h *handshake) acquire(ctx context.Context, places chan struct{}) error {
	select {
	case places <- struct{}{}:
		h.held = places
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// acquireUnlessGone reads ahead while it waits for a place, so that nothing is signed for a client that has given up.
func (h *handshake) acquireUnlessGone(from *begun) error {
	select {
	case h.all.fresh <- struct{}{}:
		h.held = h.all.fresh
		return nil
	default:
	}
	ctx, cancel := context.WithCancelCause(h.ctx)
	defer cancel(nil)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for room := make([]byte, slabMin); len(room) > 0; {
			n, err := from.Conn.Read(room)
			from.first, room = append(from.first, room[:n]...), room[n:]
			if err != nil {
				if !errors.Is(err, os.ErrDeadlineExceeded) {
					cancel(err)
				}
				return
			}
		}
	}()
	err := h.acquire(ctx, h.all.fresh)
	from.SetReadDeadline(time.Unix(1, 0))
	<-ended
	from.SetReadDeadline(time.Time{})
	return err
}
