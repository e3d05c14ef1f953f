package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"sierradb/internal/testkit/servertest"

	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// natsServer is the first argument of a process that runs NATS. The second is its configuration.
const natsServer = "nats-server"

func runNATS(config string) {
	o, err := natsserver.ProcessConfigFile(config)
	if err == nil {
		var s *natsserver.Server
		if s, err = natsserver.NewServer(o); err == nil {
			s.ConfigureLogger()
			err = natsserver.Run(s)
			s.WaitForShutdown()
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// natsStreams is how many streams share the load: as many as SierraDB has buckets by default.
const natsStreams = 4

func startNATS(ctx context.Context, c *cluster) error {
	routes, err := servertest.FreeAddresses(nodes)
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
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	certificate, err := servertest.WriteCertificate(c.dir, key)
	if err != nil {
		return err
	}
	secured := fmt.Sprintf("tls { cert_file: %[1]q, key_file: %[1]q, ca_file: %[1]q }", certificate)
	for i := range routes {
		config := filepath.Join(c.dir, fmt.Sprintf("node%d.conf", i))
		text := fmt.Sprintf("server_name: n%d\nlisten: %q\njetstream { store_dir: %q, sync_interval: always }\n"+
			"cluster { name: bench, listen: %q, routes: [%s], %s }\n", i, c.clients[i], filepath.Join(c.dir, fmt.Sprint(i)),
			routes[i], `"nats://`+strings.Join(routes, `", "nats://`)+`"`, secured)
		if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
			return err
		}
		if err := c.launch(i, self, natsServer, config); err != nil {
			return err
		}
	}
	return c.ready(ctx)
}

type natsClient struct {
	conn    *nats.Conn
	js      nats.JetStreamContext
	subject string
	payload []byte
}

func dialNATS(_ context.Context, c *cluster, i int) (client, error) {
	conn, err := nats.Connect("nats://" + c.clients[i%nodes])
	if err != nil {
		return nil, err
	}
	js, err := conn.JetStream(nats.PublishAsyncMaxPending(1 << 10))
	if err == nil {
		stream := fmt.Sprintf("s%d", i%natsStreams)
		if _, err = js.StreamInfo(stream); errors.Is(err, nats.ErrStreamNotFound) {
			_, err = js.AddStream(&nats.StreamConfig{
				Name: stream, Subjects: []string{stream + ".*"}, Replicas: nodes, Storage: nats.FileStorage,
			})
		}
		if err == nil {
			return &natsClient{conn, js, fmt.Sprintf("%s.%d", stream, i), []byte(strings.Repeat("x", payloadSize))}, nil
		}
	}
	conn.Close()
	return nil, err
}

func (c *natsClient) append(n int) error {
	acks := make([]nats.PubAckFuture, n)
	for i := range acks {
		var err error
		if acks[i], err = c.js.PublishAsync(c.subject, c.payload); err != nil {
			return err
		}
	}
	for _, a := range acks {
		select {
		case <-a.Ok():
		case err := <-a.Err():
			return err
		}
	}
	return nil
}

func (c *natsClient) close() { c.conn.Close() }
