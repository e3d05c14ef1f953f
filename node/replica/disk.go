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

// disk is what a replica has under way on its disk.
type disk struct {
	appends        []*pb.Message // MsgStorageAppend that wait to be written, in order
	waitingEntries int           // in appends
	waitingBytes   int64         // of their data
	applies        []*pb.Message // MsgStorageApply that wait to be applied, in order

	syncing         []*pb.Message // MsgStorageAppend that the barrier in flight covers
	barrierInFlight bool
	token           uint64 // of the barrier in flight
	syncTicks       int    // since it was asked for
	unnoted         bool   // it has ended, and counts as in flight until there is space to note that

	held []*pb.Message // MsgApp of a sole voter that wait for its own sync, in order

	written uint64 // last index in the log
	covered uint64 // last index that the barrier in flight covers
	synced  uint64 // last index that a completed barrier covered

	commit uint64        // Raft's commit index
	saved  segment.State // what raft.state holds

	full       bool  // the last write found no space (or no file descriptor), and waits
	retryWrite bool  // it may be tried again
	fullTicks  int   // how long it has waited
	shortage   error // why the last append was refused, until space can be reserved ahead again

	entries []segment.Entry // scratch
	files   []vfs.File      // of the barrier in flight
	dirs    []string
}

// writeLog writes everything that waits for the disk and asks for one barrier over
// it. Term and vote go first, and are synced before any entry of their batch is
// written (rule S6).
func (r *Replica) writeLog(env *actor.Env) {
	d := &r.disk
	d.retryWrite = false
	needsBarrier, err := r.writeEntries(env)
	if vfs.IsShortage(err) {
		// Raft holds these entries already, so they can't be refused any more: they
		// wait for space, and what comes after them is refused.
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

// othersReadJournal says whether each other node has said that it reads format 4.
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

// writeEntries writes the messages that wait, and says whether any of it needs a
// barrier.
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
	err = r.log.Append(d.entries)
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

// stepBarrier takes the end of a barrier. A failed sync proves nothing about what
// is on the disk, and a second one would prove nothing either: the replica halts
// (rule D9). Only if it was for a shortage, all that it covers is written again.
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

// noteSynced ends the barrier in flight. Its entries are confirmed only after raft.state says that they are durable: so
// a start after the crash of the process knows that a batch without this note was promised to nobody.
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

// unwrite undoes what the barrier in flight covers, since there was no space for it. It waits, to be written again.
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

// repeats reports whether a message has nothing to write, and only responses that wait already. A leader asks again
// after each heartbeat, so such messages would pile up for as long as the disk is full or hangs.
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

// noteWaiting counts what a message wants written.
func (r *Replica) noteWaiting(m *pb.Message) {
	for _, e := range m.GetEntries() {
		r.disk.waitingEntries++
		r.disk.waitingBytes += int64(len(e.GetData()))
	}
}

// entriesSynced tells Raft that the messages of the last write are durable, and sends what
// other members must not hear before: votes, and which entries this replica has.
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

// holdBack keeps a message with entries until they are durable here, if this replica is the only voter. Nobody waits
// for learners, and so a learner with a longer log than the voter's proves that the voter has lost synced entries.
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

func (r *Replica) sendHeld(env *actor.Env) {
	d, n := &r.disk, 0
	for ; n < len(d.held) && lastIndexOf(d.held[n]) <= d.synced; n++ {
		r.sendRaft(env, d.held[n])
	}
	d.held = slices.Delete(d.held, 0, n)
}

func lastIndexOf(app *pb.Message) uint64 { return app.GetIndex() + uint64(len(app.GetEntries())) }

// saveApplied makes durable that all applied entries are committed, if there is space.
func (r *Replica) saveApplied() error {
	// Not Raft's commit index: the entry that it names may wait to replace another one that is on the disk.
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

// saveCommit writes the commit index to raft.state when the disk has nothing else
// to do. It is not synced: it only narrows what recovery may take for a torn tail
// (rule S1), and it never names an entry that is not durable (rule S2).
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
