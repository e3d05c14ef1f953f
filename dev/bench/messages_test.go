package main

import (
	"math"
	"strings"
	"testing"

	"sierradb/internal/testkit/slowtest"
)

func TestRun_Messages(t *testing.T) {
	slowtest.Long(t)
	status, stdout, stderr := runBench(t, "--rows", "messages", "--cluster-sizes", "4", "--seconds", "0.01",
		"--events", "10000", "--dir", t.TempDir())
	if status != 0 {
		t.Fatalf("status %d, errors\n%s", status, stderr)
	}
	for _, op := range operations {
		wantRows(t, stdout, op.label+" | N")
	}
	if strings.Contains(stderr, absent+" messages") {
		t.Errorf("the server does not count its messages:\n%s", stderr)
	}
}

func TestClusterCosts(t *testing.T) {
	idle := clusterWork{{10, 10, 10}, {10, 10, 10}}
	costs := clusterCosts{
		"append": {{{90, 0, 0}}, clusterWork{{130, 14, 210}, {50, 12, 410}}.less(idle, 2)},
		"read":   {{{0, math.NaN(), math.NaN()}}, {{0, math.NaN(), math.NaN()}}}, // nothing could be measured
	}
	wantRows(t, costs.table([]int{1, 2}), "an append | 100 / 75.0 | 0.00 / 3.00 | 0.00 / 300",
		"a read of a stream | – / – | – / – | – / –")
}
