package sim

import (
	"fmt"
	"strings"

	"sierradb/sim/mutants"
	"sierradb/sim/plan"
)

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
	traffic := allTraffic()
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
func checkRequest(traffic *Traffic, r *plan.Request, k *plan.Knobs) error {
	switch {
	case r.Workload != "" && traffic.find(r.Workload) == nil:
		return fmt.Errorf("as=%q is no workload", r.Workload)
	case r.Bad || r.Raw || r.Workload != "":
		return nil
	}
	wl := traffic.find(strings.ToUpper(string(r.Args[0])))
	if wl == nil {
		return fmt.Errorf("there is no such command; write bad in front of it")
	}
	if wl.Read == nil {
		return nil
	}
	if err := wl.Read(&Request{Args: r.Args}, k); err != nil {
		return fmt.Errorf("%w; write bad in front of it if that is wanted", err)
	}
	return nil
}
