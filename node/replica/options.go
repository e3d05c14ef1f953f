package replica

import (
	"iter"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/journal"
	"sierradb/core/placement"
	"sierradb/internal/base/flow"
	"sierradb/internal/base/shares"
	"sierradb/node/internal/idle"
	"sierradb/node/internal/upkeep"
	"sierradb/vfs"
)

// Options are the settings of a replica, and of a relay. All fields up to Timeout are needed.
type Options struct {
	Bucket      event.BucketID
	Buckets     int              // of the whole store
	Partitions  int              // of the whole store
	QueueBytes  int64            // of appends that are not answered yet; more are refused with ErrBusy
	QueueMemory *shares.Part     // their account with the memory of the node, which the gateway keeps; nil: there is none
	Names       *index.Names     // the streams of all buckets that live under a key of their own
	Journal     *journal.Journal // through which the buckets share syncs; may be nil
	Timeout     actor.Instant    // after which an append or a lookup that still waits is answered with an error

	DeletionMemory *deletion.Memory // of all buckets of the node; nil: deletions have no limit

	Scale flow.Scale // of the work of appends

	FeedBytes int64 // memory of the feed beyond its subscribers themselves; 0: the most that is of use

	LeaderTimeout   actor.Instant    // after which a follower suspects a silent leader; 0: DefaultLeaderTimeout
	CompactionAfter actor.Instant    // how long deleted content may stay in the files
	ScrubEvery      actor.Instant    // from one round of the scrub to the next; 0: only a start brings a round
	KeepEvery       actor.Instant    // how often retention policies are applied
	KeepPaused      bool             // or not at all
	ClockJump       actor.Instant    // the largest jump of the clock that is trusted
	Activity        *upkeep.Activity // of the workers of the node
	Clocks          *Clocks          // of the other nodes
	Table           *idle.Table      // of the node; nil: the replica has no row
	Archived        bool             // the node ships the buckets that it leads to an archive

	Members []event.Member // with which the Raft group was founded; nil: this replica alone
	ID      uint64         // Raft id of the replica; 0: that of the member on its node
	// RestoredAt is the last term of a lost cluster that the store was restored from, else 0. Changes of members up to
	// then don't count.
	RestoredAt uint64
	Nodes      int    // of a cluster without a map; 0: one
	Node       uint32 // index of this node
	Life       uint64 // greater in each life of the node, so that late messages of earlier ones are known
	Closed     bool   // the node has no way to reach others, and has started without a map

	Map *placement.Map // nil: the bucket is assigned to every node
	// Sole says that no other replica has a vote. It is kept beside the log, whose end may be lost: SetSole stores it,
	// durably. Only a replica with a map calls that. SetSole and Confirm may return deferred work.
	Sole    bool
	SetSole func(bool) error
	// Confirm is set while no leader has confirmed a transferred log. It stores durably that one has.
	Confirm func() error

	// FilesOf connects to the files of another node as they are stored, for one transfer; nil: there are no transfers.
	FilesOf func(node int) vfs.FS
}

// patience is CompactionAfter in milliseconds.
func (o *Options) patience() int64 { return int64(o.CompactionAfter / actor.Millisecond) }

// clockJump is ClockJump in milliseconds.
func (o *Options) clockJump() int64 { return millis(o.ClockJump) }

// Others yields the other nodes of the cluster in ascending order, whether the bucket is assigned to them or not.
func (o *Options) Others() iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		nodes := o.Nodes
		if o.Map.Known() {
			nodes = len(o.Map.Nodes)
		}
		for node := range nodes {
			belongs := !o.Map.Known() || o.Map.State(node).Belongs()
			if belongs && uint32(node) != o.Node && !yield(uint32(node)) {
				return
			}
		}
	}
}

// Hosts returns the other nodes that probably have a replica of the bucket: its assigned nodes, and the one that it
// moves from.
func (o *Options) Hosts() (hosts []uint32) {
	for node := range o.Others() {
		if !o.Map.Known() {
			hosts = append(hosts, node)
			continue
		}
		move := o.Map.Buckets[o.Bucket].Move
		movesAway := move.Why != placement.NoMove && move.Why != placement.Shortage && move.From == int(node)
		if o.Map.IsHome(int(o.Bucket), int(node)) || movesAway {
			hosts = append(hosts, node)
		}
	}
	return hosts
}

// queueMax returns how many bytes of appends may wait now: fewer than QueueBytes while the node is short of memory.
func (o *Options) queueMax() int64 { return min(o.QueueBytes, o.QueueMemory.Most()/shares.QueueCopies) }

// window is how many bytes of entries a leader sends to one replica ahead of its answers. They wait in memory, and a
// new node catches up in all buckets at once, so the window follows QueueBytes, which is the bucket's share of memory.
func (o *Options) window() uint64 { return windowFor(o.QueueBytes) }

func windowFor(queueBytes int64) uint64 { return uint64(min(max(queueBytes, 512<<10), 64<<20)) }
