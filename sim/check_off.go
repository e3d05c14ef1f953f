package sim

import (
	"fmt"

	"sierradb/sim/coverage"
	"sierradb/sim/plan"
)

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

// disableProperties switches properties off.
func (w *World) disableProperties(properties []string) {
	w.unchecked = make(map[string]bool)
	for _, name := range properties {
		w.unchecked[name] = true
	}
}
