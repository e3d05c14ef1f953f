//go:build !linux || portable

package loop

import (
	"errors"
	"net"
)

// Without epoll there is no loop, so nothing here is ever called but newPoller.

type poller struct{}

func newPoller() (*poller, error) { return nil, errors.ErrUnsupported }
func (*poller) wait(bool) bool    { return false }
func (*poller) serve()            {}
func (*poller) wake()             {}
func (*poller) close()            {}
func (*poller) count() int        { return 0 }
func blocksRead() int64           { return 0 }

// Socket is a connection that a loop watches.
type Socket struct{ net.Conn }

// Adopt takes a connection over.
func (*Loop) Adopt(*net.TCPConn) (*Socket, error) { return nil, errors.ErrUnsupported }

// Loop returns the loop that watches s.
func (*Socket) Loop() *Loop { return nil }

// Feed lets the loop give input to a taker.
func (*Socket) Feed(Taker) {}

// OnInput has the loop run a reader whenever the socket has input.
func (*Socket) OnInput(Task) {}

// Use lets a task call Read and Write.
func (*Socket) Use(Turn) {}

// ReadNow reads what has arrived.
func (*Socket) ReadNow([]byte) (int, error) { return 0, errors.ErrUnsupported }

// WriteNow writes what the system takes at once.
func (*Socket) WriteNow([]byte) int { return 0 }
