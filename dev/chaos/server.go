package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"sierradb/internal/testkit/servertest"
)

const (
	// readyMax is how long a node may take until it answers clients.
	readyMax = 60 * time.Second
	// stopMax is how long a node may take to end after SIGTERM.
	stopMax = 30 * time.Second
)

// A server is a node of the cluster: a process of the program under test, again and again in the same
// directory.
type server struct {
	index   int
	zone    string // "" if it has none
	dir     string
	client  string // address for clients
	command []string
	env     []string
	log     string // file with the output of all its lives
	temp    string // its folder for temporary files
	broken  bool   // a sync of this life has failed, so it needs a restart; belongs to the goroutine of the faults

	member atomic.Bool  // it has joined, and clients have not been sent away
	use    sync.RWMutex // each client holds it while it waits for the server
	lives  atomic.Int64 // counts a life after the one before has ended, and before it begins

	mu     sync.Mutex
	life   *servertest.Process // the present or last one; nil before the first
	ending bool                // it was told to end
	before int64               // size of the log when that life began
	tracer *servertest.Process // changes its syncs; nil if none does
}

// start begins a new life. It does not wait until the node is ready.
func (s *server) start() error {
	s.broken = false
	before := s.logSize()
	cmd := exec.Command(s.command[0], s.command[1:]...)
	cmd.Env = s.env
	s.lives.Add(1)
	life, err := servertest.Start(cmd, s.log)
	if err != nil {
		return fmt.Errorf("node %d: %w", s.index, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.life = life
	s.ending = false
	s.before = before
	return nil
}

// dismiss sends the clients away, and waits until all have their answers.
func (s *server) dismiss() {
	s.use.Lock()
	defer s.use.Unlock()
	s.member.Store(false)
}

// signal sends a signal to the process. One that has ended gets none.
func (s *server) signal(sig os.Signal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.life == nil {
		return
	}
	s.ending = s.ending || sig == syscall.SIGKILL || sig == syscall.SIGTERM
	s.life.Signal(sig)
}

// kill ends the process without warning.
func (s *server) kill() {
	s.signal(syscall.SIGKILL)
	s.release() // a thread that strace holds can't end
	s.await(stopMax)
}

// stop asks the process to end.
func (s *server) stop() error {
	s.signal(syscall.SIGTERM)
	if !s.await(stopMax) {
		return fmt.Errorf("node %d did not end within %s after SIGTERM", s.index, stopMax)
	}
	if s.logSize() == s.before {
		return nil // the signal came before its first line, and ended it as any program
	}
	if code := s.life.Cmd.ProcessState.ExitCode(); code != 0 {
		return fmt.Errorf("node %d ended with exit code %d after SIGTERM", s.index, code)
	}
	return nil
}

func (s *server) logSize() int64 {
	info, err := os.Stat(s.log)
	if err != nil {
		return 0
	}
	return info.Size()
}

// await waits for the end of the process.
func (s *server) await(limit time.Duration) bool { return s.life == nil || s.life.Ended(limit) }

// told says whether the process was told to end.
func (s *server) told() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ending
}

// died says how the process ended if nobody told it to.
func (s *server) died() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ending || !s.life.Ended(0) {
		return nil
	}
	return fmt.Errorf("node %d ended by itself: %s\n%s", s.index, s.life.Cmd.ProcessState, s.life.LastWords())
}

// raced returns the first data race that the server has reported in any of its lives. The exit code does not tell,
// since most lives end with SIGKILL.
func (s *server) raced() error {
	if s.lives.Load() == 0 {
		return nil
	}
	log, err := os.ReadFile(s.log)
	if err != nil {
		return fmt.Errorf("look for data races of node %d: %w", s.index, err)
	}
	_, report, found := bytes.Cut(log, []byte("WARNING: DATA RACE\n"))
	if !found {
		return nil
	}
	report, _, _ = bytes.Cut(report, []byte("\n=================="))
	return fmt.Errorf("node %d reported a data race:\n%.4000s", s.index, report)
}

// ready waits until the node answers clients.
func (s *server) ready(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyMax)
	defer cancel()
	if err := s.life.Await(ctx, func() error { return servertest.Ping(s.client) }); err != nil {
		return fmt.Errorf("node %d: %w", s.index, err)
	}
	return nil
}
