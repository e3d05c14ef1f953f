package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	random "math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/internal/testkit/servertest"
)

func startSierra(count int) func(context.Context, *cluster) error {
	return func(ctx context.Context, c *cluster) error {
		if c.binary == "" {
			return errors.New("--sierradb is missing: go build ./cmd/sierradb")
		}
		peers, err := servertest.FreeAddresses(count)
		if err != nil {
			return err
		}
		if c.clients, err = servertest.FreeAddresses(count); err != nil {
			return err
		}
		secret := filepath.Join(c.dir, "secret") // a secret brings TLS
		if err := os.WriteFile(secret, []byte(rand.Text()), 0o600); err != nil {
			return err
		}
		for i, address := range c.clients {
			args := []string{"--dir", filepath.Join(c.dir, strconv.Itoa(i)), "--client-address", address}
			if count > 1 {
				args = append(args, "--cluster-address", peers[i], "--join", strings.Join(peers, ","),
					"--node-count", strconv.Itoa(count), "--secret-file", secret,
					"--node-index", strconv.Itoa(i), "--set", "cluster.name=bench"+filepath.Base(filepath.Dir(c.dir)))
			}
			if err := c.launch(i, c.binary, args...); err != nil {
				return err
			}
		}
		if err := c.ready(ctx); err != nil {
			return err
		}
		return awaitBalance(ctx, c)
	}
}

// awaitBalance waits until the nodes share the leaders evenly.
func awaitBalance(ctx context.Context, c *cluster) error {
	ctx, cancel := context.WithTimeout(ctx, readyMax)
	defer cancel()
	return c.started[0].Await(ctx, func() error {
		state, err := servertest.Survey(c.clients[0])
		if err != nil {
			return err
		}
		return state.Balanced()
	})
}

// sierraAppends has an append for each stream. A client picks them at random, as in "bench replication".
var sierraAppends = func() (commands [2048][]byte) {
	for i := range commands {
		commands[i] = resp3.AppendCommand(nil, "EAPPEND", fmt.Sprint("stream-", i), "Bench", "PAYLOAD",
			strings.Repeat("x", payloadSize))
	}
	return commands
}()

type sierraClient struct {
	conn  *servertest.Conn
	batch []byte
}

func dialSierra(_ context.Context, c *cluster, i int) (client, error) {
	conn, err := servertest.Dial(c.clients[i%len(c.clients)], readyMax)
	if err != nil {
		return nil, err
	}
	return &sierraClient{conn: conn}, nil
}

func (c *sierraClient) append(n int) error {
	c.batch = c.batch[:0]
	for range n {
		c.batch = append(c.batch, sierraAppends[random.N(len(sierraAppends))]...)
	}
	err := c.conn.Send(c.batch)
	for ; n > 0 && err == nil; n-- {
		_, err = c.conn.Result()
	}
	return err
}

func (c *sierraClient) close() { c.conn.Close() }
