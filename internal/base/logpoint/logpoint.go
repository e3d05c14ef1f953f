// Package logpoint names committed entries, so that a node can compare what other nodes say of a bucket's log without
// having a replica of it (decision 0263).
package logpoint

// Point is a committed entry in the log of one leader. An index alone would not do: after ECLUSTER RECOVER, two
// histories may have different entries with the same index and term. The zero Point proves nothing.
type Point struct {
	Term   uint64
	Leader uint64 // the Raft id of the leader of that term
	Index  uint64
}

// IsKnown reports whether p is not the zero Point.
func (p Point) IsKnown() bool { return p.Term > 0 }

// HasLeaderOf reports whether both points are known, and are in the log of the same leader in the same term.
func (p Point) HasLeaderOf(other Point) bool {
	return p.IsKnown() && p.Term == other.Term && p.Leader == other.Leader
}

// Covers reports whether the log up to p certainly has all entries up to the other point.
func (p Point) Covers(other Point) bool { return p.HasLeaderOf(other) && p.Index >= other.Index }

// ReadIndex is the result of a poll. If its Point is known, that covers all entries that were committed before Tick.
type ReadIndex struct {
	Point
	Tick int64 // of this node's logical clock, from before the poll began
}
