package sim

import (
	"crypto/rand"
	"encoding/json"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/internal/testkit/slowtest"
	"sierradb/sim/coverage"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/workload"
	"sierradb/sim/internal/world"
	"sierradb/sim/mutants"
	"sierradb/sim/plan"
	"sierradb/sim/timeline"
)

// options are those of a test process, which runs one simulation at a time.
func options(t *testing.T) Options {
	genuine := rand.Reader
	t.Cleanup(func() { rand.Reader = genuine })
	return Options{Entropy: func(r *actor.Rand) { rand.Reader = r }, Stack: debug.Stack}
}

// TestSim runs a few fixed seeds; simrun runs any number.
func TestSim(t *testing.T) {
	modes := map[string]int{}
	sum := make(checker.Counters)
	for seed := range slowtest.Size[uint64](30, 8) {
		p := NewPlan(seed)
		r := Run(p, options(t))
		if r.Violation != nil {
			t.Fatalf("%v\n%s\nreplay: go run ./cmd/simrun --seed %d --nodes 1 --journal=false", r.Violation, r.Stack, seed)
		}
		if v, _ := r.CheckLinear(); v != nil {
			t.Fatalf("seed %d: %v", seed, v)
		}
		modes[p.Mode]++
		for _, name := range r.Counters.Names() {
			sum.Add(name, r.Counters[name])
		}
	}
	if testing.Short() {
		return // too few seeds to reach all that follows
	}
	if len(modes) != 3 {
		t.Errorf("modes drawn: %v, expected all, swarm and calm", modes)
	}
	// A run in which nothing happens is clean, too.
	// The list is of what a quarter of the seeds or more counts.
	for _, name := range []string{"appends acknowledged", "events read", "power cuts", "process deaths",
		"crashes in recovery", "sectors torn",
		"bits flipped", "damage reported", "retries acknowledged", "connections cut", "replies WRONGVER",
		"replies IDCONFLICT",
		"malformed requests", checker.CheckedToTheEnd, "mark log rolled"} {
		if sum[name] == 0 {
			t.Errorf("30 seeds never counted %q", name)
		}
	}
}

func TestSim_SameSeedSameRun(t *testing.T) {
	for _, seed := range slowtest.Size([]uint64{3, 14, 15}, []uint64{3}) {
		a, b := Run(NewPlan(seed), options(t)), Run(NewPlan(seed), options(t))
		if a.Hash != b.Hash || a.Records != b.Records {
			t.Errorf("seed %d: hash %x after %d records, then %x after %d", seed, a.Hash, a.Records, b.Hash, b.Records)
		}
		if a.Records < 1000 {
			t.Errorf("seed %d: only %d records", seed, a.Records)
		}
	}
}

// TestSim_TextChangesNothing: the run that is printed is the run that failed.
func TestSim_TextChangesNothing(t *testing.T) {
	lines := 0
	o := options(t)
	quiet := Run(NewPlan(5), o)
	o.Text = func(string) { lines++ }
	loud := Run(NewPlan(5), o)
	if quiet.Hash != loud.Hash || lines < 1000 {
		t.Errorf("hash %x without text, %x with %d lines of it", quiet.Hash, loud.Hash, lines)
	}
}

// TestSim_TimelineChangesNothing: a run that somebody listens to is the run that
// failed, and what is handed out is in order and complete.
func TestSim_TimelineChangesNothing(t *testing.T) {
	slowtest.Skip(t)
	for _, seed := range []uint64{1, 5, 8, 21} {
		o := options(t)
		quiet := Run(NewPlan(seed), o)
		var spans []*timeline.Span
		o.Spans = func(s *timeline.Span) { spans = append(spans, s) }
		heard := Run(NewPlan(seed), o)
		if quiet.Hash != heard.Hash {
			t.Errorf("seed %d: hash %x, with a listener %x", seed, quiet.Hash, heard.Hash)
		}
		checkSpans(t, seed, heard, spans)
	}
}

// checkSpans compares spans with what the run counted.
func checkSpans(t *testing.T, seed uint64, r *Result, spans []*timeline.Span) {
	t.Helper()
	kinds := map[timeline.Kind]uint64{}
	requests := map[string]bool{}
	var lost, files, deaths uint64
	for i, s := range spans {
		kinds[s.Kind]++
		switch {
		case i > 0 && s.At < spans[i-1].At:
			t.Fatalf("seed %d: span %d at %d comes after one at %d: %s", seed, i, s.At, spans[i-1].At, s.Text)
		case s.End < s.At || s.End > r.Virtual && s.Kind != timeline.Fault:
			t.Errorf("seed %d: from %d to %d in a run of %d: %s", seed, s.At, s.End, r.Virtual, s.Text)
		case s.Sent > s.At:
			t.Errorf("seed %d: sent at %d, arrives at %d: %s", seed, s.Sent, s.At, s.Text)
		case s.Text == "" || s.Lane.Role == "":
			t.Errorf("seed %d: a span without text or lane: %+v", seed, s)
		}
		switch s.Kind {
		case timeline.Request:
			if requests[s.Tags[0]] {
				t.Errorf("seed %d: request %s has two bars", seed, s.Tags[0])
			}
			requests[s.Tags[0]] = true
			if strings.HasSuffix(s.Text, "the connection is lost") {
				lost++
			}
		case timeline.File:
			files++
		case timeline.Life:
			if !s.Open && (len(s.Details) == 0 || s.Details[0].Name != "ended by") {
				t.Errorf("seed %d: %s ends for no reason", seed, s.Text)
			}
			if !s.Open {
				deaths++
			}
		}
	}
	f := func(what string, got uint64, counter string) {
		t.Helper()
		if got != r.Counters[counter] {
			t.Errorf("seed %d: %d %s among the spans, the run counted %d %s", seed, got, what, r.Counters[counter], counter)
		}
	}
	f("requests", uint64(len(requests)), "requests")
	f("requests without a reply", lost, "requests lost")
	f("file operations", files, "file operations")
	f("lives", kinds[timeline.Life], "boots")
	f("barriers", kinds[timeline.Barrier], "barriers")
	f("entries", kinds[timeline.Entry]+kinds[timeline.EntryAgain], "entries applied")
	f("connections", kinds[timeline.Connection], "connections")
	if kinds[timeline.Message] == 0 || kinds[timeline.Bytes] == 0 || deaths == 0 {
		t.Errorf("seed %d: %v and %d deaths: something is never recorded", seed, kinds, deaths)
	}
}

// TestTrace_Levels: each level tells what those before it tell, and more.
func TestTrace_Levels(t *testing.T) {
	slowtest.Skip(t)
	var last []string
	for l := world.TraceWorld; l <= world.TraceFiles; l++ {
		var lines []string
		o := options(t)
		o.Level, o.Text = l, func(line string) { lines = append(lines, line) }
		Run(NewPlan(5), o)
		at := 0
		for _, line := range lines {
			if at < len(last) && line == last[at] {
				at++
			}
		}
		if at != len(last) || len(lines) <= len(last) {
			t.Errorf("level %d: %d lines, and only %d of the %d lines of the level below", l, len(lines), at, len(last))
		}
		last = lines
	}
	if _, err := world.ParseLevel("everything"); err == nil {
		t.Error("there is no level of that name")
	}
}

// TestPlan_IsData: a plan that went through JSON is the same plan, and without
// one of its faults the rest of it is the same.
func TestPlan_IsData(t *testing.T) {
	p := NewPlan(2)
	for n := uint64(3); len(p.Faults) < 5; n++ {
		p = NewPlan(n)
	}
	text, err := json.Marshal(p)
	if err != nil {
		t.Fatal(err)
	}
	copied := new(plan.Plan)
	if err := json.Unmarshal(text, copied); err != nil {
		t.Fatal(err)
	}
	if a, b := Run(p, options(t)), Run(copied, options(t)); a.Hash != b.Hash {
		t.Errorf("a plan gives hash %x, its copy %x", a.Hash, b.Hash)
	}
	again := NewPlan(p.Seed)
	for i := range p.Faults {
		if p.Faults[i] != again.Faults[i] {
			t.Errorf("fault %d of seed %d is %v, then %v", i, p.Seed, &p.Faults[i], &again.Faults[i])
		}
	}
}

// TestSim_FindsPlantedBug: the simulator proves itself on bugs that break nearly
// every run.
func TestSim_FindsPlantedBug(t *testing.T) {
	for _, bug := range []string{
		"skip-fsync", "torn-transaction", "index-before-commit", "no-dedup", "check-committed-only",
	} {
		t.Run(bug, func(t *testing.T) {
			mutants.Plant(t, bug)
			found := false
			for seed := uint64(1); seed <= 20 && !found; seed++ {
				found = Run(NewPlan(seed), options(t)).Violation != nil
			}
			if !found {
				t.Error("it was not found in 20 seeds")
			}
		})
	}
}

// TestOff: a checker whose verdicts are thrown away counts nothing, and all
// others count what they did before.
func TestOff(t *testing.T) {
	slowtest.Skip(t)
	o := options(t)
	whole := Run(NewPlan(4), o)
	for _, name := range []string{"D3 reads", "D1 acknowledged", "I15 errors"} {
		o.Off = []string{name}
		off := Run(NewPlan(4), o)
		if off.Hash != whole.Hash {
			t.Errorf("without %s the run is another one", name)
		}
		for _, p := range coverage.Properties() {
			counter := "checked " + p.Name
			if want := whole.Counters[counter]; p.Name != name && off.Counters[counter] != want {
				t.Errorf("without %s, %s is counted %d times, expected %d", name, p.Name, off.Counters[counter], want)
			}
		}
		if whole.Counters["checked "+name] == 0 || off.Counters["checked "+name] != 0 {
			t.Errorf("%s is counted %d times, %d when it is off",
				name, whole.Counters["checked "+name], off.Counters["checked "+name])
		}
	}
}

// TestBurst_Stuck: clients that get no answer after healing are noticed.
func TestBurst_Stuck(t *testing.T) {
	m := world.NewHandmade(t, workload.Traffic()) // and there is no node
	if w := (&runner{World: m.World}); w.runSecondBurst() {
		t.Fatal("a world without a node answers a burst of requests")
	}
	world.WantBroken(t, m.World.Violation, "D8 liveness")
}

// TestBurst_IsMade: every run with drills makes it, and its requests
// are answered.
func TestBurst_IsMade(t *testing.T) {
	p := NewPlan(11)
	p.Knobs.Drills = true
	r := Run(p, options(t))
	if r.Violation != nil {
		t.Fatal(r.Violation)
	}
	k := &r.world.Plan.Knobs
	second := 0
	for _, req := range r.world.History {
		if req.InSecondBurst && req.Outcome != model.Pending {
			second++
		}
	}
	if r.Counters["second bursts"] != 1 || second < k.Clients*(k.Requests/4) {
		t.Errorf("%d requests were made in %d second bursts, expected %d and more",
			second, r.Counters["second bursts"], k.Clients*(k.Requests/4))
	}
}

// TestScripted_Subscriptions: a run's requests for subscriptions, and what they say of their ids, outlive the run
// as a script. The requests of the last phase are not compared, since a script has none of them.
func TestScripted_Subscriptions(t *testing.T) {
	slowtest.Long(t)
	succeeded := func(r *Result, sum map[string]int) {
		t.Helper()
		if r.Violation != nil {
			t.Fatal(r.Violation)
		}
		for _, req := range r.world.History {
			if !req.AfterHealing && req.Client < r.world.Knobs.Clients && req.Workload != nil && req.Succeeded() {
				sum[req.Workload.Name]++
			}
		}
	}
	run, script := map[string]int{}, map[string]int{}
	for seed := uint64(1); seed <= 80; seed++ {
		calm := NewPlan(seed)
		calm.Faults = nil
		calm.Knobs.MemoryBudget = 0 // who is cut off for want of memory depends on the moment
		r := Run(calm, options(t))
		succeeded(r, run)
		p, err := ParsePlan(r.Scripted().Text())
		if err != nil {
			t.Fatal(err)
		}
		succeeded(Run(p, options(t)), script)
	}
	for _, name := range []string{"ESUB", "EPSUB", "EACK", "EUNSUB"} {
		t.Logf("%s: %d succeed in runs, %d in their scripts", name, run[name], script[name])
		// A script has other timing, so a few requests meet a lost connection, a limit or another stream's key.
		if run[name] < 20 || script[name] < run[name]-max(2, run[name]/50) {
			t.Errorf("%s: %d succeed in runs, %d in their scripts", name, run[name], script[name])
		}
	}
}

// rivalryPlan is a run of three nodes with nothing but one fault.
func rivalryPlan(seed uint64, f plan.Fault) *plan.Plan {
	p := NewClusterPlan(seed, 3)
	p.Mode, p.Faults = "swarm", []plan.Fault{f}
	p.Knobs.LinkDropOneIn, p.Knobs.NeverReads, p.Knobs.Clients = 0, false, 4
	return p
}

// TestRivalry: while it lasts, every second client uses only the node, and the others do without it.
func TestRivalry(t *testing.T) {
	slowtest.Skip(t)
	f := plan.Fault{Kind: plan.Rivalry, Node: 1, At: 5 * actor.Second, For: actor.Second}
	inside, outside := 0, 0
	for seed := range uint64(4) {
		r := Run(rivalryPlan(seed, f), options(t))
		if r.Violation != nil {
			t.Fatalf("seed %d: %v", seed, r.Violation)
		}
		for _, req := range r.world.History {
			if req.CallAt <= f.At || req.CallAt >= f.At+f.For {
				continue
			}
			there := req.Conn.Machine.Index == f.Node
			if there != (req.Client%2 == 0) {
				t.Fatalf("seed %d: %s is made at node %d", seed, req, req.Conn.Machine.Index)
			}
			if there {
				inside++
			} else {
				outside++
			}
		}
	}
	if inside < 30 || outside < 30 {
		t.Errorf("%d requests were made at the node, %d elsewhere, expected 30 and more", inside, outside)
	}
}

// TestDepose: the others elect while the old leader believes that it leads. Now and then their first campaigns fail.
func TestDepose(t *testing.T) {
	slowtest.Skip(t)
	const seeds = 8
	f := plan.Fault{Kind: plan.Depose, At: 5 * actor.Second, For: 900 * actor.Millisecond}
	inTime := 0
	for seed := range uint64(seeds) {
		r := Run(rivalryPlan(seed, f), options(t))
		if r.Violation != nil {
			t.Fatalf("seed %d: %v", seed, r.Violation)
		}
		if slices.ContainsFunc(r.world.Model.Buckets[0].Leaders,
			func(l model.Leader) bool { return f.At < l.Since && l.Since < f.At+f.For }) {
			inTime++
		}
	}
	if inTime < seeds/2 {
		t.Errorf("in %d of %d runs another leader was elected before the old one heard anything", inTime, seeds)
	}
}
