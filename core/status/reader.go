package status

import (
	"github.com/google/uuid"

	"sierradb/core/actor"
)

// StuckAfter is how long a reader may confirm none of its events until it counts as stuck.
const StuckAfter = 10 * actor.Second

// Reader has the worst figures of the consumers with one user and name, such as the instances of a read model.
type Reader struct {
	User, Name  string // the name is "" for all connections of the user that have none
	Nodes       []int  // that know it, ascending
	Connections int    // that are open
	Behind      uint64 // see [Client], as for Stalled
	Stalled     actor.Instant
	Reconnects  bool      // it keeps coming back to the same position
	Oldest      uuid.UUID // see [Progress]; it is that of the connection which has stalled longest
	Failure     *Failure  // that it has reported, or nil. With one, it may have no Nodes
}

// IsStuck reports whether the reader has events, and does not get past them. A client without a name of its own may
// just have read one page, so it never counts as stuck.
func (r *Reader) IsStuck() bool {
	return IsOwnName(r.Name) && (r.Failure != nil || r.Reconnects || r.Stalled >= StuckAfter)
}

// Readers are the readers of a cluster, as far as its nodes have named them.
type Readers struct {
	List []Reader    // the worst first
	Gaps []ReaderGap // ascending by node
}

// ReaderGap says that a list of readers lacks something of a node.
type ReaderGap struct {
	Node  int
	Cause ReaderGapCause
}

// ReaderGapCause is why a list of readers lacks something of a node.
type ReaderGapCause string

// The causes of a [ReaderGap].
const (
	ReadersDown       ReaderGapCause = "down"       // the node is not up
	ReadersLate       ReaderGapCause = "late"       // it has not answered in time
	ReadersCut        ReaderGapCause = "cut"        // it has named only its worst readers
	ReadersUnmeasured ReaderGapCause = "unmeasured" // a bucket has not answered it, so its lags may be too low
)
