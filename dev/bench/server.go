package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"sierradb/commands/resp3"
	"sierradb/internal/testkit/servertest"
)

const (
	// startMax is how long a server may take until it answers PING.
	startMax = 30 * time.Second
	// stopMax is how long a server may take to exit after SIGTERM.
	stopMax = 20 * time.Second
)

// kind is the type of a server.
type kind int

const (
	sierra kind = iota
	redis
)

// A server is a process that the bench has started on loopback.
type server struct {
	*servertest.Process
	kind     kind
	addr     string
	profiles string      // address of its profiles, if it was built with profileSource
	tls      *tls.Config // of its clients; nil: they use none
	user     string      // of [writeUsers], as whom its clients log in; "": they don't
}

// startSierra starts SierraDB with its data below dir.
func startSierra(ctx context.Context, binary, dir string, settings []string) (*server, error) {
	s, err := beginSierra(binary, dir, settings)
	if err != nil {
		return nil, err
	}
	return s.ready(ctx, startMax, s.ping)
}

// beginSierra is startSierra without waiting for the server.
func beginSierra(binary, dir string, settings []string, env ...string) (*server, error) {
	free, err := servertest.FreeAddresses(2)
	if err != nil {
		return nil, err
	}
	args := []string{"--dir", filepath.Join(dir, "data"), "--client-address", free[0]}
	for _, s := range settings {
		args = append(args, "--set", s)
	}
	cmd := exec.Command(binary, args...)
	cmd.Env = slices.Concat(servertest.Environ(), env, []string{profileVariable + "=" + free[1]})
	p, err := servertest.Start(cmd, filepath.Join(dir, "output"))
	return &server{Process: p, kind: sierra, addr: free[0], profiles: free[1]}, err
}

// startRedis starts redis-server with the same durability as SierraDB: every append is synced
// before its reply. Rewriting the log is disabled, since it would slow down some rounds and not
// others.
func startRedis(ctx context.Context, binary, dir string, withTLS bool) (*server, error) {
	free, err := servertest.FreeAddresses(1)
	if err != nil {
		return nil, err
	}
	_, port, err := net.SplitHostPort(free[0])
	if err != nil {
		return nil, fmt.Errorf("free address %s: %w", free[0], err)
	}
	s := &server{kind: redis, addr: free[0]}
	listen := []string{"--port", port}
	if withTLS {
		var certificate string
		if certificate, s.tls, err = newCertificate(dir); err != nil {
			return nil, err
		}
		listen = []string{"--port", "0", "--tls-port", port, "--tls-cert-file", certificate,
			"--tls-key-file", certificate, "--tls-auth-clients", "no"}
	}
	cmd := exec.Command(binary, append(listen, "--bind", "127.0.0.1", "--dir", dir, "--daemonize", "no", "--save", "",
		"--appendonly", "yes", "--appendfsync", "always", "--auto-aof-rewrite-percentage", "0")...)
	if s.Process, err = servertest.Start(cmd, filepath.Join(dir, "output")); err != nil {
		return nil, err
	}
	return s.ready(ctx, startMax, func() error {
		c, err := s.dial()
		if err == nil {
			c.Close()
		}
		return err
	})
}

// ready waits until ask, which asks the server for something, returns no error. If that takes
// longer than most, it stops the server and returns an error.
func (s *server) ready(ctx context.Context, most time.Duration, ask func() error) (*server, error) {
	ctx, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	if err := s.Await(ctx, ask); err != nil {
		return nil, errors.Join(err, s.stop())
	}
	return s, nil
}

func (s *server) ping() error { return servertest.Ping(s.addr) }

// connect opens a connection, which is closed when ctx ends. With SierraDB it speaks RESP3.
func (s *server) connect(ctx context.Context) (*servertest.Conn, error) {
	c, err := s.dial()
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { c.Close() })
	return c, nil
}

// dial opens a connection, and waits for the reply to a greeting.
func (s *server) dial() (*servertest.Conn, error) {
	c, err := servertest.Dial(s.addr, silenceMax)
	if err != nil {
		return nil, fmt.Errorf("connect: %w", err)
	}
	if s.tls != nil {
		c.SetReadDeadline(time.Now().Add(silenceMax)) // the first write reads the handshake
		c.Conn = tls.Client(c.Conn, s.tls)
	}
	greeting := []string{"HELLO", "3"}
	if s.kind == redis {
		greeting = []string{"PING"}
	} else if s.user != "" {
		greeting = append(greeting, "AUTH", s.user, s.user)
	}
	if _, _, err := ask(c, resp3.AppendCommand(nil, greeting...)); err != nil {
		c.Close()
		return nil, fmt.Errorf("greet the server: %w", err)
	}
	return c, nil
}

func pids(nodes []*server) (all []int) {
	for _, n := range nodes {
		all = append(all, n.pid())
	}
	return all
}

// pid returns the process id.
func (s *server) pid() int { return s.Cmd.Process.Pid }

// stop ends the server. If it does not exit in time, stop kills it and returns an error.
func (s *server) stop() error {
	s.Signal(syscall.SIGTERM)
	if s.Ended(stopMax) {
		return nil
	}
	s.Kill()
	return fmt.Errorf("%s (process %d) did not end within %s and was killed", s.Cmd.Path, s.pid(), stopMax)
}

// discard ends SierraDB and deletes its data, to make room for the next rows.
func (s *server) discard() error {
	s.Kill()
	return os.RemoveAll(s.Cmd.Dir)
}

// awaitIdle waits until the server has finished its background work, such as merging index files, or for 5 minutes.
func (s *server) awaitIdle(ctx context.Context) {
	awaitIdle(ctx, []*server{s}, 250*time.Millisecond, 5*time.Minute)
}
