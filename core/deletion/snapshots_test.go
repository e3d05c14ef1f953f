package deletion

import (
	"slices"
	"strings"
	"testing"

	"sierradb/core/event"
)

func TestSnapshotsOf(t *testing.T) {
	for stream, want := range map[string][]string{
		"a-1":                    {"snapshot-{a-1}"},
		"a-{1}":                  {"snapshot-a-{1}"},
		"{a}":                    {"snapshot-{a}"},
		"a{}":                    {"snapshot-{a{}}"},
		"{Shop}events-1":         {"snapshot-{Shop}events-1", "{Shop}snapshots-1"},
		"x{Shop}events-1":        {"snapshot-x{Shop}events-1"},
		strings.Repeat("a", 245): {},
	} {
		if got := SnapshotsOf(stream); !slices.Equal(got, want) {
			t.Errorf("the snapshots of %q are in %q, want %q", stream, got, want)
		}
		for _, snapshots := range want {
			if sources := SourcesOf(snapshots); !slices.Contains(sources, stream) {
				t.Errorf("%q has the snapshots of %q, want %q", snapshots, sources, stream)
			}
			for end := range len(stream) + 1 {
				rule := event.Rule{Prefix: stream[:end]}
				isFound := func(prefix string) bool { return strings.HasPrefix(snapshots, prefix) }
				if !rule.AppliesTo(snapshots) && !slices.ContainsFunc(SnapshotPrefixes(rule), isFound) {
					t.Errorf("a policy for %q does not find %q", rule.Prefix, snapshots)
				}
			}
		}
	}
	for _, other := range []string{"a", "snapshot-a", "snapshot-{a", "snapshots-1", "{}snapshots-1"} {
		if sources := SourcesOf(other); len(sources) > 0 {
			t.Errorf("%q counts as the snapshots of %q", other, sources)
		}
	}
}
