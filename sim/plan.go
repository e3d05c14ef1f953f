package sim

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"sierradb/sim/coverage"
	"sierradb/sim/internal/workload"
	"sierradb/sim/internal/world"
	"sierradb/sim/mutants"
	"sierradb/sim/plan"
)

// NewPlan draws the plan of a seed, with requests of all commands, for a node alone.
func NewPlan(seed uint64) *plan.Plan { return NewClusterPlan(seed, 1) }

// NewClusterPlan draws the plan of a seed for a cluster of so many nodes; with 0 the seed says how
// many.
func NewClusterPlan(seed uint64, nodes int) *plan.Plan {
	return plan.New(seed, workload.Traffic().Shares(), nodes)
}

// NewSpreadPlan draws the plan of a seed for a cluster that has so many replicas of a bucket, and whose nodes come and
// go. Without replicas it is that of [NewClusterPlan].
func NewSpreadPlan(seed uint64, nodes, replicas int) *plan.Plan {
	if replicas == 0 {
		return NewClusterPlan(seed, nodes)
	}
	return plan.NewSpread(seed, workload.Traffic().Shares(), nodes, replicas)
}

// DrawPlan draws the plan that a sweep runs for a seed. Unlike those of the functions above, it may have a profile.
func DrawPlan(seed uint64, c plan.Choice) *plan.Plan {
	return plan.Draw(seed, workload.Traffic().Shares(), c)
}

// ParsePlan reads a plan from text. The error names the line or the request.
func ParsePlan(text []byte) (*plan.Plan, error) {
	p, err := plan.Parse(text)
	if err != nil {
		return nil, err
	}
	return p, CheckPlan(p)
}

// CheckPlan says what is wrong with a plan that somebody wrote.
func CheckPlan(p *plan.Plan) error {
	if err := p.Check(); err != nil {
		return err
	}
	if p.Profile != "" && plan.ProfileNamed(p.Profile) == nil {
		return fmt.Errorf("no profile is called %q: remove that line, or take a name from simrun --profile list", p.Profile)
	}
	if name := p.Knobs.Drill; name != "" && singleDrills[name] == nil {
		return fmt.Errorf("the knob Drill: no drill is called %q", name)
	}
	traffic := workload.Traffic()
	if p.Script == nil && len(p.Knobs.Weights) != len(traffic.Workloads) {
		return fmt.Errorf("the knob Weights needs %d numbers, one for each command, got %d",
			len(traffic.Workloads), len(p.Knobs.Weights))
	}
	for i := range p.Script {
		if err := checkRequest(traffic, &p.Script[i], &p.Knobs); err != nil {
			return fmt.Errorf("request %d (%.60s): %w", i, p.Script[i].String(), err)
		}
	}
	return checkFinds(p)
}

// checkFinds demands that the planted bugs exist which a plan names.
func checkFinds(p *plan.Plan) error {
	for _, f := range p.Finds {
		if !mutants.Known(f.Bug) {
			return fmt.Errorf("finds: no planted bug is called %q", f.Bug)
		}
	}
	return nil
}

// checkRequest says what is wrong with a scripted request. One that is malformed on
// purpose has the word "bad" in front of it.
func checkRequest(traffic *world.Traffic, r *plan.Request, k *plan.Knobs) error {
	switch {
	case r.Workload != "" && traffic.Find(r.Workload) == nil:
		return fmt.Errorf("as=%q is no workload", r.Workload)
	case r.Bad || r.Raw || r.Workload != "":
		return nil
	}
	wl := traffic.Find(strings.ToUpper(string(r.Args[0])))
	if wl == nil {
		return fmt.Errorf("there is no such command; write bad in front of it")
	}
	if wl.Read == nil {
		return nil
	}
	if err := wl.Read(&world.Request{Args: r.Args}, k); err != nil {
		return fmt.Errorf("%w; write bad in front of it if that is wanted", err)
	}
	return nil
}

// Without removes something from a plan: a class of faults, one of [plan.Simplifications], or
// the check of one of [coverage.Properties]. The rest of the plan stays the same.
func Without(p *plan.Plan, name string) error {
	switch {
	case coverage.Meaning(name) != "":
		p.Off = append(p.Off, name)
	case !p.Without(name):
		return fmt.Errorf("no class of faults and no property is called %q", name)
	}
	return nil
}

// Scripted returns the plan with the requests that this run made instead of the
// settings to draw them. Such a plan still means the same when workloads change.
func (r *Result) Scripted() *plan.Plan {
	p := *r.world.Plan
	p.Faults = slices.Concat(p.Faults, r.world.Disconnects)
	p.Skip, p.Script = nil, []plan.Request{}
	p.Knobs.Requests = 0
	p.Knobs.Weights = nil
	p.Knobs.MalformedOneIn = 0
	p.Knobs.Retries = 0
	for _, req := range r.world.History {
		if req.Client >= p.Knobs.Clients || req.AfterHealing || req.Listing != nil { // its position differs from run to run
			continue
		}
		line := plan.Request{Client: req.Client, At: min(req.CallAt, plan.WorkPhase), Bad: req.Bad, Args: req.Args}
		if req.Args == nil {
			line.Raw, line.Args = true, [][]byte{req.Raw}
		} else if name := strings.ToUpper(string(req.Args[0])); req.Workload != nil && req.Workload.Name != name {
			line.Workload = req.Workload.Name
		}
		if req.Sub != nil {
			line.Sub = req.SubNumber
			line.Args = req.Sub.ArgsWithoutPosition(req.Args)
		}
		if req.Workload == r.world.WorkloadOf("EDELETED") && !req.Bad {
			line.Args = slices.Concat(req.Args[:1], world.Argv(workload.LastProof), req.Args[2:])
		}
		if req.Blocks && req.BlockFor == 0 { // it ends by itself if a smaller script lacks the loss of the connection
			line.Args = slices.Clone(req.Args)
			for i := 3; i < len(line.Args); i++ {
				if world.IsOption(line.Args[i-1], "BLOCK") {
					line.Args[i] = []byte("500")
				}
			}
		}
		if req.AcksSub != nil && !req.Bad { // its id differs from run to run
			line.Args = slices.Clone(req.Args)
			line.Args[1] = []byte(world.SubPrefix + strconv.Itoa(req.AcksSub.Request.SubNumber))
		}
		p.Script = append(p.Script, line)
	}
	return &p
}

// Requests returns the requests that clients drew, in order. Those that make no sense
// without each other are in one group.
func (r *Result) Requests() (units [][]plan.RequestID) {
	open := make(map[int]int) // by client: its last group
	for _, req := range r.world.History {
		if req.AfterHealing || req.Client >= r.world.Knobs.Clients {
			continue
		}
		one := plan.RequestID{Client: req.Client, N: req.N}
		if u, ok := open[req.Client]; ok && req.Workload != nil && req.Args != nil && belongsToPrevious(r.world, req) {
			units[u] = append(units[u], one)
			continue
		}
		open[req.Client] = len(units)
		units = append(units, []plan.RequestID{one})
	}
	return units
}

// belongsToPrevious says whether the request makes sense only after the one before it.
func belongsToPrevious(w *world.World, req *world.Request) bool {
	return !slices.Contains(w.Traffic.Workloads, req.Workload)
}
