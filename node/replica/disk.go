package replica

import (
	"fmt"
	"math"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
	"sierradb/core/journal"
	"sierradb/core/segment"
	"sierradb/node/wire"
	"sierradb/vfs"
)

// disk is the state of a replica's writes and syncs. It plays the part of the append thread and the apply thread that
// Raft expects with AsyncStorageWrites.
type disk struct {
	appends        []*pb.Message // MsgStorageAppend that wait to be written, in order
	waitingEntries int           // in appends
	waitingBytes   int64         // of their data
	applies        []*pb.Message // MsgStorageApply that wait to be applied, in order

	syncing         []*pb.Message // MsgStorageAppend that the barrier in flight covers
	barrierInFlight bool
	token           uint64 // of the barrier in flight
	syncTicks       int    // timer ticks since that barrier was asked for
	unnoted         bool   // the sync has ended, but counts as in flight until noteSynced finds space

	held []*pb.Message // MsgApp of a sole voter that wait for its own sync, in order; see holdBack

	written uint64 // last index in the log
	covered uint64 // last index that the barrier in flight covers
	synced  uint64 // last index that a completed barrier covered

	commit uint64        // Raft's commit index
	saved  segment.State // what raft.state holds

	full       bool  // the last write found no space (or no file descriptor), and waits
	retryWrite bool  // that write may be tried again; set once in each timer tick
	fullTicks  int   // how long that write has waited
	shortage   error // why the last append was refused, until space can be reserved ahead again

	entries []segment.Entry // scratch
	files   []vfs.File      // of the barrier in flight
	dirs    []string
}

// writeLog writes all entries that wait for the disk, and asks for one barrier over them: from the journal if the
// buckets share a sync, else for the bucket's own files. A new term or vote is synced before any entry of its batch is
// written (rule S6).
func (r *Replica) writeLog(env *actor.Env) {
	d := &r.disk
	d.retryWrite = false
	needsBarrier, err := r.writeEntries(env)
	if vfs.IsShortage(err) {
		// Raft holds these entries already, so they can't be refused any more. They wait for space, and later appends are
		// refused.
		env.Hooks.Sometimes("replica: write waits for space")
		d.full = true
		r.setShortage(env, err)
		return
	}
	if err != nil {
		r.halt(env, err)
		return
	}
	d.full = false
	d.waitingEntries = 0
	d.waitingBytes = 0
	d.syncing, d.appends = d.appends, d.syncing[:0]
	if !needsBarrier {
		r.entriesSynced(env, d.synced)
		return
	}
	d.files, d.dirs = r.log.Unsynced(d.files[:0], d.dirs[:0])
	d.token++
	d.barrierInFlight = true
	d.covered = d.written
	d.syncTicks = 0
	if ticket := r.o.Journal.Share(d.barrier()); ticket > 0 {
		env.Tell(journal.WriterID, actor.Event{Kind: journal.Await, Token: d.token, Body: ticket})
		return
	}
	env.Out.Barriers = append(env.Out.Barriers, d.barrier())
	if r.othersReadJournal(env) && r.o.Journal.Wanted() {
		env.Tell(journal.DrainerID, actor.Event{Kind: journal.Begin})
	}
}

// othersReadJournal says whether each other node has said that it reads format 4, which has the journal.
func (r *Replica) othersReadJournal(env *actor.Env) bool {
	for node := range r.o.Others() {
		if int(node) >= len(env.Peers) || env.Peers[node] < wire.Journalling {
			return false
		}
	}
	return true
}

func (d *disk) canWrite() bool { return !d.barrierInFlight && (!d.full || d.retryWrite) }

func (d *disk) barrier() actor.Barrier {
	return actor.Barrier{Files: d.files, Dirs: d.dirs, Token: d.token}
}

// writeEntries writes the term, vote and entries of the waiting messages, and says whether a barrier has to follow.
func (r *Replica) writeEntries(env *actor.Env) (needsBarrier bool, err error) {
	d := &r.disk
	st := d.saved
	for _, m := range d.appends {
		if m.Term != nil {
			st.Term, st.Vote = m.GetTerm(), m.GetVote()
		}
	}
	if st.Term != d.saved.Term || st.Vote != d.saved.Vote {
		if err := r.log.SaveState(st, true); err != nil {
			return false, fmt.Errorf("save term and vote: %w", err)
		}
		d.saved = st
	}
	d.entries = d.entries[:0]
	for _, m := range d.appends {
		for _, e := range m.GetEntries() {
			if n := len(d.entries); n > 0 && d.entries[n-1].Index+1 != e.GetIndex() {
				// A later message replaces entries of an earlier one.
				env.Hooks.Sometimes("replica: queued entries replaced")
				d.entries = d.entries[:max(0, n-int(d.entries[n-1].Index+1-e.GetIndex()))]
			}
			d.entries = append(d.entries, toLog(e))
		}
	}
	if len(d.entries) == 0 {
		return false, nil
	}
	write := Log.Append
	if r.fullEverywhere() != nil {
		write = Log.AppendBacklog
	}
	err = write(r.log, d.entries)
	clear(d.entries)
	if err != nil {
		return false, fmt.Errorf("write entries: %w", err)
	}
	for _, m := range d.appends {
		r.storage.append(m.GetEntries())
	}
	d.written = r.log.LastIndex()
	return true, nil
}

// stepBarrier handles the end of a barrier. A failed sync proves nothing about what is on the disk, and a second sync
// would prove nothing either, so the replica halts (contract D9). Only after a shortage of space or other resources
// does it go on: all that the barrier covered is written again. If the journal has refused the barrier, the bucket
// syncs its own files.
func (r *Replica) stepBarrier(env *actor.Env, ev *actor.Event) {
	d := &r.disk
	if !d.barrierInFlight || ev.Token != d.token {
		return
	}
	if ev.Kind == journal.Refused {
		env.Out.Barriers = append(env.Out.Barriers, d.barrier())
		return
	}
	ev.Err = r.o.Journal.Ended(d.files, ev.Err)
	if vfs.IsShortage(ev.Err) {
		r.unwrite(env, ev.Err)
		return
	}
	if ev.Err != nil {
		r.halt(env, fmt.Errorf("sync: %w", ev.Err))
		return
	}
	r.noteSynced(env)
}

// noteSynced ends the barrier in flight. Its entries are confirmed to Raft only after raft.state says that they are
// durable. So recovery after a crash of the process knows that a batch without this note was promised to nobody.
func (r *Replica) noteSynced(env *actor.Env) {
	d := &r.disk
	switch err := r.log.NoteSynced(); {
	case vfs.IsShortage(err):
		env.Hooks.Sometimes("replica: the note of a sync waits for space")
		d.unnoted, d.full = true, true
		r.setShortage(env, err)
	case err != nil:
		r.halt(env, fmt.Errorf("note a sync: %w", err))
	default:
		d.barrierInFlight = false
		d.unnoted = false
		d.full = false
		r.entriesSynced(env, d.covered)
	}
}

// unwrite takes the entries of the barrier in flight out of the log, because the sync found no space for them. They go
// back to the front of disk.appends, to be written again.
func (r *Replica) unwrite(env *actor.Env, shortage error) {
	d := &r.disk
	d.barrierInFlight = false
	d.appends, d.syncing = append(d.syncing, d.appends...), nil
	d.waitingEntries, d.waitingBytes = 0, 0
	for _, m := range d.appends {
		r.noteWaiting(m)
	}
	first := firstIndexOf(d.appends)
	if err := r.log.Unwrite(first); err != nil {
		r.halt(env, err)
		return
	}
	r.storage.cut(first)
	d.written = r.log.LastIndex()
	d.full = true
	r.setShortage(env, shortage)
}

// firstIndexOf returns the lowest index of the entries that some messages want written.
func firstIndexOf(appends []*pb.Message) uint64 {
	first := uint64(math.MaxUint64)
	for _, m := range appends {
		if e := m.GetEntries(); len(e) > 0 {
			first = min(first, e[0].GetIndex())
		}
	}
	return first
}

// repeatsWithin is how many of the last waiting messages a new one is compared with.
const repeatsWithin = 32

// repeats reports whether a message can be dropped: it has nothing to write, and all its responses are waiting already.
// A leader asks again after each heartbeat, so such messages would pile up while the disk is full or hangs.
func (d *disk) repeats(m *pb.Message) bool {
	if len(m.GetEntries()) > 0 || m.Term != nil {
		return false
	}
	last := d.appends[max(0, len(d.appends)-repeatsWithin):]
	return !slices.ContainsFunc(m.GetResponses(), func(resp *pb.Message) bool {
		return !slices.ContainsFunc(last, func(waiting *pb.Message) bool {
			return slices.ContainsFunc(waiting.GetResponses(), func(o *pb.Message) bool { return sameResponse(o, resp) })
		})
	})
}

func sameResponse(a, b *pb.Message) bool {
	return a.GetIndex() == b.GetIndex() && a.GetType() == b.GetType() && a.GetTo() == b.GetTo() &&
		a.GetTerm() == b.GetTerm() && a.GetLogTerm() == b.GetLogTerm() && a.GetReject() == b.GetReject() &&
		a.GetRejectHint() == b.GetRejectHint()
}

// noteWaiting adds the entries of a message to those that wait to be written, for which space has to be reserved.
func (r *Replica) noteWaiting(m *pb.Message) {
	for _, e := range m.GetEntries() {
		r.disk.waitingEntries++
		r.disk.waitingBytes += int64(len(e.GetData()))
	}
}

// entriesSynced tells Raft that the last write is durable, and sends the messages that other members must not get
// before that: votes, and confirmations of entries.
func (r *Replica) entriesSynced(env *actor.Env, synced uint64) {
	d := &r.disk
	d.synced = max(d.synced, synced)
	r.endAmnesiaIfCaughtUp(env)
	r.sendHeld(env)
	for _, m := range d.syncing {
		for _, resp := range m.GetResponses() {
			if resp.GetTo() == r.group.self {
				r.stepRaft(resp)
			} else {
				r.sendRaft(env, resp)
			}
		}
	}
	clear(d.syncing)
	d.syncing = d.syncing[:0]
}

// holdBack keeps a sole voter's message to a learner until its entries are durable here, and reports whether it has
// taken the message. No commit waits for learners, so the delay costs nothing. In return, a learner whose log is longer
// than the voter's proves that the voter has lost synced entries.
func (r *Replica) holdBack(m *pb.Message) bool {
	d := &r.disk
	if m.GetType() != pb.MsgApp {
		return false
	}
	needsSync := r.group.onlyVoter() && lastIndexOf(m) > d.synced
	if !needsSync && len(d.held) == 0 {
		return false
	}
	if len(d.held) < heldMax { // Raft repeats what is dropped
		d.held = append(d.held, m)
	}
	return true
}

// heldMax limits the messages that wait for a sync: while that hangs, each heartbeat adds one.
const heldMax = 64

// sendHeld sends the messages that holdBack has kept, as far as their entries are durable now.
func (r *Replica) sendHeld(env *actor.Env) {
	d, n := &r.disk, 0
	for ; n < len(d.held) && lastIndexOf(d.held[n]) <= d.synced; n++ {
		r.sendRaft(env, d.held[n])
	}
	d.held = slices.Delete(d.held, 0, n)
}

func lastIndexOf(app *pb.Message) uint64 { return app.GetIndex() + uint64(len(app.GetEntries())) }

// saveApplied saves the index of the last applied entry as the commit index in raft.state, and syncs it. Without space
// it does nothing.
func (r *Replica) saveApplied() error {
	// Raft's commit index would be wrong here: its entry may still wait to replace another entry that is on the disk.
	st := r.disk.saved
	st.Commit = r.log.Applied()
	if st.Commit <= r.disk.saved.Commit {
		return nil
	}
	if err := r.log.SaveState(st, true); vfs.IsShortage(err) {
		return nil
	} else if err != nil {
		return fmt.Errorf("save commit index: %w", err)
	}
	r.disk.saved = st
	return nil
}

// saveCommit writes the commit index to raft.state when the disk has nothing else to do. The write is not synced,
// because the index only narrows what recovery may take for a torn tail (rule S1). The saved index never names an entry
// that is not durable (rule S2).
func (r *Replica) saveCommit(env *actor.Env) {
	d := &r.disk
	isBusy := d.barrierInFlight || len(d.appends) > 0
	if isBusy || d.commit <= d.saved.Commit || env.Hooks.Buggify("replica/commit-unsaved") {
		return
	}
	st := d.saved
	st.Commit = min(d.commit, d.synced)
	if st.Commit <= d.saved.Commit {
		return
	}
	if err := r.log.SaveState(st, false); err != nil {
		if !vfs.IsShortage(err) {
			r.halt(env, fmt.Errorf("save commit index: %w", err))
		}
		return
	}
	d.saved = st
}
