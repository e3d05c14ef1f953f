package client

import (
	"context"
	"errors"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

func loopbackSockets(t *testing.T) (socket, peer *net.TCPConn) {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if socket, err = net.DialTCP("tcp", nil, listener.Addr().(*net.TCPAddr)); err != nil {
		t.Fatal(err)
	}
	if peer, err = listener.AcceptTCP(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		socket.Close()
		peer.Close()
	})
	return socket, peer
}

func onDescriptor(t *testing.T, socket *net.TCPConn, use func(fd int) error) {
	t.Helper()
	raw, err := socket.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) {
			if err := use(int(fd)); err != nil {
				t.Error(err)
			}
		})
	}
	if err != nil {
		t.Fatal(err)
	}
}

// tcpOptions returns the socket's limit for unacknowledged data, and its settings for keepalive.
func tcpOptions(t *testing.T, socket *net.TCPConn) (values [4]int) {
	for i, name := range []int{tcpUserTimeout, syscall.TCP_KEEPIDLE, syscall.TCP_KEEPINTVL, syscall.TCP_KEEPCNT} {
		onDescriptor(t, socket, func(fd int) (err error) {
			values[i], err = syscall.GetsockoptInt(fd, syscall.IPPROTO_TCP, name)
			return err
		})
	}
	return values
}

// A limit would also end a large write to a healthy server that waits for a lock, and so reads nothing.
func TestTransaction_PutsNoLimitOnItsSocket(t *testing.T) {
	socket, _ := loopbackSockets(t)
	before := tcpOptions(t, socket)
	db := &watchedDatabase{}
	db.driver.begin = func(_ context.Context, useSocket func(net.Conn)) (sqlTransaction, error) {
		useSocket(socket)
		return sqlTransaction{rollback: func() error { return nil }}, nil
	}
	w := db.watch(t.Context(), false)
	_, err := w.begin()
	limit := tcpOptions(t, socket)[0]
	w.release()
	if after := tcpOptions(t, socket); err != nil || limit != 0 || after != before {
		t.Errorf("the limit is %d ms, and the options %v have become %v: %v", limit, before, after, err)
	}
}

var littlePatience = socketPatience{lookEvery: 10 * time.Millisecond, silenceMax: 100 * time.Millisecond}

func TestWatchSocket_SparesAPeerThatReadsNothing(t *testing.T) {
	t.Parallel()
	socket, _ := loopbackSockets(t)
	before := tcpOptions(t, socket)
	stop := watchSocket(socket, littlePatience)
	err := socket.SetWriteDeadline(time.Now().Add(time.Second))
	for chunk := make([]byte, 1<<16); err == nil; {
		_, err = socket.Write(chunk)
	}
	stop()
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal(err)
	}
	if after := tcpOptions(t, socket); after != before {
		t.Errorf("the options %v have become %v", before, after)
	}
}

func TestWatchSocket_ClosesASocketWhosePeerIsGone(t *testing.T) {
	t.Parallel()
	for name, unacknowledged := range map[string]string{"while it writes": "SELECT 1", "while it waits": ""} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			socket, peer := loopbackSockets(t)
			onDescriptor(t, peer, func(fd int) error {
				//lint:ignore SA1019 the client does not depend on x/net
				return syscall.AttachLsf(fd, []syscall.SockFilter{{Code: syscall.BPF_RET}}) // it drops all packets
			})
			if err := peer.SetKeepAlive(false); err != nil {
				t.Fatal(err)
			}
			defer watchSocket(socket, littlePatience)()
			_, err := socket.Write([]byte(unacknowledged))
			if err == nil {
				_, err = socket.Read(make([]byte, 1))
			}
			if !errors.Is(err, net.ErrClosed) {
				t.Error(err)
			}
		})
	}
}
