// Package shrink makes plans of the simulator that break a property smaller, so that
// people can see why: see [Shrinker].
package shrink

import (
	"reflect"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/sim"
	"sierradb/sim/plan"
)

// Shrinker makes a plan smaller that breaks a property, as long as it still breaks that
// property: it removes faults and requests, simplifies knobs, and replaces drawn
// requests by a script. It uses delta debugging (Zeller and Hildebrandt, Simplifying
// and Isolating Failure-Inducing Input, 2002).
type Shrinker struct {
	// Run runs a plan.
	Run func(*plan.Plan) *sim.Result
	// Progress is told about each step; it may be nil.
	Progress func(step string, runs, faults, requests int)
	// RunsMax bounds the runs.
	RunsMax int

	property   string
	runs       int
	best       *plan.Plan
	bestResult *sim.Result
}

// Shrink returns the smallest plan that it found, or p if that breaks nothing.
func (s *Shrinker) Shrink(p *plan.Plan) *plan.Plan {
	s.best, s.runs = p.Clone(), 0
	s.bestResult = s.run(s.best)
	if s.bestResult.Violation == nil {
		return p
	}
	s.property = s.bestResult.Violation.Property
	s.report("found")
	// Each request that a client draws depends on those before it. So leaving one out
	// changes the rest of the run, unless there is a script: try that first.
	if !s.toScript() {
		s.dropFaults()
		s.fewerPerClient()
		s.dropDrawn()
		s.report("drawn")
		if !s.toScript() {
			s.simplifyKnobs()
			s.dropFaults()
			s.dropDrawn()
			s.report("simplified")
			if !s.toScript() {
				return s.best
			}
		}
	}
	s.report("scripted")
	s.dropScripted()
	s.dropOptions()
	s.dropFaults()
	s.simplifyKnobs()
	s.dropScripted()
	s.dropFaults()
	s.roundTimes()
	s.report("script shrunk")
	return s.best
}

func (s *Shrinker) run(p *plan.Plan) *sim.Result {
	s.runs++
	return s.Run(p)
}

func (s *Shrinker) report(step string) {
	if s.Progress != nil {
		s.Progress(step, s.runs, len(s.best.Faults), len(s.bestResult.Requests()))
	}
}

// try accepts a smaller plan if it breaks the same property. Without some requests of a
// script the others come at other times, so it also tries a few other seeds.
func (s *Shrinker) try(smaller func(p *plan.Plan)) bool {
	p := s.best.Clone()
	smaller(p)
	if sim.CheckPlan(p) != nil {
		return false
	}
	for range seedsPerScript {
		if s.runs >= s.RunsMax {
			return false
		}
		r := s.run(p)
		if r.Violation != nil && r.Violation.Property == s.property {
			s.best, s.bestResult = p, r
			return true
		}
		if p.Script == nil {
			return false // without a script another seed is another run
		}
		p = p.Clone()
		p.Seed += 1_000_003
	}
	return false
}

// seedsPerScript is how many seeds are tried for each script.
const seedsPerScript = 4

// minimise keeps as few of n things as possible. cut removes all but the given ones
// from a plan. At the end none of them can be removed alone.
func (s *Shrinker) minimise(n int, cut func(p *plan.Plan, keep []int)) {
	keep := make([]int, n)
	for i := range keep {
		keep[i] = i
	}
	base := s.best
	attempt := func(rest []int) bool {
		return s.try(func(p *plan.Plan) {
			*p = *base.Clone()
			cut(p, rest)
		})
	}
	for parts := 1; len(keep) > 0; {
		size := (len(keep) + parts - 1) / parts
		shrunk := false
		for from := 0; from < len(keep); from += size {
			rest := slices.Concat(keep[:from], keep[min(from+size, len(keep)):])
			if attempt(rest) {
				keep, shrunk = rest, true
				parts = max(parts-1, 1)
				break
			}
		}
		if shrunk {
			continue
		}
		if size == 1 {
			return
		}
		parts = min(parts*2, len(keep))
	}
}

func (s *Shrinker) dropFaults() {
	s.minimise(len(s.best.Faults), func(p *plan.Plan, keep []int) {
		var kept []plan.Fault
		for _, i := range keep {
			kept = append(kept, p.Faults[i])
		}
		p.Faults = kept
	})
}

// fewerPerClient lowers the number of requests of each client.
func (s *Shrinker) fewerPerClient() {
	for s.best.Knobs.Requests > 1 && s.try(func(p *plan.Plan) { p.Knobs.Requests /= 2 }) {
	}
	for s.best.Knobs.Requests > 1 && s.try(func(p *plan.Plan) { p.Knobs.Requests -= max(1, p.Knobs.Requests/8) }) {
	}
}

// dropDrawn leaves out requests that clients draw.
func (s *Shrinker) dropDrawn() {
	units := s.bestResult.Requests()
	s.minimise(len(units), func(p *plan.Plan, keep []int) {
		kept := make(map[plan.RequestID]bool)
		for _, i := range keep {
			for _, one := range units[i] {
				kept[one] = true
			}
		}
		for _, unit := range units {
			for _, one := range unit {
				if !kept[one] {
					p.Skip = append(p.Skip, one)
				}
			}
		}
	})
}

// toScript replaces drawn requests by a script of those that were sent.
func (s *Shrinker) toScript() bool {
	scripted := s.bestResult.Scripted()
	for n := range uint64(10) {
		if s.try(func(p *plan.Plan) {
			*p = *scripted.Clone()
			p.Seed += n * seedsPerScript * 1_000_003
		}) {
			return true
		}
	}
	return false
}

func (s *Shrinker) dropScripted() {
	var units [][]int
	for i := range s.best.Script {
		if r := &s.best.Script[i]; r.Workload != "" && len(units) > 0 {
			// MULTI and the commands after it stay together.
			if at := units[len(units)-1]; s.best.Script[at[0]].Client == r.Client {
				units[len(units)-1] = append(at, i)
				continue
			}
		}
		units = append(units, []int{i})
	}
	s.minimise(len(units), func(p *plan.Plan, keep []int) {
		kept := []plan.Request{}
		for _, u := range keep {
			for _, i := range units[u] {
				kept = append(kept, p.Script[i])
			}
		}
		p.Script = kept
	})
}

// dropOptions removes options of requests, but none that decides whether an append is a
// retry.
func (s *Shrinker) dropOptions() {
	type option struct{ request, at int }
	var all []option
	for i := range s.best.Script {
		args := s.best.Script[i].Args
		for at := 3; at+1 < len(args); at++ {
			switch strings.ToUpper(string(args[at])) {
			case "EVENT_ID", "TIMESTAMP", "PAYLOAD", "METADATA":
				if !isRepeated(s.best, i) {
					all = append(all, option{i, at})
				}
			case "COUNT":
				all = append(all, option{i, at})
			}
		}
	}
	s.minimise(len(all), func(p *plan.Plan, keep []int) {
		for n := len(all) - 1; n >= 0; n-- { // the last first, so that the others stay in place
			if o := all[n]; !slices.Contains(keep, n) {
				args := p.Script[o.request].Args
				p.Script[o.request].Args = slices.Concat(args[:o.at], args[o.at+2:])
			}
		}
	})
}

// isRepeated says whether another request of the script appends the same event.
func isRepeated(p *plan.Plan, request int) bool {
	for i := range p.Script {
		if i == request {
			continue
		}
		for _, name := range p.Script[request].Args {
			_, _, ok := plan.ParseEventName(string(name))
			if ok && slices.ContainsFunc(p.Script[i].Args, func(a []byte) bool { return string(a) == string(name) }) {
				return true
			}
		}
	}
	return false
}

// roundTimes rounds all times, so that people can read them.
func (s *Shrinker) roundTimes() {
	for _, unit := range []actor.Instant{
		10 * actor.Millisecond, actor.Millisecond, 100 * actor.Microsecond, 10 * actor.Microsecond,
	} {
		if s.try(func(p *plan.Plan) {
			for i := range p.Script {
				p.Script[i].At -= p.Script[i].At % unit
			}
			for i := range p.Faults {
				p.Faults[i].At -= p.Faults[i].At % unit
			}
		}) {
			return
		}
	}
}

// simplifyKnobs sets one knob after the other to its simplest value.
func (s *Shrinker) simplifyKnobs() {
	for _, simple := range []func(k *plan.Knobs){
		func(k *plan.Knobs) { k.ChunkMax = 0 },
		func(k *plan.Knobs) { k.ReadMax = 0 },
		func(k *plan.Knobs) { k.MalformedOneIn = 0 },
		func(k *plan.Knobs) { k.DialogueOneIn, k.HalfCloseOneIn = 0, 0 },
		func(k *plan.Knobs) { k.NeverReads = false },
		func(k *plan.Knobs) { k.ClientSubscriptions, k.ReadPauseOneIn, k.SubscriptionsMax = 0, 0, 0 },
		func(k *plan.Knobs) { k.IdleMax, k.Skew, k.InlineOneIn = 0, 0, 0 },
		func(k *plan.Knobs) { k.BulkMax, k.ArgsMax = 0, 0 },
		func(k *plan.Knobs) { k.LateOneIn = 0 },
		func(k *plan.Knobs) { k.TellMax, k.TurnMax = 0, 0 },
		func(k *plan.Knobs) { k.TransitMax = 0 },
		func(k *plan.Knobs) { k.SyncMin, k.SyncMax = 0, 100*actor.Microsecond },
		func(k *plan.Knobs) { k.BatchMax, k.HoldEffects = 64, true },
		func(k *plan.Knobs) { k.Depth = 1 },
		func(k *plan.Knobs) { k.Inflight, k.InflightBytes = 1024, 8<<20 },
		func(k *plan.Knobs) { k.OutputMax, k.ReplyMax, k.OutputTimeout = 1<<20, 8<<20, 60*actor.Second },
		func(k *plan.Knobs) { k.QueueBytes, k.AppendTimeout = 64<<20, 10*actor.Second },
		func(k *plan.Knobs) { k.Sector = 512 },
		func(k *plan.Knobs) { k.Buckets, k.Partitions = 1, 1 },
		func(k *plan.Knobs) { k.Partitions = k.Buckets },
		func(k *plan.Knobs) { k.SegmentSize = 1 << 20 },
		func(k *plan.Knobs) { k.Drills = false },
		func(k *plan.Knobs) { k.Clients = max(1, s.clientsNeeded()) },
	} {
		before := s.best.Knobs
		after := before
		simple(&after)
		if !reflect.DeepEqual(before, after) {
			s.try(func(p *plan.Plan) { p.Knobs = after })
		}
	}
}

// clientsNeeded is how many clients the script uses.
func (s *Shrinker) clientsNeeded() int {
	if s.best.Script == nil {
		return s.best.Knobs.Clients
	}
	n := 0
	for i := range s.best.Script {
		n = max(n, s.best.Script[i].Client+1)
	}
	return n
}
