package replica

import (
	"errors"
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/wire"
	"sierradb/vfs"
)

// ReportUnreadable reports that an event of a bucket can't be read. If the cause is corruption, it tells the bucket's
// replica, which tries to repair the file. ReportUnreadable is for the actors that read events from the segments
// themselves.
func ReportUnreadable(env *actor.Env, b event.BucketID, err error) {
	env.Hooks.Observe(&event.Unreadable{Err: err})
	if errors.Is(err, event.ErrCorrupt) {
		env.Tell(ID(b), actor.Event{Kind: CorruptionFound, Err: err})
	}
}

// repairLog is the part of a [Log] that finds corruption and repairs it while the replica runs.
type repairLog interface {
	// IsGivenUp says whether a frame that can't be read is among the entries whose loss an operator has accepted.
	IsGivenUp(pos segment.Position) bool
	// Distrust notes that a file of the index is corrupt, if found names one.
	Distrust(found error)
	// IndexCorrupt says whether a file of the index can't be used until it is made anew.
	IndexCorrupt() bool
	// FindRepairRange returns the first corrupt entry up to the place in the log that found names, or a little behind
	// that place. It returns 0 if there is none, or if nothing can be done.
	FindRepairRange(found error) (entry uint64, err error)
	// IsRepairRangePacked says whether that entry is in a compressed file, where corruption destroys many entries at
	// once.
	IsRepairRangePacked() bool
	// Repair overwrites the run of corrupt entries that begins there with entries from another replica. It returns how
	// many entries it has written, and the offset in their file at which they end. After
	// [deletion.ErrUnpacking] it has to be called again, when the segment is unpacked.
	Repair(entries []segment.Entry) (n int, end int64, err error)
}

// A replica in a group of several repairs corrupt entries of its log while it runs. It takes one corrupt place at a
// time, asks another node for the entries, and writes them again.

// repairState is the corruption that a replica knows of, and the progress of its repair.
type repairState struct {
	found    []corruptPlace // the first place is being repaired
	entry    uint64         // the first entry that another node is being asked for; 0: none
	asked    uint32         // that node
	repaired uint64         // how many entries were repaired at the first place
	last     uint64         // the index of the last repaired entry
	end      int64          // the offset at which that entry's frame ends
	// received are the entries from entry on, while they wait for the disk, or their segment is being unpacked.
	received []segment.Entry
}

// resetProgress prepares for the repair of another place.
func (s *repairState) resetProgress() { s.repaired, s.last, s.end = 0, 0, 0 }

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
	askEntryTicks = roundTripTicks
)

// corruptionFound handles corruption that some reader has found in the bucket's files. A corrupt index file is no
// longer used, and the place is queued for repair if other members may have its entries.
func (r *Replica) corruptionFound(env *actor.Env, found error) {
	r.log.Distrust(found)
	var corrupt *event.CorruptionError
	if !errors.As(found, &corrupt) || r.group.single() || r.halted != "" {
		return
	}
	samePlace := func(f corruptPlace) bool { return f.File == corrupt.File && f.Offset == corrupt.Offset }
	if len(r.repairs.found) >= repairRangesMax || slices.ContainsFunc(r.repairs.found, samePlace) {
		return
	}
	r.repairs.found = append(r.repairs.found, corruptPlace{CorruptionError: corrupt})
	r.requestRepair(env)
}

// requestRepair goes on with the repair as soon as the disk is free, because a corrupt header is rewritten on the way.
func (r *Replica) requestRepair(env *actor.Env) {
	if len(r.repairs.found) > 0 && r.repairs.entry == 0 {
		r.addChore(env, findingCorruption, r.findCorruptEntries)
	}
}

// headerSynced takes the result of the deferred work for a corrupt header.
func (r *Replica) headerSynced(env *actor.Env, err error) {
	if state := &r.repairs; err != nil {
		env.Hooks.Observe(&event.Unreadable{Err: err})
		state.found = state.found[1:]
		state.resetProgress()
	}
	r.requestRepair(env)
}

// findCorruptEntries asks another node for the next corrupt entries, unless a request is open. It drops the places at
// which nothing is left to repair.
func (r *Replica) findCorruptEntries(env *actor.Env) {
	state := &r.repairs
	for len(state.found) > 0 && state.entry == 0 {
		corrupt := *state.found[0].CorruptionError
		corrupt.Offset = max(corrupt.Offset, state.end) // behind repaired entries there may be more
		entry, err := r.log.FindRepairRange(&corrupt)
		if r.awaits(env, err, r.headerSynced) {
			return
		}
		if err != nil {
			env.Hooks.Observe(&event.Unreadable{Err: err})
		}
		// The repair of a segment's header needs the end of the segment before it, which no reader may ever ask for.
		if other := (*event.CorruptionError)(nil); errors.As(err, &other) && other.File != corrupt.File &&
			!state.found[0].postponed {
			r.log.Distrust(other)
			state.found[0].postponed = true
			state.resetProgress()
			state.found = slices.Insert(state.found, 0, corruptPlace{CorruptionError: other})
			continue
		}
		if entry > state.last {
			state.entry = entry
			r.askForEntries(env)
			return
		}
		// Give up for now, or a bad disk would be rewritten as fast as other nodes answer. The next read tries again.
		if entry > 0 {
			env.Hooks.Observe(&event.Unreadable{
				Err: fmt.Errorf("entry %d of bucket %d was written again, and can't be read: %w", entry, r.o.Bucket, &corrupt),
			})
		} else if state.repaired > 0 {
			env.Hooks.Observe(&event.Repaired{
				Bucket: r.o.Bucket, What: fmt.Sprintf("%v; %d entries repaired from the other nodes", state.found[0],
					state.repaired),
			})
			r.upkeep.ResumeMerges()
		}
		state.found = state.found[1:]
		state.resetProgress()
	}
}

// askForEntries asks a node for the corrupt entry. In a packed segment, or if the previous entry was corrupt as well,
// many entries may be corrupt, so it also asks for the following ones.
func (r *Replica) askForEntries(env *actor.Env) {
	state := &r.repairs
	if state.asked == r.o.Node || !r.group.hasVoteOn(state.asked) {
		state.asked = r.nextToAsk()
	}
	size := uint32(1)
	if r.log.IsRepairRangePacked() {
		size = wire.EntriesBytesMax
	} else if state.repaired > 0 && state.entry == state.last+1 {
		size = wire.EntriesBytesMax
		if env.Hooks.Buggify("replica/heal-in-pieces") {
			size = fewBytes
		}
	}
	env.Send(actor.Send{Node: state.asked, To: env.Self, Body: wire.AskEntries{First: state.entry, Bytes: size}.Encode()})
}

// nextToAsk returns the node after the one that was asked last. Nodes without a vote are tried only if the replica
// knows no other voter.
func (r *Replica) nextToAsk() uint32 {
	nodes := slices.Collect(r.o.Others())
	voters := slices.DeleteFunc(slices.Clone(nodes), func(n uint32) bool { return !r.group.hasVoteOn(n) })
	if len(voters) > 0 {
		nodes = voters
	}
	if len(nodes) == 0 {
		return r.o.Node
	}
	at, _ := slices.BinarySearch(nodes, r.repairs.asked+1)
	return nodes[at%len(nodes)]
}

// rereadTicks is how often a follower tries again to read an entry that it could not read, and so not send, as a
// leader.
const rereadTicks = 50

// tickRepair starts the repair of entries that Raft could not read for another member, and asks the next node if a
// request has no answer.
func (r *Replica) tickRepair(env *actor.Env) {
	rereadIsDue := !r.isLeader && len(r.repairs.found) == 0 && r.ticks%rereadTicks == 0
	if lo := r.storage.unreadable; lo > 0 && rereadIsDue {
		// Nothing else reads this entry on a follower, and the replica does not lead again until a read succeeds.
		r.storage.unreadable = 0
		if lo <= r.log.Applied() {
			_, _ = r.storage.Entries(lo, r.log.Applied()+1, catchUpMessage) // Entries notes a failure itself
		}
	}
	if err := r.storage.failure; err != nil {
		r.storage.failure = nil
		if errors.Is(err, event.ErrCorrupt) && len(r.repairs.found) == 0 {
			env.Hooks.Observe(&event.Unreadable{Err: err})
		}
		r.corruptionFound(env, err)
	}
	if r.repairs.entry > 0 && r.repairs.received == nil && r.ticks%askEntryTicks == 0 {
		r.repairs.asked = r.nextToAsk()
		r.askForEntries(env)
	}
}

// stepAskEntries sends entries to a replica that has lost them. This replica need not know that they are committed: a
// corrupt leader may have been unable to tell it. That is safe, because the asker takes only entries with the terms
// that it has applied.
func (r *Replica) stepAskEntries(env *actor.Env, node uint32, m *wire.AskEntries) {
	end := earlier(r.log.LastIndex()+1, r.divergence.Entry)
	if m.First == 0 || m.First >= end {
		return
	}
	entries, err := r.log.Entries(nil, m.First, end, int64(min(m.Bytes, wire.EntriesBytesMax)))
	if err != nil {
		r.unreadable(env, err)
		return
	}
	env.Send(actor.Send{Node: node, To: env.Self, Body: wire.AppendEntries([]byte{wire.KindEntries}, entries), Bulk: true})
}

// stepEntries repairs the log with the entries that another node has sent.
func (r *Replica) stepEntries(env *actor.Env, entries []segment.Entry) {
	state := &r.repairs
	if entries[0].Index != state.entry || state.received != nil {
		return // they came twice
	}
	state.received = entries
	r.addChore(env, writingRepair, r.writeRepair)
}

// writeRepair writes the entries that were received.
func (r *Replica) writeRepair(env *actor.Env) {
	if r.repairs.received == nil {
		return // a failed unpacking has dropped them
	}
	n, end, err := r.log.Repair(r.repairs.received)
	if !r.awaits(env, err, r.repairSynced) {
		r.repairWritten(env, n, end, err)
	}
}

// repairSynced takes the result of the deferred work that writeRepair has needed.
func (r *Replica) repairSynced(env *actor.Env, err error) {
	if err != nil {
		r.repairWritten(env, 0, 0, err)
		return
	}
	r.addChore(env, writingRepair, r.writeRepair)
}

// repairWritten takes the result of [repairLog.Repair].
func (r *Replica) repairWritten(env *actor.Env, n int, end int64, err error) {
	state := &r.repairs
	if errors.Is(err, deletion.ErrUnpacking) {
		r.upkeep.StartUnpacking(env)
		return
	}
	state.received = nil
	if vfs.IsShortage(err) {
		return // they are asked for again
	} else if errors.Is(err, event.ErrInvalid) {
		r.repairFailed(env, err)
		return // another node is asked
	} else if err != nil {
		r.halt(env, err)
		return
	}
	env.Hooks.Sometimes("replica: corrupt entry repaired")
	if n > 1 {
		env.Hooks.Sometimes("replica: corrupt entries repaired at once")
	}
	state.repaired += uint64(n)
	state.last = state.entry + uint64(n) - 1
	state.end = end
	state.entry = 0
	r.storage.unreadable = 0
	r.requestRepair(env)
}

// unpackingEnded goes on with the repair that has waited for a plain segment. After a failure the entries are asked for
// again.
func (r *Replica) unpackingEnded(env *actor.Env, err error) {
	state := &r.repairs
	entries := state.received
	state.received = nil
	switch {
	case r.halted != "":
	case err != nil:
		r.repairFailed(env, err)
	case entries != nil: // a header is repaired without entries
		r.stepEntries(env, entries)
	}
}

func (r *Replica) repairFailed(env *actor.Env, err error) {
	env.Hooks.Observe(&event.Unreadable{
		Err: fmt.Errorf("repair entry %d of bucket %d: %w", r.repairs.entry, r.o.Bucket, err),
	})
}
