package main

import (
	"context"
	"fmt"
	"time"
)

const (
	farRoundTrip = 150 * time.Millisecond
	loneEvents   = 100_000 // of each sample of the lone pipeline
)

func (t *trial) usualRates(ctx context.Context) error {
	return t.rates(ctx, "", t.rounds, func(binary string) (*cluster, error) {
		c := t.newCluster(binary)
		return c, t.start(ctx, c)
	})
}

func (t *trial) ratesOfFarNodes(ctx context.Context) error {
	if t.nodes == 1 {
		return nil
	}
	return t.rates(ctx, ", 150 ms between nodes", t.slowRounds(), func(binary string) (*cluster, error) {
		c := t.newCluster(binary)
		if err := t.separate(ctx, c, farRoundTrip); err != nil {
			return nil, err
		}
		return c, t.start(ctx, c)
	})
}

// rates measures the loads that flow control must not slow down, in turns with the server of --before.
func (t *trial) rates(ctx context.Context, where string, rounds int, start func(string) (*cluster, error)) error {
	ours, err := start(t.binary)
	if err != nil {
		return err
	}
	var older *cluster
	if t.before != "" {
		if older, err = start(t.before); err != nil {
			return err
		}
	}
	if err := t.warmUp(ctx, ours, older); err != nil {
		return err
	}
	compare := func(label string, cells ...measurement) error {
		var all []series
		w := &watch{cluster: ours}
		err := w.during(ctx, func() (err error) {
			all, err = alternate(rounds, cells...)
			return err
		})
		if err != nil {
			return fmt.Errorf("%s: %w", label, err)
		}
		t.add(label+where, medians(all[0].rates())+" events/s", w)
		if older != nil {
			fmt.Fprintln(t.stderr, "    rate over --before:", spread(ratios(all[0].rates(), all[1].rates())))
		}
		return nil
	}
	if where != "" { // the tables of appends and of replication have the usual rates of this load
		err := compare(pipelining.String(), t.appending(ctx, ours, pipelining), t.appending(ctx, older, pipelining))
		if err != nil {
			return err
		}
	}
	return compare("1 pipeline", t.alone(ctx, ours), t.alone(ctx, older))
}

// alone returns the measurement of a lone pipeline, or nil without a cluster.
func (t *trial) alone(ctx context.Context, c *cluster) measurement {
	if c == nil {
		return nil
	}
	return func() (*sample, error) {
		defer awaitIdle(ctx, c.nodes, 20*time.Millisecond, time.Second)
		return lonePipeline(ctx, c.nodes[0], int(loneEvents*t.overloadScale))
	}
}
