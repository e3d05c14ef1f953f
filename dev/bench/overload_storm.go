package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// A storm is calls that begin on a schedule, whether or not earlier ones have ended.
const (
	stormSeconds = 10
	stormShare   = 3.0 // of the capacity
	calmSeconds  = 6   // after the storm
	calmShare    = 0.5
	usefulShare  = 0.9 // of the calls of a calm second, which a cluster completes once it has recovered

	capacityCallers = 24
)

// A call is one request of an application, with the retries of its client. Each gets another number.
type call func(number int) error

// storm measures the capacity of a cluster, overloads it, and adds a row with the time that it takes to recover.
func (t *trial) storm(ctx context.Context, label string, c *cluster, do call) error {
	capacity, err := capacityOf(ctx, do, t.pace(1))
	if err != nil {
		return fmt.Errorf("measure the capacity: %w", err)
	}
	second := t.pace(1)
	perSecond := capacity * second.Seconds()
	var completed [stormSeconds + calmSeconds]atomic.Int64
	var running sync.WaitGroup
	w := &watch{cluster: c} // a probe would measure its wait behind the goroutines of the calls
	err = w.during(ctx, func() error {
		began := time.Now()
		for number, at := 0, 0.0; at < stormSeconds+calmSeconds && ctx.Err() == nil; number++ {
			time.Sleep(t.pace(at) - time.Since(began))
			running.Go(func() {
				err := do(number)
				w.load.count(err)
				if now := int(time.Since(began) / second); err == nil && now < len(completed) {
					completed[now].Add(1)
				}
			})
			if at < stormSeconds {
				at += 1 / (stormShare * perSecond)
			} else {
				at += 1 / (calmShare * perSecond)
			}
		}
		running.Wait()
		return ctx.Err()
	})
	if err != nil {
		return err
	}
	shares := make([]float64, len(completed))
	for i := range shares {
		shares[i] = float64(completed[i].Load()) / perSecond
	}
	t.add(label, recovery(shares[stormSeconds:]), w)
	fmt.Fprintf(t.stderr, "    useful share of the capacity of %s calls/s, by second: %.2f\n", figure(capacity), shares)
	return nil
}

// capacityOf returns the calls that are completed in a second if each caller waits for its reply.
func capacityOf(ctx context.Context, do call, d time.Duration) (float64, error) {
	var calls atomic.Uint64
	m := startMeter()
	err := together(ctx, make([]*worker, capacityCallers), func(int, *worker) error {
		for {
			if err := do(int(calls.Add(1))); err != nil || time.Since(m.began) > d {
				return err
			}
		}
	})
	return m.sample(calls.Load()).rate(), err
}

// recovery names the first calm second that has the useful rate, and from which the mean keeps it. shares are the
// completed calls of each second, over the capacity.
func recovery(shares []float64) string {
	const useful = usefulShare * calmShare
	for i, first := range shares {
		sum := 0.0
		for _, share := range shares[i:] {
			sum += share
		}
		if first >= useful && sum >= useful*float64(len(shares)-i) {
			return fmt.Sprintf("back after %d s", i)
		}
	}
	return fmt.Sprintf("not back after %d s", len(shares)-1)
}
