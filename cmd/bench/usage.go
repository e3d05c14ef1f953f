package main

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"sierradb/cmd/process"
)

// usage is what the nodes of a cluster have used together. A count that the system does not provide is NaN.
type usage struct {
	cpu      float64 // in nanoseconds
	switches float64 // how often a thread got a core
	writes   float64 // system calls, for files and sockets
	// socketWrites are the TCP segments with new data. On loopback, a write of up to 64 KiB is one segment. Linux counts
	// them for the whole machine, so other traffic adds to them.
	socketWrites float64
	syncs        float64
}

func (u usage) minus(v usage) usage {
	return usage{
		u.cpu - v.cpu, u.switches - v.switches, u.writes - v.writes, u.socketWrites - v.socketWrites, u.syncs - v.syncs,
	}
}

func (u usage) divided(by float64) usage {
	return usage{u.cpu / by, u.switches / by, u.writes / by, u.socketWrites / by, u.syncs / by}
}

// meter waits for some time, and returns what the nodes have used meanwhile, except for syncs.
func (c *cluster) meter(ctx context.Context, window time.Duration) usage {
	began := time.Now()
	before := c.readUsage()
	wait(ctx, window-time.Since(began))
	took := time.Since(began) // longer than the window on a busy machine
	return c.readUsage().minus(before).divided(took.Seconds() / window.Seconds())
}

// readUsage returns what the nodes have used since they started, except for syncs.
func (c *cluster) readUsage() usage {
	u := usage{socketWrites: netStatistic(readProc("/proc/net/netstat"), "TCPOrigDataSent")}
	for _, n := range c.nodes {
		u.writes += numberAfter(readProc(fmt.Sprintf("/proc/%d/io", n.pid())), "syscw:")
		cpu, switches := scheduled(n.pid())
		u.cpu += cpu
		u.switches += switches
	}
	return u
}

// scheduled returns the processor time of a process in nanoseconds, and how often its threads got a core. The times of
// the scheduler are exact, while cpuTime is too coarse for an idle node. Go keeps its threads.
func scheduled(pid int) (cpu, switches float64) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	if len(threads) == 0 {
		return float64(cpuTime(pid)), math.NaN()
	}
	for _, thread := range threads {
		if fields := strings.Fields(readProc(thread)); len(fields) == 3 {
			cpu += parseNumber(fields[0])
			switches += parseNumber(fields[2])
		}
	}
	return cpu, switches
}

// counters are some metrics of a cluster.
type counters struct {
	events float64 // in the store
	syncs  float64 // of all nodes
}

func (c *cluster) readMetrics(ctx context.Context) (counters, error) {
	var all counters
	for _, n := range c.nodes {
		text, err := process.Request(ctx, http.MethodGet, "http://"+n.addr+"/metrics", "")
		if err != nil {
			return all, fmt.Errorf("read the metrics: %w", err)
		}
		all.events = max(all.events, numberAfter(string(text), "sierradb_events_total"))
		all.syncs += numberAfter(string(text), "sierradb_sync_duration_seconds_count")
	}
	return all, nil
}

// readProc returns the content of a file in /proc, or "" if it can't be read.
func readProc(path string) string {
	b, _ := os.ReadFile(path)
	return string(b)
}

// numberAfter returns the number in the line that begins with a name.
func numberAfter(text, name string) float64 {
	for line := range strings.Lines(text) {
		if fields := strings.Fields(line); len(fields) == 2 && fields[0] == name {
			return parseNumber(fields[1])
		}
	}
	return math.NaN()
}

// netStatistic returns a counter of /proc/net/netstat, where a line of values follows each line of names.
func netStatistic(text, name string) float64 {
	lines := strings.Split(text, "\n")
	for i := 1; i < len(lines); i += 2 {
		values := strings.Fields(lines[i])
		if at := slices.Index(strings.Fields(lines[i-1]), name); at >= 0 && at < len(values) {
			return parseNumber(values[at])
		}
	}
	return math.NaN()
}

func parseNumber(text string) float64 {
	n, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return math.NaN()
	}
	return n
}
