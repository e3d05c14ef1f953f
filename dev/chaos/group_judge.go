package main

import (
	"fmt"
	"sync"

	"sierradb/sim/linear"
)

// A job is an event that the consumer group has delivered.
type job struct {
	linear.Event
	stream  string // its partition key and its id
	receipt string
	lease   uint32
}

// A groupJudge checks contract D12 by what workers get and send. An answer of a worker counts from before it is sent,
// whatever becomes of it, so no verdict depends on timing. It is safe for concurrent use.
type groupJudge struct {
	mu        sync.Mutex
	streams   map[string]*judgedStream
	delivered map[linear.Event]int
	acked     map[linear.Event]bool
	parked    map[linear.Event]bool // a worker has asked for that
}

type judgedStream struct {
	finished map[uint64]bool // the versions that a worker has acknowledged or parked
	open     uint64          // the first version that is not finished
	lease    uint32          // of the last delivery
}

func newGroupJudge() *groupJudge {
	return &groupJudge{
		streams: make(map[string]*judgedStream), delivered: make(map[linear.Event]int),
		acked: make(map[linear.Event]bool), parked: make(map[linear.Event]bool),
	}
}

// deliver takes a reply of EGREAD. The earlier events of each one's stream must be finished, or precede it there.
func (g *groupJudge) deliver(jobs []job) (err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	next := make(map[string]uint64) // by stream: the version after those of the reply so far
	for _, j := range jobs {
		s := g.streams[j.stream]
		if s == nil {
			s = &judgedStream{finished: make(map[uint64]bool)}
			g.streams[j.stream] = s
		}
		for v := max(s.open, next[j.stream]); v < j.Version && err == nil; v++ {
			if !s.finished[v] {
				err = fmt.Errorf("version %d of %s is delivered while version %d is open", j.Version, j.stream, v)
			}
		}
		next[j.stream] = max(next[j.stream], j.Version+1)
		s.lease = j.lease
		g.delivered[j.Event]++
	}
	return err
}

// finish notes that a worker is about to acknowledge or to park a job.
func (g *groupJudge) finish(j job, parks bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if parks {
		g.parked[j.Event] = true
	} else {
		g.acked[j.Event] = true
	}
	s := g.streams[j.stream]
	s.finished[j.Version] = true
	for s.finished[s.open] {
		s.open++
	}
}

// leasesApartMax tells the leases of one leader from those of another. Each counts on from a random number of 32 bits.
const leasesApartMax = 256

// isTaken reports whether the leader that has delivered a job has since delivered its stream again. That leader must
// not renew the job's lease any more.
func (g *groupJudge) isTaken(j job) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	apart := g.streams[j.stream].lease - j.lease
	return apart > 0 && apart <= leasesApartMax
}

// judgeEnd wants each event acknowledged or among the parked ones, and there only once and at a worker's request.
func (g *groupJudge) judgeEnd(final contents, parked []linear.Event) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	listed := make(map[linear.Event]bool)
	for _, e := range parked {
		switch {
		case listed[e]:
			return fmt.Errorf("%+v is parked twice", e)
		case !g.parked[e]:
			return fmt.Errorf("%+v is parked, which no worker has asked for", e)
		}
		listed[e] = true
	}
	stored := make(map[linear.Event]bool)
	for _, events := range final {
		for _, e := range events {
			if !g.acked[e] && !listed[e] {
				return fmt.Errorf("%+v is neither acknowledged nor parked after %d deliveries", e, g.delivered[e])
			}
			stored[e] = true
		}
	}
	for e := range g.delivered {
		if !stored[e] {
			return fmt.Errorf("%+v was delivered, and is not stored", e)
		}
	}
	return nil
}

// count adds what the workers have done to the counts of operations.
func (g *groupJudge) count(operations map[string]int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for e, n := range g.delivered {
		operations["jobs delivered"]++
		operations["jobs delivered again"] += n - 1
		if g.parked[e] {
			operations["jobs parked"]++
		}
	}
}
