package client

import (
	"net"
	"syscall"
	"time"
)

// tcpUserTimeout is TCP_USER_TIMEOUT, which the package syscall lacks on some architectures.
const tcpUserTimeout = 0x12

// limitRetransmissions limits the wait for the acknowledgement of sent data, during which no keepalive is sent. It
// leaves a limit alone that the program has set.
func limitRetransmissions(socket *net.TCPConn, limit time.Duration) {
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			millis, _ := syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpUserTimeout)
			if millis != 0 && int64(millis) != silenceMax.Milliseconds() {
				return
			}
			_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpUserTimeout, int(limit.Milliseconds()))
		})
	}
}
