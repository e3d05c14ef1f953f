package world

import (
	"sort"

	"sierradb/core/actor"
	"sierradb/sim/coverage"
)

// Counters count what happened in a run: without them a run that did nothing would look
// clean. simrun prints the names.
type Counters map[string]uint64

// CheckedToTheEnd is the counter of runs that have passed all of their phases. A run that has not is no pass.
const CheckedToTheEnd = "runs checked to the end"

// Add counts n more.
func (c Counters) Add(name string, n uint64) {
	if n > 0 {
		c[name] += n
	}
}

// Names returns the names in ascending order.
func (c Counters) Names() []string {
	names := make([]string, 0, len(c))
	for name := range c { //det:ok sorted below
		names = append(names, name)
	}
	sort.Strings(names)
	return names
}

// Mark implements [sched.Environment].
func (w *World) Mark(name string) {
	w.Counters.Add("mark "+name, 1)
	w.markedAt[name] = w.Sched.Now()
}

// markedSince says whether some node has reached a marked state at an instant or later. That tells the causes apart
// that share an error code.
func (w *World) markedSince(name string, since actor.Instant) bool {
	at, isMarked := w.markedAt[name]
	return isMarked && at >= since
}

// Checked counts a check of a property. These counters show which checkers a sweep has used; properties that are
// switched off are not counted.
func (w *World) Checked(property string) { w.checkedTimes(property, 1) }

func (w *World) checkedTimes(property string, n uint64) { w.checks.Add(property, n) }

// Peak notes how near a quantity came to its limit, in percent. The counter keeps the highest value of a run; a sweep
// does so for all counters that begin with "most".
func (w *World) Peak(name string, n, limit uint64) {
	if percent := (100*n + limit - 1) / limit; percent > w.peaks[name] {
		w.peaks[name] = percent
	}
}

// allCounters returns the counters of a run that is over. Checks and peaks get their full names only here, since each
// step of an actor has some.
func (w *World) allCounters() Counters {
	for _, property := range w.checks.Names() {
		if !w.unchecked[property] {
			w.Counters["checked "+property] = w.checks[property]
		}
	}
	for _, name := range w.peaks.Names() {
		w.Counters["most "+name] = w.peaks[name]
	}
	return w.Counters
}

// Excuse says whether the run may have one of [coverage.Excuses], and counts it. It is asked only after a check has
// failed, or where it can't be made.
func (w *World) Excuse(name string) bool {
	e := coverage.ExcuseNamed(name)
	if w.Strict && !e.Strict {
		return false
	}
	w.Counters.Add(e.Counter(), 1)
	return true
}

// disableProperties switches properties off.
func (w *World) disableProperties(properties []string) {
	w.unchecked = make(map[string]bool)
	for _, name := range properties {
		w.unchecked[name] = true
	}
}
