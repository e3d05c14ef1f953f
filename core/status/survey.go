package status

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
)

// BucketState says how a bucket is doing on one node.
type BucketState struct {
	Bucket event.BucketID
	// Err is why the bucket takes no appends, or none that need more space: ErrCorrupt or
	// ErrUnavailable if it is not served at all, ErrReadOnly, ErrDiskFull. Nil: it takes them.
	Err    error
	Served bool // it can be read
	// Voteless says that the replica does not count towards a majority yet: it is joining, or may have lost entries
	// that it has confirmed.
	Voteless bool
	// Waiting says that the bucket has no leader because this node may have lost acknowledged events, and waits for the
	// nodes that Reason names. ECLUSTER ACCEPT-LOSS ends that.
	Waiting bool
	Format  int // of the store of the node; 0 if that is below 5, or the node has no replica
	// ScrubAge is the time since the last whole round of the scrub began, or else since the replica started. It is 0 if
	// the scrub does not repeat. A node says that only of itself.
	ScrubAge   actor.Instant
	KeepPaused bool   // the node has the setting keep.paused, so it applies no retention policy when it leads
	Mending    bool   // under repair: other nodes are asked for corrupt entries, or a file is rebuilt from the log
	Events     uint64 // committed events, lost ones included
	QueueBytes int64  // appends that wait for the disk
	IndexBytes int64  // memory of the index and of deletions, about
	// AppendsDelayed is how many appends flow control has delayed since the node started. A node says that only of itself.
	AppendsDelayed uint64
	// OldIndexFiles is how many index files wait to be rebuilt in the format that the store allows.
	OldIndexFiles int
	// AppendsWait and ReadsWait are how long clients of this node have not been served: since the oldest request came
	// that waits, or was given up lately while no later one was served.
	AppendsWait, ReadsWait actor.Instant
	Damaged                int // partitions that take no appends, because corruption may have cost them events
	Leadership
	// Reported is the most events that the node had heard of from nodes that are silent now.
	Reported uint64
	// Swept is the deletion.Mark up to which compaction has removed all deleted content from the node's files. Unswept
	// says what is not compacted yet.
	Swept   uint64
	Unswept string
	// SweepOverdue says that compaction takes longer than it may, or needs an operator. A node says that only of
	// itself.
	SweepOverdue bool
	// CompactionStalled says that a compaction is due, and has made no progress for a minute.
	CompactionStalled bool
	// Clock says why the node, which leads the bucket, has paused retention by age. CommitsAhead is by how many
	// milliseconds the last commit time is ahead of the bucket's time.
	Clock        ClockDoubt
	CommitsAhead int64

	// DiffersAt is the first entry in which the log differs from that of another voter, unless a majority has this log; 0:
	// none. Diverged says that a majority has another log, so that this replica serves nobody.
	DiffersAt uint64
	Diverged  bool
	// Uncompared says that the replica has not compared its log with those of all other voters since it has started.
	Uncompared bool

	// Age is how old this state is, if the bucket has not answered a Prompt survey in time; else 0. Hung is for how long
	// that bucket has done no other work either, once that is five seconds. A node says both only of itself.
	Age, Hung actor.Instant

	// Absent says that the node has no replica, and serves the bucket through other nodes. What follows is zero then, and
	// so are Events and IndexBytes.
	Absent              bool
	Bytes               int64              // of the log
	Stored              int64              // bytes on disk, also during a transfer; see OnDisk
	LastTerm, LastIndex uint64             // of its last entry
	Applied             uint64             // index of the last entry that readers see
	Members             []placement.Member // as the log names them
	Placed              uint64             // number of the map that the replica goes by
}

// Name is the state in a word, as INFO, ECLUSTER and the metrics have it.
func (b *BucketState) Name() string {
	switch {
	case b.Err == nil:
		return "ok"
	case errors.Is(b.Err, event.ErrDiskFull):
		return "full"
	case errors.Is(b.Err, event.ErrReadOnly):
		return "read_only"
	case errors.Is(b.Err, event.ErrCorrupt):
		return "damaged"
	}
	return "unavailable"
}

// Leadership says who leads a bucket, as far as one node knows.
type Leadership struct {
	Leader    int           // index of the node whose replica leads, -1 while none is known
	Term      uint64        // of Raft: each has one leader at most
	For       actor.Instant // how long that has been so
	Reason    string        // why the leader changed last, "" if the node does not know
	Followers []Follower    // all other replicas, if the node leads
}

// Follower says how far a replica is behind its leader.
type Follower struct {
	Node   int
	Behind int64 // committed entries that it has not stored, -1 if the leader does not know yet
	// For is how long it has been behind: what was committed before that has arrived. The leader
	// counts from the time when it began to lead.
	For actor.Instant
}

// Condition says whether a node is there.
type Condition uint8

// The conditions.
const (
	Unheard Condition = iota // it has not been heard since this node started
	Up                       // it was heard a moment ago
	Lost                     // it was heard, but is not any more
	Stopped                  // it said that it would stop, and is not heard any more
)

func (c Condition) String() string { return [...]string{"unheard", "up", "lost", "stopped"}[c] }

// NodeState is what a node knows of one node of its cluster.
type NodeState struct {
	Condition Condition
	ID        uuid.UUID // of its store
	Version   string    // of the program
	Address   string    // where clients connect, "" if it did not say
	Up        actor.Instant
	Heard     actor.Instant // how long ago it was heard; the states of its buckets are as old
	Buckets   []BucketState // nil if it has not been heard
	Reason    string        // why it can't be reached, though it may be heard; "" if it can, or nobody knows
	Refused   bool          // it runs, but it and this node refuse each other for that reason
	Zone      string        // that it has said, "" if it has none
	Speaks    int           // version of the protocol between nodes when it was last connected
	Users     string        // digest of its file of users, "" if it has none
	Holes     int           // the corrupt ranges that are known there; a node says that only of itself
	// Wall is what its clock shows, in milliseconds since 1970, if it has gone on since it was heard; 0: it did not say.
	Wall int64

	// Gone says that the cluster has no node of this index: it was removed, or never was. All else is zero then.
	Gone   bool
	Silent actor.Instant // for how long no node has heard it, as far as this one knows
	Free   int64         // bytes that its disk has left, 0 if it did not say
	Placed uint64        // number of its map

	DiskSize   int64 // bytes that its disk has in all, 0 if it did not say
	MapUnsaved bool  // it has heard of a newer map than it could store
	// SlowSync is how long a sync of more than a second has waited there, or took in the last minute; else 0.
	SlowSync actor.Instant
	SyncWait actor.Instant // how long its oldest unfinished sync has waited; a node says that only of itself

	Busiest []BusyClient // for admins only; read-only

	UsersRejected bool // its file of users can't be used as it is now, so Users is the digest of an earlier one

	CertificateRejected bool // its certificate for clients can't be used as the files are now

	// CopyAt is the host of a server that runs another copy of this store, "" if the node has met none of late.
	CopyAt string
	// OtherStoreAt is the host of a member of another store that calls this node with its secret, although this node is
	// alone; else "". A node says that only of itself.
	OtherStoreAt string

	// Successor is a node that is up at the address at which this one was last, if HasSuccessor is set.
	Successor    int
	HasSuccessor bool
}

// ClockOffMax is how much the clocks of two nodes may differ before that is worth a word. A report may be late by some
// seconds.
const ClockOffMax = 5 * actor.Second

// Ahead returns how much the clock of a node is ahead of the one of the node that says so, 0 if that is not known.
func (c *Cluster) Ahead(node int) actor.Instant {
	if c.Nodes[node].Wall == 0 || c.Nodes[c.Node].Wall == 0 {
		return 0
	}
	return actor.Instant(c.Nodes[node].Wall-c.Nodes[c.Node].Wall) * actor.Millisecond
}

// Cluster is a cluster as one of its nodes sees it.
type Cluster struct {
	Node        int          // index of the node that says so
	Nodes       []NodeState  // by index
	Leaders     []Leadership // by bucket
	Clients     int          // connections of clients to that node
	Connections uint64       // all that it had since it started

	Map         *placement.Map // nil: each node has each bucket
	RepairAfter actor.Instant  // how long a node may be silent before its replicas are made anew

	Archive *ArchiveState // nil: the node has no backup.to

	StalledMoves []int // buckets whose moves nothing blocks, and have made no progress for a minute
}

// ClockDoubt says why the leader of a bucket has paused retention by age, as far as that is known.
func (c *Cluster) ClockDoubt(bucket int) ClockDoubt {
	if leader := c.Leaders[bucket].Leader; leader >= 0 && len(c.Nodes[leader].Buckets) > 0 {
		return c.Nodes[leader].Buckets[bucket].Clock
	}
	return ClockTrusted
}

// UsersDiffer reports whether a node that is up has other users than the one that says so.
func (c *Cluster) UsersDiffer() bool {
	return slices.ContainsFunc(c.Nodes, func(n NodeState) bool {
		return n.Condition == Up && n.Users != c.Nodes[c.Node].Users
	})
}

// Lacks says what the node needs before another one may stop, or "" if it has caught up: it votes in each bucket that
// counts on it, and has all events that the others had when they last reported. A bucket that is broken on all nodes
// doesn't count, since waiting would not repair it.
func (c *Cluster) Lacks() string {
	for b, own := range c.Nodes[c.Node].Buckets {
		broken, events := 0, uint64(0)
		for i := range c.Nodes {
			if n := &c.Nodes[i]; n.Condition == Up {
				events = max(events, n.Buckets[b].Events)
				if err := n.Buckets[b].Err; err != nil && (!errors.Is(err, event.ErrUnavailable) || c.Size() == 1) {
					broken++
				}
			}
		}
		switch {
		case broken > 0 && broken >= len(c.Holders(b)):
		case own.Leader < 0 || own.Leader >= len(c.Nodes) || c.Nodes[own.Leader].Condition != Up ||
			c.Nodes[own.Leader].Buckets[b].Leader != own.Leader:
			return fmt.Sprintf("bucket %d has no leader that this node has heard of", b)
		case !c.CountsOn(b, c.Node):
		case own.Err != nil:
			return fmt.Sprintf("bucket %d takes no appends on this node", b)
		case own.Voteless || own.Absent:
			return fmt.Sprintf("this node has no vote in bucket %d yet", b)
		case own.Events < events:
			return fmt.Sprintf("this node lacks events of bucket %d", b)
		}
	}
	return ""
}

// WaitingBuckets returns the buckets of a node that are Waiting, and the reason of the first.
func WaitingBuckets(states []BucketState) (buckets []int, reason string) {
	for i := range states {
		if b := &states[i]; b.Waiting {
			buckets, reason = append(buckets, int(b.Bucket)), cmp.Or(reason, b.Reason)
		}
	}
	return buckets, reason
}

// OnDisk returns the bytes that the replica takes on disk, or the size of its log if those are not known.
func (b *BucketState) OnDisk() int64 { return cmp.Or(b.Stored, b.Bytes) }
