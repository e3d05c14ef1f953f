package main

import (
	"fmt"
	"time"

	"sierradb/cmd/process"
)

// longLinks gives a server connections to other nodes on which each byte takes half a round trip, in both directions.
// Up to 4 MiB are on their way in each, as much as Linux sends by default. netem would need root and its kernel module.
func longLinks(roundTrip time.Duration) process.Patch {
	const greet = "c, err = t.greet(raw, func(ctx context.Context) (net.Conn, error) {\n\t\tc, b, err := t.guard.dial("
	return process.Patch{
		File:  "node/peer/listen.go",
		Edits: map[string]string{greet: "raw = lengthen(raw); " + greet},
		Source: fmt.Sprintf(`package peer

import (
	"net"
	"sync"
	"time"
)

type longConn struct {
	net.Conn
	raw net.Conn
}

func (c longConn) LocalAddr() net.Addr  { return c.raw.LocalAddr() }
func (c longConn) RemoteAddr() net.Addr { return c.raw.RemoteAddr() }

func lengthen(raw net.Conn) net.Conn {
	near, far := net.Pipe()
	go carry(far, raw)
	go carry(raw, far)
	return longConn{near, raw}
}

type packet struct {
	due  time.Time
	size int
	data [64 << 10]byte
}

var packets = sync.Pool{New: func() any { return new(packet) }}

func carry(from, to net.Conn) {
	onTheWay := make(chan *packet, 64)
	go func() {
		defer close(onTheWay)
		for err := error(nil); err == nil; {
			p := packets.Get().(*packet)
			p.size, err = from.Read(p.data[:])
			p.due = time.Now().Add(%d)
			onTheWay <- p
		}
	}()
	for p := range onTheWay {
		time.Sleep(time.Until(p.due))
		if _, err := to.Write(p.data[:p.size]); err != nil {
			from.Close()
		}
		packets.Put(p)
	}
	to.Close()
}
`, roundTrip/2)}
}
