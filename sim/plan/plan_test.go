package plan

import (
	"reflect"
	"slices"
	"strings"
	"testing"
)

var shares = []Share{{Weight: 3}, {Weight: 1, Optional: true}}

func TestNew_Modes(t *testing.T) {
	modes := map[string]int{}
	for seed := range uint64(600) {
		p := New(seed, shares, 1)
		modes[p.Mode]++
		if p.Mode == "calm" && len(p.Faults) > 0 {
			t.Fatalf("seed %d is calm with %d faults", seed, len(p.Faults))
		}
	}
	if modes["all"] < 150 || modes["swarm"] < 240 || modes["calm"] < 70 {
		t.Errorf("600 seeds drew %v, expected about 200 all, 300 swarm, 100 calm", modes)
	}
}

// TestText: a plan that was written and read is the same plan.
func TestText(t *testing.T) {
	for seed := range uint64(50) {
		p := New(seed, shares, 1)
		p.Comment = []string{"A comment.", "", "Its end."}
		p.Finds = []Finding{{Bug: "a-bug", Property: "D3 immutable"}}
		p.Skip = []RequestID{{Client: 1, N: 7}}
		p.Script = []Request{
			{Client: 1, At: 5, Bad: true, Sub: 2, Workload: "a b", Args: [][]byte{[]byte("ECHO"), nil, []byte("\x00 \"#")}},
		}
		again, err := Parse(p.Text())
		if err != nil {
			t.Fatalf("%v in\n%s", err, p.Text())
		}
		if !reflect.DeepEqual(again, p) {
			t.Fatalf("seed %d: the plan changes on its way through text:\n%s\n%s", seed, p.Text(), again.Text())
		}
	}
}

// TestParse_Refuses adds a wrong line to a good plan.
func TestParse_Refuses(t *testing.T) {
	good := string(New(5, shares, 1).Text())
	for _, c := range []struct{ line, want string }{
		{"speed 3", "begins with"},
		{"seed x", "invalid syntax"},
		{"skip 1", "needs 2 words"},
		{"skip a b", "expected integer"},
		{"knob Colour=red", "not Name=value of Knobs"},
		{"knob Depth=many", "Depth"},
		{"knob Depth=0", "at least 1"},
		{"knob ThinkMax=3", "missing unit"},
		{"mode wild", "mode is"},
		{"fault lightning At=1s", "no fault is called that"},
		{"fault power At=1s Cut=most", "no mode of a power cut"},
		{"fault power At=1s", "no mode of a power cut"},
		{"fault power Color=red", "not Name=value of Fault"},
		{"scripted\nrequest 0 1ms PING \"x", "does not end"},
		{"scripted\nrequest x 1ms PING", "number of its client"},
		{"scripted\nrequest 0 soon PING", "a time"},
		{"request 0 1ms PING", "follow the line"},
		{"scripted\nrequest 99 1ms PING", "client 99"},
		{"scripted\nrequest 0 31s PING", "its time"},
		{"fault connection-loss At=1ms Arg=-1", "Arg must not be negative"},
		{"fault kill-at-op Life=1 Op=3 Where=sideways", "Where is"},
		{"fault pause At=1ms For=100000h", "too long"},
		{"knob Sector=7", "Sector is"},
		{"knob SegmentSize=1", "SegmentSize"},
		{"knob ChunkMax=-3", "ChunkMax must not"},
		{"skip -1 3", "count from 0"},
	} {
		p, err := Parse([]byte(good + c.line + "\n"))
		if err == nil {
			err = p.Check()
		}
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, expected an error with %q", c.line, err, c.want)
		}
	}
}

// TestWithout removes each class of faults from a plan, and nothing else.
func TestWithout(t *testing.T) {
	for _, c := range Classes() {
		if slices.ContainsFunc(aimedClasses, named(c.Name)) {
			continue // only profiles have it
		}
		seen, nodes, replicas := 0, 1, 0
		isIt := func(o FaultClass) bool { return o.Name == c.Name }
		if slices.ContainsFunc(clusterClasses, isIt) {
			nodes = 3
		} else if !slices.ContainsFunc(classes, isIt) {
			nodes, replicas = 7, 3
		}
		for seed := range uint64(30) {
			p, rest := draw(seed, shares, nodes, replicas), draw(seed, shares, nodes, replicas)
			p.AddArchive(false)
			rest.AddArchive(false)
			if !rest.Without(c.Name) {
				t.Fatalf("there is no class %s", c.Name)
			}
			of := func(f Fault) bool { return f.Class == c.Name }
			if slices.ContainsFunc(rest.Faults, of) || !reflect.DeepEqual(rest.Knobs, p.Knobs) ||
				!slices.Equal(rest.Faults, slices.DeleteFunc(slices.Clone(p.Faults), of)) {
				t.Fatalf("seed %d without %s is\n%s", seed, c.Name, rest.Text())
			}
			seen += len(p.Faults) - len(rest.Faults)
		}
		if seen == 0 {
			t.Errorf("30 seeds have no fault of class %s", c.Name)
		}
	}
	if New(1, shares, 1).Without("rain") {
		t.Error("a class that does not exist was removed")
	}
}
