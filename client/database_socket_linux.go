package client

import (
	"crypto/tls"
	"net"
	"syscall"
	"time"
)

// tcpUserTimeout is TCP_USER_TIMEOUT, which the package syscall lacks on some architectures.
const tcpUserTimeout = 0x12

// watchSocket closes a socket whose peer acknowledges nothing. That also works for a pool with only one connection,
// which leaves none for a probe. The server's system answers however slow a statement is. TCP_USER_TIMEOUT would also
// end a large write to a healthy server that reads nothing, as PostgreSQL does while it waits for a lock.
func watchSocket(socket net.Conn, p socketPatience) (stop func()) {
	if encrypted, ok := socket.(*tls.Conn); ok {
		socket = encrypted.NetConn()
	}
	tcp, ok := socket.(*net.TCPConn)
	if !ok {
		return func() {}
	}
	stopping, stopped := make(chan struct{}), make(chan struct{})
	slow := time.AfterFunc(p.lookEvery, func() {
		defer close(stopped)
		examine(tcp, p, stopping)
	})
	return func() {
		if !slow.Stop() {
			close(stopping)
			<-stopped
		}
	}
}

// examine turns keepalive on until it returns, so that the peer always has something to acknowledge.
func examine(socket *net.TCPConn, p socketPatience, stopping <-chan struct{}) {
	control := func(use func(fd int)) {
		if raw, err := socket.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { use(int(fd)) }) // a closed socket needs nothing
		}
	}
	keepalive := []struct{ level, name, value int }{
		{syscall.IPPROTO_TCP, syscall.TCP_KEEPIDLE, 1}, {syscall.IPPROTO_TCP, syscall.TCP_KEEPINTVL, 1},
		{syscall.IPPROTO_TCP, syscall.TCP_KEEPCNT, 30}, {syscall.SOL_SOCKET, syscall.SO_KEEPALIVE, 1},
	}
	swapOptions := func(fd int) {
		for i, o := range keepalive {
			keepalive[i].value, _ = syscall.GetsockoptInt(fd, o.level, o.name)
			_ = syscall.SetsockoptInt(fd, o.level, o.name, o.value)
		}
	}
	control(swapOptions)
	defer control(swapOptions)
	for answered := time.Now(); ; {
		select {
		case <-stopping:
			return
		case <-time.After(p.lookEvery):
		}
		var info [4]byte
		var ownLimit int
		control(func(fd int) {
			info, _ = syscall.GetsockoptInet4Addr(fd, syscall.IPPROTO_TCP, syscall.TCP_INFO) // the first four bytes
			ownLimit, _ = syscall.GetsockoptInt(fd, syscall.IPPROTO_TCP, tcpUserTimeout)
		})
		retransmissions, probes := info[2], info[3]
		if max(retransmissions, probes) < 2 { // the last packet may still be on its way
			answered = time.Now()
		} else if time.Since(answered) >= max(p.silenceMax, time.Duration(ownLimit)*time.Millisecond) {
			socket.Close()
			return
		}
	}
}
