package checker

import "sort"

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
