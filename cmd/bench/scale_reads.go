package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"sierradb/cmd/process"
	"sierradb/commands/resp3"
)

// Scans at a node that has a bucket, and at one that has not.

// scanned is the partition that is scanned, and its bucket. Bucket 0 has more replicas than the others.
const scanned = 1

// scanLoad returns a load of scans of so many events each, from all over a partition.
func scanLoad(at *server, conns, count int) (load, error) {
	last, err := process.Ask(at.addr, "EPSEQ", strconv.Itoa(scanned))
	if err != nil {
		return load{}, fmt.Errorf("ask how long a partition is: %w", err)
	}
	var commands [][]byte
	for from := 0; from+count <= int(last.Int) && len(commands) < 1000; from += count {
		commands = append(commands, resp3.AppendCommand(nil, "EPSCAN", strconv.Itoa(scanned), strconv.Itoa(from), "+",
			"COUNT", strconv.Itoa(count)))
	}
	if len(commands) == 0 {
		return load{}, fmt.Errorf("partition %d has fewer than %d events: expected more --events", scanned, count)
	}
	reads := func(conn int) script { return newReads(commands, int64(count), conn) }
	return load{conns: conns, depth: 1, script: reads}, nil
}

// remote measures scans at the leader of a bucket, at a follower, and at a node without a replica.
func (s *scaling) remote(ctx context.Context) (string, error) {
	c, err := s.found(ctx, s.binary, 1, 3, 4)
	defer c.stop()
	if err == nil {
		err = c.nodes[0].fill(ctx, s.events)
	}
	if err != nil {
		return "", err
	}
	var text strings.Builder
	text.WriteString("Events a second that `EPSCAN` gets of one bucket, and µs of processor time that all nodes take " +
		"for one:\n\n| connections | COUNT | at its leader | at a follower | at a node without it | " +
		"of the leader's rate | µs: leader, follower, without |\n| --- | --- | --- | --- | --- | --- | --- |\n")
	for _, row := range []struct{ conns, count int }{{1, scanEvents}, {16, scanEvents}, {1, 1000}, {16, 1000}} {
		l, err := scanLoad(c.nodes[0], row.conns, row.count)
		if err != nil {
			return "", err
		}
		all, err := s.alternate(3, func(cell int) (*sample, error) {
			n, err := c.reader(ctx, cell)
			if err != nil {
				return nil, err
			}
			return s.load(ctx, c, []*server{n}, l)
		})
		if err != nil {
			return "", err
		}
		fmt.Fprintf(&text, "| %d | %d | %s | %s | %s | %.2f | %.2f, %.2f, %.2f |\n", row.conns, row.count,
			all[0].rates(true), all[1].rates(true), all[2].rates(true), all[2].rate(true)/all[0].rate(true),
			all[0].cost(true), all[1].cost(true), all[2].cost(true))
	}
	return text.String(), nil
}

// reader returns the node that leads the scanned bucket now (0), one that follows (1), or one without a replica (2).
func (c *cluster) reader(ctx context.Context, which int) (*server, error) {
	ctx, cancel := context.WithTimeout(ctx, settleMax)
	defer cancel()
	state, err := c.await(ctx, c.nodes[0], func(state *process.Cluster) error { return state.AtRest(len(c.nodes)) })
	if err != nil {
		return nil, err
	}
	b := &state.Buckets[scanned]
	at := slices.IndexFunc(state.Nodes, func(n process.Node) bool {
		return []bool{n.Index == b.Leader, n.Index != b.Leader && b.Has(n.Index), !b.Has(n.Index)}[which]
	})
	if at < 0 {
		return nil, fmt.Errorf("bucket %d has %d copies, expected 3", scanned, len(b.Replicas))
	}
	return c.nodes[at], nil
}
