package main

import (
	"encoding/xml"
	"math"
	"slices"
	"strings"
	"testing"

	"sierradb/internal/heavy"
)

func TestRun_Scale(t *testing.T) {
	heavy.Skip(t)
	status, stdout, stderr := runBench(t, "--rows", "scale", "--cluster-sizes", "4", "--seconds", "0.01",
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

func TestScaleCosts(t *testing.T) {
	idle := clusterWork{{10, 10, 10}, {10, 10, 10}}
	costs := scaleCosts{
		"append": {{{90, 0, 0}}, clusterWork{{130, 14, 210}, {50, 12, 410}}.less(idle, 2)},
		"read":   {{{0, math.NaN(), math.NaN()}}, {{0, math.NaN(), math.NaN()}}}, // nothing could be measured
	}
	sizes := []int{1, 2}
	wantRows(t, costs.table(sizes), "an append | 90.0 / 60.0 | 100 / 75.0 | 0.00 / 3.00 | 0.00 / 300",
		"a read of a stream | 0.00 / 0.00 | – / – | – / – | – / –")
	if got := costs.curves(sizes); len(got) != 2 || !slices.Equal(got[1].factors, []float64{1, 1.5}) {
		t.Errorf("the curves are %v, want the ideal and that of appends", got)
	}
	var image struct {
		Texts []string `xml:"text"`
	}
	if err := xml.Unmarshal([]byte(costs.chart(sizes)), &image); err != nil || !slices.Contains(image.Texts, "appends") {
		t.Errorf("the chart has the texts %q: %v", image.Texts, err)
	}
}
