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
	// leadersMaxAge is how long the table of leaders is used before an append has it refreshed.
	leadersMaxAge = 2 * time.Second
	// The table costs the node and the client about as much as one append for each bucket, so a client that appends
	// little must not ask for it. A refresh waits for appendsPerPartition, since HELLO gives only the number of
	// partitions, but for no more than appendsPerRefreshMax.
	appendsPerPartition  = 4
	appendsPerRefreshMax = 4096
	// leaderPatience is how long an append waits for a leader before it takes the usual way. A cluster replaces a silent
	// leader in about that time.
	leaderPatience = 500 * time.Millisecond
)

// leaders knows which node leads each bucket, and has one connection to each such node, except for the node of the
// pool. A goroutine refreshes both while the program appends, so no append waits for the table or for a dial.
type leaders struct {
	mu         sync.Mutex // guards the fields below
	partitions int
	ids        []string         // of the leaders' nodes, by bucket; "": none is known, or it is the node of the pool
	conns      map[string]*conn // by the id of the node
	refreshAt  time.Time
	refreshing bool
	appends    int // since the last refresh began
	appendsDue int // before the next one; 0 until a node has answered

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
	n := c.leaderOf(key)
	if n == nil || !c.askForTick(ctx) {
		return result{}, false
	}
	limited, cancel := context.WithTimeoutCause(ctx, leaderPatience, errLate)
	defer cancel()
	r.v, r.sent, r.err = cmd.sendOn(limited, n)
	if r.err == nil && r.v.IsError() {
		r.err = parseError(r.v.Text())
		r.sent = errors.Is(r.err, ErrTimeout) || errors.Is(r.err, ErrDatabase)
	}
	if r.err == nil {
		c.ticks.atLeaders.note()
	} else if errors.Is(r.err, ErrConnection) || saysLeave(r.err) {
		c.leaders.drop(func(_ string, other *conn) bool { return other == n })
	}
	return r, r.err == nil
}

// leaderOf returns the connection to the leader for a partition key, or nil. It has an old table refreshed.
func (c *Client) leaderOf(key uuid.UUID) *conn {
	l := &c.leaders
	l.mu.Lock()
	defer l.mu.Unlock()
	l.appends++
	isWorthIt := l.appendsDue > 0 && l.appends >= l.appendsDue
	if isWorthIt && !l.refreshing && time.Now().After(l.refreshAt) && c.life.Err() == nil {
		l.refreshing = true
		l.appends = 0
		l.refresher.Go(c.refreshLeaders)
	}
	if len(l.ids) == 0 {
		return nil
	}
	return l.conns[l.ids[route.BucketOf(route.PartitionOf(key, l.partitions), len(l.ids))]]
}

// notePartitions takes the number of partitions that a node has reported.
func (l *leaders) notePartitions(partitions int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.appendsDue = min(appendsPerPartition*partitions, appendsPerRefreshMax)
}

// refreshLeaders asks the node of the pool for the leaders, and connects to them.
func (c *Client) refreshLeaders() {
	l := &c.leaders
	addrs, err := c.askForLeaders()
	if err != nil {
		l.setTable(0, nil)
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
	home, err := c.pool.pickSlot().get(ctx, c)
	if err != nil {
		return nil, err
	}
	if !home.usesTicks {
		return nil, errors.New("the node can't order its appends after those at other nodes")
	}
	v, err := home.ask(ctx, newCommand("ECLUSTER", "STATE"))
	if err != nil {
		return nil, err
	}
	cluster, err := clusterFrom(v)
	if err != nil || home.node.Partitions == 0 {
		return nil, err
	}
	ids := make([]string, len(cluster.Buckets))
	reported := map[string]string{} // addresses by id
	for _, node := range cluster.Nodes {
		for i, b := range cluster.Buckets {
			if b.Leader == node.Index && node.Index != cluster.Node && node.ID != uuid.Nil {
				ids[i] = node.ID.String()
				reported[ids[i]] = node.Address
			}
		}
	}
	useless := []string{"", home.addr}
	for id, n := range c.leaders.setTable(home.node.Partitions, ids) {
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
			c.o.Logger.Warn("a leader may be out of reach, so appends are forwarded", "address", addr, "error", err)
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
	if id == "" || !n.usesTicks || !slices.Contains(l.ids, id) || l.conns[id] != nil {
		return false
	}
	l.conns[id] = n
	return true
}

// setTable replaces the table, and returns the connections that are still of use.
func (l *leaders) setTable(partitions int, ids []string) map[string]*conn {
	l.drop(func(id string, n *conn) bool { return !slices.Contains(ids, id) || n.isDead() })
	l.mu.Lock()
	defer l.mu.Unlock()
	l.partitions = partitions
	l.ids = ids
	return maps.Clone(l.conns)
}

// drop gives up connections. Each of them is closed once its appends have their replies.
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

// dropAll gives up all connections, until the next refresh.
func (l *leaders) dropAll() { l.drop(func(string, *conn) bool { return true }) }

// awaitEnd waits for the last refresh of a client whose life has ended.
func (l *leaders) awaitEnd() {
	l.dropAll() // it takes the lock, after which no refresh begins
	l.refresher.Wait()
}
