package sim

import "sierradb/sim/coverage"

// excuse says whether the run may have one of [coverage.Excuses], and counts it. It is asked only after a check has
// failed, or where it can't be made.
func (w *World) excuse(name string) bool {
	e := coverage.ExcuseNamed(name)
	if w.strict && !e.Strict {
		return false
	}
	w.counters.Add(e.Counter(), 1)
	return true
}
