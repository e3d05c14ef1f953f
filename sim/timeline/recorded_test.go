package timeline_test

import (
	"bytes"
	"crypto/rand"
	"testing"

	"sierradb/core/actor"
	"sierradb/sim"
	"sierradb/sim/timeline"
)

// recorded runs a seed and keeps its spans.
func recorded(t *testing.T, seed uint64) (*timeline.Run, *sim.Result) {
	t.Helper()
	genuine := rand.Reader
	t.Cleanup(func() { rand.Reader = genuine })
	r := &timeline.Run{Plan: sim.NewPlan(seed), Replay: "simrun --seed <again>"}
	result := sim.Run(r.Plan, sim.Options{Entropy: func(s *actor.Rand) { rand.Reader = s },
		Spans: func(s *timeline.Span) { r.Spans = append(r.Spans, s) }})
	if result.Violation != nil {
		t.Fatalf("seed %d: %v", seed, result.Violation)
	}
	r.Hash, r.Virtual = result.Hash, result.Virtual
	return r, result
}

// TestHTML_Data: the page shows each span once, in order, and each request as
// one bar.
func TestHTML_Data(t *testing.T) {
	r, result := recorded(t, 12)
	var html bytes.Buffer
	if err := timeline.HTML(&html, r); err != nil {
		t.Fatal(err)
	}
	p := timeline.PageData(t, html.String())
	if len(p.Spans) != len(r.Spans) || p.Verdict != nil || p.Replay != r.Replay || len(p.Faults) != len(r.Plan.Faults) {
		t.Fatalf("%d spans of %d, verdict %v, replay %q, %d faults",
			len(p.Spans), len(r.Spans), p.Verdict, p.Replay, len(p.Faults))
	}
	requests := map[string]int{}
	last := 0.0
	for i, row := range p.Spans {
		if len(row) != 12 {
			t.Fatalf("row %d has %d columns", i, len(row))
		}
		at, lane, kind := row[0].(float64), int(row[2].(float64)), p.Words[int(row[3].(float64))]
		if at < last || lane >= len(p.Lanes) || p.Lanes[lane].Name != r.Spans[i].Lane.String() ||
			kind != string(r.Spans[i].Kind) || row[6] != r.Spans[i].Text {
			t.Fatalf("row %d is %.300v, expected %.300v", i, row, *r.Spans[i])
		}
		last = at
		if kind == string(timeline.Request) {
			requests[p.Words[int(row[11].([]any)[0].(float64))]]++
		}
	}
	if uint64(len(requests)) != result.Counters["requests"] {
		t.Errorf("%d requests on the page, the run counted %d", len(requests), result.Counters["requests"])
	}
	for name, n := range requests {
		if n != 1 {
			t.Errorf("request %s has %d bars", name, n)
		}
	}
}

// TestText_CountsAll: what a line does not show is counted in one.
func TestText_CountsAll(t *testing.T) {
	r, _ := recorded(t, 12)
	lines, folded := timeline.Lines(t, r)
	if lines < 50 {
		t.Fatalf("only %d lines", lines)
	}
	if folded < len(r.Spans)/2 || folded > len(r.Spans) {
		t.Errorf("%d of %d spans are folded", folded, len(r.Spans))
	}
}
