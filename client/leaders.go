package client

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"sierradb/core/route"
)

const (
	// The table costs the node and the client about as much as one append for each bucket, so a client that does
	// little must not ask for it. A refresh waits for callsPerPartition, since HELLO gives only the number of
	// partitions, but for no more than callsPerRefreshMax.
	callsPerPartition  = 4
	callsPerRefreshMax = 4096
	// leaderPatience is how long a command waits for a leader before it takes the usual way. A cluster replaces a silent
	// leader in about that time.
	leaderPatience = 500 * time.Millisecond
)

// leaders knows which node leads each bucket, and has one connection to each such node, except for the usual node. A
// goroutine refreshes both while the program is busy, so no command waits for the table or for a dial.
type leaders struct {
	mu         sync.Mutex // guards the fields below
	usual      string     // the id of the usual node
	table      leaderTable
	conns      map[string]*conn // by the id of the node, which is in the table
	pause      time.Duration    // after the last refresh, if that has left a leader without a connection
	refreshAt  time.Time
	refreshing bool
	calls      int // since the last refresh began
	callsDue   int // before the next one; 0 until a node has answered that can route

	refresher sync.WaitGroup
}

// appendAtLeader sends an append to the leader of its bucket, if the client has a connection to that node. Unless it is
// stored there, the caller has to send it the usual way, which its event ids make safe. That includes a refusal such as
// WRONGVER, which tells of an event but has no tick. The result's sent says whether this attempt may have succeeded, or
// may still succeed.
func (c *Client) appendAtLeader(ctx context.Context, key uuid.UUID, cmd *command) (r result, stored bool) {
	if !c.o.AppendToLeaders {
		return result{}, false
	}
	n, _ := c.leaderOf(func() uuid.UUID { return key })
	if n == nil || !c.askForTick(ctx) {
		return result{}, false
	}
	limited, stop := n.untilLate(ctx, leaderPatience)
	defer stop()
	r.v, r.sent, r.err = cmd.sendOn(limited, n)
	if r.err == nil && r.v.IsError() {
		r.err = parseError(r.v.Text())
		r.sent = isInconclusive(r.err)
	}
	if r.err == nil {
		c.ticks.atLeaders.note()
	}
	c.leaders.dropAfter(r.err, n)
	return r, r.err == nil
}

// readStream calls read with what asks a node that has the stream. If that fails, it calls read again for the usual
// way. The first reply may still come then, so the two calls must share no memory.
//
// The order needs nothing from the client: a leader refuses with TOONEW to show an event that the usual node may not
// have heard of.
func readStream[T any](c *Client, s StreamID, read func(ask asker) (T, error)) (T, error) {
	if err := c.checkStream(s.ID); err != nil {
		return *new(T), err
	}
	if c.o.DisableRoutedReads {
		return read(c.askOwnNode)
	}
	if n, isLocal := c.leaderOf(func() uuid.UUID { return s.source().key }); n != nil && !isLocal {
		result, err := read(func(ctx context.Context, cmd *command) (Value, error) {
			limited, stop := n.untilLate(ctx, leaderPatience)
			defer stop()
			ask := n.ask
			if c.o.AppendToLeaders { // or the next append would have to ask the usual node for a tick
				ask = n.readWithTick
			}
			v, err := ask(limited, cmd)
			c.leaders.dropAfter(err, n)
			return v, err
		})
		if err == nil {
			return result, nil
		}
	}
	return read(c.askOwnNode)
}

func (c *Client) askOwnNode(ctx context.Context, cmd *command) (Value, error) {
	v, _, err := c.run(ctx, retryRead, cmd)
	return v, err
}

// dropAfter gives up the connection to a leader if err says so.
func (l *leaders) dropAfter(err error, n *conn) {
	if err != nil && (errors.Is(err, ErrConnection) || saysLeave(err)) {
		l.dropOne(n)
	}
}

// leaderOf returns the connection to the leader for a partition key, or nil, and whether the usual node has a replica
// of that bucket. It has an old table refreshed. It asks for the key only if there is a connection.
func (c *Client) leaderOf(key func() uuid.UUID) (_ *conn, isLocal bool) {
	l := &c.leaders
	l.mu.Lock()
	defer l.mu.Unlock()
	l.calls++
	isWorthIt := l.callsDue > 0 && l.calls >= l.callsDue
	if isWorthIt && !l.refreshing && time.Now().After(l.refreshAt) && c.life.Err() == nil {
		l.refreshing = true
		l.calls = 0
		l.refresher.Go(c.refreshLeaders)
	}
	if len(l.conns) == 0 {
		return nil, false
	}
	bucket := route.BucketOf(route.PartitionOf(key(), l.table.partitions), len(l.table.ids))
	n := l.conns[l.table.ids[bucket]]
	if n != nil && n.hasOwedFor(leaderPatience) { // callers with short deadlines never find that out
		l.dropLocked(func(_ string, other *conn) bool { return other == n })
		return nil, false
	}
	return n, l.table.local[bucket]
}

// noteUsualNode takes the node that an ordinary connection has reached. The connections to the leaders keep the order
// for one usual node, so they end when that changes.
func (l *leaders) noteUsualNode(node *Node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.callsDue = min(callsPerPartition*node.Partitions, callsPerRefreshMax)
	if node.isPreviousRelease() {
		l.callsDue = 0
	}
	if node.PeerID != l.usual {
		l.usual = node.PeerID
		l.table = leaderTable{}
		l.dropLocked(func(string, *conn) bool { return true })
	}
}

// has reports whether there is a connection to a node.
func (l *leaders) has(id string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.conns[id] != nil
}

// lacks reports whether a node is a leader of the table, and has no connection.
func (l *leaders) lacks(id string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lacksLocked(id)
}

func (l *leaders) lacksLocked(id string) bool {
	return id != "" && slices.Contains(l.table.ids, id) && l.conns[id] == nil
}

// adopt keeps a connection if it is needed, and reports whether it is.
func (l *leaders) adopt(n *conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.lacksLocked(n.node.PeerID) {
		return false
	}
	l.conns[n.node.PeerID] = n
	go n.whenIdle(func() { l.dropOne(n) })
	return true
}

// setTable replaces the table with one from the given node, and returns the connections that are still of use.
func (l *leaders) setTable(from string, t leaderTable) map[string]*conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	if from != l.usual {
		t = leaderTable{}
	}
	l.table = t
	l.dropLocked(func(id string, n *conn) bool { return !slices.Contains(t.ids, id) || n.isDead() })
	return maps.Clone(l.conns)
}

// drop gives up connections. Each of them is closed once its commands have their replies.
func (l *leaders) drop(which func(id string, n *conn) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dropLocked(which)
}

func (l *leaders) dropLocked(which func(id string, n *conn) bool) {
	for id, n := range l.conns {
		if which(id, n) {
			delete(l.conns, id)
			n.retire()
		}
	}
}

func (l *leaders) dropOne(n *conn) { l.drop(func(_ string, other *conn) bool { return other == n }) }

// dropAll gives up all connections, until the next refresh.
func (l *leaders) dropAll() { l.drop(func(string, *conn) bool { return true }) }

// awaitEnd waits for the last refresh of a client whose life has ended.
func (l *leaders) awaitEnd() {
	l.dropAll() // it takes the lock, after which no refresh begins
	l.refresher.Wait()
}
