package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"sierradb/internal/testkit/servertest"
)

// settleMax is how long a new cluster may take to elect and spread its leaders.
const settleMax = time.Minute

// A cluster is servers that belong together, by their index. It may be a single server.
type cluster struct {
	binary, dir string
	settings    []string // of all nodes
	env         []string // added to their environment
	peers       []string // where the nodes listen for each other; nil: anywhere
	nodes       []*server
}

// newCluster returns a cluster without nodes, which ends with the table at the latest.
func (b *bench) newCluster(binary string, settings ...string) *cluster {
	c := &cluster{binary: binary, dir: b.newDir(), settings: slices.Concat(settings, b.settings)}
	b.stops = append(b.stops, c.stop)
	return c
}

// startRedis returns a Redis server, or nil if there is none.
func (b *bench) startRedis(ctx context.Context, withTLS bool) (*cluster, error) {
	if b.redis == "" {
		return nil, nil
	}
	b.beside = append(b.beside, redisVersion(b.redis))
	c := b.newCluster(b.redis)
	return c, c.startRedis(ctx, withTLS)
}

func (c *cluster) startRedis(ctx context.Context, withTLS bool) error {
	s, err := startRedis(ctx, c.binary, c.nodeDir(0), withTLS)
	if err == nil {
		c.nodes = []*server{s}
	}
	return err
}

// startBefore returns a single server of the older binary, or nil if there is none.
func (b *bench) startBefore(ctx context.Context, settings ...string) (*cluster, error) {
	return b.startSetup(ctx, b.before, setup{settings: settings})
}

// startNodes starts a single server, or a cluster whose nodes use TLS between them.
func (b *bench) startNodes(ctx context.Context, nodes int, settings ...string) (*cluster, error) {
	c := b.newCluster(b.binary, settings...)
	if nodes == 1 {
		return c, c.startSingle(ctx)
	}
	return c, c.startTogether(ctx, nodes)
}

func (c *cluster) startSingle(ctx context.Context, settings ...string) error {
	if err := c.start(0, settings...); err != nil {
		return err
	}
	_, err := c.nodes[0].ready(ctx, startMax, c.nodes[0].ping)
	return err
}

func (c *cluster) startTogether(ctx context.Context, nodes int) error {
	free, err := servertest.FreeAddresses(nodes)
	if err != nil {
		return err
	}
	peers := orElse(c.peers, free...)
	if err := os.MkdirAll(c.dir, 0o700); err != nil {
		return err
	}
	secretFile := filepath.Join(c.dir, "secret") // a secret brings TLS
	if err := os.WriteFile(secretFile, []byte(rand.Text()), 0o600); err != nil {
		return err
	}
	for i, address := range peers {
		err := c.start(i, "network.cluster_address="+address, "cluster.join="+strings.Join(peers, ","),
			"cluster.secret_file="+secretFile, fmt.Sprint("node.count=", nodes), fmt.Sprint("node.index=", i))
		if err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, settleMax)
	defer cancel()
	return c.awaitRest(ctx)
}

// start starts the node with an index, and does not wait for it.
func (c *cluster) start(index int, settings ...string) error {
	n, err := beginSierra(c.binary, c.nodeDir(index), slices.Concat(c.settings, settings), c.env...)
	if err == nil {
		c.nodes = append(c.nodes, n)
	}
	return err
}

func (c *cluster) nodeDir(index int) string { return filepath.Join(c.dir, strconv.Itoa(index)) }

// awaitRest waits until all nodes say that each replica is in its place.
func (c *cluster) awaitRest(ctx context.Context) error {
	for _, n := range c.nodes {
		if err := c.await(ctx, n, func(state *servertest.Cluster) error { return state.AtRest(len(c.nodes)) }); err != nil {
			return err
		}
	}
	return nil
}

// awaitBalance waits until the nodes share the leaders evenly.
func (c *cluster) awaitBalance(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, settleMax)
	defer cancel()
	return c.await(ctx, c.nodes[0], (*servertest.Cluster).Balanced)
}

// await asks a node how the cluster is until that is as wanted.
func (c *cluster) await(ctx context.Context, n *server, want func(*servertest.Cluster) error) error {
	for {
		state, err := servertest.Survey(n.addr)
		if err == nil {
			err = want(state)
		}
		if err == nil {
			return nil
		}
		for i, n := range c.nodes {
			if n.Ended(0) {
				return fmt.Errorf("node %d has ended: %s", i, n.LastWords())
			}
		}
		wait(ctx, 100*time.Millisecond)
		if ctx.Err() != nil {
			return fmt.Errorf("%w: %w\n%s", ctx.Err(), err, servertest.Describe(n.addr))
		}
	}
}

// kill ends the servers without warning.
func (c *cluster) kill() {
	for _, n := range c.nodes {
		n.Signal(os.Kill)
	}
	for _, n := range c.nodes {
		<-n.Exited
	}
}

// stop ends the servers and deletes their data.
func (c *cluster) stop() error {
	c.kill()
	return os.RemoveAll(c.dir)
}

// withBuckets returns the settings of a store with the default number of partitions, unless that is too few.
func withBuckets(n int) []string {
	const defaultPartitions = 32
	return []string{bucketCount(n), fmt.Sprint("partition.count=", max(defaultPartitions, n))}
}

func bucketCount(n int) string { return fmt.Sprint("bucket.count=", n) }
