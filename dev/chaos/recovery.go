package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"sierradb/core/event"
	"sierradb/sim/linear"
)

// recoveryMax is how long a cluster that has a majority of its nodes may refuse appends (D8).
const recoveryMax = 8 * time.Second

// A recovery is how long it took after a fault until every bucket took appends through each of the
// nodes that were left.
type recovery struct {
	fault string
	took  time.Duration
}

// probesMax is about how many appends are tried at once. More would measure how busy they keep the machine.
const probesMax = 64

// awaitAppends appends to every bucket through each of the given nodes, in a large cluster through some of them, until
// all have succeeded. It returns how long that took since a fault.
func (r *round) awaitAppends(ctx context.Context, since time.Time, nodes []int) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, recoveryMax)
	defer cancel()
	var probes sync.WaitGroup
	buckets := r.buckets
	took := make([]time.Duration, len(nodes)*buckets)
	every := min(len(nodes), (len(took)+probesMax-1)/probesMax)
	for n, node := range nodes {
		for b := range buckets {
			took[n*buckets+b] = -1
			if (n+b)%every == 0 {
				probes.Go(func() { took[n*buckets+b] = r.probe(ctx, since, node, b) })
			}
		}
	}
	probes.Wait()
	if at := slices.Index(took, 0); at >= 0 {
		return 0, fmt.Errorf("bucket %d took no append through node %d within %s", at%buckets, nodes[at/buckets], recoveryMax)
	}
	longest := slices.Max(took)
	if longest > recoveryMax {
		at := slices.Index(took, longest)
		return longest, fmt.Errorf("bucket %d took the first append through node %d after %s, more than %s",
			at%buckets, nodes[at/buckets], longest, recoveryMax)
	}
	return longest, nil
}

// insistOnAppends repeats awaitAppends for some time, until it succeeds.
func (r *round) insistOnAppends(patience time.Duration, nodes []int) error {
	for end := time.Now().Add(patience); ; {
		_, err := r.awaitAppends(r.ctx, time.Now(), nodes)
		if err == nil || r.ctx.Err() != nil || time.Now().After(end) {
			return err
		}
	}
}

// probe appends to a bucket through a node until that succeeds. It returns 0 if it never does.
func (r *round) probe(ctx context.Context, since time.Time, node, bucket int) time.Duration {
	number := int(r.connections.Add(1))
	c := &client{r: r, number: r.clients + number, node: node, rand: rand.New(rand.NewPCG(r.seed, uint64(number)))}
	defer c.disconnect()
	for ctx.Err() == nil {
		a := r.history.newAppend(r.keys[bucket], []event.NewEvent{c.event(probeStream, false)})
		if c.do(attempt(a)) && a.Attempts[0].Outcome == linear.Done {
			return time.Since(since)
		}
		select {
		case <-ctx.Done():
		case <-time.After(5 * time.Millisecond):
		}
	}
	return 0
}
