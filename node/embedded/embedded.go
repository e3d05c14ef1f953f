// Package embedded runs a store inside a Go program, with a client of it. It can also serve other clients, the web
// console and the metrics on a port.
//
// The port has no TLS and no other options. A program that needs them calls tcp.Serve itself, and then has no console.
// To have both, build a server program with the package cli.
//
// This package is separate from node, because node must not import the client, and a program that opens no port should
// not have to link Prometheus.
package embedded

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"sierradb/client"
	"sierradb/core/access"
	"sierradb/node"
	"sierradb/node/console"
	"sierradb/node/tcp"
	"sierradb/node/web"
)

// Options are those of [Open]. The zero value is valid.
type Options struct {
	// Addr is where the store serves other clients, the console and the metrics, such as "127.0.0.1:9090". Without it,
	// the store opens no port. The port has no TLS, so it serves only this machine and the Trusted networks. Without
	// Node.Users, each of its clients has all rights.
	Addr string
	// Trusted are the other machines that the port serves: see [tcp.ParseNetworks].
	Trusted tcp.Networks
	// Node are the options of the store. Without a Logger, its warnings and errors go to standard error.
	Node node.Options
	// Client are the options of [Store.Client]. Open sets Addr and Dial.
	Client client.Options
}

// A Store is an open store. It is safe for concurrent use.
type Store struct {
	// Client is connected to the store in memory.
	Client *client.Client
	// Node is the store itself.
	Node *node.DB

	addr  string
	parts []func() error // each closes one part; they run in reverse order
	close func() error
}

// drainMax is how long Close waits for a connection that does not take its replies.
const drainMax = 10 * time.Second

// Open opens or creates the store in dir. Only one process can have a directory open.
func Open(dir string, o Options) (*Store, error) {
	s := new(Store)
	s.close = sync.OnceValue(s.closeParts)
	if err := s.open(dir, o); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *Store) open(dir string, o Options) (err error) {
	if o.Node.Logger == nil {
		o.Node.Logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	}
	log := o.Node.Logger
	var metrics *web.Metrics
	if o.Addr != "" {
		if o.Node.Meter != nil {
			return errors.New("embedded: with Addr, the store keeps its own metrics: leave out Node.Meter, or Addr")
		}
		metrics = web.NewMetrics(node.Version)
		o.Node.Meter = metrics
	}
	s.Node, err = node.Open(dir, o.Node)
	if err != nil {
		return err
	}
	s.parts = append(s.parts, s.Node.Close)
	local := tcp.NewLocal()
	s.serve(local, tcp.Options{Logger: log, Loops: tcp.NoLoops})
	if o.Addr != "" {
		if err := s.openPort(o, local, metrics, log); err != nil {
			return err
		}
	}
	o.Client.Addr = "local:0"
	o.Client.Dial = local.Dial
	s.Client, err = client.New(o.Client)
	if err != nil {
		return err
	}
	s.parts = append(s.parts, s.Client.Close)
	return nil
}

// openPort serves commands and HTTP on o.Addr. The console reads the store through local.
func (s *Store) openPort(o Options, local *tcp.Local, metrics *web.Metrics, log *slog.Logger) error {
	listener, err := net.Listen("tcp", o.Addr)
	if err != nil {
		return err
	}
	s.addr = listener.Addr().String()
	browsers := tcp.NewLocal()
	users := func() *access.Users { return s.Node.Policy().Users }
	pages := web.Serve(browsers, metrics, console.New(local.Dial, users), log)
	pages.Open(s.Node)
	s.parts = append(s.parts, pages.Close)
	s.serve(listener, tcp.Options{HTTP: browsers, Logger: log, Trusted: o.Trusted})
	return nil
}

func (s *Store) serve(listener net.Listener, o tcp.Options) {
	server := tcp.Serve(s.Node, listener, o)
	s.parts = append(s.parts, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), drainMax)
		defer cancel()
		return server.Shutdown(ctx)
	})
}

// Addr returns the address of the store's port, or "" if it has none.
func (s *Store) Addr() string { return s.addr }

// Close closes the client, lets other connections finish their commands, and closes the store. Stop your workers and
// read models first. A further call returns the result of the first.
func (s *Store) Close() error { return s.close() }

func (s *Store) closeParts() (err error) {
	for _, closePart := range slices.Backward(s.parts) {
		err = errors.Join(err, closePart())
	}
	return err
}
