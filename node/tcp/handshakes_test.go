package tcp

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func TestHandshakes_AreBounded(t *testing.T) {
	server, trust := testTLS()
	var running atomic.Int64
	places := int64(cap(newHandshakes().fresh))
	server.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		defer running.Add(-1)
		if n := running.Add(1); n > places {
			t.Errorf("%d handshakes compute at once, want at most %d", n, places)
		}
		for range 100 {
			runtime.Gosched()
		}
		return nil, nil
	}
	_, addr := byDefault.servePort(t, Options{TLS: server, LoginTimeout: time.Hour}, "", "")
	var clients sync.WaitGroup
	for range places + 16 {
		nc := dial(t, addr).nc
		clients.Go(func() {
			if err := tls.Client(nc, trust).Handshake(); err != nil {
				t.Error(err)
			}
		})
	}
	clients.Wait()
}

// deaf is the connection of a client that stops when the server has answered its first message.
type deaf struct{ net.Conn }

func (d deaf) Read(p []byte) (int, error) {
	d.Conn.Read(p)
	return 0, io.ErrNoProgress
}

func TestHandshakes_SilentClientsHoldNoPlace(t *testing.T) {
	server, trust := testTLS()
	s, addr := byDefault.servePort(t, Options{TLS: server, LoginTimeout: time.Hour}, "", "")
	for range cap(s.shaking.fresh) + 1 {
		dial(t, addr).send("\x16\x03")
		c := dial(t, addr)
		tls.Client(deaf{c.nc}, trust).Handshake()
		c.send("\x17")
	}
	dial(t, addr).secured(trust).want("PING", "PONG")
}

func TestHandshake_WhileItWaits(t *testing.T) {
	f := func(act func(client net.Conn, places chan struct{}), wantAhead string, wantErr error) {
		t.Helper()
		client, server := net.Pipe()
		defer client.Close()
		h := handshake{ctx: t.Context(), all: handshakes{fresh: make(chan struct{}, 1)}}
		h.all.fresh <- struct{}{}
		from := &begun{server, []byte("hello")}
		go act(client, h.all.fresh)
		if _, err := h.read(from, make([]byte, 4)); !errors.Is(err, wantErr) || string(from.first) != wantAhead {
			t.Errorf("the read ends with %v and leaves %q, want %v and %q", err, from.first, wantErr, wantAhead)
		}
	}
	f(func(client net.Conn, _ chan struct{}) { client.Close() }, "o", io.EOF)
	f(func(client net.Conn, places chan struct{}) {
		io.WriteString(client, " again")
		<-places
	}, "o again", nil)
}
