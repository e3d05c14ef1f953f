package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// turnIntervals is the length of a turn, in intervals of the archive.
const turnIntervals = 3

// delay compares the latency of appends at half load on a server with an archive and on one without.
func (a *archiving) delay(ctx context.Context) (string, error) {
	t, err := a.newTarget()
	if err != nil {
		return "", err
	}
	var servers []*server // without an archive, and with one
	for _, settings := range [][]string{nil, a.shippingTo(t)} {
		c, err := a.startNodes(ctx, 1, settings...)
		if err != nil {
			return "", err
		}
		servers = append(servers, c.nodes[0])
	}
	// Both servers get the full load, so that their stores are alike.
	var full []float64
	for _, s := range servers {
		l := load{nodes: []*server{s}, shape: shape{conns: orderConns, depth: 1}, warm: a.warm(), window: a.window(),
			script: newOrderScript}
		got, err := l.run(ctx)
		if err != nil {
			return "", err
		}
		full = append(full, got.rate())
		s.awaitIdle(ctx)
	}
	rate := full[0] / 2
	var p50, p99 [2][]float64
	for range a.rounds {
		for i, s := range servers {
			if err := awaitQuiet(ctx, t, servers); err != nil {
				return "", err
			}
			l := &pacedLoad{nodes: []*server{s}, rate: rate, warm: a.warm(), window: turnIntervals * a.archiveInterval}
			h, err := l.run(ctx)
			if err != nil {
				return "", err
			}
			p50[i] = append(p50[i], inMillis(h.quantile(0.5)))
			p99[i] = append(p99[i], inMillis(h.quantile(0.99)))
		}
	}
	var text strings.Builder
	fmt.Fprintf(&text, "Milliseconds at %s appends a second, with an interval of %s, median [least..most] of the "+
		"turns:\n\n| latency | with the archive | without | ratio |\n| --- | ---: | ---: | ---: |\n",
		thousands(rate), a.archiveInterval)
	row := func(name string, turns [2][]float64) {
		cell := func(v []float64) string {
			return fmt.Sprintf("%.2f [%.2f..%.2f]", median(v), slices.Min(v), slices.Max(v))
		}
		fmt.Fprintf(&text, "| %s | %s | %s | %.2f |\n",
			name, cell(turns[1]), cell(turns[0]), median(turns[1])/median(turns[0]))
	}
	row("p50", p50)
	row("p99", p99)
	return text.String(), nil
}

// awaitQuiet waits until the work that one turn has left can't disturb the next. The last server has the archive.
func awaitQuiet(ctx context.Context, t *archiveTarget, servers []*server) error {
	shipping := servers[len(servers)-1]
	events, err := countEvents(shipping.addr)
	if err == nil {
		err = t.await(ctx, shipping, events)
	}
	for _, s := range servers {
		s.awaitIdle(ctx)
	}
	return err
}
