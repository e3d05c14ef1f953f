package web

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"sierradb/core/access"
	"sierradb/core/actor"
	"sierradb/core/status"
)

// readersMax is how many names of consumers a scrape has.
const readersMax = 100

// seenBy returns the clients that a user may see.
func seenBy(viewer *access.User, clients []status.Client) []status.Client {
	return slices.DeleteFunc(slices.Clone(clients), func(c status.Client) bool { return !viewer.SeesUser(c.User) })
}

// consumers reports them by user.
func (s scrape) consumers(connected, reconnecting []status.Client) {
	count, behind := make(map[string]int), make(map[string]uint64)
	for i := range connected {
		count[connected[i].User]++
	}
	for _, c := range slices.Concat(connected, reconnecting) {
		behind[c.User] = max(behind[c.User], c.Behind)
	}
	for user, n := range count {
		s.gaugeBy("user", user, "consumers", "Connections that subscribe, or read on from positions.", float64(n))
	}
	for user, n := range behind {
		s.gaugeBy("user", user, "consumer_lag_events", "Events that the slowest consumer of a user is behind.", float64(n))
	}
}

// A reader has the worst figures of the consumers with one user and name.
type reader struct {
	labels  [2]string
	behind  uint64
	stalled actor.Instant
}

// readers reports the consumers that have a name, the worst first.
func (s scrape) readers(consumers []status.Client) {
	byName := make(map[[2]string]reader)
	for i := range consumers {
		if c := &consumers[i]; c.HasOwnName() {
			labels := [2]string{c.User, c.Name}
			r := byName[labels]
			byName[labels] = reader{labels, max(r.behind, c.Behind), max(r.stalled, c.Stalled)}
		}
	}
	worst := slices.SortedFunc(maps.Values(byName), func(a, b reader) int {
		return cmp.Or(cmp.Compare(b.stalled, a.stalled), cmp.Compare(b.behind, a.behind),
			slices.Compare(a.labels[:], b.labels[:]))
	})
	labels := []string{"user", "name"}
	for _, r := range worst[:min(len(worst), readersMax)] {
		s.gaugeWith(labels, r.labels[:], "reader_lag_events", "Events that the slowest consumer with a name is behind.",
			float64(r.behind))
		s.gaugeWith(labels, r.labels[:], "reader_stalled_seconds",
			"How long a consumer with a name has confirmed none of the events that it was sent.", seconds(r.stalled))
	}
}

// A failureNode knows what read models have reported.
type failureNode interface {
	Failures(ctx context.Context) ([]status.Failure, error)
}

// failures reports those that have lasted longest. Events and errors are no labels, since their values have no limit.
func (s scrape) failures(all []status.Failure, viewer *access.User) {
	seen := slices.DeleteFunc(slices.Clone(all), func(f status.Failure) bool { return !viewer.SeesUser(f.User) })
	slices.SortStableFunc(seen, func(a, b status.Failure) int { return cmp.Compare(b.Lasted, a.Lasted) })
	for _, f := range seen[:min(len(seen), readersMax)] {
		s.gaugeWith([]string{"user", "name", "code"}, []string{f.User, f.Name, string(f.Code)}, "reader_failed_seconds",
			"How long a read model has failed with an error code, by its own report. Each node has all read models.",
			seconds(f.Lasted))
	}
}
