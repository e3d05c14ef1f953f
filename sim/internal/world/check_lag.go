package world

import (
	"fmt"
	"slices"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
)

// A log grows without clients too: by seals, expiries, records of the time and the progress of groups. A majority
// commits such an entry, so a leader may report that a healthy replica lacks it.

// storedWithin is how long a healthy replica may take to confirm an entry, beside the delay of its links.
const storedWithin = actor.Second

// lag is a replica that a reply to ECLUSTER STATE shows behind its leader.
type lag struct {
	bucket, node, leader int
	entries              uint64
	behind               actor.Instant
	reportAge            actor.Instant // of the leader's report
}

func (l lag) String() string {
	return fmt.Sprintf("node %d is said to lack %d entries of bucket %d, for %d ms", l.node, l.entries, l.bucket,
		l.behind/actor.Millisecond)
}

// lagsIn returns the lags in a reply to ECLUSTER STATE, except those of a node that is down and those under a new
// leader.
func lagsIn(r *resp3.Value, down *Machine) (lags []lag) {
	millis := func(v *resp3.Value, field string) actor.Instant {
		return actor.Instant(Field64(v, field)) * actor.Millisecond
	}
	for _, b := range FieldList(r, "buckets") {
		l := lag{bucket: int(Field64(&b, "bucket")), leader: int(Field64(&b, "leader"))}
		for _, n := range FieldList(r, "nodes") {
			if int(Field64(&n, "node")) == l.leader {
				l.reportAge = millis(&n, "heard_ms")
			}
		}
		for _, n := range FieldList(&b, "replicas") {
			l.node = int(Field64(&n, "node"))
			l.entries = Field64(&n, "entries_behind")
			l.behind = millis(&n, "behind_ms")
			isDown := down != nil && l.node == down.Index
			if !isDown && millis(&b, "leader_ms") > storedWithin && (l.entries > 0 || l.behind > 0) {
				lags = append(lags, l)
			}
		}
	}
	return lags
}

// WrongLag says which lag in a reply to ECLUSTER STATE no healthy replica has, or "". All buckets must have a leader.
func (w *World) WrongLag(r *resp3.Value, down *Machine) string {
	for _, l := range lagsIn(r, down) {
		leader := w.Machines[l.leader]
		seen := leader.Log(l.bucket).Seen
		last := uint64(len(seen))
		if log := leader.Served(l.bucket); log != nil {
			last = log.LastIndex() // a leader applies only what it has synced itself
		}
		if !(l.isOfNewEntries(seen, last, w.Sched.Now(), w.Net.Longest()) && w.Excuse("lag of a new entry")) {
			return l.String()
		}
	}
	return ""
}

// isOfNewEntries says whether entries that were committed just before the leader's report explain the lag. seen has
// the times at which the leader has applied its entries, and last is the end of its log.
func (l lag) isOfNewEntries(seen []actor.Instant, last uint64, now, linkDelay actor.Instant) bool {
	window := l.reportAge + storedWithin + linkDelay
	older, _ := slices.BinarySearch(seen, now-window)
	return l.entries > 0 && uint64(older)+l.entries <= last && l.behind <= window
}
