// Package discovery finds the other nodes of a cluster, and supplies the transport between nodes with their addresses.
//
// Discovery is an address book and nothing else. It does not say which nodes belong to the cluster or whether they
// work: all that it learns is an address to dial, and package peer finds out who is there. So strangers can't disturb
// nodes that form a cluster.
//
// Nodes gossip their addresses through hashicorp/memberlist, which implements the SWIM protocol. Its messages travel
// over the streams of the transport: there is no other port, and nobody takes part who could not also connect as a
// node. First contacts come from configured seeds, from multicast DNS on the local network, and from a folder in which
// the processes of one user on one machine meet.
package discovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/memberlist"
)

// Node is what a node tells the others of itself.
type Node struct {
	Cluster uuid.UUID // uuid.Nil while it belongs to no cluster yet
	ID      uuid.UUID
	Index   uint32
	Life    uint64 // greater in each life of the node
	Peer    string // host:port where other nodes connect
	Client  string // host:port where clients connect
	Gone    bool   // it does not answer; what is known of it is old
}

// Network connects nodes. *peer.Transport is one.
type Network interface {
	SetAddress(node uint32, addresses ...string)
	DialStream(address string) (net.Conn, error)
	Streams() <-chan net.Conn
}

// Options are the settings of a directory. Zero fields mean their defaults.
type Options struct {
	Name    string // of the cluster; nodes with another one don't see each other
	Self    Node   // an address without a host, or with 0.0.0.0, gets that of this machine
	Nodes   int    // that the cluster is known to have; further ones may come
	Network Network
	Seeds   []string // addresses where other nodes may be
	MDNS    bool     // look for nodes on the local network, and be found there
	Folder  string   // where processes on this machine meet, see RuntimeFolder; empty: they don't

	// Known returns the addresses where nodes were last; nobody is told if they lead nowhere. It is asked in each round,
	// since a copy of the cluster may run at an address that a node has left. It may be nil.
	Known func() []string

	// Changed is called with all known nodes, in the order of their indexes, whenever they
	// change. One call follows the other. It may be nil.
	Changed func([]Node)
	Logger  *slog.Logger // nil drops the log

	tune func(*memberlist.Config) // for tests that can't wait; may be nil
}

// Contacts are looked for all the time, since memberlist does not find back together by itself after
// a longer partition. While nodes are missing, the pause grows from searchMin to searchMax. Who comes
// later looks for the others himself.
const (
	searchMin = 500 * time.Millisecond
	searchMax = 10 * time.Second
)

// Directory knows the nodes of a cluster. It is safe for concurrent use.
type Directory struct {
	o       Options
	gossip  *gossipNetwork
	list    *memberlist.Memberlist
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	running sync.WaitGroup
	changed chan struct{} // holds a token when there is news
	lost    chan struct{} // holds a token when a node is gone, which ends the pause of search

	seeds unreached

	mu    sync.Mutex // guards the fields below
	self  Node
	known map[string]Node // by name
}

// Start makes this node known, and begins to look for others.
func Start(o Options) (*Directory, error) {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Network == nil || o.Self.ID == uuid.Nil {
		return nil, errors.New("discovery: a directory needs a network and a node with an id")
	}
	peer, err := reachable(o.Self.Peer)
	if err != nil {
		return nil, fmt.Errorf("discovery: address for other nodes: %w", err)
	}
	o.Self.Peer = peer.String()
	if o.Self.Client != "" {
		client, err := reachable(o.Self.Client)
		if err != nil {
			return nil, fmt.Errorf("discovery: address for clients: %w", err)
		}
		o.Self.Client = client.String()
	}
	d := &Directory{
		o: o, self: o.Self, known: make(map[string]Node), changed: make(chan struct{}, 1), lost: make(chan struct{}, 1),
	}
	d.ctx, d.cancel = context.WithCancel(context.Background())
	d.gossip = newGossipNetwork(o.Network, peer)
	config := memberlist.DefaultLANConfig()
	config.Name = o.Self.name()
	config.Label = o.Name
	config.Transport = d.gossip
	config.DisableTcpPings = true                 // all packets go over TCP
	config.GossipInterval = 50 * time.Millisecond // a leaving node waits until it has told that four times
	config.Logger = slog.NewLogLogger(o.Logger.Handler(), slog.LevelDebug)
	config.Delegate, config.Events = delegate{d}, delegate{d}
	if o.tune != nil {
		o.tune(config)
	}
	if d.list, err = memberlist.Create(config); err != nil {
		d.gossip.Shutdown()
		return nil, fmt.Errorf("discovery: %w", err)
	}
	d.running.Go(d.report)
	d.running.Go(d.search)
	return d, nil
}

// name identifies a node in one life: memberlist wants a name to keep its address.
func (n Node) name() string { return fmt.Sprintf("%s-%d", n.ID, n.Life) }

// Self returns what this node tells of itself.
func (d *Directory) Self() Node {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.self
}

// SetCluster says that this node belongs to a cluster now.
func (d *Directory) SetCluster(cluster uuid.UUID) {
	d.mu.Lock()
	d.self.Cluster = cluster
	d.mu.Unlock()
	if err := d.list.UpdateNode(time.Second); err != nil {
		d.o.Logger.Debug("tell other nodes of the cluster", "error", err) // they hear of it later
	}
	signal(d.changed)
}

// Nodes returns all other nodes that are known, in the order of their indexes. Two nodes may claim
// the same index: the one that is likelier to have it comes first.
func (d *Directory) Nodes() []Node {
	d.mu.Lock()
	defer d.mu.Unlock()
	nodes := slices.Collect(maps.Values(d.known))
	nodes = slices.DeleteFunc(nodes, func(n Node) bool {
		return n.Cluster != d.self.Cluster && n.Cluster != uuid.Nil && d.self.Cluster != uuid.Nil
	})
	rank := func(n Node) int {
		switch {
		case n.Gone:
			return 2
		case n.Cluster != d.self.Cluster:
			return 1
		}
		return 0
	}
	slices.SortFunc(nodes, func(a, b Node) int {
		return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(rank(a), rank(b)), cmp.Compare(b.Life, a.Life),
			cmp.Compare(a.name(), b.name()))
	})
	return nodes
}

// Close tells the others that this node leaves, and stops. The network stays the caller's to close.
func (d *Directory) Close() error {
	d.cancel()
	d.running.Wait()
	_ = d.list.Leave(time.Second) // who does not hear it notices that this node is gone
	err := d.list.Shutdown()
	d.gossip.running.Wait()
	return err
}

// signal puts a token into a channel that holds one.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// report passes on what has changed.
func (d *Directory) report() {
	for {
		select {
		case <-d.changed:
		case <-d.ctx.Done():
			return
		}
		nodes := d.Nodes()
		addresses := make(map[uint32][]string)
		for _, n := range nodes {
			addresses[n.Index] = append(addresses[n.Index], n.Peer)
		}
		for index, a := range addresses {
			d.o.Network.SetAddress(index, a...)
		}
		if d.o.Changed != nil {
			d.o.Changed(nodes)
		}
	}
}

// missing reports whether a node of the cluster was not found, or does not answer.
func (d *Directory) missing() bool {
	found := map[uint32]bool{d.o.Self.Index: true}
	for _, n := range d.Nodes() {
		if !n.Gone {
			found[n.Index] = true
		}
	}
	return len(found) < d.o.Nodes
}

// search makes contact with all sources of addresses, again and again.
func (d *Directory) search() {
	sources := []source{fixed(d.o.Seeds), d}
	if d.o.Folder != "" {
		f, err := newFolder(d.o.Folder, d.o.Name, d.Self())
		if err != nil {
			d.o.Logger.Warn("other nodes on this machine may not find this one", "error", err)
		} else {
			defer f.close()
			sources = append(sources, f)
		}
	}
	if d.o.MDNS && !d.gossip.self.IP.IsLoopback() { // others could not reach it
		m, err := newMulticast(nil, d.o.Name, d.Self(), d.o.Logger)
		if err != nil {
			d.o.Logger.Warn("other nodes on the network may not find this one by multicast DNS", "error", err)
		} else {
			defer m.close()
			sources = append(sources, m)
		}
	}
	for pause := searchMin; d.ctx.Err() == nil; pause = min(2*pause, searchMax) {
		var round sync.WaitGroup
		for _, s := range sources {
			round.Go(func() { d.join(s.addresses(d.ctx)) })
		}
		round.Wait()
		if !d.missing() {
			pause = searchMax
		}
		select {
		case <-time.After(pause):
		case <-d.lost:
			pause = searchMin / 2
		case <-d.ctx.Done():
		}
	}
}

// A source knows addresses where nodes may be.
type source interface {
	addresses(ctx context.Context) []string
}

// fixed is a source of addresses that were configured.
type fixed []string

func (f fixed) addresses(context.Context) []string { return f }

// addresses returns where nodes were last: after a partition or a restart they are there again.
func (d *Directory) addresses(context.Context) (last []string) {
	if d.o.Known != nil {
		last = d.o.Known()
	}
	for _, n := range d.Nodes() {
		if n.Gone {
			last = append(last, n.Peer)
		}
	}
	return last
}

// joinMax is how many addresses of a source are tried in one round.
const joinMax = 64

// join tells the nodes at some addresses of this one, and asks them what they know. Those that
// take part already are left out.
func (d *Directory) join(addresses []string) {
	present := map[string]bool{d.Self().Peer: true}
	for _, n := range d.Nodes() {
		present[n.Peer] = !n.Gone
	}
	var tries sync.WaitGroup
	for _, a := range addresses[:min(len(addresses), joinMax)] {
		if present[a] {
			continue
		}
		present[a] = true
		tries.Go(func() {
			_, err := d.list.Join([]string{a})
			if err != nil {
				d.o.Logger.Debug("no node found", "address", a, "error", err)
			}
			if slices.Contains(d.o.Seeds, a) {
				d.noteSeed(a, err)
			}
		})
	}
	tries.Wait()
}
