package main

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"sierradb/client"
)

const (
	longPage  = 1000 // the events that [client.Client.Pages] asks for
	shortPage = 100
)

// A pageReader reads a store from its beginning with the Go client's Pages.
type pageReader struct {
	size      int  // events of a page
	positions bool // each event gets its position, as in a strict client
}

// read reads all events of a server, or as many as it can within a limit. The processor time of the sample is that of
// the server and of this process together.
func (r pageReader) read(ctx context.Context, s *server, events int, limit time.Duration) (*sample, error) {
	db, err := client.New(client.Options{Addr: s.addr, Dial: r.dial})
	if err != nil {
		return nil, err
	}
	defer db.Close()
	m := startMeter(s.pid(), ownPID)
	count := 0
	for page, err := range db.WithStrict(r.positions).Pages(ctx, client.All().UntilEnd(), client.Start) {
		if err == nil {
			err = r.check(page)
		}
		if err != nil {
			return nil, err
		}
		count += len(page.Events)
		if count > 0 && page.More && time.Since(m.began) > limit {
			return m.sample(uint64(count)), nil
		}
	}
	if count != events {
		return nil, fmt.Errorf("%d events were read, expected %d", count, events)
	}
	return m.sample(uint64(count)), nil
}

func (r pageReader) check(page client.Page) error {
	if len(page.Events) > r.size {
		return fmt.Errorf("a page has %d events, expected at most %d", len(page.Events), r.size)
	}
	for i := range page.Events {
		e := &page.Events[i]
		if len(e.Payload) != payloadBytes || (e.Position != "") != r.positions {
			return fmt.Errorf("an event has %d bytes and the position %q, expected %d bytes and a position: %t",
				len(e.Payload), e.Position, payloadBytes, r.positions)
		}
	}
	return nil
}

func (r pageReader) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	c, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	count := func(n int) []byte { return appendWords(nil, "COUNT", strconv.Itoa(n)) }
	return &resizingConn{Conn: c, asked: count(longPage), wanted: count(r.size)}, nil
}

// A resizingConn changes the COUNT of requests, because the client has no option for the size of its pages.
type resizingConn struct {
	net.Conn
	asked, wanted []byte
}

func (c *resizingConn) Write(p []byte) (int, error) {
	if _, err := c.Conn.Write(bytes.ReplaceAll(p, c.asked, c.wanted)); err != nil {
		return 0, err
	}
	return len(p), nil
}
