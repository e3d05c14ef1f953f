package peer

import (
	"context"
	"net"
	"testing"
	"time"
)

// TestMoved: a node is named at a new address while a try at the old one is under way. The next try is at the new one.
func TestMoved(t *testing.T) {
	type try struct {
		address string
		conn    net.Conn
	}
	tries := make(chan try)
	listen := func() string {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { ln.Close() })
		go func() {
			for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
				select {
				case tries <- try{ln.Addr().String(), c}:
				case <-t.Context().Done():
					c.Close()
				}
			}
		}()
		return ln.Addr().String()
	}
	before, after := listen(), listen()
	a := startNode(t, 0, func(o *Options) { o.SilenceMax = time.Hour })
	r := &remote{t: a.Transport, index: 1, addresses: []string{before}, proven: before}
	r.search, r.endSearch = context.WithCancel(a.ctx)
	r.senders = [2]*sender{newSender(r, control), newSender(r, bulk)}
	a.running.Go(r.senders[control].run) // one sender alone, so that the tries have an order

	first := <-tries
	first.conn.Read(make([]byte, 1)) // the handshake has begun, and gets no answer
	r.setAddresses([]string{after})
	defer first.conn.Close()
	second := <-tries
	defer second.conn.Close()
	if first.address != before || second.address != after {
		t.Errorf("a node that moved from %s to %s was looked for at %s, then at %s",
			before, after, first.address, second.address)
	}
}
