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
	// leadersMaxAge is how long the table of leaders is used before a command has it refreshed.
	leadersMaxAge = 2 * time.Second
	// The table costs the node and the client about as much as one append for each bucket, so a client that does
	// little must not ask for it. A refresh waits for callsPerPartition, since HELLO gives only the number of
	// partitions, but for no more than callsPerRefreshMax.
	callsPerPartition  = 4
	callsPerRefreshMax = 4096
	// leaderPatience is how long a command waits for a leader before it takes the usual way. A cluster replaces a silent
	// leader in about that time.
	leaderPatience = 500 * time.Millisecond
)

// leaders knows which node leads each bucket, and has one connection to each such node, except for the node of the
// pool. A goroutine refreshes both while the program is busy, so no command waits for the table or for a dial.
type leaders struct {
	mu         sync.Mutex // guards the fields below
	partitions int
	ids        []string         // of the leaders' nodes, by bucket; "": none is known or needed
	local      []bool           // by bucket: the node of the pool has a replica that is well
	conns      map[string]*conn // by the id of the node
	refreshAt  time.Time
	refreshing bool
	calls      int // since the last refresh began
	callsDue   int // before the next one; 0 until a node has answered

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
	n, _ := c.leaderOf(key)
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
	c.noteAtLeader(n, r.err)
	return r, r.err == nil
}

// readStream calls read with what asks a node that has the stream. If that fails, it calls read again for the usual
// way. The first reply may still come then, so the two calls must share no memory.
func readStream[T any](c *Client, s StreamID, read func(ask asker) (T, error)) (T, error) {
	if err := c.checkStream(s.ID); err != nil {
		return *new(T), err
	}
	if !c.o.RouteReads {
		return read(c.askOwnNode)
	}
	if n, isLocal := c.leaderOf(s.source().key); n != nil && !isLocal {
		result, err := read(func(ctx context.Context, cmd *command) (Value, error) {
			limited, stop := n.untilLate(ctx, leaderPatience)
			defer stop()
			v, err := n.readWithTick(limited, cmd)
			c.noteAtLeader(n, err)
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

// noteAtLeader takes the outcome of a command that went to a leader.
func (c *Client) noteAtLeader(n *conn, err error) {
	if err == nil {
		c.ticks.atLeaders.note()
	} else if errors.Is(err, ErrConnection) || saysLeave(err) {
		c.leaders.dropOne(n)
	}
}

// leaderOf returns the connection to the leader for a partition key, or nil, and whether the node of the pool has a
// replica of that bucket. It has an old table refreshed.
func (c *Client) leaderOf(key uuid.UUID) (_ *conn, isLocal bool) {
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
	if len(l.ids) == 0 {
		return nil, false
	}
	bucket := route.BucketOf(route.PartitionOf(key, l.partitions), len(l.ids))
	return l.conns[l.ids[bucket]], l.local[bucket]
}

// notePartitions takes the number of partitions that a node has reported.
func (l *leaders) notePartitions(partitions int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.callsDue = min(callsPerPartition*partitions, callsPerRefreshMax)
}

// refreshLeaders asks the node of the pool for the leaders, and connects to them.
func (c *Client) refreshLeaders() {
	l := &c.leaders
	addrs, err := c.askForLeaders()
	if err != nil {
		l.setTable(0, nil, nil)
	}
	var dials sync.WaitGroup
	for _, addr := range addrs {
		dials.Go(func() { c.dialLeader(addr) })
	}
	dials.Wait()
	c.askForTick(c.life) // or the next append would have to, because of the replies above
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refreshing = false
	l.refreshAt = time.Now().Add(leadersMaxAge)
}

// askForLeaders renews the table, and returns the addresses at which the leaders without a connection may be. Those of
// Options.Addr are among them, because the address that a node reports may be of no use outside its network.
func (c *Client) askForLeaders() (addrs []string, _ error) {
	ctx, cancel := context.WithTimeout(c.life, c.o.DialTimeout)
	defer cancel()
	home, err := c.pool.get(ctx, readCall)
	if err != nil {
		return nil, err
	}
	v, err := home.ask(ctx, newCommand("ECLUSTER", "STATE"))
	if err != nil {
		return nil, err
	}
	cluster, err := clusterFrom(v)
	if err != nil {
		return nil, err
	}
	ids := make([]string, len(cluster.Buckets))
	local := make([]bool, len(cluster.Buckets))
	for i, b := range cluster.Buckets {
		local[i] = slices.ContainsFunc(b.Replicas, func(r ClusterReplica) bool {
			return r.Node == cluster.Node && r.State == "ok"
		})
	}
	reported := map[string]string{} // addresses by id
	for _, node := range cluster.Nodes {
		for i, b := range cluster.Buckets {
			isWanted := c.o.AppendToLeaders || !local[i]
			if isWanted && b.Leader == node.Index && node.Index != cluster.Node && node.ID != uuid.Nil {
				ids[i] = node.ID.String()
				reported[ids[i]] = node.Address
			}
		}
	}
	useless := []string{"", home.addr}
	for id, n := range c.leaders.setTable(home.node.Partitions, ids, local) {
		delete(reported, id)
		useless = append(useless, n.addr)
	}
	if len(reported) == 0 {
		return nil, nil
	}
	addrs = slices.AppendSeq(slices.Clone(c.nodes.addrs), maps.Values(reported))
	addrs = slices.DeleteFunc(addrs, func(addr string) bool { return slices.Contains(useless, addr) })
	slices.Sort(addrs)
	return slices.Compact(addrs), nil
}

// dialLeader connects to an address, and keeps the connection if the node there is a leader that has none. The node's
// id decides, because an address may lead to another store, as 127.0.0.1:9090 does on another machine.
func (c *Client) dialLeader(addr string) {
	n, err := c.dialNode(c.life, addr, 0, min(c.o.DialTimeout, quietMax), nil)
	if err != nil {
		if c.life.Err() == nil {
			c.o.Logger.Warn("a leader may be out of reach, so commands are forwarded", "address", addr, "error", err)
		}
		return
	}
	if !c.leaders.adopt(n) {
		n.close(errLeft)
	}
}

// adopt keeps a connection if it is needed, and reports whether it is.
func (l *leaders) adopt(n *conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	id := n.node.PeerID
	if id == "" || !slices.Contains(l.ids, id) || l.conns[id] != nil {
		return false
	}
	l.conns[id] = n
	go n.whenIdle(func() { l.dropOne(n) })
	return true
}

// setTable replaces the table, and returns the connections that are still of use.
func (l *leaders) setTable(partitions int, ids []string, local []bool) map[string]*conn {
	l.drop(func(id string, n *conn) bool { return !slices.Contains(ids, id) || n.isDead() })
	l.mu.Lock()
	defer l.mu.Unlock()
	l.partitions = partitions
	l.ids = ids
	l.local = local
	return maps.Clone(l.conns)
}

// drop gives up connections. Each of them is closed once its commands have their replies.
func (l *leaders) drop(which func(id string, n *conn) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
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
