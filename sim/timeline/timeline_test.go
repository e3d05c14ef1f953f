package timeline

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/sim/plan"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// data is what a page hands to its script.
func data(t *testing.T, html string) *page {
	t.Helper()
	_, rest, found := strings.Cut(html, `<script type="application/json" id="data">`)
	text, _, ended := strings.Cut(rest, "</script>")
	if !found || !ended {
		t.Fatal("the page holds no data")
	}
	p := new(page)
	if err := json.Unmarshal([]byte(text), p); err != nil {
		t.Fatalf("the data of the page: %v", err)
	}
	return p
}

func write(t *testing.T, r *Run) string {
	t.Helper()
	var b bytes.Buffer
	if err := HTML(&b, r); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// outside is whatever makes a browser ask a network or another file.
var outside = regexp.MustCompile(`(?i)https?:|\bsrc=|<link|@import|url\(|\bfetch\(|\bimport\b[ (]|XMLHttpRequest|WebSocket`)

func TestHTML_NeedsNothingElse(t *testing.T) {
	for _, part := range []string{pageHTML, pageCSS, modelJS, drawJS, panelJS, mainJS} {
		if m := outside.FindString(part); m != "" {
			t.Errorf("the page asks for something outside: %q", m)
		}
	}
	html := write(t, short())
	if m := regexp.MustCompile(`(?i)https?:`).FindString(html); m != "" {
		t.Errorf("the page of a run holds %q", m)
	}
	if strings.Contains(html, "{{") {
		t.Error("a part of the page was not filled in")
	}
}

// TestHTML_Hostile: nothing that a run holds can end the script that holds it.
func TestHTML_Hostile(t *testing.T) {
	r := short()
	r.Spans[0].Text = "</script><script>alert(1)</script> {{style}}"
	html := write(t, r)
	if strings.Contains(html, "alert(1)</script>") {
		t.Error("text of the run is part of the page's own code")
	}
	if p := data(t, html); p.Spans[0][6] != r.Spans[0].Text {
		t.Errorf("the text came out as %q", p.Spans[0][6])
	}
}

// short is a run made by hand: an append is acknowledged, the power goes, and
// the entry is not there any more.
func short() *Run {
	const ms = actor.Millisecond
	world, node := Lane{Role: World}, Lane{Role: Node}
	bucket, disk := Lane{Role: Bucket}, Lane{Role: Disk}
	client, session := Lane{Role: Client}, Lane{Role: Session}
	p := &plan.Plan{Seed: 7, Mode: "swarm", Faults: []plan.Fault{{Kind: plan.Power, At: 5 * ms, Cut: "loses-all"}}}
	p.Knobs.Buckets, p.Knobs.Partitions, p.Knobs.AppendTimeout = 1, 1, 300*ms
	fault := []string{"fault 0"}
	ofAppend := []string{"c0/0", "append #0", "bucket 0 entry 2"}
	spans := []*Span{
		{At: 0, End: 5 * ms, Lane: node, Kind: Life, Text: "life 1 of the process", Tags: []string{"life 1"}},
		{At: 0, End: ms, Lane: bucket, Kind: State, Text: "recovers; 0 entries were visible before", Outcome: Recovers},
		{At: 0, End: 0, Lane: disk, Kind: File, Text: "open buckets/00000/0000000001.seg"},
		{At: 0, End: 0, Lane: disk, Kind: File, Text: "read buckets/00000/0000000001.seg [0,+4096)"},
		{At: ms, End: ms, Lane: bucket, Kind: Entry, Index: 1, Text: "entry 1 becomes visible: no data",
			Tags: []string{"bucket 0 entry 1"}},
		{At: ms, End: 5 * ms, Lane: bucket, Kind: State, Text: "serves", Outcome: Serves},
		{At: 2 * ms, End: 4 * ms, Lane: client, Kind: Request, Text: "c0/0 EAPPEND s0 e0.0 -> OK, sequence 0", Outcome: Done,
			Details: []Detail{{Name: "goes to", Value: "partition 0 in bucket 0"}}, Tags: ofAppend},
		{At: 2 * ms, End: 2 * ms, Lane: bucket, Kind: Message, Text: "please append", From: session, Sent: 2*ms - 1,
			Tags: ofAppend[:2]},
		{At: 2 * ms, End: 3 * ms, Lane: disk, Kind: Barrier, Text: "sync of replica-0", Outcome: Done},
		{At: 3 * ms, End: 3 * ms, Lane: bucket, Kind: Entry, Index: 2, Text: "entry 2 becomes visible: s0@0=e0.0",
			Tags: ofAppend[1:]},
		{At: 4 * ms, End: 4 * ms, Lane: client, Kind: Request, Text: "c0/1 PING -> +PONG", Outcome: Done,
			Tags: []string{"c0/1"}},
		{At: 4 * ms, End: 5 * ms, Lane: client, Kind: Request,
			Text: "c0/2 EAPPEND s0 e1.0 -> no reply: the connection is lost", Outcome: Unknown,
			Details: []Detail{{Name: "goes to", Value: "partition 0 in bucket 0"}}, Tags: []string{"c0/2", "append #1"}},
		{At: 4 * ms, End: 5 * ms, Lane: client, Kind: Request,
			Text: "c0/3 EAPPEND s0 e2.0 -> no reply: the connection is lost", Outcome: Unknown,
			Details: []Detail{{Name: "goes to", Value: "partition 0 in bucket 0"}}, Tags: []string{"c0/3", "append #2"}},
		{At: 4 * ms, End: 5 * ms, Lane: disk, Kind: Barrier,
			Text: "sync of replica-0: the process dies before it is done", Outcome: Lost},
		{At: 5 * ms, End: 5 * ms, Lane: world, Kind: Fault, Text: "power is lost", Tags: fault,
			Details: []Detail{{Name: "of the plan", Value: "fault 0: " + p.Faults[0].String()}}},
		{At: 6 * ms, End: 7 * ms, Open: true, Lane: node, Kind: Life, Text: "life 2 of the process",
			Tags: []string{"life 2"}},
		{At: 6 * ms, End: 6 * ms, Lane: bucket, Kind: State, Text: "recovers; 2 entries were visible before",
			Outcome: Recovers},
		{At: 6 * ms, End: 6 * ms, Lane: disk, Kind: File, Text: "truncate buckets/00000/0000000001.seg to 104",
			Details: []Detail{{Name: "during", Value: "recovery"}}},
		{At: 6 * ms, End: 6 * ms, Lane: bucket, Kind: EntryAgain, Index: 1, Text: "entry 1 is visible again: no data",
			Tags: []string{"bucket 0 entry 1"}},
		{At: 7 * ms, End: 7 * ms, Lane: bucket, Kind: Entry, Index: 2,
			Text: "entry 2 is visible again and breaks D3 immutable: no data", Tags: []string{"bucket 0 entry 2"}},
	}
	v := &Violation{
		Property: "D3 immutable", Text: "bucket 0 entry 2 was visible with s0@0=e0.0, and comes back with no data",
		At: 7 * ms,
	}
	spans = append(spans, &Span{
		At: v.At, End: v.At, Lane: world, Kind: Broken, Text: v.Property + ": " + v.Text, Tags: TagsIn(v.Text),
	})
	return &Run{Plan: p, Virtual: 7 * ms, Violation: v, Spans: spans}
}

// TestText_Golden: the text form of the hand-made run, whole and cut.
func TestText_Golden(t *testing.T) {
	for name, last := range map[string]int{"whole.txt": 0, "last.txt": 6} {
		var b bytes.Buffer
		if err := Text(&b, short(), last); err != nil {
			t.Fatal(err)
		}
		file := filepath.Join("testdata", name)
		if *update {
			if err := os.WriteFile(file, b.Bytes(), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		want, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if got := b.String(); got != string(want) {
			t.Errorf("%s: got\n%s\nexpected\n%s", name, got, want)
		}
	}
}

// TestRun_LateViolation: a check that looks at the whole run finds no span of
// its own.
func TestRun_LateViolation(t *testing.T) {
	r := short()
	r.Spans = r.Spans[:len(r.Spans)-1]
	r.Violation = &Violation{
		Property: "D4 linearizable", Text: "no order of the 2 operations on partition 0 explains their answers",
		Meaning: "Some order of all requests explains all answers.",
	}
	before := len(r.Spans)
	p := data(t, write(t, r))
	if p.Verdict == nil || p.Verdict.At != r.Virtual || p.Verdict.Meaning == "" || len(p.Spans) != before+1 ||
		len(r.Spans) != before {
		t.Errorf("verdict %+v, %d spans of %d", p.Verdict, len(p.Spans), before)
	}
	var b bytes.Buffer
	if err := Text(&b, r, 0); err != nil || !strings.HasSuffix(b.String(), "explains their answers\n") {
		t.Errorf("%v: the violation is not last in\n%s", err, b.String())
	}
}

// TestRelated: from an entry to its append, its requests, and no further.
func TestRelated(t *testing.T) {
	r := short()
	tags := related(r.Spans, r.violation())
	for _, want := range []string{"bucket 0 entry 2", "append #0", "c0/0"} {
		if !tags[want] {
			t.Errorf("%s does not belong to the violation: %v", want, tags)
		}
	}
	for _, other := range []string{"c0/1", "c0/2", "append #1", "bucket 0 entry 1", "fault 0"} {
		if tags[other] {
			t.Errorf("%s belongs to the violation: %v", other, tags)
		}
	}
}

func TestUnusual(t *testing.T) {
	fields := reflect.TypeOf(plan.Knobs{})
	for name, m := range knobMeanings {
		f, ok := fields.FieldByName(name)
		if !ok || f.Type != reflect.TypeOf(m.usual) {
			t.Errorf("knob %s: usual is a %T, the plan has %v", name, m.usual, f.Type)
		}
	}
	k := plan.Knobs{AppendTimeout: 300 * actor.Millisecond, ScanCount: 100}
	list := unusual(&k)
	if !slices.ContainsFunc(list, func(n knob) bool { return n.Name == "AppendTimeout" && n.Value == "300.000 ms" }) ||
		slices.ContainsFunc(list, func(n knob) bool { return n.Name == "ScanCount" }) {
		t.Errorf("unusual: %v", list)
	}
}
