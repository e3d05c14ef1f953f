package clients

import (
	"errors"
	"syscall"
)

// useSmallBuffers gives a listener the segments and the window of a slow network. With those of the loopback
// interface, a client's kernel would take a whole upload at once, and the client could not see it move.
func useSmallBuffers(_, _ string, raw syscall.RawConn) error {
	var refused error
	err := raw.Control(func(fd uintptr) {
		refused = errors.Join(
			syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, 1400),
			syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 8<<10))
	})
	return errors.Join(err, refused)
}
