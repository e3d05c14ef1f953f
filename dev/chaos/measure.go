package main

import (
	"context"
	"errors"
	"path/filepath"
	"time"
)

// settleTime is more than the buckets take to go back to the nodes that should lead them, so that each
// node leads some when it is lost.
const settleTime = 4 * time.Second

// lossTime is how long a fault lasts at least. A leader that is back sooner makes its followers more patient, and the
// next measurement would show that.
const lossTime = 2 * time.Second

// measure lets nodes and links be lost, one at a time and without other load, and prints how long appends
// fail.
func (o *options) measure(ctx context.Context) (missed bool, err error) {
	r, err := newRound(ctx, o, max(o.seed, 1), filepath.Join(o.dir, "recovery"))
	if err != nil {
		return false, err
	}
	defer r.cluster.close()
	names := o.only
	if len(names) == 0 {
		names = []string{"kill", "pause", "isolate", "stop"}
	}
	for _, name := range names {
		if !o.wants(name) {
			continue
		}
		for i := range o.recovery {
			if _, err := r.awaitAppends(ctx, time.Now(), r.cluster.others()); err != nil {
				return true, err
			}
			select {
			case <-time.After(settleTime):
			case <-ctx.Done():
				return false, ctx.Err()
			}
			if err := r.strike(ctx, faultNamed(name), i%o.nodes, lossTime, nil); err != nil {
				return true, errors.Join(err, r.writeHistory())
			}
			if err := r.cluster.ready(ctx); err != nil {
				return true, err
			}
		}
	}
	r.end()
	t := newTotal()
	t.add(r)
	t.printRecoveries(o.out)
	return len(r.violations) > 0, r.report(o.out)
}
