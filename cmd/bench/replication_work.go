package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"sierradb/cmd/process"
	"sierradb/commands/resp3"
	"sierradb/core/route"
)

// A work is what the servers do in a row of the replication table.
type work struct {
	name         string // as in --rows
	label        string
	conns, depth int // 0: no client is connected
	target       target
	withoutLoops bool // the three nodes have threads.loops=-1, as machines with more than two cores do by default
}

// A target says what the clients send to which node.
type target int

const (
	appendsAnywhere target = iota
	appendsAtLeaders
	readsAtFollower
)

var works = []work{
	{name: "64x1", label: "64 connections", conns: 64, depth: 1},
	{name: "no-loops", label: "64 connections, `threads.loops=-1`", conns: 64, depth: 1, withoutLoops: true},
	{name: "leader", label: "64 connections to the leaders", conns: 64, depth: 1, target: appendsAtLeaders},
	{name: "64x16", label: "64 connections, pipeline 16", conns: 64, depth: 16},
	{name: "1x1", label: "1 connection", conns: 1, depth: 1},
	{name: "read", label: "`ESVER` at a follower", conns: 1, depth: 1, target: readsAtFollower},
	{name: "idle", label: "an idle second of each node"},
}

func workNames() (names []string) {
	for _, w := range works {
		names = append(names, w.name)
	}
	return names
}

// replicatedStreams is how many streams there are. Each command picks one at random.
const replicatedStreams = 2048

func allStreams(string) bool { return true }

func appendTo(stream string) []byte {
	return resp3.AppendCommand(nil, "EAPPEND", stream, "Bench", "PAYLOAD", string(newPayload(0)))
}

func versionOf(stream string) []byte { return resp3.AppendCommand(nil, "ESVER", stream) }

// streamsFor returns the streams that are wanted.
func streamsFor(wanted func(stream string) bool) (streams []string) {
	for i := range replicatedStreams {
		if stream := fmt.Sprint("stream-", i); wanted(stream) {
			streams = append(streams, stream)
		}
	}
	return streams
}

// commandsFor returns a command for each stream.
func commandsFor(command func(stream string) []byte, streams []string) (commands [][]byte) {
	for _, stream := range streams {
		commands = append(commands, command(stream))
	}
	return commands
}

// plan returns the nodes over which the connections are spread, and the streams for each of them.
func (w work) plan(nodes, leaders []*server) (at []*server, streams map[*server][]string) {
	leaderOf := func(stream string) *server {
		partition := route.PartitionOf(route.HomeOf(stream), partitionsFor(len(leaders)))
		return leaders[route.BucketOf(partition, len(leaders))]
	}
	streams = map[*server][]string{}
	for _, n := range nodes {
		switch w.target {
		case appendsAnywhere:
			streams[n] = streamsFor(allStreams)
		case appendsAtLeaders:
			streams[n] = streamsFor(func(stream string) bool { return leaderOf(stream) == n })
		case readsAtFollower:
			streams[n] = streamsFor(func(stream string) bool { return leaderOf(stream) != n || len(nodes) == 1 })
		}
	}
	if w.target == appendsAtLeaders && len(nodes) > 1 {
		return leaders, streams // a node that leads more buckets gets more connections
	}
	return nodes, streams
}

// scripts returns what makes the script of each connection.
func (w work) scripts(at []*server, streams map[*server][]string) (func(conn int) script, error) {
	if w.target == appendsAtLeaders {
		v, err := process.Ask(at[0].addr, "ETICK")
		if err != nil {
			return nil, err
		}
		var tick *atomic.Int64
		if !v.IsError() { // an older release does not know the command
			tick = new(atomic.Int64)
		}
		return func(conn int) script { return newRoutedAppends(streams[at[conn%len(at)]], tick) }, nil
	}
	command := appendTo
	if w.target == readsAtFollower {
		command = versionOf
	}
	commands := map[*server][][]byte{}
	for n, list := range streams {
		commands[n] = commandsFor(command, list)
	}
	return func(conn int) script { return newReads(commands[at[conn%len(at)]], -1, conn) }, nil
}

// measureWork takes one sample of a cluster.
func (r *replication) measureWork(ctx context.Context, c *cluster, w work) (*sample, error) {
	if w.conns == 0 {
		return r.measureIdle(ctx, c)
	}
	leaders, err := c.leaders(ctx)
	if err != nil {
		return nil, err
	}
	at, streams := w.plan(c.nodes, leaders)
	scripts, err := w.scripts(at, streams)
	if err != nil {
		return nil, err
	}
	before, err := c.readMetrics(ctx)
	if err != nil {
		return nil, err
	}
	got, err := r.load(ctx, c, at, load{conns: w.conns, depth: w.depth, script: scripts})
	if err != nil {
		return nil, err
	}
	if got.ops == 0 {
		return nil, errors.New("no reply arrived in time: expected more --seconds")
	}
	after, err := c.readMetrics(ctx)
	if err != nil {
		return nil, err
	}
	// The metrics include the warm-up, because a request for them would count as work of the measurement.
	if events := after.events - before.events; events > 0 {
		got.usage.syncs = (after.syncs - before.syncs) / events * float64(got.ops)
	}
	got.usage.socketWrites -= float64(got.ops) / float64(w.depth) // those of the clients
	return got, nil
}

// measureIdle takes a sample in which a second of a node stands for a reply.
func (r *replication) measureIdle(ctx context.Context, c *cluster) (*sample, error) {
	for _, n := range c.nodes {
		n.awaitIdle(ctx)
	}
	used := c.meter(ctx, r.window())
	return &sample{
		ops: uint64(len(c.nodes)), elapsed: time.Second, serverCPU: time.Duration(used.cpu / r.seconds),
		usage: used.divided(r.seconds),
	}, ctx.Err()
}
