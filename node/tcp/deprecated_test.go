package tcp

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"
)

// TestLoading: a client that asks while the database is opened is told so; one that only
// connected is served afterwards.
func TestLoading(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	dial := func() net.Conn {
		t.Helper()
		nc, err := net.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { nc.Close() })
		nc.SetDeadline(time.Now().Add(30 * time.Second))
		return nc
	}
	l := Load(ln)
	silent, asks := dial(), dial()
	if _, err := asks.Write([]byte("*1\r\n$4\r\nPING\r\n")); err != nil {
		t.Fatal(err)
	}
	const want = "-LOADING the database is being opened, connect again in a moment\r\n"
	if b, err := io.ReadAll(asks); string(b) != want || err != nil {
		t.Fatalf("%q, %v", b, err)
	}
	l.Ready()
	late := dial()
	for _, client := range []net.Conn{silent, late} {
		nc, err := l.Accept()
		if err != nil || nc.RemoteAddr().String() != client.LocalAddr().String() {
			t.Fatalf("accepted %v, %v; want the connection from %v", nc, err, client.LocalAddr())
		}
		if _, err := client.Write([]byte("x")); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(nc, make([]byte, 1)); err != nil {
			t.Errorf("the connection that was handed over: %v", err)
		}
		nc.Close()
	}
}

// TestLoading_Closed: if the database can't be opened, the listener is closed.
func TestLoading_Closed(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := Load(ln)
	ln.Close()
	l.done.Wait()
	if nc, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("accepted %v, %v; want net.ErrClosed", nc, err)
	}
}
