package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"
)

const (
	messageRows = "messages"
	// messageWindows is how many times --seconds an operation is measured. It has one round, since a cluster of another
	// size can't run meanwhile, and the round has to include the periodic work of the nodes.
	messageWindows = 5
)

// nodeWork is what a node has done. The counters are NaN for a server that lacks them.
type nodeWork struct{ micros, messages, bytes float64 }

// clusterWork has that for each node, for one operation or for one second.
type clusterWork []nodeWork

func (w clusterWork) total() (sum nodeWork) {
	for _, n := range w {
		sum.micros += n.micros
		sum.messages += n.messages
		sum.bytes += n.bytes
	}
	return sum
}

// busiest returns the processor time of the node that has used the most.
func (w clusterWork) busiest() (micros float64) {
	for _, n := range w {
		micros = max(micros, n.micros)
	}
	return micros
}

// less returns the difference to some other work, divided by a number.
func (w clusterWork) less(other clusterWork, divisor float64) clusterWork {
	rest := make(clusterWork, len(w))
	for i, n := range w {
		rest[i] = nodeWork{
			micros:   (n.micros - other[i].micros) / divisor,
			messages: (n.messages - other[i].messages) / divisor,
			bytes:    (n.bytes - other[i].bytes) / divisor,
		}
	}
	return rest
}

// clusterCosts has the work for the operations by name, with an element for each size of the cluster.
type clusterCosts map[string][]clusterWork

// messageTable measures what operations cost clusters of several sizes.
func (b *bench) messageTable(ctx context.Context) (string, error) {
	sizes, costs := orElse(b.clusterSizes, 3, 6, 12), clusterCosts{}
	for _, size := range sizes {
		if err := b.measureSize(ctx, size, costs); err != nil {
			return "", fmt.Errorf("%d nodes: %w", size, err)
		}
		if err := b.stopAll(); err != nil {
			return "", err
		}
	}
	return costs.table(sizes), nil
}

func (costs clusterCosts) table(sizes []int) string {
	head := strings.ReplaceAll(strings.Trim(fmt.Sprint(sizes), "[]"), " ", " / ") + " nodes"
	g := newGrid(head, "busiest node's share, %", "messages", "bytes")
	for _, op := range operations {
		cell := func(value func(clusterWork) float64) string {
			var figures []string
			for _, work := range costs[op.name] {
				figures = append(figures, figure(max(value(work), 0)))
			}
			return strings.Join(figures, " / ")
		}
		if costs[op.name] != nil {
			g.add(op.label,
				cell(func(w clusterWork) float64 { return 100 * w.busiest() / w.total().micros }),
				cell(func(w clusterWork) float64 { return w.total().messages }),
				cell(func(w clusterWork) float64 { return w.total().bytes }))
		}
	}
	return g.String()
}

func (b *bench) measureSize(ctx context.Context, size int, costs clusterCosts) error {
	c, err := b.startNodes(ctx, size, crowdedSettings...)
	if err == nil && size > 1 {
		err = c.awaitBalance(ctx)
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s := &service{nodes: c.nodes, window: messageWindows * b.window(), streams: b.events / 10 / serviceHistory}
	defer func() { closeClients(s.instances) }()
	if err := s.start(ctx); err != nil {
		return err
	}
	for _, op := range operations {
		if op.name != idleOperation && !slices.Contains(b.operations, op.name) {
			continue
		}
		work, err := s.measure(ctx, op)
		if err != nil {
			return fmt.Errorf("%s: %w", op.name, err)
		}
		costs[op.name] = append(costs[op.name], work)
		progress := fmt.Sprintf("bench: %d nodes, %s: %s messages", size, op.name, figure(work.total().messages))
		if op.models > 0 && op.pace != nil {
			progress += ", median lag " + figure(median(s.lags)) + " ms"
		}
		fmt.Fprintln(b.stderr, progress)
	}
	return nil
}

// workDuring returns what the nodes do in each second of a load, and how many seconds the load takes. The processor
// time leaves out the reading of the counters.
func workDuring(ctx context.Context, nodes []*server, load func() error) (clusterWork, float64, error) {
	before, after := make(clusterWork, len(nodes)), make(clusterWork, len(nodes))
	readTimes := func(work clusterWork) {
		for i, n := range nodes {
			work[i].micros = float64(cpuTime(n.pid()).Microseconds())
		}
	}
	if err := readCounters(ctx, nodes, before); err != nil {
		return nil, 0, err
	}
	readTimes(before)
	began := time.Now()
	if err := load(); err != nil {
		return nil, 0, err
	}
	elapsed := time.Since(began).Seconds()
	readTimes(after)
	err := readCounters(ctx, nodes, after)
	return after.less(before, elapsed), elapsed, err
}

func readCounters(ctx context.Context, nodes []*server, into clusterWork) error {
	return inParallel(len(nodes), func(i int) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+nodes[i].addr+"/metrics", nil)
		if err != nil {
			return err
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("read the metrics of node %d: %s", i, response.Status)
		}
		text, err := io.ReadAll(response.Body)
		into[i].messages = numberAfter(string(text), "sierradb_peer_sent_messages_total")
		into[i].bytes = numberAfter(string(text), "sierradb_peer_sent_bytes_total")
		return err
	})
}
