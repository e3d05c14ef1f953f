package client

import (
	"context"
	"net"
	"syscall"
	"testing"
)

// The limit also ends a large write to a healthy server that waits for a lock, and so reads nothing.
func TestTransaction_LeavesNoLimitOnTheSocketOfItsPool(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	check(err)
	defer listener.Close()
	socket, err := net.DialTCP("tcp", nil, listener.Addr().(*net.TCPAddr))
	check(err)
	defer socket.Close()
	raw, err := socket.SyscallConn()
	check(err)
	timeout := func() (millis int) {
		check(raw.Control(func(fd uintptr) {
			millis, err = syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpUserTimeout)
		}))
		check(err)
		return millis
	}
	db := &watchedDatabase{}
	db.driver.begin = func(_ context.Context, useSocket func(net.Conn)) (sqlTransaction, error) {
		useSocket(socket)
		return sqlTransaction{rollback: func() error { return nil }}, nil
	}
	for _, c := range []struct{ ofProgram, during int }{{0, int(silenceMax.Milliseconds())}, {60_000, 60_000}} {
		check(raw.Control(func(fd uintptr) {
			check(syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpUserTimeout, c.ofProgram))
		}))
		w := db.watch(t.Context(), false)
		tx, err := w.begin()
		check(err)
		during := timeout()
		check(tx.rollback())
		w.release()
		if after := timeout(); during != c.during || after != c.ofProgram {
			t.Errorf("a limit of %d ms is %d in the transaction, and %d after it", c.ofProgram, during, after)
		}
	}
}
