package sim

import (
	"slices"

	"sierradb/core/event"
)

// Each bucket has a partition of its own, for what the nodes have to remember. No client sends these events and none
// may get them, so the model keeps them apart from all others.

// isOwn says whether a partition is that of a bucket itself.
func (m *Model) isOwn(p event.PartitionID) bool { return int(p) == m.partitionCount }

// landOwn adds the events of a new entry of a bucket's own partition.
func (m *Model) landOwn(bucket int, records []*Record) *Violation {
	b := m.buckets[bucket]
	for _, r := range records {
		m.checked("D4 once")
		if slices.ContainsFunc(b.own, func(o *Record) bool { return o.ID == r.ID }) {
			return violated("D4 once", "event id %s is in the own partition of bucket %d twice", r.ID, bucket)
		}
		version := len(b.ownStream(r.Stream))
		if int(r.Sequence) != len(b.own) || int(r.Version) != version {
			return violated("D3 gapless", "an own event of bucket %d got sequence %d and version %d in stream %q, "+
				"expected %d and %d", bucket, r.Sequence, r.Version, r.Stream, len(b.own), version)
		}
		if r.Key != homeOf(r.Stream) {
			return violated("routing", "the own stream %q of bucket %d has the key %s", r.Stream, bucket, r.Key)
		}
		b.own = append(b.own, r)
	}
	return nil
}

// ownStream returns the events of one of the bucket's own streams, by version.
func (b *bucketLog) ownStream(id string) []*Record {
	return slices.DeleteFunc(slices.Clone(b.own), func(r *Record) bool { return r.Stream != id })
}
