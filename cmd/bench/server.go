package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"sierradb/cmd/process"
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
	*process.Process
	kind     kind
	addr     string
	profiles string // address of its profiles, if it was built with profileSource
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
func beginSierra(binary, dir string, settings []string) (*server, error) {
	free, err := process.FreeAddresses(2)
	if err != nil {
		return nil, err
	}
	args := []string{"--dir", filepath.Join(dir, "data"), "--client-address", free[0]}
	for _, s := range settings {
		args = append(args, "--set", s)
	}
	cmd := exec.Command(binary, args...)
	cmd.Env = append(process.Environ(), profileVariable+"="+free[1])
	p, err := process.Start(cmd, filepath.Join(dir, "output"))
	return &server{Process: p, kind: sierra, addr: free[0], profiles: free[1]}, err
}

// startRedis starts redis-server with the same durability as SierraDB: every append is synced
// before its reply. Rewriting the log is disabled, since it would slow down some rounds and not
// others.
func startRedis(ctx context.Context, binary, dir string) (*server, error) {
	free, err := process.FreeAddresses(1)
	if err != nil {
		return nil, err
	}
	_, port, err := net.SplitHostPort(free[0])
	if err != nil {
		return nil, fmt.Errorf("free address %s: %w", free[0], err)
	}
	p, err := process.Start(exec.Command(binary, "--bind", "127.0.0.1", "--port", port, "--dir", dir,
		"--daemonize", "no", "--save", "", "--appendonly", "yes", "--appendfsync", "always",
		"--auto-aof-rewrite-percentage", "0"),
		filepath.Join(dir, "output"))
	if err != nil {
		return nil, err
	}
	s := &server{Process: p, kind: redis, addr: free[0]}
	return s.ready(ctx, startMax, s.ping)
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

func (s *server) ping() error { return process.Ping(s.addr) }

// connect opens a connection, which is closed when ctx ends. With SierraDB it speaks RESP3.
func (s *server) connect(ctx context.Context) (c *process.Conn, err error) {
	if s.kind == redis {
		c, err = process.Dial(s.addr, silenceMax)
	} else {
		c, err = greet(s.addr)
	}
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { c.Close() })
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
