package peer

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"sierradb/core/actor"
)

// readBuffer and writeBuffer are the memory of a connection. Small messages leave and arrive as
// many at a time as fit.
const (
	readBuffer  = 64 << 10
	writeBuffer = 64 << 10
)

// conn is a connection whose handshake is over. Messages flow from the node that dialed, and back if that is the only
// way; keep-alives flow in both directions.
type conn struct {
	net.Conn
	agreed
	t       *Transport
	inbound bool                    // the other node has dialed
	address string                  // that was dialed
	ctx     context.Context         // ends with the connection
	fail    context.CancelCauseFunc // closes it for a reason; only the first one counts

	delivery sync.Mutex // held while a message is handed over
	writing  sync.Mutex // of an inbound connection: held by whoever writes
}

func (t *Transport) newConn(c net.Conn, a agreed, inbound bool) *conn {
	n := &conn{Conn: c, agreed: a, t: t, inbound: inbound}
	n.ctx, n.fail = context.WithCancelCause(t.ctx)
	context.AfterFunc(n.ctx, func() { closeNow(c) })
	return n
}

// closeNow closes a connection without the farewell of TLS, which could block.
func closeNow(c net.Conn) {
	if s, ok := c.(*tls.Conn); ok {
		c = s.NetConn()
	}
	c.Close()
}

// Read fails when nothing has arrived for too long: the other node sends keep-alives if it has
// nothing else to say.
func (c *conn) Read(p []byte) (int, error) {
	c.SetReadDeadline(time.Now().Add(c.t.o.SilenceMax))
	return c.Conn.Read(p)
}

// carriesBack says whether messages may flow to the node that dialed, too.
func (c *conn) carriesBack() bool { return c.node.speaks >= 2 }

// receive hands the messages of a connection to their actors until it breaks.
func (c *conn) receive() {
	frames := frameReader{r: bufio.NewReaderSize(c, readBuffer), seed: c.seed, bodyMax: c.t.o.MessageMax}
	clock, _ := c.t.o.Inbox.(clockInbox)
	for {
		f, err := frames.next()
		if err == nil && f.kind != kindKeepAlive && !c.inbound && !c.carriesBack() {
			err = errors.New("a message came on a connection that carries none in this direction")
		}
		if err != nil {
			c.fail(err)
			return
		}
		if f.kind == kindKeepAlive {
			continue
		}
		if f.tick > 0 && clock != nil { // before any actor learns what the message says
			clock.HearTick(f.tick)
		}
		if !c.t.actors[f.to] {
			c.t.log.warn("message dropped", "it is for an actor that takes none from other nodes", "from_node",
				c.node.Index, "to", f.to.String())
			continue
		}
		if !c.deliver(f) {
			return
		}
	}
}

// deliver hands over a message, unless the connection has been closed.
func (c *conn) deliver(f frame) bool {
	c.delivery.Lock()
	defer c.delivery.Unlock()
	if c.ctx.Err() != nil {
		return false
	}
	c.t.o.Inbox.Post(f.to, actor.Event{From: f.from, Kind: actor.Received, Token: uint64(c.node.Index), Body: f.body})
	return true
}

// retire closes the connection. When it returns, no message of it will be handed over any more, so
// that none comes after those of a newer connection, or of a later life of the node.
func (c *conn) retire() {
	c.fail(errReplaced)
	c.delivery.Lock()
	defer c.delivery.Unlock()
}

// keepAlive tells the dialer of an inbound connection that this node lives, unless a sender does.
func (c *conn) keepAlive() {
	tick := time.NewTicker(c.t.keepAliveEvery())
	defer tick.Stop()
	alive := frame{kind: kindKeepAlive}
	b := alive.appendHead(nil, c.seed)
	for {
		select {
		case <-tick.C:
			if !c.writing.TryLock() {
				continue
			}
			_, err := c.Write(b)
			c.writing.Unlock()
			if err != nil {
				c.fail(err)
			}
		case <-c.ctx.Done():
			return
		}
	}
}

// keepAliveEvery is how often an idle side says that it lives.
func (t *Transport) keepAliveEvery() time.Duration { return max(t.o.SilenceMax/4, time.Millisecond) }

// reason words why the connection broke.
func (c *conn) reason() string {
	switch err := context.Cause(c.ctx); {
	case err == nil:
		return "unknown"
	case errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Sprintf("nothing was heard for %s", c.t.o.SilenceMax)
	case errors.Is(err, io.EOF):
		return "the other node closed the connection"
	default:
		return err.Error()
	}
}
