package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"
)

const overloadRows = "overload"

// An overload is a value of --overloads.
type overload struct {
	name       string
	measure    func(*trial, context.Context) error
	isIsolated bool // it mounts disks or redirects connections
}

var overloads = []overload{
	{"pipelines", (*trial).pipelines, false},
	{"crowd", (*trial).crowd, false},
	{"handshakes", (*trial).handshakes, false},
	{"cold", (*trial).coldReads, true},
	{"volume", (*trial).fullVolume, true},
	{"storm-go", (*trial).stormOfGoAppends, false},
	{"storm-python", (*trial).stormOfPythonReads, false},
	{"rates", (*trial).usualRates, false},
	{"rates-far", (*trial).ratesOfFarNodes, true},
}

func overloadNames() (names []string) {
	for _, o := range overloads {
		names = append(names, o.name)
	}
	return names
}

// errSkipped begins the error of a load that this machine can't run.
var errSkipped = errors.New("skipped")

// A trial measures one overload on one number of nodes.
type trial struct {
	*bench
	nodes int
	rows  *grid
}

// overloadTable shows what clients that ask for too much cost the nodes and other clients.
func (b *bench) overloadTable(ctx context.Context) (string, error) {
	selected := slices.DeleteFunc(slices.Clone(overloads), func(o overload) bool {
		return !slices.Contains(b.overloads, o.name)
	})
	var unisolated error
	if !isIsolated() && slices.ContainsFunc(selected, func(o overload) bool { return o.isIsolated }) {
		text, err := b.isolate(ctx)
		if !errors.Is(err, errSkipped) {
			return text, err
		}
		unisolated = err
	}
	rows := newGrid("load", "nodes", "result", "elections", "errors", "light client, ms: median / worst",
		"probes: failed / worst ms", "MiB: peak / limit")
	notes := ""
	for _, o := range selected {
		err := unisolated
		if err == nil || !o.isIsolated {
			err = b.runOverload(ctx, o, rows)
		}
		if errors.Is(err, errSkipped) {
			notes += "\n" + wrap(fmt.Sprintf("`%s` was %v.", o.name, err)) + "\n"
		} else if err != nil {
			return "", fmt.Errorf("%s: %w", o.name, err)
		}
	}
	return rows.String() + notes, nil
}

func (b *bench) runOverload(ctx context.Context, o overload, rows *grid) error {
	began := time.Now()
	for _, nodes := range orElse(b.nodeCounts, 1, 3) {
		err := o.measure(&trial{bench: b, nodes: nodes, rows: rows}, ctx)
		if err = errors.Join(err, b.stopAll(), ctx.Err()); err != nil {
			return err
		}
	}
	fmt.Fprintf(b.stderr, "bench: %s took %.0f s\n", o.name, time.Since(began).Seconds())
	return nil
}

// pace returns the duration of a part of a load, which is so many seconds unless --overload-scale says otherwise.
func (t *trial) pace(usual float64) time.Duration { return seconds(usual * t.overloadScale) }

// start starts the nodes of a cluster, and waits until they are ready and their leaders are in place.
func (t *trial) start(ctx context.Context, c *cluster) error {
	if t.nodes == 1 {
		return c.startSingle(ctx)
	}
	if err := c.startTogether(ctx, t.nodes); err != nil {
		return err
	}
	if err := c.awaitBalance(ctx); err != nil {
		return err
	}
	for _, n := range c.nodes {
		if _, err := n.ready(ctx, startMax, func() error { return n.probeHTTP(ctx, "/readyz") }); err != nil {
			return err
		}
	}
	return nil
}

// add adds a row, and shows it at once.
func (t *trial) add(label, result string, w *watch) {
	before := t.rows.Len()
	t.rows.add(append([]string{label, strconv.Itoa(t.nodes), result}, w.cells()...)...)
	fmt.Fprint(t.stderr, t.rows.String()[before:])
	for _, line := range w.details() {
		fmt.Fprintln(t.stderr, "    "+line)
	}
}
