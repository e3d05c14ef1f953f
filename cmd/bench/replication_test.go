package main

import (
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
)

func TestWork_Plan(t *testing.T) {
	nodes := []*server{{}, {}, {}}
	leaders := []*server{nodes[0], nodes[1], nodes[2], nodes[0]}
	at, appends := work{target: appendsAtLeaders}.plan(nodes, leaders)
	if len(at) != len(leaders) {
		t.Errorf("the connections are spread over %d places, want one for each bucket", len(at))
	}
	_, reads := work{target: readsAtFollower}.plan(nodes, leaders)
	total := 0
	for i, n := range nodes {
		total += len(appends[n])
		if len(appends[n])+len(reads[n]) != replicatedStreams {
			t.Errorf("node %d leads %d streams and follows %d, want all together", i, len(appends[n]), len(reads[n]))
		}
	}
	if total != replicatedStreams {
		t.Errorf("the nodes lead %d streams, want each of %d once", total, replicatedStreams)
	}
	_, reads = work{target: readsAtFollower}.plan(nodes[:1], []*server{nodes[0], nodes[0], nodes[0]})
	if got := reads[nodes[0]]; len(got) != replicatedStreams {
		t.Errorf("a single node gets %d reads, want one of each stream", len(got))
	}
}

func TestRoutedAppends(t *testing.T) {
	s := newRoutedAppends([]string{"a"}, new(atomic.Int64))
	for _, tick := range []string{"9", "7"} {
		if wrong := s.check(summarize([]byte("%1\r\n+tick\r\n:" + tick + "\r\n"))); wrong != "" {
			t.Fatal(wrong)
		}
	}
	v, _, err := resp3.Parse(s.batch(nil, 1))
	if err != nil || len(v.Elems) != 9 {
		t.Fatalf("the command is %s, %v", v, err)
	}
	if uuid.Validate(v.Elems[4].Text()) != nil || v.Elems[8].Text() != "9" {
		t.Errorf("the command is %s, want an event id and the highest tick", v)
	}
}

func TestCostTable(t *testing.T) {
	cell := func(ops uint64, cpu time.Duration) series {
		used := usage{switches: math.NaN(), writes: 20_000, socketWrites: 1500, syncs: 30}
		return series{{ops: ops, elapsed: time.Second, serverCPU: cpu, usage: used}}
	}
	rows := []comparison{{works[0], 4, []series{
		cell(10_000, 100*time.Millisecond), cell(1000, 45*time.Millisecond),
		cell(10_000, 125*time.Millisecond), cell(1000, 100*time.Millisecond),
	}}}
	got := costTable(rows) + olderTable(rows, "the older one")
	for _, want := range []string{
		"| 64 connections | 4 | 4.50 [4.50..4.50] | 10 / 45 | 10,000 / 1,000 | 0.003 / 0.030 | " +
			"0.15 / 1.50 | 2.00 / 20 | – / – |",
		"| 64 connections | 4 | 0.80 [0.80..0.80] | 0.45 [0.45..0.45] | 8.00 [8.00..8.00] |",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the tables lack %q:\n%s", want, got)
		}
	}
}

func TestUsage_Parsing(t *testing.T) {
	const netstat = "TcpExt: A TCPOrigDataSent\nTcpExt: 1 22\nIpExt: B\nIpExt: 3\n"
	if got := netStatistic(netstat, "TCPOrigDataSent"); got != 22 {
		t.Errorf("netStatistic = %g, want 22", got)
	}
	const metrics = "# TYPE total counter\ntotal_bytes 1\ntotal 1.5e+06\n"
	if got := numberAfter(metrics, "total"); got != 1.5e6 {
		t.Errorf("numberAfter = %g, want 1.5e6", got)
	}
	if !math.IsNaN(netStatistic("", "A")) || !math.IsNaN(numberAfter(metrics, "other")) {
		t.Error("a missing counter is taken for a number")
	}
}
