package e2e

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"testing"

	"sierradb/client"
	"sierradb/core/route"
)

// A chain is transactions of which each is appended after the reply to the one before. So there is one right order of
// its events, whose payloads count from 0.
type chain struct {
	streams []string // enough to be in all buckets
	events  int
}

const chainPrefix = "chain-"

func newChain() *chain {
	c := new(chain)
	for i := range 16 {
		c.streams = append(c.streams, fmt.Sprint(chainPrefix, i))
	}
	return c
}

// extend appends transactions of one to three events, through the connections in turn.
func (c *chain) extend(t *testing.T, links int, through ...*Conn) {
	t.Helper()
	for i := range links {
		stream := c.streams[i*7%len(c.streams)]
		args := []string{"EMAPPEND", route.HomeOf(stream).String()}
		for range 1 + i%5%3 {
			args = append(args, stream, "Linked", "PAYLOAD", strconv.Itoa(c.events))
			c.events++
		}
		through[i%len(through)].Must(t, args...)
	}
}

// want takes as many payloads from a reader as the chain has events, and wants them in order.
func (c *chain) want(t *testing.T, reader string, next func() string) {
	t.Helper()
	for i := range c.events {
		if got := next(); got != strconv.Itoa(i) {
			t.Fatalf("%s gets event %q of the chain where %d is due", reader, got, i)
		}
	}
}

// A chainReader begins to read a chain from its start. It returns a function that waits for the next payload.
type chainReader func(t *testing.T, s *Server, c *chain) (next func() string)

// chainReaders are the ways to read several buckets.
var chainReaders = map[string]chainReader{
	"EPREAD COUNT 2":    byPages(2),
	"EPREAD COUNT 1000": byPages(1000),
	"EPSUB": func(t *testing.T, s *Server, _ *chain) func() string {
		return byPushes(t, s, "3", "EPSUB", "*", "FROM", "0", "PREFIX", chainPrefix)
	},
	"ESUB": func(t *testing.T, s *Server, c *chain) func() string {
		return byPushes(t, s, "2", slices.Concat([]string{"ESUB"}, c.streams, []string{"FROM", "0"})...)
	},
	"Follow of all": func(t *testing.T, s *Server, _ *chain) func() string {
		return byFollow(t, s, client.All().Prefix(chainPrefix))
	},
	"Follow of streams": func(t *testing.T, s *Server, c *chain) func() string {
		return byFollow(t, s, client.Streams(c.streams...))
	},
}

func byPages(count int) chainReader {
	return func(t *testing.T, s *Server, _ *chain) func() string {
		c, position := Dial(t, s.Addr), "0"
		var events []Stored
		return func() string {
			for more := true; len(events) == 0 && more; {
				v := c.Must(t, "EPREAD", "*", "FROM", position, "PREFIX", chainPrefix, "COUNT", strconv.Itoa(count))
				var err error
				if events, more, err = Page(v); err != nil {
					t.Fatal(err)
				}
				end, _ := v.Get("position")
				position = end.Text()
			}
			if len(events) == 0 {
				return "the end"
			}
			e := events[0]
			events = events[1:]
			return e.Payload
		}
	}
}

func byPushes(t *testing.T, s *Server, proto string, args ...string) func() string {
	u := NewSubscriber(t, s, proto)
	u.Subscribe(t, 1, args...)
	return func() string {
		for {
			// With a filter, the position is pushed when it has moved without an event.
			if v := u.Push(t); v.Elems[0].Text() != "passed" {
				e, err := StoredFrom(v.Elems[3])
				if err != nil {
					t.Fatalf("got %v, want a message: %v", v, err)
				}
				return e.Payload
			}
		}
	}
}

func byFollow(t *testing.T, s *Server, what client.Selection) func() string {
	db, payloads := Connect(t, s), make(chan string, 1000)
	ctx := t.Context()
	go func() {
		defer close(payloads)
		for e, err := range db.Follow(ctx, what, client.Start) {
			if err != nil {
				e.Payload = []byte(err.Error())
			}
			select {
			case payloads <- string(e.Payload):
			case <-ctx.Done():
			}
		}
	}()
	return func() string {
		ctx, cancel := context.WithTimeout(ctx, Patience)
		defer cancel()
		select {
		case payload := <-payloads:
			return payload
		case <-ctx.Done():
			return "nothing"
		}
	}
}

// WantChainInOrder writes a chain through some nodes in turn. Each kind of reader has to get it in order at each node,
// whether it began before the chain or after it. Only subscriptions are live: pages are read when they are checked.
func WantChainInOrder(t *testing.T, links int, writeAt, readAt []*Server) {
	t.Helper()
	c, readers := newChain(), make(map[string]func() string)
	begin := func(when string) {
		for i, s := range readAt {
			for name, reader := range chainReaders {
				readers[fmt.Sprintf("%s at node %d, begun %s,", name, i, when)] = reader(t, s, c)
			}
		}
	}
	var conns []*Conn
	for _, s := range writeAt {
		conns = append(conns, Dial(t, s.Addr))
	}
	begin("before")
	c.extend(t, links, conns...)
	begin("afterwards")
	for name, next := range readers {
		c.want(t, name, next)
	}
	for _, what := range []client.Selection{client.All().Prefix(chainPrefix), client.Streams(c.streams...)} {
		c.want(t, "Follow until the end", byFollow(t, readAt[0], what.UntilEnd()))
	}
}
