package main

import (
	"io"
	"net"
	"testing"
	"time"
)

// TestNetwork cuts a link in one direction and then the other.
func TestNetwork(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	n, err := newNetwork([]string{"127.0.0.1:1", ln.Addr().String()})
	if err != nil {
		t.Fatal(err)
	}
	defer n.close()
	near, err := net.Dial("tcp", n.addresses(0)[1])
	if err != nil {
		t.Fatal(err)
	}
	far, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	passes := func(from, to net.Conn) bool {
		t.Helper()
		if _, err := from.Write([]byte{7}); err != nil {
			t.Fatal(err)
		}
		to.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
		_, err := io.ReadFull(to, make([]byte, 1))
		return err == nil
	}
	arrives := func(to net.Conn) {
		t.Helper()
		to.SetReadDeadline(time.Now().Add(10 * time.Second))
		if _, err := io.ReadFull(to, make([]byte, 1)); err != nil {
			t.Errorf("what was sent over a link that was cut never came: %v", err)
		}
	}
	n.change([]int{0}, []int{1}, func(l *link) { l.cut = true })
	if passes(near, far) {
		t.Error("a byte passed a link that is cut")
	}
	if _, err := far.Write([]byte{7}); err != nil {
		t.Fatal(err)
	}
	arrives(near)
	n.heal()
	arrives(far)
	n.reset(1)
	near.SetReadDeadline(time.Now().Add(10 * time.Second))
	if _, err := near.Read(make([]byte, 1)); err == nil {
		t.Error("a connection outlived its reset")
	}
}
