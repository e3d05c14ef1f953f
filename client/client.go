// Package client is the Go client of SierraDB.
//
//	db, err := client.New(client.Options{Addr: "127.0.0.1:9090"})
//	...
//	defer db.Close()
//	placed, err := db.Append(ctx, UserCreated.New("user-123", User{Name: "John"}))
//	...
//	for ev, err := range db.Follow(ctx, client.Streams("user-123"), client.Start) {
//		...
//	}
//
// A [Client] is safe for concurrent use. All goroutines share a few connections, on which their
// commands are pipelined. It connects when it is first used and reconnects when a connection is
// lost. With the addresses of several nodes of a cluster, it goes on at the next one when a node
// fails; loops over Follow do so at their position.
//
// # Errors
//
// An error that the node returned is an [*Error]. errors.Is compares it by code: errors.Is(err,
// client.ErrWrongVersion).
//
// The client chooses the event ids of an append. So if the outcome of an attempt is unknown, it
// can repeat the append, and the events are still appended only once. If the outcome remains
// unknown, the error is an [*UnknownError] with the ids. Every other error of an append means
// that nothing was appended.
//
// # Decisions and handlers
//
// An [EventType] declares the name and the data of events, and aggregates, workers and read models take a [Case] for
// each type.
//
// [DecideAggregate] loads the state of a stream, decides and appends. [Client.Work] handles the events of a consumer
// group. A request or a job may come twice, so append its effects through [Client.OnceForRequest] or [Client.Once].
//
// # New events
//
// [Client.Follow] is a loop over events: first the existing ones, then each new one. If the
// connection is lost, the client reconnects and the loop continues after the last event, without
// gaps or duplicates. The client checks versions and sequences itself and reports an error if the
// node should ever skip an event. [Client.Pages] yields the same events in pages, which is faster.
// [NewReadModel] applies them to an SQL database.
package client

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
)

// A Client talks to a node, and to another one of the same cluster if that fails.
type Client struct {
	*shared
	isLenient     bool   // see [Client.WithStrict]
	allowsDeleted bool   // see [Client.AllowDeleted]
	name          string // replaces Options.Name: see [Client.named]
}

// shared is what a client has in common with those that [Client.WithStrict] derives from it.
type shared struct {
	o     Options
	nodes nodes
	pool  pool

	probes pool // for the read models that look for missing events

	firstTimeout time.Duration // replaces Options.ReplyTimeout for hasty calls

	leaders leaders // for routed reads, and for Options.AppendToLeaders
	ticks   ticks   // for Options.AppendToLeaders

	reached  atomic.Bool               // a node has answered HELLO once
	fullAt   atomic.Pointer[time.Time] // when a node last refused a connection because of a limit
	shrunkAt atomic.Pointer[time.Time] // when a pool last gave up a connection for that reason
	retries  retries
	outage   outage
	losers   contention
	givenLog *slog.Logger // Options.Logger as it was given
	warned   sync.Map     // the causes of the mistakes that were logged

	requests      recentUses[uuid.UUID]      // the stream or the key of each transaction, by the id of its first event
	revisions     recentUses[streamRevision] // the aggregate that uses each
	modelHandlers sync.Map                   // the handler that has first run under the name of each read model

	life   context.Context // canceled by Close
	end    context.CancelFunc
	mu     sync.Mutex // guards the fields below
	conns  map[*conn]struct{}
	closed bool
}

// New returns a client of the nodes at o.Addr. It returns an error if o is invalid, but does not
// connect yet: network errors are returned by the first command.
func New(o Options) (*Client, error) {
	given := o
	addrs, err := nodesOf(&o)
	if err != nil {
		return nil, err
	}
	if o, err = o.withDefaults(); err != nil {
		return nil, err
	}
	c := &Client{shared: &shared{o: o, givenLog: given.Logger, nodes: nodes{addrs: addrs}, conns: map[*conn]struct{}{}}}
	if spreads, _ := optionsIn(given.Addr); spreads {
		c.nodes.spread(processSeed, given.Dial == nil)
	}
	if err := c.suspect(given.mistake()); err != nil {
		return nil, fmt.Errorf("client: %w", err)
	}
	c.life, c.end = context.WithCancel(context.Background())
	c.firstTimeout = o.firstTimeout(given.ReplyTimeout)
	c.pool = newPool(c, o.Connections)
	c.probes = newPool(c.named(probeName), o.Connections)
	c.leaders.conns = map[string]*conn{}
	c.ticks.asking = make(chan struct{}, 1)
	return c, nil
}

// log returns the logger for what a program must not miss.
func (c *Client) log() *slog.Logger { return cmp.Or(c.givenLog, slog.Default()) }

// Close closes all connections, including those of subscriptions, and waits for their
// goroutines to end. Pending commands fail with [ErrClosed]; for an append, the outcome is then
// unknown.
func (c *Client) Close() error {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.end()
	defer c.leaders.awaitEnd()
	for {
		c.mu.Lock()
		var one *conn
		for one = range c.conns {
			break
		}
		c.mu.Unlock()
		if one == nil {
			return nil
		}
		one.close(ErrClosed)
	}
}

// track registers a connection, so that Close closes it.
func (c *Client) track(one *conn) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return ErrClosed
	}
	c.conns[one] = struct{}{}
	return nil
}

// untrack unregisters a connection whose goroutines are ending.
func (c *Client) untrack(one *conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.conns, one)
}
