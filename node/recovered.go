package node

import (
	"fmt"
	"slices"

	"sierradb/core"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/route"
)

// What recovery has found, for the operator.

// recovered sums up what recovery found, for the report of the start.
func recovered(store *core.Store) string {
	var segments, absent int
	var entries, events uint64
	for i := range store.Buckets() {
		b, err := store.Bucket(event.BucketID(i))
		if err == core.ErrNoReplica {
			absent++
		}
		if err != nil {
			continue // reported as corrupt
		}
		r := b.Report()
		segments = segments + r.Segments
		entries = entries + r.Entries
		events = events + r.Events
	}
	buckets := fmt.Sprintf("%d buckets", store.Buckets())
	if absent > 0 {
		buckets = fmt.Sprintf("replicas of %d of %s", store.Buckets()-absent, buckets)
	}
	if entries == 0 {
		return buckets + ", no events yet"
	}
	return fmt.Sprintf("%s, %d events known to be committed, %d log entries in %d segments",
		buckets, events, entries, segments)
}

// lastTick returns the highest tick in the logs of a store.
func lastTick(store *core.Store) (tick int64) {
	for i := range store.Buckets() {
		if b, err := store.Bucket(event.BucketID(i)); err == nil {
			tick = max(tick, b.LastTick())
		}
	}
	return tick
}

// repaired returns warnings of what recovery has rebuilt or cut off by itself, so that nothing is left to repair.
func repaired(s *core.Store) (warnings []string) {
	cut := int64(0)
	for i := range s.Buckets() {
		b, err := s.Bucket(event.BucketID(i))
		if err != nil {
			continue
		}
		r := b.Report()
		cut += r.Cut
		for _, file := range r.Derived {
			warnings = append(warnings, fmt.Sprintf("the header of %s is corrupt; nothing is lost, because the previous "+
				"segments have the same information", file))
		}
		for _, flaw := range r.IndexFlaws {
			warnings = append(warnings, fmt.Sprintf("an index file can't be used, and is rebuilt from the log: %v", flaw))
		}
		if r.DeletionsFlaw != nil {
			warnings = append(warnings, fmt.Sprintf("the saved deletions of bucket %d can't be used, and are rebuilt from "+
				"the log: %v", i, r.DeletionsFlaw))
		}
		if r.IndexedTo > 0 {
			warnings = append(warnings, fmt.Sprintf("the log of bucket %d ends with entry %d, but an index file had entries up "+
				"to %d: the disk may have lost synced writes, and with them acknowledged events", i, r.Entries, r.IndexedTo))
		}
		if r.StateRebuilt {
			warnings = append(warnings,
				fmt.Sprintf("raft.state of bucket %d was missing or corrupt and is rebuilt from the log", i))
		}
	}
	if cut > 0 {
		warnings = append(warnings, fmt.Sprintf("%d bytes at the end of the log are an incomplete write, as after a crash, "+
			"and are truncated", cut))
	}
	return warnings
}

// CorruptRanges returns the corrupt ranges of all buckets that are served and are not being repaired. The events in
// those ranges are lost; all other events can be read.
func (n *Node) CorruptRanges() []event.CorruptRange {
	var corruptRanges []event.CorruptRange
	for i := range n.o.Buckets {
		b, err := n.store.Bucket(event.BucketID(i))
		if err != nil || slices.Contains(n.repairer.buckets, event.BucketID(i)) {
			continue
		}
		for _, h := range b.CorruptRanges() {
			h.Unsure = slices.DeleteFunc(slices.Clone(h.Unsure), func(p event.PartitionID) bool {
				// A log doesn't know which partitions belong to its bucket.
				return route.BucketOf(p, n.o.Buckets) != h.Bucket
			})
			corruptRanges = append(corruptRanges, h)
		}
	}
	return corruptRanges
}

// corruptPlaces counts the corrupt ranges of the start and the corrupt places that reads have found since. With other
// replicas the places found since don't count, because the node repairs them.
func (n *Node) corruptPlaces() int {
	count := len(n.corruptRanges)
	if n.found == nil || n.hasSpares() {
		return count
	}
	for _, d := range n.found() {
		if !slices.ContainsFunc(n.corruptRanges, func(h event.CorruptRange) bool {
			return h.File == d.File && h.Offset == d.Offset
		}) {
			count++
		}
	}
	return count
}

// Corrupt returns, by bucket, why the node's replica is not served. The error is nil for a replica that is served or is
// being repaired, and for a bucket of which the node has no replica.
func (n *Node) Corrupt() []error {
	corrupt := make([]error, n.o.Buckets)
	for i := range corrupt {
		if id := event.BucketID(i); !slices.Contains(n.repairer.buckets, id) {
			if _, err := n.store.Bucket(id); err != core.ErrNoReplica {
				corrupt[i] = err
			}
		}
	}
	return corrupt
}

// missingReplicas returns the buckets that the map assigns to this node, but of which the store has no replica. Buckets
// that are just moving to this node are left out.
func missingReplicas(store *core.Store) (buckets []int) {
	m := store.Map()
	for b := 0; m.Known() && b < len(m.Buckets); b++ {
		move := m.Buckets[b].Move
		if _, err := store.Bucket(event.BucketID(b)); err == core.ErrNoReplica && m.IsHome(b, store.Node()) &&
			(move.Why == placement.NoMove || move.To != store.Node()) {
			buckets = append(buckets, b)
		}
	}
	return buckets
}
