package runner

import (
	"slices"
	"sync"
	"sync/atomic"

	"sierradb/node/internal/loop"
)

// loops are the event loops of a node, which clients, other nodes and replicas share.
type loops struct {
	// homes are the loops that run the replicas and the connections with other nodes; nil until the first such connection
	// is made.
	homes atomic.Pointer[[]*loop.Loop]

	mu     sync.Mutex // guards the fields below
	all    []*loop.Loop
	closed bool
}

// Loops returns the first n event loops of the node, and starts those that are missing. With an error it returns
// fewer, and after Close none.
func (r *Runner) Loops(n int) ([]*loop.Loop, error) {
	s := &r.loops
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.all) < n && !s.closed {
		l, err := loop.New()
		if err != nil {
			return slices.Clone(s.all), err
		}
		s.all = append(s.all, l)
	}
	return slices.Clone(s.all[:min(max(n, 0), len(s.all))]), nil
}

// home returns the loop of a bucket or of another node, or nil if there is none.
func (s *loops) home(number uint32) *loop.Loop {
	homes := s.homes.Load()
	if homes == nil {
		return nil
	}
	return (*homes)[number%uint32(len(*homes))]
}

func (s *loops) close() {
	s.mu.Lock()
	all := s.all
	s.all = nil
	s.closed = true
	s.mu.Unlock()
	for _, l := range all {
		l.Close()
	}
}
