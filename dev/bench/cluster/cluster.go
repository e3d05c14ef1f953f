package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"time"

	"sierradb/internal/testkit/servertest"
)

// cluster is the processes of one system.
type cluster struct {
	system  *system
	dir     string
	binary  string   // of SierraDB
	clients []string // addresses for clients, by node
	started []*servertest.Process
}

// launch starts a process of node i.
func (c *cluster) launch(i int, name string, args ...string) error {
	p, err := servertest.Start(exec.Command(name, args...), filepath.Join(c.dir, fmt.Sprintf("node%d.log", i)))
	if err == nil {
		c.started = append(c.started, p)
	}
	return err
}

func (c *cluster) stop() {
	for _, p := range c.started {
		p.Kill()
	}
}

// readyMax is how long a cluster may take until each node takes an event.
const readyMax = time.Minute

// ready waits until an event can be appended through each node.
func (c *cluster) ready(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyMax)
	defer cancel()
	for i, p := range c.started {
		err := p.Await(ctx, func() error {
			k, err := c.system.dial(ctx, c, i)
			if err == nil {
				err = k.append(1)
				k.close()
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("node %d is not ready: %w", i, err)
		}
	}
	return nil
}
