// Package proxytest is a TCP proxy with faults, for tests.
package proxytest

import (
	"context"
	"net"
	"testing"
)

// A Conn is a connection through the proxy.
type Conn struct {
	Client, Server net.Conn
}

// Close closes both sides.
func (c *Conn) Close() {
	c.Client.Close()
	c.Server.Close()
}

// Faults gets the bytes of each read, and returns what is passed on in their place. It may block, answer the client
// itself, or close the connection. Each direction of each connection calls it from a goroutine of its own.
type Faults func(c *Conn, data []byte, isRequest bool) []byte

// Start returns an address on the loopback interface that leads to a server until the test ends.
func Start(t testing.TB, server string, faults Faults) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return StartOn(t, ln, server, faults)
}

// StartOn is Start with a listener of the test, which it closes when the test ends.
func StartOn(t testing.TB, ln net.Listener, server string, faults Faults) string {
	ctx := t.Context()
	t.Cleanup(func() { ln.Close() })
	go func() {
		for client, err := ln.Accept(); err == nil; client, err = ln.Accept() {
			go serve(ctx, client, server, faults)
		}
	}()
	return ln.Addr().String()
}

func serve(ctx context.Context, client net.Conn, address string, faults Faults) {
	server, err := net.Dial("tcp", address)
	if err != nil {
		client.Close()
		return
	}
	c := &Conn{Client: client, Server: server}
	defer context.AfterFunc(ctx, c.Close)()
	go c.pass(client, server, faults)
	c.pass(server, client, faults)
}

func (c *Conn) pass(from, to net.Conn, faults Faults) {
	defer c.Close()
	buf := make([]byte, 64<<10)
	for n, err := from.Read(buf); err == nil; n, err = from.Read(buf) {
		if _, err := to.Write(faults(c, buf[:n], from == c.Client)); err != nil {
			return
		}
	}
}
