package world

import (
	"testing"

	"sierradb/core/actor"
)

// The leader commits a seal 30 ms before its report, which is 660 ms old when another node shows it.
func TestLag_OfNewEntries(t *testing.T) {
	const ms = actor.Millisecond
	const now, linkDelay = 73_554 * ms, 5 * ms
	idle := []actor.Instant{62_677 * ms, 62_786 * ms}
	sealed := append(idle[:2:2], 72_864*ms)
	for _, c := range []struct {
		name    string
		seen    []actor.Instant
		last    uint64
		entries uint64
		behind  actor.Instant
		want    bool
	}{
		{"the seal", sealed, 3, 1, 690 * ms, true},
		{"a seal that the leader has not synced", idle, 3, 1, 690 * ms, true},
		{"no seal", idle, 2, 1, 690 * ms, false},
		{"the seal and an old entry", sealed, 3, 2, 690 * ms, false},
		{"the seal, for too long", sealed, 3, 1, 10_000 * ms, false},
		{"a time without entries", sealed, 3, 0, 690 * ms, false},
	} {
		l := lag{entries: c.entries, behind: c.behind, reportAge: 660 * ms}
		if got := l.isOfNewEntries(c.seen, c.last, now, linkDelay); got != c.want {
			t.Errorf("%s: new entries explain the lag: %t", c.name, got)
		}
	}
}
