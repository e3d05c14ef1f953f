package replica

import (
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/segment"
	"sierradb/internal/base/deferred"
	"sierradb/vfs"

	pb "go.etcd.io/raft/v3/raftpb"
)

// No step of a replica waits for a sync (rule S30). An operation of the log that needs one returns deferred work, which
// runs as a barrier. A bucket has one barrier in flight (rule S6), so such operations wait for their turn. Except for
// the write of a batch, they are called chores here.

// choreKind says what a chore is for. Of each kind, one chore waits at most.
type choreKind uint8

const (
	savingLoss choreKind = iota + 1
	savingCommit
	savingSole
	savingConfirmed
	savingFilled
	savingDivergence
	findingCorruption
	writingRepair
)

// chore is an operation that may need a sync.
type chore struct {
	kind choreKind
	run  func(*actor.Env) // may call awaits once
}

// isFree says whether the next chore or batch may begin.
func (d *disk) isFree() bool { return !d.barrierInFlight && d.batch == 0 }

// hasChore says whether a chore of a kind waits for its turn, or for its deferred work.
func (d *disk) hasChore(kind choreKind) bool {
	return d.work != nil && d.workFor == kind || d.isQueued(kind)
}

func (d *disk) isQueued(kind choreKind) bool {
	return slices.ContainsFunc(d.chores, func(c chore) bool { return c.kind == kind })
}

// addChore runs a chore at once if the disk is free. Otherwise the chore comes before the next batch.
func (r *Replica) addChore(env *actor.Env, kind choreKind, run func(*actor.Env)) {
	switch d := &r.disk; {
	case r.halted != "" || d.isQueued(kind):
	case d.isFree() && len(d.chores) == 0:
		d.workFor = kind
		run(env)
	default:
		env.Hooks.Sometimes("replica: a chore waits for the disk")
		d.chores = append(d.chores, chore{kind, run})
	}
}

func (r *Replica) runNextChore(env *actor.Env) {
	d := &r.disk
	next := d.chores[0]
	d.chores = slices.Delete(d.chores, 0, 1)
	d.workFor = next.kind
	next.run(env)
}

// addSaving adds a chore of one operation. then gets the result, unless the replica has halted meanwhile.
func (r *Replica) addSaving(env *actor.Env, kind choreKind, save func() error, then func(*actor.Env, error)) {
	if r.disk.hasChore(kind) {
		return
	}
	r.addChore(env, kind, func(env *actor.Env) {
		if err := save(); !r.awaits(env, err, then) {
			then(env, err)
		}
	})
}

// awaits reports whether err asks for deferred work. If so, it starts the work, and then gets the result.
func (r *Replica) awaits(env *actor.Env, err error, then func(*actor.Env, error)) bool {
	work := deferred.Of(err)
	if work == nil {
		return false
	}
	d := &r.disk
	d.work = work
	d.afterWork = then
	d.beginBarrier()
	env.Out.Barriers = append(env.Out.Barriers, work.Barrier(d.token))
	return true
}

// workEnded handles the end of a barrier with deferred work.
func (r *Replica) workEnded(env *actor.Env, err error) {
	d := &r.disk
	err = d.work.End(err)
	then := d.afterWork
	d.work = nil
	d.afterWork = nil
	d.barrierInFlight = false
	if r.halted == "" && r.amnesia == nil && d.saved.Amnesia != 0 {
		r.clearAmnesia(env) // raft.state could not be written during the work
	}
	if r.halted == "" {
		then(env, err)
	}
}

// saveState makes a state durable. It may return deferred work.
func (r *Replica) saveState(st segment.State) error {
	return deferred.Then(r.log.SaveState(st, true), func(err error) error {
		if d := &r.disk; err == nil {
			d.saved = st
			d.hasUnsavedLoss = false
			d.durableCommit = max(d.durableCommit, st.Commit)
		}
		return err
	})
}

// wantCommit has the commit index in raft.state raised durably to an entry that is committed, and synced here. Without
// space nothing is saved.
func (r *Replica) wantCommit(env *actor.Env, index uint64) {
	d := &r.disk
	d.wantedCommit = max(d.wantedCommit, index)
	if d.wantedCommit <= d.durableCommit {
		return
	}
	st := segment.State{}
	r.addSaving(env, savingCommit, func() error {
		st = d.saved
		st.Commit = max(st.Commit, d.wantedCommit)
		return r.saveState(st)
	}, func(env *actor.Env, err error) {
		if err != nil && !vfs.IsShortage(err) {
			r.halt(env, fmt.Errorf("save commit index: %w", err))
			return
		}
		d.durableCommit = max(d.durableCommit, st.Commit)
		r.wantCommit(env, 0) // more may be wanted by now
	})
}

// awaitsCommit says whether some committed entries have to wait before they are applied. That a change of members is
// committed has to be durable first: after a power cut of all nodes, only replicas that know of their vote can elect.
func (r *Replica) awaitsCommit(env *actor.Env, entries []*pb.Entry) bool {
	d := &r.disk
	for _, e := range slices.Backward(entries) {
		if e.GetType() == pb.EntryConfChangeV2 && e.GetTerm() > r.group.restoredAt {
			r.wantCommit(env, e.GetIndex())
			return d.durableCommit < e.GetIndex() && !d.unnoted || r.halted != ""
		}
	}
	return false
}

// SaveFilled stores that the replica has caught up. save may return deferred work, and failed is called after an error.
func (r *Replica) SaveFilled(env *actor.Env, save func() error, failed func()) {
	r.addSaving(env, savingFilled, save, func(_ *actor.Env, err error) {
		if err != nil {
			failed()
		}
	})
}
