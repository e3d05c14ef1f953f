package world

import (
	"slices"

	"sierradb/core/event"
	"sierradb/sim/internal/model"
)

// Rule S15 says which writes of its own connection a read sees. The simulator has that rule a second time, so that a
// mistake in the session's shows.

// An ack is a write that a connection has got a successful reply to.
type ack struct {
	write  *Request
	bucket int
	step   uint64 // in which it became visible
}

// NoteAck notes the reply to an append or a deletion that became visible in a bucket at a step.
func (req *Request) NoteAck(bucket int, step uint64) {
	req.Conn.writes = append(req.Conn.writes, ack{req, bucket, step})
}

// SeesUpTo returns the step up to which a request must see a bucket: its call, or the last of the earlier writes of its
// connection that it is ordered with.
func (req *Request) SeesUpTo(bucket int) uint64 {
	step := req.Call
	for _, a := range slices.Backward(req.Conn.writes) {
		if a.write.Return < req.Call {
			break
		}
		if a.bucket == bucket && req.isOrderedWith(a.write) {
			step = max(step, a.step)
		}
	}
	return step
}

// isOrderedIn says whether a read is ordered with any writes to a bucket. A read with a position is ordered with those
// to all buckets, unless it reads only one.
func (req *Request) isOrderedIn(m *model.Model, bucket int) bool {
	if p := req.Pulled; p != nil && len(p.Partitions) > 0 {
		only := m.BucketOf(p.Partitions[0])
		if !slices.ContainsFunc(p.Partitions, func(id event.PartitionID) bool { return m.BucketOf(id) != only }) {
			return bucket == only
		}
	}
	return req.concerns(m, bucket)
}

// isOrderedWith says whether a request and a write to its bucket take effect in the order of their pipeline.
func (req *Request) isOrderedWith(write *Request) bool {
	ap, s := write.Append, &req.Selection
	if ap == nil || req.Deletion != nil || req.Sub != nil || req.Pulled != nil && !req.Pulled.Numbered {
		return true
	}
	switch s.Kind {
	case event.ScanStream, event.LastVersion:
		return ap.Key == s.Stream.Key || write.Unless != nil && ap.Partition == s.Partition
	case event.ScanPartition, event.LastSequence:
		return ap.Partition == s.Partition
	case event.GetEvent:
		return !s.InPartition || ap.Partition == s.Partition
	}
	return true
}
