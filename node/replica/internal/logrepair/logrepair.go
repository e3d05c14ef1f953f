// Package logrepair repairs corrupt entries of a replica's log while the replica runs. It takes one corrupt place at a
// time, asks another node for the entries, and writes them again.
package logrepair

import (
	"errors"
	"fmt"
	"iter"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/segment"
	"sierradb/internal/base/job"
	"sierradb/node/internal/timing"
	"sierradb/node/wire"
	"sierradb/vfs"
)

// Log is what a repairer needs of its bucket's log.
type Log interface {
	// Distrust notes that a file of the index is corrupt, if found names one.
	Distrust(found error)
	// FindRepairRange returns the first corrupt entry up to the place in the log that found names, or a little behind
	// that place. It returns 0 if there is none, or if nothing can be done.
	FindRepairRange(found error) (entry uint64, err error)
	// IsRepairRangePacked says whether that entry is in a compressed file, where corruption destroys many entries at
	// once.
	IsRepairRangePacked() bool
	// Repair overwrites the run of corrupt entries that begins there with entries from another replica. It returns how
	// many entries it has written, and the offset in their file at which they end. After
	// [job.ErrUnpacking] it has to be called again, when the segment is unpacked.
	Repair(entries []segment.Entry) (n int, end int64, err error)
}

// Replica is what a repairer needs of its replica.
type Replica interface {
	IsHalted() bool
	// Halt stops the replica after a failed write.
	Halt(env *actor.Env, why error)

	// IsSingle says whether the bucket has no other member.
	IsSingle() bool
	// OtherNodes yields the other nodes of the cluster in ascending order.
	OtherNodes() iter.Seq[uint32]
	HasVoteOn(node uint32) bool

	// QueueSearch and QueueWrite call run as soon as no sync is in flight. Of each kind, one call waits at most.
	QueueSearch(env *actor.Env, run func(*actor.Env))
	QueueWrite(env *actor.Env, run func(*actor.Env))
	// Awaits reports whether err asks for deferred work. If so, it starts the work, and then gets the result.
	Awaits(env *actor.Env, err error, then func(*actor.Env, error)) bool
	// StartUnpacking has the segment unpacked that the log has asked for. The result goes to [Repairer.UnpackingEnded].
	StartUnpacking(env *actor.Env)

	// EntriesRepaired is called after each successful write, and PlaceRepaired after the last one for a place.
	EntriesRepaired()
	PlaceRepaired()
}

// Repairer is the corruption that a replica knows of, and the progress of its repair.
type Repairer struct {
	bucket  event.BucketID
	node    uint32 // of the replica
	log     Log
	replica Replica

	found    []corruptPlace // the first place is being repaired
	entry    uint64         // the first entry that another node is being asked for; 0: none
	asked    uint32         // that node
	repaired uint64         // how many entries were repaired at the first place
	last     uint64         // the index of the last repaired entry
	end      int64          // the offset at which that entry's frame ends
	// received are the entries from entry on, while they wait for the disk, or their segment is being unpacked.
	received []segment.Entry
}

// New returns the repairer of a bucket's replica on a node.
func New(log Log, replica Replica, bucket event.BucketID, node uint32) *Repairer {
	return &Repairer{bucket: bucket, node: node, log: log, replica: replica}
}

// IsBusy says whether some corrupt place waits for its repair.
func (r *Repairer) IsBusy() bool { return len(r.found) > 0 }

// Tick asks the next node now and then while a request has no answer. ticks counts the timer ticks of the replica.
func (r *Repairer) Tick(env *actor.Env, ticks int) {
	if r.entry > 0 && r.received == nil && ticks%askEntryTicks == 0 {
		r.asked = r.nextToAsk()
		r.askForEntries(env)
	}
}

// resetProgress prepares for the repair of another place.
func (r *Repairer) resetProgress() {
	r.repaired = 0
	r.last = 0
	r.end = 0
}

// corruptPlace is a place in a file that somebody has failed to read.
type corruptPlace struct {
	*event.CorruptionError
	postponed bool // its repair has waited for that of another file
}

const (
	// repairRangesMax is how many corrupt places are kept for repair. Further ones are dropped; a later read finds them
	// again.
	repairRangesMax = 64
	// askEntryTicks is how often the next node is asked while no answer comes.
	askEntryTicks = timing.RoundTripTicks
	// fewBytes takes the place of a limit that the short logs of the simulator would never reach.
	fewBytes = 512
)

// NoteCorruption handles corruption that some reader has found in the bucket's files. A corrupt index file is no
// longer used, and the place is queued for repair if other members may have its entries.
func (r *Repairer) NoteCorruption(env *actor.Env, found error) {
	r.log.Distrust(found)
	var corrupt *event.CorruptionError
	if !errors.As(found, &corrupt) || r.replica.IsSingle() || r.replica.IsHalted() {
		return
	}
	samePlace := func(f corruptPlace) bool { return f.File == corrupt.File && f.Offset == corrupt.Offset }
	if len(r.found) >= repairRangesMax || slices.ContainsFunc(r.found, samePlace) {
		return
	}
	r.found = append(r.found, corruptPlace{CorruptionError: corrupt})
	r.requestRepair(env)
}

// requestRepair goes on with the repair as soon as the disk is free, because a corrupt header is rewritten on the way.
func (r *Repairer) requestRepair(env *actor.Env) {
	if len(r.found) > 0 && r.entry == 0 {
		r.replica.QueueSearch(env, r.findCorruptEntries)
	}
}

// headerSynced takes the result of the deferred work for a corrupt header.
func (r *Repairer) headerSynced(env *actor.Env, err error) {
	if err != nil {
		env.Hooks.Observe(&fact.Unreadable{Err: err})
		r.found = r.found[1:]
		r.resetProgress()
	}
	r.requestRepair(env)
}

// findCorruptEntries asks another node for the next corrupt entries, unless a request is open. It drops the places at
// which nothing is left to repair.
func (r *Repairer) findCorruptEntries(env *actor.Env) {
	for len(r.found) > 0 && r.entry == 0 {
		corrupt := *r.found[0].CorruptionError
		corrupt.Offset = max(corrupt.Offset, r.end) // behind repaired entries there may be more
		entry, err := r.log.FindRepairRange(&corrupt)
		if r.replica.Awaits(env, err, r.headerSynced) {
			return
		}
		if err != nil {
			env.Hooks.Observe(&fact.Unreadable{Err: err})
		}
		// The repair of a segment's header needs the end of the segment before it, which no reader may ever ask for.
		if other := (*event.CorruptionError)(nil); errors.As(err, &other) && other.File != corrupt.File &&
			!r.found[0].postponed {
			r.log.Distrust(other)
			r.found[0].postponed = true
			r.resetProgress()
			r.found = slices.Insert(r.found, 0, corruptPlace{CorruptionError: other})
			continue
		}
		if entry > r.last {
			r.entry = entry
			r.askForEntries(env)
			return
		}
		// Give up for now, or a bad disk would be rewritten as fast as other nodes answer. The next read tries again.
		if entry > 0 {
			env.Hooks.Observe(&fact.Unreadable{
				Err: fmt.Errorf("entry %d of bucket %d was written again, and can't be read: %w", entry, r.bucket, &corrupt),
			})
		} else if r.repaired > 0 {
			env.Hooks.Observe(&fact.Repaired{
				Bucket: r.bucket, What: fmt.Sprintf("%v; %d entries repaired from the other nodes", r.found[0],
					r.repaired),
			})
			r.replica.PlaceRepaired()
		}
		r.found = r.found[1:]
		r.resetProgress()
	}
}

// askForEntries asks a node for the corrupt entry. In a packed segment, or if the previous entry was corrupt as well,
// many entries may be corrupt, so it also asks for the following ones.
func (r *Repairer) askForEntries(env *actor.Env) {
	if r.asked == r.node || !r.replica.HasVoteOn(r.asked) {
		r.asked = r.nextToAsk()
	}
	size := uint32(1)
	if r.log.IsRepairRangePacked() {
		size = wire.EntriesBytesMax
	} else if r.repaired > 0 && r.entry == r.last+1 {
		size = wire.EntriesBytesMax
		if env.Hooks.Buggify("replica/heal-in-pieces") {
			size = fewBytes
		}
	}
	env.Send(actor.Send{Node: r.asked, To: env.Self, Body: wire.Encode(wire.AskEntries{First: r.entry, Bytes: size})})
}

// nextToAsk returns the node after the one that was asked last. Nodes without a vote are tried only if the replica
// knows no other voter.
func (r *Repairer) nextToAsk() uint32 {
	nodes := slices.Collect(r.replica.OtherNodes())
	voters := slices.DeleteFunc(slices.Clone(nodes), func(n uint32) bool { return !r.replica.HasVoteOn(n) })
	if len(voters) > 0 {
		nodes = voters
	}
	if len(nodes) == 0 {
		return r.node
	}
	at, _ := slices.BinarySearch(nodes, r.asked+1)
	return nodes[at%len(nodes)]
}

// TakeEntries repairs the log with the entries that another node has sent.
func (r *Repairer) TakeEntries(env *actor.Env, entries []segment.Entry) {
	if entries[0].Index != r.entry || r.received != nil {
		return // they came twice
	}
	r.received = entries
	r.replica.QueueWrite(env, r.writeRepair)
}

// writeRepair writes the entries that were received.
func (r *Repairer) writeRepair(env *actor.Env) {
	if r.received == nil {
		return // a failed unpacking has dropped them
	}
	n, end, err := r.log.Repair(r.received)
	if !r.replica.Awaits(env, err, r.repairSynced) {
		r.repairWritten(env, n, end, err)
	}
}

// repairSynced takes the result of the deferred work that writeRepair has needed.
func (r *Repairer) repairSynced(env *actor.Env, err error) {
	if err != nil {
		r.repairWritten(env, 0, 0, err)
		return
	}
	r.replica.QueueWrite(env, r.writeRepair)
}

// repairWritten takes the result of [Log.Repair].
func (r *Repairer) repairWritten(env *actor.Env, n int, end int64, err error) {
	if errors.Is(err, job.ErrUnpacking) {
		r.replica.StartUnpacking(env)
		return
	}
	r.received = nil
	if vfs.IsShortage(err) {
		return // they are asked for again
	} else if errors.Is(err, event.ErrInvalid) {
		r.repairFailed(env, err)
		return // another node is asked
	} else if err != nil {
		r.replica.Halt(env, err)
		return
	}
	env.Hooks.Sometimes("replica: corrupt entry repaired")
	if n > 1 {
		env.Hooks.Sometimes("replica: corrupt entries repaired at once")
	}
	r.repaired += uint64(n)
	r.last = r.entry + uint64(n) - 1
	r.end = end
	r.entry = 0
	r.replica.EntriesRepaired()
	r.requestRepair(env)
}

// UnpackingEnded goes on with the repair that has waited for a plain segment. After a failure the entries are asked for
// again.
func (r *Repairer) UnpackingEnded(env *actor.Env, err error) {
	entries := r.received
	r.received = nil
	switch {
	case r.replica.IsHalted():
	case err != nil:
		r.repairFailed(env, err)
	case entries != nil: // a header is repaired without entries
		r.TakeEntries(env, entries)
	}
}

func (r *Repairer) repairFailed(env *actor.Env, err error) {
	env.Hooks.Observe(&fact.Unreadable{
		Err: fmt.Errorf("repair entry %d of bucket %d: %w", r.entry, r.bucket, err),
	})
}
