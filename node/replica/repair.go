package replica

import (
	"errors"
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/wire"
	"sierradb/vfs"
)

// ReportUnreadable reports that an event of a bucket can't be read. If the cause is corruption, the bucket's replica is
// told, so that it can repair it. It is for the actors that read events from the segments themselves.
func ReportUnreadable(env *actor.Env, b event.BucketID, err error) {
	env.Hooks.Observe(&event.Unreadable{Err: err})
	if errors.Is(err, event.ErrCorrupt) {
		env.Tell(ID(b), actor.Event{Kind: CorruptionFound, Err: err})
	}
}

// repairLog is the part of a [Log] that finds corruption and repairs it while the replica runs.
type repairLog interface {
	// Scrub returns the work of reading what recovery has skipped, to find corruption, nil if there is none. Another actor
	// can do it: step reads about n bytes, and returns true at the end.
	Scrub() (step func(n int64) (done bool, err error))
	// IsGivenUp says whether a frame that can't be read is among the entries whose loss an operator has accepted.
	IsGivenUp(pos segment.Position) bool
	// Distrust notes that a file of the index is corrupt, if found names one.
	Distrust(found error)
	// IndexCorrupt says whether a file of the index can't be used until it is made anew.
	IndexCorrupt() bool
	// FindRepairRange returns the first corrupt entry up to a place of the log that was found corrupt, or a little behind
	// it; 0 if there is none or nothing can be done. Repair writes entries again from there on, as many as are corrupt in
	// a row: n, up to the offset end in their file. They come from another replica. A packed file loses many at once.
	FindRepairRange(found error) (entry uint64, err error)
	IsRepairRangePacked() bool
	Repair(entries []segment.Entry) (n int, end int64, err error)
}

// A replica of several puts corrupt entries of its log right while it runs: the others have them.

// repair is what a replica knows of its corruption.
type repairState struct {
	found    []corruptPlace // the first one is being looked after
	entry    uint64         // from which on another node is asked, 0: none
	asked    uint32         // that node
	repaired uint64         // entries at the first place
	last     uint64         // the last one of them
	end      int64          // of its frame in the file
}

// resetProgress prepares for the repair of another place.
func (s *repairState) resetProgress() { s.repaired, s.last, s.end = 0, 0, 0 }

// corruptPlace is a place in a file that somebody has failed to read.
type corruptPlace struct {
	*event.CorruptionError
	postponed bool // its repair has waited for that of another file
}

const (
	// repairRangesMax is how many corrupt places are remembered. Others are found again.
	repairRangesMax = 64
	// askEntryTicks is after how many ticks the next node is asked.
	askEntryTicks = roundTripTicks
)

// corruptionFound looks after corruption that somebody has found in the files of the bucket.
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

// repair asks for the next corrupt entries, unless some are on their way.
func (r *Replica) requestRepair(env *actor.Env) {
	state := &r.repairs
	for len(state.found) > 0 && state.entry == 0 {
		corrupt := *state.found[0].CorruptionError
		corrupt.Offset = max(corrupt.Offset, state.end) // behind repaired entries there may be more
		entry, err := r.log.FindRepairRange(&corrupt)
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
		if entry > 0 { // who needs it asks again, and not as fast as the other nodes answer
			env.Hooks.Observe(&event.Unreadable{
				Err: fmt.Errorf("entry %d of bucket %d was written again, and can't be read: %w", entry, r.o.Bucket, &corrupt),
			})
		} else if state.repaired > 0 {
			env.Hooks.Observe(&event.Repaired{
				Bucket: r.o.Bucket, What: fmt.Sprintf("%v; %d entries mended from the other nodes", state.found[0], state.repaired),
			})
			r.mergePause = r.ticks // an index file may have waited for that
		}
		state.found = state.found[1:]
		state.resetProgress()
	}
}

// askForEntries asks a node for the corrupt entry. In a packed segment, or if the one before it was corrupt, too, many
// may be: then it is asked for those behind it as well.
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

// nextToAsk returns the node after the one that was asked last. Only if the replica knows no other voter, it tries
// those that have no vote.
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

// rereadTicks is how often a follower reads an entry again that it could not send when it led.
const rereadTicks = 50

// tickRepair asks the next node, and looks after what another member could not be sent.
func (r *Replica) tickRepair(env *actor.Env) {
	rereadIsDue := !r.isLeader && len(r.repairs.found) == 0 && r.ticks%rereadTicks == 0
	if lo := r.storage.unreadable; lo > 0 && rereadIsDue {
		// Nothing else reads it here, and until a read succeeds this replica does not lead again.
		r.storage.unreadable = 0
		if lo <= r.log.Applied() {
			_, _ = r.storage.Entries(lo, r.log.Applied()+1, catchUpMessage) // it notes a failure itself
		}
	}
	if err := r.storage.failure; err != nil {
		r.storage.failure = nil
		if errors.Is(err, event.ErrCorrupt) && len(r.repairs.found) == 0 {
			env.Hooks.Observe(&event.Unreadable{Err: err})
		}
		r.corruptionFound(env, err)
	}
	if r.repairs.entry > 0 && r.ticks%askEntryTicks == 0 {
		r.repairs.asked = r.nextToAsk()
		r.askForEntries(env)
	}
}

// stepAskEntries sends entries to a replica that has lost them. They need not be known here to be committed: that may
// be what a corrupt leader can't tell. The other replica takes only those with the terms that it has applied.
func (r *Replica) stepAskEntries(env *actor.Env, node uint32, m *wire.AskEntries) {
	if m.First == 0 || m.First > r.log.LastIndex() {
		return
	}
	entries, err := r.log.Entries(nil, m.First, r.log.LastIndex()+1, int64(min(m.Bytes, wire.EntriesBytesMax)))
	if err != nil {
		r.unreadable(env, err)
		return
	}
	env.Send(actor.Send{Node: node, To: env.Self, Body: wire.AppendEntries([]byte{wire.KindEntries}, entries), Bulk: true})
}

// stepEntries takes entries that were lost here.
func (r *Replica) stepEntries(env *actor.Env, entries []segment.Entry) {
	state := &r.repairs
	if entries[0].Index != state.entry {
		return // they came twice
	}
	n, end, err := r.log.Repair(entries)
	if vfs.IsShortage(err) {
		return // they are asked for again
	} else if errors.Is(err, event.ErrInvalid) {
		env.Hooks.Observe(&event.Unreadable{Err: fmt.Errorf("mend entry %d of bucket %d: %w", state.entry, r.o.Bucket, err)})
		return // another node is asked
	} else if err != nil {
		r.halt(env, err)
		return
	}
	env.Hooks.Sometimes("replica: damaged entry mended")
	if n > 1 {
		env.Hooks.Sometimes("replica: damaged entries mended at once")
	}
	state.repaired += uint64(n)
	state.last = state.entry + uint64(n) - 1
	state.end = end
	state.entry = 0
	r.storage.unreadable = 0
	r.requestRepair(env)
}
