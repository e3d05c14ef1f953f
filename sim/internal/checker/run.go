package checker

import (
	"sierradb/core/actor"
	"sierradb/sim/coverage"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
	"sierradb/sim/sched"
)

// Run is what every checker may know of a run: its plan, its time and the model of its logs. It also counts the checks
// and grants the excuses.
type Run struct {
	Plan     *plan.Plan
	Knobs    *plan.Knobs
	Sched    *sched.Sched
	Model    *model.Model
	Strict   bool // the run is within the fault model, and may lose nothing: see plan.Plan.Strict
	Counters Counters

	checks, peaks Counters                 // see [Run.Checked] and [Run.Peak]
	markedAt      map[string]actor.Instant // when each marked state was last reached
	unchecked     map[string]bool          // properties that are switched off
}

// NewRun returns the run of a plan, which has no scheduler and no model yet.
func NewRun(p *plan.Plan) *Run {
	return &Run{
		Plan: p, Knobs: &p.Knobs, Strict: p.Strict(), Counters: make(Counters), checks: make(Counters),
		peaks: make(Counters), markedAt: make(map[string]actor.Instant), unchecked: make(map[string]bool),
	}
}

// Disable switches properties off. Their checks still run, and their violations are ignored.
func (r *Run) Disable(properties []string) {
	for _, property := range properties {
		r.unchecked[property] = true
	}
}

// IsOff says whether a property is switched off.
func (r *Run) IsOff(property string) bool { return r.unchecked[property] }

// Mark notes that a node has reached a marked state.
func (r *Run) Mark(name string) {
	r.Counters.Add("mark "+name, 1)
	r.markedAt[name] = r.Sched.Now()
}

// MarkedSince says whether some node has reached a marked state at an instant or later. That tells the causes apart
// that share an error code.
func (r *Run) MarkedSince(name string, since actor.Instant) bool {
	at, isMarked := r.markedAt[name]
	return isMarked && at >= since
}

// Checked counts a check of a property. These counters show which checkers a sweep has used; properties that are
// switched off are not counted.
func (r *Run) Checked(property string) { r.CheckedTimes(property, 1) }

// CheckedTimes counts n checks of a property.
func (r *Run) CheckedTimes(property string, n uint64) { r.checks.Add(property, n) }

// Peak notes how near a quantity came to its limit, in percent. The counter keeps the highest value of a run; a sweep
// does so for all counters that begin with "most".
func (r *Run) Peak(name string, n, limit uint64) {
	if percent := (100*n + limit - 1) / limit; percent > r.peaks[name] {
		r.peaks[name] = percent
	}
}

// AllCounters returns the counters of a run that is over. Checks and peaks get their full names only here, since each
// step of an actor has some.
func (r *Run) AllCounters() Counters {
	for _, property := range r.checks.Names() {
		if !r.unchecked[property] {
			r.Counters["checked "+property] = r.checks[property]
		}
	}
	for _, name := range r.peaks.Names() {
		r.Counters["most "+name] = r.peaks[name]
	}
	return r.Counters
}

// Excuse says whether the run may have one of [coverage.Excuses], and counts it. It is asked only after a check has
// failed, or where it can't be made.
func (r *Run) Excuse(name string) bool {
	e := coverage.ExcuseNamed(name)
	if r.Strict && !e.Strict {
		return false
	}
	r.Counters.Add(e.Counter(), 1)
	return true
}
