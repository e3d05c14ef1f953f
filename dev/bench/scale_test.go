package main

import (
	"strings"
	"testing"

	"sierradb/internal/testkit/slowtest"
	"sierradb/internal/testkit/testenv"
)

func TestRun_Scale(t *testing.T) {
	slowtest.Long(t)
	status, stdout, stderr := runBench(t, "--rows", "scale", "--cluster-sizes", "3", "--seconds", "0.01", "--rounds", "1")
	if strings.Contains(stdout, "needs root") {
		testenv.Missing(t, "the table needs root, and the cpu controller of cgroups")
	}
	if status != 0 {
		t.Fatalf("status %d, errors\n%s", status, stderr)
	}
	for _, load := range scaleLoads {
		wantRows(t, stdout, load.label+" | N")
	}
}

// A ratio compares the clusters of one run.
func TestSaturations_Table(t *testing.T) {
	run := func(rate float64) saturation { return saturation{rate: rate, leastUsed: 0.99, idle: 0.5} }
	all := saturations{{
		{run(100), run(200), run(400)},
		{run(300), {rate: 400, leastUsed: 0.9, idle: 0.2, foreign: 0.07}, run(600)},
	}}
	text := all.table([]int{3, 12})
	wantRows(t, text, "reads without routing | 200 [100..400] | 2.00 [1.50..3.00]")
	for _, want := range []string{"| 3 nodes | 12 over 3 |", "at least 90 %", "at most 7 %"} {
		if !strings.Contains(strings.ReplaceAll(text, "\n", " "), want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
}
