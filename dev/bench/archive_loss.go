package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

const (
	// lossRate is the steady load, in appends a second.
	lossRate = 5000
	// lossLooks is how often the archive is looked at in an interval, on average.
	lossLooks = 40
	// eventlessMax is more than the entries without events that the logs get while the loss is measured.
	eventlessMax = 200
)

// loss measures how many acknowledged events the archive lacks at random moments.
func (a *archiving) loss(ctx context.Context) (string, error) {
	var text strings.Builder
	fmt.Fprintf(&text, "Events lost, in intervals of %s:\n\n"+
		"| nodes | appends a second | moments | median | worst | after `kill -9` and a restore |\n"+
		"| ---: | ---: | ---: | ---: | ---: | ---: |\n", a.archiveInterval)
	for _, nodes := range []int{1, 3} {
		lost, rate, err := a.loseSite(ctx, nodes)
		if err != nil {
			return "", fmt.Errorf("%d nodes: %w", nodes, err)
		}
		fmt.Fprintf(&text, "| %d | %s | %d | %.2f | %.2f | %.2f |\n",
			nodes, thousands(rate), len(lost), median(lost), slices.Max(lost), lost[len(lost)-1])
	}
	return text.String(), nil
}

// loseSite returns the loss at many moments, in intervals. At the last of them, it kills all nodes and restores. rate
// is that of the acknowledgements, which is below lossRate on a slow machine.
func (a *archiving) loseSite(ctx context.Context, nodes int) (lost []float64, rate float64, err error) {
	t, err := a.newTarget()
	if err != nil {
		return nil, 0, err
	}
	c, err := a.startNodes(ctx, nodes, a.shippingTo(t)...)
	if err == nil {
		err = t.await(ctx, c.nodes[0], 1)
	}
	if err != nil {
		return nil, 0, err
	}
	// The first interval is left out, since the load has not yet run for long enough to lose much.
	length := time.Duration(1+2*a.rounds)*a.archiveInterval + rand.N(a.archiveInterval)
	l := &pacedLoad{nodes: c.nodes, rate: lossRate, window: length + time.Hour} // the kill ends it
	ended := make(chan error, 1)
	go func() {
		_, err := l.run(ctx)
		ended <- err
	}()
	var behind []int // acknowledged events less the entries of the last point
	began := time.Now()
	wait(ctx, a.archiveInterval)
	for time.Since(began) < length && ctx.Err() == nil {
		entries, err := t.entries(ctx)
		if err != nil {
			return nil, 0, err
		}
		// What is acknowledged during the listing counts as lost, so the figure is never too good.
		behind = append(behind, int(l.acknowledged.Load())-entries)
		wait(ctx, rand.N(2*a.archiveInterval/lossLooks))
	}
	select {
	case err := <-ended:
		return nil, 0, fmt.Errorf("the load has ended before the kill: %w", err)
	default:
	}
	took := time.Since(began)
	c.kill()
	<-ended // with the error of a closed connection
	acknowledged := int(l.acknowledged.Load())
	rate = float64(acknowledged) / took.Seconds()
	r, err := a.restore(ctx, t, acknowledged)
	if err != nil {
		return nil, 0, err
	}
	entries, err := t.entries(ctx)
	if err != nil {
		return nil, 0, err
	}
	eventless := entries - r.events
	if eventless < 0 || eventless > eventlessMax {
		return nil, 0, fmt.Errorf("the last point has %d entries, but its restore has %d events", entries, r.events)
	}
	for _, n := range append(behind, acknowledged-entries) {
		lost = append(lost, float64(max(n+eventless, 0))/(rate*a.archiveInterval.Seconds()))
	}
	return lost, rate, nil
}
