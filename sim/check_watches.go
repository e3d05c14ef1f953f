package sim

import (
	"sierradb/core/event"
	"sierradb/node/replica"
)

// What a replica watches for subscriptions and blocked reads ends with their connection
// (rule D5); otherwise it would be held for ever.

// checkWatches demands that nothing is watched.
func checkWatches(n int) *Violation {
	if n == 0 {
		return nil
	}
	return violated("D5 watches", "%d watches are held for connections that are gone", n)
}

// countWatches adds up what all replicas watch.
func (w *World) countWatches() (n int) {
	for _, m := range w.members {
		for b := range w.knobs.Buckets {
			if r := replicaAt(m.process, replica.ID(event.BucketID(b))); r != nil {
				n += r.Watches()
			}
		}
	}
	return n
}
