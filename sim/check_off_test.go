package sim

import (
	"testing"

	"sierradb/internal/heavy"
	"sierradb/sim/coverage"
)

// TestOff: a checker whose verdicts are thrown away counts nothing, and all
// others count what they did before.
func TestOff(t *testing.T) {
	heavy.Skip(t)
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

// TestOff_ThrowsVerdictsAway: the world does not end on a property that is off.
func TestOff_ThrowsVerdictsAway(t *testing.T) {
	m := newHandmade(t)
	m.w.disableProperties([]string{"D3 reads"})
	m.w.violate(violated("D3 reads", "made up"))
	if m.w.violation != nil {
		t.Errorf("the verdict was kept: %v", m.w.violation)
	}
	m.w.violate(violated("D1 reads", "made up"))
	wantBroken(t, m.w.violation, "D1 reads")
}
