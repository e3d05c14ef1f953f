package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"sierradb/cmd/process"
)

// settleMax is how long the replicas of a cluster may take to get to their places.
const settleMax = 20 * time.Minute

// A cluster is servers that belong together, by their index.
type cluster struct {
	binary, dir string
	settings    []string // of all nodes
	nodes       []*server
	first       string // where node 0 listens for others
}

// found starts a cluster whose nodes are given their indexes, and lets more join. The caller has to stop it, also after
// an error.
func (s *scaling) found(
	ctx context.Context, binary string, founders, joiners, buckets int, settings ...string,
) (*cluster, error) {
	c := &cluster{binary: binary}
	var err error
	if c.dir, err = os.MkdirTemp(s.dir, "cluster-"); err != nil {
		return c, fmt.Errorf("make a directory for servers: %w", err)
	}
	c.settings = slices.Concat([]string{
		"cluster.name=" + filepath.Base(c.dir), bucketCount(buckets), fmt.Sprint("partition.count=", partitionsFor(buckets)),
	}, s.settings, settings)
	peers, err := process.FreeAddresses(founders)
	if err != nil {
		return c, err
	}
	c.first = peers[0]
	for i, address := range peers {
		own := []string{"network.cluster_address=" + address}
		if founders > 1 {
			own = append(own, fmt.Sprint("node.count=", founders), fmt.Sprint("node.index=", i),
				"cluster.join="+strings.Join(peers, ","))
		}
		if err := c.start(own...); err != nil {
			return c, err
		}
	}
	return c, c.join(ctx, joiners)
}

// partitionsFor returns the number of partitions of a cluster: the default, unless that is too few.
func partitionsFor(buckets int) int { return max(32, buckets) }

func (c *cluster) start(settings ...string) error {
	return c.startIn(strconv.Itoa(len(c.nodes)), settings...)
}

// joining returns the settings of a node that joins.
func (c *cluster) joining() []string {
	return []string{"network.cluster_address=127.0.0.1:0", "cluster.join=" + c.first}
}

func (c *cluster) startIn(dir string, settings ...string) error {
	n, err := beginSierra(c.binary, filepath.Join(c.dir, dir), slices.Concat(c.settings, settings))
	if err == nil {
		c.nodes = append(c.nodes, n)
	}
	return err
}

// join adds nodes one by one, so that their indexes are in order, and waits until the replicas are spread.
func (c *cluster) join(ctx context.Context, nodes int) error {
	ctx, cancel := context.WithTimeout(ctx, settleMax)
	defer cancel()
	for ; ; nodes-- {
		last := c.nodes[len(c.nodes)-1]
		if err := last.Await(ctx, last.ping); err != nil {
			return err
		}
		if nodes == 0 {
			break
		}
		if err := c.start(c.joining()...); err != nil {
			return err
		}
	}
	for _, n := range c.nodes {
		if _, err := c.await(ctx, n, func(state *process.Cluster) error { return state.AtRest(len(c.nodes)) }); err != nil {
			return err
		}
	}
	return nil
}

// await asks a node how the cluster is until that is as wanted.
func (c *cluster) await(ctx context.Context, n *server, want func(*process.Cluster) error) (*process.Cluster, error) {
	for {
		state, err := process.Survey(n.addr)
		if err == nil {
			err = want(state)
		}
		if err == nil {
			return state, nil
		}
		for i, n := range c.nodes {
			if n.Ended(0) {
				return nil, fmt.Errorf("node %d has ended: %s", i, n.LastWords())
			}
		}
		wait(ctx, 100*time.Millisecond)
		if ctx.Err() != nil {
			return nil, fmt.Errorf("%w: %w\n%s", ctx.Err(), err, process.Describe(n.addr))
		}
	}
}

// stop ends the servers and deletes their data.
func (c *cluster) stop() {
	for _, n := range c.nodes {
		n.Kill()
	}
	os.RemoveAll(c.dir) // what is left goes with the directory of the run, or is reported then
}

// cpuTimes returns the processor time that each node has used.
func (c *cluster) cpuTimes() (times []time.Duration) {
	for _, n := range c.nodes {
		times = append(times, cpuTime(n.pid()))
	}
	return times
}

// cpuSince returns how much each has used since an earlier call.
func (c *cluster) cpuSince(before []time.Duration) []time.Duration {
	times := c.cpuTimes()
	for i := range times {
		times[i] = cpuBetween(before[i], times[i])
	}
	return times
}

// load spreads the connections of a load over some nodes of a cluster. The sample has the processor time of all nodes.
func (s *scaling) load(ctx context.Context, c *cluster, at []*server, l load) (*sample, error) {
	l.resp3, l.warm, l.window = true, s.warm(), s.window()
	samples, errs := make([]*sample, len(at)), make([]error, len(at))
	var running sync.WaitGroup
	for i, n := range at {
		part := l
		part.addr, part.conns = n.addr, (l.conns+len(at)-1-i)/len(at)
		part.script = func(conn int) script { return l.script(conn*len(at) + i) }
		running.Go(func() { samples[i], errs[i] = part.run(ctx) })
	}
	wait(ctx, l.warm)
	used := c.meter(ctx, l.window)
	total := &sample{elapsed: l.window, serverCPU: time.Duration(used.cpu), usage: used}
	running.Wait()
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	for _, part := range samples {
		total.add(part)
		total.clientCPU = part.clientCPU
	}
	if total.errors > 0 {
		return nil, fmt.Errorf("%d replies were not as expected, the first: %s", total.errors, total.problem)
	}
	return total, nil
}

// appendLoad returns a load of appends to streams that no earlier one has used.
func (s *scaling) appendLoad(conns, depth int) load {
	s.runs++
	run := s.runs
	return load{conns: conns, depth: depth, script: func(conn int) script { return newAppends(run, conn) }}
}
