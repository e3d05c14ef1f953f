package main

import (
	"context"
	"math/rand/v2"
	"time"

	"sierradb/core/event"
)

const (
	// chainMax is the most links of a chain while faults strike.
	chainMax = 8
	// calmLinks is the length of the chain that is written when all faults are over.
	calmLinks = 200
	// hearingTime is how long all nodes of a whole cluster are given to hear each other.
	hearingTime = time.Second
)

// A chainWriter appends chains of causes and effects: each link goes to another partition as soon as the one before it
// is answered. Other clients pause between their appends, which would hide a small difference between two clocks.
// It belongs to one goroutine.
type chainWriter struct {
	r         *round
	rand      *rand.Rand
	clients   map[int]*client // by node
	partition int             // of the last link
}

func newChainWriter(r *round) *chainWriter {
	number := uint64(r.connections.Add(1))
	return &chainWriter{r: r, rand: rand.New(rand.NewPCG(^r.seed, number)), clients: make(map[int]*client)}
}

// run writes chains until ctx ends. Each goes through one node, since only that order is promised during faults.
func (w *chainWriter) run(ctx context.Context) {
	defer w.disconnect()
	for ctx.Err() == nil {
		node := pick(w.rand, w.r.cluster.others())
		for links := 2 + w.rand.IntN(chainMax-1); links > 0 && ctx.Err() == nil && w.link(node); {
			links--
		}
		rest(ctx, upTo(w.rand, time.Duration(4*chainMax/w.r.rate*float64(time.Second))))
	}
}

// crossNodes writes a chain whose links go through any node. The cluster must be whole, and no fault may strike.
func (w *chainWriter) crossNodes(ctx context.Context) {
	defer w.disconnect()
	rest(ctx, hearingTime)
	from := w.r.history.now()
	for range calmLinks {
		if ctx.Err() != nil || !w.link(pick(w.rand, w.r.cluster.others())) {
			break
		}
	}
	w.r.calm = span{from, w.r.history.now()}
}

// link appends a transaction of one to three events through a node. It returns false if that failed.
func (w *chainWriter) link(node int) bool {
	c := w.clients[node]
	if c == nil {
		c = &client{r: w.r, number: w.r.clients + int(w.r.connections.Add(1)), node: node, rand: w.rand}
		w.clients[node] = c
	}
	events := make([]event.NewEvent, 1+w.rand.IntN(3))
	for i := range events {
		events[i] = c.event(chainStream, false)
	}
	w.partition = (w.partition + 1 + w.rand.IntN(len(w.r.keys)-1)) % len(w.r.keys)
	op := attempt(w.r.history.newAppend(w.r.keys[w.partition], events))
	return c.do(op) && op.served()
}

func (w *chainWriter) disconnect() {
	for _, c := range w.clients {
		c.disconnect()
	}
}
