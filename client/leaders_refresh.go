package client

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/google/uuid"
)

// The pause between two refreshes is the shortest while all leaders have connections, and the longest while none needs
// one. It doubles while a leader is out of reach.
const (
	refreshPauseMin = 2 * time.Second
	refreshPauseMax = 64 * time.Second
)

// A leaderTable says where the commands for each bucket go.
type leaderTable struct {
	partitions int
	ids        []string // of the leaders' nodes, by bucket; "": none is known or needed
	local      []bool   // by bucket: the usual node has a replica
}

// refreshLeaders asks the usual node for the leaders, and connects to them.
func (c *Client) refreshLeaders() {
	l := &c.leaders
	home, cluster, err := c.askForLeaders()
	if err != nil {
		l.setTable("", leaderTable{})
		l.endRefresh(false, false)
		return
	}
	table, needed := c.tableOf(&cluster, home.node.Partitions)
	conns := l.setTable(home.node.PeerID, table)
	var dials sync.WaitGroup
	for _, addr := range c.leaderAddresses(home, &cluster, conns) {
		dials.Go(func() { c.dialLeader(addr, cluster.Node) })
	}
	dials.Wait()
	c.askForTick(c.life) // or the next append would have to, because of the replies above
	isComplete := !slices.ContainsFunc(needed, func(bucket int) bool { return !l.has(table.ids[bucket]) })
	// The first nodes of a new cluster have all buckets only until the replicas have moved.
	l.endRefresh(isComplete, len(needed) == 0 && cluster.Settled && !c.o.AppendToLeaders)
}

// endRefresh sets the time of the next refresh.
func (l *leaders) endRefresh(isComplete, isNeedless bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if isComplete {
		l.pause = 0
	}
	l.pause = min(max(2*l.pause, refreshPauseMin), refreshPauseMax)
	l.refreshAt = time.Now().Add(l.pause)
	if isNeedless {
		l.refreshAt = time.Now().Add(refreshPauseMax)
	}
	l.refreshing = false
}

// askForLeaders returns the cluster as the usual node sees it, and the connection on which that has answered.
func (c *Client) askForLeaders() (home *conn, _ Cluster, _ error) {
	ctx, cancel := context.WithTimeout(c.life, c.o.DialTimeout)
	defer cancel()
	home, err := c.pool.get(ctx, readCall)
	if err != nil {
		return nil, Cluster{}, err
	}
	v, err := home.ask(ctx, newCommand("ECLUSTER", "STATE"))
	if err != nil {
		return nil, Cluster{}, err
	}
	cluster, err := clusterFrom(v)
	return home, cluster, err
}

// tableOf returns the table for a cluster, and the buckets for which the client needs another node than the usual one.
func (c *Client) tableOf(cluster *Cluster, partitions int) (t leaderTable, needed []int) {
	t = leaderTable{partitions, make([]string, len(cluster.Buckets)), make([]bool, len(cluster.Buckets))}
	for i, b := range cluster.Buckets {
		t.local[i] = slices.ContainsFunc(b.Replicas, func(r ClusterReplica) bool { return r.Node == cluster.Node })
		if b.Leader == cluster.Node || t.local[i] && !c.o.AppendToLeaders {
			continue
		}
		needed = append(needed, i)
		for _, node := range cluster.Nodes {
			if node.Index == b.Leader && node.ID != uuid.Nil {
				t.ids[i] = node.ID.String()
			}
		}
	}
	return t, needed
}

// leaderAddresses returns the addresses at which the leaders without a connection may be. Those of Options.Addr are
// among them, because the address that a node reports may be of no use outside its network.
func (c *Client) leaderAddresses(home *conn, cluster *Cluster, conns map[string]*conn) (addrs []string) {
	way := wayToNode{
		isVerified: c.o.TLS != nil && !c.o.TLS.InsecureSkipVerify,
		dialed:     home.addr, remote: fmt.Sprint(home.nc.RemoteAddr()),
	}
	for _, node := range cluster.Nodes {
		if node.Index == cluster.Node {
			way.reported = node.Address
		}
	}
	for _, node := range cluster.Nodes {
		if !c.leaders.lacks(node.ID.String()) {
			continue
		}
		addrs = append(addrs, c.nodes.addrs...)
		if way.allows(node.Address) {
			addrs = append(addrs, node.Address)
		}
	}
	useless := []string{"", home.addr}
	for _, n := range conns {
		useless = append(useless, n.addr)
	}
	addrs = slices.DeleteFunc(addrs, func(addr string) bool { return slices.Contains(useless, addr) })
	slices.Sort(addrs)
	return slices.Compact(addrs)
}

// A wayToNode says how the client has reached its usual node.
type wayToNode struct {
	isVerified     bool   // TLS has verified the certificate and the host name
	dialed, remote string // the addresses of the connection
	reported       string // the address that the node reports for itself
}

// allows reports whether a connection to the reported address of another node is as safe as that to the usual node.
// Without TLS, the program may rely on a tunnel or a proxy in between, which such a connection would bypass.
func (w wayToNode) allows(addr string) bool {
	isDirect := w.reported == w.dialed || w.reported == w.remote
	return w.isVerified || isDirect && isLoopback(w.reported) == isLoopback(addr)
}

func isLoopback(addr string) bool {
	parsed, err := netip.ParseAddrPort(addr)
	return err == nil && parsed.Addr().IsLoopback()
}

var errNoLeader = errors.New("the server is no leader that the client needs")

// dialLeader connects to an address, and keeps the connection if the node there is a leader that has none. The node has
// to tell its id before it gets anything else, because an address may lead to another store, as 127.0.0.1:9090 does on
// another machine. usual is the index of the usual node.
func (c *Client) dialLeader(addr string, usual int) {
	vet := func(ctx context.Context, n *conn) error {
		id, err := n.ask(ctx, newCommand("CLIENT", "ROUTED", strconv.Itoa(usual)))
		if err == nil && !c.leaders.lacks(id.Text()) {
			return errNoLeader
		}
		return err
	}
	n, err := c.dialNode(c.life, addr, 0, min(c.o.DialTimeout, quietMax), nil, vet)
	if err != nil {
		c.o.Logger.Debug("no leader is reached at an address", "address", addr, "error", err)
		return
	}
	if !c.leaders.adopt(n) {
		n.close(errLeft)
	}
}
