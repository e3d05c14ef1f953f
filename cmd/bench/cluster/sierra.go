package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"sierradb/cmd/process"
	"sierradb/commands/resp3"
)

func startSierra(count int) func(context.Context, *cluster) error {
	return func(ctx context.Context, c *cluster) error {
		if c.binary == "" {
			return errors.New("--sierradb is missing: go build ./cmd/sierradb")
		}
		peers, err := process.FreeAddresses(count)
		if err != nil {
			return err
		}
		if c.clients, err = process.FreeAddresses(count); err != nil {
			return err
		}
		for i, address := range c.clients {
			args := []string{"--dir", filepath.Join(c.dir, strconv.Itoa(i)), "--client-address", address}
			if count > 1 {
				args = append(args, "--cluster-address", peers[i], "--join", strings.Join(peers, ","),
					"--node-count", strconv.Itoa(count),
					"--node-index", strconv.Itoa(i), "--set", "cluster.name=bench"+filepath.Base(filepath.Dir(c.dir)))
			}
			if err := c.launch(i, c.binary, args...); err != nil {
				return err
			}
		}
		return c.ready(ctx)
	}
}

type sierraClient struct {
	conn    *process.Conn
	command []byte
}

func dialSierra(_ context.Context, c *cluster, i int) (client, error) {
	conn, err := process.Dial(c.clients[i%len(c.clients)], readyMax)
	if err != nil {
		return nil, err
	}
	command := resp3.AppendCommand(nil, "EAPPEND", fmt.Sprintf("stream-%d", i), "Bench", "PAYLOAD",
		strings.Repeat("x", payloadSize))
	return &sierraClient{conn, command}, nil
}

func (c *sierraClient) append(n int) error {
	err := c.conn.Send(bytes.Repeat(c.command, n))
	for ; n > 0 && err == nil; n-- {
		_, err = c.conn.Result()
	}
	return err
}

func (c *sierraClient) close() { c.conn.Close() }
