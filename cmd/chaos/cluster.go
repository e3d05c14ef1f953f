package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"sierradb/cmd/process"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/mutants"

	"github.com/google/uuid"
)

const (
	partitions = 8
	buckets    = 4
)

func partitionOf(key uuid.UUID, partitions int) event.PartitionID {
	return route.PartitionOf(key, partitions)
}

// A cluster is the servers of a round, with the network between them.
type cluster struct {
	servers []*server
	network *network
	disk    *smallDisk // of the last server; nil if there is none
}

// newCluster starts a new cluster below dir and waits until it serves clients.
func newCluster(ctx context.Context, o *options, dir string, settings []string) (*cluster, error) {
	c := new(cluster)
	free, err := process.FreeAddresses(2 * o.nodes)
	if err != nil {
		return nil, err
	}
	listeners, clients := free[:o.nodes], free[o.nodes:]
	if c.network, err = newNetwork(listeners); err != nil {
		return nil, err
	}
	if o.wants("disk-full") {
		if c.disk, err = newSmallDisk(filepath.Join(dir, "small")); err != nil {
			o.once("no disk is filled: " + err.Error())
		}
	}
	for i := range o.nodes {
		s := &server{
			index: i, client: clients[i], dir: filepath.Join(dir, fmt.Sprint("node", i)),
			log: filepath.Join(dir, fmt.Sprintf("node%d.log", i)),
		}
		if c.disk != nil && i == o.nodes-1 {
			s.dir = filepath.Join(c.disk.dir, "data")
			s.command = c.disk.enter()
		}
		s.command = append(s.command, o.binary, "--dir", s.dir, "--client-address", s.client,
			"--cluster-address", listeners[i],
			"--node-count", strconv.Itoa(o.nodes), "--node-index", strconv.Itoa(i), "--join",
			strings.Join(c.network.addresses(i), ","),
			"--set", "bucket.count="+strconv.Itoa(buckets), "--set", "partition.count="+strconv.Itoa(partitions))
		for _, setting := range settings {
			s.command = append(s.command, "--set", setting)
		}
		s.env = append(process.Environ(), mutants.Variable+"="+o.bug)
		c.servers = append(c.servers, s)
	}
	for _, s := range c.servers {
		if err := s.start(); err != nil {
			return c, err
		}
	}
	return c, c.ready(ctx)
}

// ready waits until all nodes answer clients.
func (c *cluster) ready(ctx context.Context) error {
	var all error
	for _, s := range c.servers {
		all = errors.Join(all, s.ready(ctx))
	}
	return all
}

// heal undoes all that faults have done.
func (c *cluster) heal() error {
	c.network.heal()
	c.disk.free()
	var all error
	for _, s := range c.servers {
		s.signal(syscall.SIGCONT)
		if s.told() && s.await(stopMax) {
			all = errors.Join(all, s.start())
		}
	}
	return all
}

// died says which nodes have ended though nobody told them to.
func (c *cluster) died() error {
	var all error
	for _, s := range c.servers {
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

// others returns the nodes but some.
func (c *cluster) others(but ...int) []int {
	var list []int
next:
	for i := range c.servers {
		for _, b := range but {
			if i == b {
				continue next
			}
		}
		list = append(list, i)
	}
	return list
}
