package main

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"time"

	"sierradb/internal/testkit/servertest"
)

// proxyHost is the address from which proxies dial. The firewall does not redirect those connections.
const proxyHost = "127.0.0.2"

// separate puts a proxy with a delay in front of each node of a cluster that has not started. Nodes tell each other
// where they listen, so only the firewall can lead a server to a proxy without a patch.
func (t *trial) separate(ctx context.Context, c *cluster, roundTrip time.Duration) (err error) {
	if c.peers, err = servertest.FreeAddresses(t.nodes); err != nil {
		return err
	}
	table := fmt.Sprint("far", t.newRun())
	rules := fmt.Sprintf("add table %[1]s; add chain %[1]s out { type nat hook output priority 0; }", table)
	for _, peer := range c.peers {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		t.stops = append(t.stops, ln.Close)
		go serveDelayed(ln, peer, roundTrip/2)
		_, port, _ := net.SplitHostPort(peer) // FreeAddresses has joined them
		rules += fmt.Sprintf("; add rule %s out ip saddr != %s tcp dport %s dnat to %s", table, proxyHost, port, ln.Addr())
	}
	if err := runProgram(ctx, "nft", rules); err != nil {
		return fmt.Errorf("%w: far nodes need nft with NAT (%w)", errSkipped, err)
	}
	t.stops = append(t.stops, func() error { return runProgram(context.WithoutCancel(ctx), "nft", "delete table", table) })
	return nil
}

func serveDelayed(ln net.Listener, target string, delay time.Duration) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(proxyHost)}}
	for near, err := ln.Accept(); err == nil; near, err = ln.Accept() {
		far, err := dialer.Dial("tcp", target)
		if err != nil {
			near.Close()
			continue
		}
		go copyDelayed(far, near, delay)
		go copyDelayed(near, far, delay)
	}
}

// copyDelayed passes all bytes on after a delay. It keeps reading meanwhile, so the delay does not limit the rate.
func copyDelayed(to, from net.Conn, delay time.Duration) {
	type piece struct {
		data []byte
		due  time.Time
	}
	underWay := make(chan piece, 4096)
	go func() {
		defer close(underWay)
		buffer := make([]byte, 256<<10)
		for n, err := from.Read(buffer); err == nil; n, err = from.Read(buffer) {
			underWay <- piece{bytes.Clone(buffer[:n]), time.Now().Add(delay)}
		}
	}()
	for p := range underWay {
		time.Sleep(time.Until(p.due))
		if _, err := to.Write(p.data); err != nil {
			from.Close()
		}
	}
	to.Close()
}
