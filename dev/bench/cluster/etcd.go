package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"sierradb/internal/testkit/servertest"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdmain"
)

// etcdServer is the first argument of a process that runs etcd.
const etcdServer = "etcd-server"

func runEtcd(args []string) { etcdmain.Main(args) }

func startEtcd(ctx context.Context, c *cluster) error {
	peers, err := servertest.FreeAddresses(nodes)
	if err != nil {
		return err
	}
	if c.clients, err = servertest.FreeAddresses(nodes); err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	var members []string
	for i, p := range peers {
		members = append(members, fmt.Sprintf("n%d=https://%s", i, p))
	}
	for i := range peers {
		if err := c.launch(i, self, etcdServer, "--name", fmt.Sprintf("n%d", i),
			"--data-dir", filepath.Join(c.dir, strconv.Itoa(i)), "--log-level", "error",
			"--listen-peer-urls", "https://"+peers[i], "--initial-advertise-peer-urls", "https://"+peers[i],
			"--peer-auto-tls", "--quota-backend-bytes", strconv.Itoa(8<<30),
			"--listen-client-urls", "http://"+c.clients[i], "--advertise-client-urls", "http://"+c.clients[i],
			"--initial-cluster", strings.Join(members, ",")); err != nil {
			return err
		}
	}
	return c.ready(ctx)
}

type etcdClient struct {
	*clientv3.Client
	key string
	n   int
}

func dialEtcd(ctx context.Context, c *cluster, i int) (client, error) {
	k, err := clientv3.New(clientv3.Config{Endpoints: []string{c.clients[i%nodes]}, Context: ctx})
	return &etcdClient{k, fmt.Sprintf("stream-%d/", i), 0}, err
}

func (c *etcdClient) append(n int) error {
	failed := make([]error, n)
	var running sync.WaitGroup
	for i := range n {
		c.n++
		key := c.key + strconv.Itoa(c.n)
		running.Go(func() { _, failed[i] = c.Put(c.Ctx(), key, strings.Repeat("x", payloadSize)) })
	}
	running.Wait()
	for _, err := range failed {
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *etcdClient) close() { c.Close() }
