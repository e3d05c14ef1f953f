package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"sierradb/internal/testkit/servertest"
	"sierradb/sim/mutants"
)

// A cluster is the servers of a round, with the network between them.
type cluster struct {
	servers   []*server // also those that join later, and those that were removed
	listeners []string  // where they listen for each other
	network   *network
	disk      *smallDisk // of the last server; nil if there is none
}

// newCluster starts a new cluster below dir and waits until it serves clients.
func newCluster(ctx context.Context, o *options, dir string, settings []string) (*cluster, error) {
	c, err := prepareCluster(o, dir, dir, settings)
	if err != nil {
		return nil, err
	}
	for _, s := range c.servers[:o.nodes] {
		s.member.Store(true)
		if err := s.start(); err != nil {
			return c, err
		}
	}
	return c, c.ready(ctx)
}

// prepareCluster returns a cluster whose servers have not started. Their logs are in dir, their directories in data.
func prepareCluster(o *options, dir, data string, settings []string) (*cluster, error) {
	all := o.nodes + joiners(o.scale)
	free, err := servertest.FreeAddresses(2 * all)
	if err != nil {
		return nil, err
	}
	c := &cluster{listeners: free[:all]}
	if c.network, err = newNetwork(c.listeners); err != nil {
		return nil, err
	}
	if o.wants("disk-full") {
		if c.disk, err = newSmallDisk(filepath.Join(dir, "small")); err != nil {
			o.once("no disk is filled: " + err.Error())
		}
	}
	for i := range all {
		s := &server{
			index: i, client: free[all+i], dir: nodeDir(data, i),
			log: filepath.Join(dir, fmt.Sprintf("node%d.log", i)), temp: filepath.Join(dir, fmt.Sprint("tmp", i)),
		}
		if c.disk != nil && i == all-1 {
			s.dir = filepath.Join(c.disk.dir, "data")
			s.command = c.disk.enter()
		}
		s.command = append(s.command, o.binary, "--dir", s.dir, "--client-address", s.client,
			"--cluster-address", c.listeners[i])
		if i < o.nodes {
			s.command = append(s.command,
				"--set", "bucket.count="+strconv.Itoa(o.buckets), "--set", "partition.count="+strconv.Itoa(o.partitions()))
		}
		if i < o.nodes && o.nodes > 1 {
			s.command = append(s.command, "--node-count", strconv.Itoa(o.nodes), "--node-index", strconv.Itoa(i),
				"--join", strings.Join(c.listeners[:o.nodes], ","))
		}
		if o.zones > 0 {
			s.zone = fmt.Sprint("zone", i%o.zones)
			s.command = append(s.command, "--zone", s.zone)
		}
		if i%2 == 1 { // a small machine would have only one loop; a later setting overrides this
			s.command = append(s.command, "--set", "threads.loops=2")
		}
		for _, setting := range settings {
			s.command = append(s.command, "--set", setting)
		}
		// With a folder of its own, a node meets no other server of this machine by chance. Without options, the race
		// detector reports to the log.
		s.env = append(servertest.Environ(), mutants.Variable+"="+o.bug, "XDG_RUNTIME_DIR=", "GORACE=", "TMPDIR="+s.temp)
		if o.cutsLinks() {
			s.env = append(s.env, servertest.DetoursVariable+"="+c.network.detours(i))
		}
		c.servers = append(c.servers, s)
	}
	return c, nil
}

// nodeDir returns the data directory of a node below a folder.
func nodeDir(dir string, node int) string { return filepath.Join(dir, fmt.Sprint("node", node)) }

// members returns the servers that are part of the cluster now, whether they run or not.
func (c *cluster) members() []*server {
	return slices.DeleteFunc(slices.Clone(c.servers), func(s *server) bool { return !s.member.Load() })
}

// others returns the indexes of the members but some.
func (c *cluster) others(but ...int) []int {
	var list []int
	for _, s := range c.members() {
		if !slices.Contains(but, s.index) {
			list = append(list, s.index)
		}
	}
	return list
}

// after returns the next member in a ring.
func (c *cluster) after(node int) int {
	nodes := c.others()
	at, _ := slices.BinarySearch(nodes, node+1)
	return nodes[at%len(nodes)]
}

// pick returns one of some nodes.
func pick(r *rand.Rand, nodes []int) int { return nodes[r.IntN(len(nodes))] }

// ready waits until all nodes answer clients.
func (c *cluster) ready(ctx context.Context) error {
	var all error
	for _, s := range c.members() {
		all = errors.Join(all, s.ready(ctx))
	}
	return all
}

const (
	// wholeMax is how long a cluster without faults may take until each replica does its part.
	wholeMax = 60 * time.Second
	// surveyEvery is the pause before a node is asked again how the cluster is.
	surveyEvery = 100 * time.Millisecond
)

// whole waits until each node says that all nodes are up, and all replicas do their part. Appends and reads don't show
// that: a node whose replica is of no use has them done by others.
func (c *cluster) whole(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, wholeMax)
	defer cancel()
	members := c.members()
	for _, s := range members {
		for {
			state, err := servertest.Survey(s.client)
			if err == nil {
				err = state.Whole(len(members))
			}
			if err == nil {
				break
			}
			if !rest(ctx, surveyEvery) {
				return fmt.Errorf("the cluster is not whole within %s: %w\n%s", wholeMax, err, servertest.Describe(s.client))
			}
		}
	}
	return nil
}

// rest waits for a while, and returns false if ctx ends before.
func rest(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// heal undoes all that faults have done.
func (c *cluster) heal() error {
	c.network.heal()
	c.disk.free()
	var all error
	for _, s := range c.members() {
		if s.broken {
			s.kill()
		}
		s.release()
		s.signal(servertest.Resume)
		if s.told() && s.await(stopMax) {
			all = errors.Join(all, s.start())
		}
	}
	return all
}

// died says which nodes have ended though nobody told them to.
func (c *cluster) died() error {
	var all error
	for _, s := range c.members() {
		all = errors.Join(all, s.died())
	}
	return all
}

// close ends all processes.
func (c *cluster) close() {
	for _, s := range c.servers {
		s.kill()
	}
	if c.network != nil {
		c.network.close()
	}
	c.disk.close()
}
