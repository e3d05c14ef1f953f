package replica

import (
	"errors"
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/vfs"
)

// What a replica does while there is too little disk space, or there are too few file descriptors.

// reserveFailed answers an append for which no space could be reserved. Nothing
// of it is proposed yet, so a full disk costs this append alone; any other error
// halts the replica.
func (r *Replica) reserveFailed(env *actor.Env, q request, err error) {
	if vfs.IsShortage(err) {
		env.Hooks.Sometimes("replica: disk full")
		r.setShortage(env, err)
		if r.isForSuccessor(q) {
			env.Hooks.Sometimes("replica: append left to the next leader")
			r.batch.forSuccessor = append(r.batch.forSuccessor, q)
			return
		}
		r.replyAppend(env, q, r.refusalFor(err))
		return
	}
	r.replyAppend(env, q, fmt.Errorf("bucket %d: %w: %w", r.o.Bucket, event.ErrReadOnly, err))
	r.reserveErr = err
}

// handOverTicks is how long a leader without space may take to find a successor before appends are refused for that.
const handOverTicks = 20

// awaitsSuccessor says whether this leader lacks space, and another replica will probably lead soon.
func (r *Replica) awaitsSuccessor() bool {
	if r.disk.shortage == nil || !r.isLeader || r.leadership.ShortTicks() >= handOverTicks {
		return false
	}
	isWilling := func(id uint64) bool { return id != r.group.self && !r.leadership.HasDeclined(id) }
	return r.fullEverywhere() == nil && slices.ContainsFunc(r.group.conf.Voters, isWilling)
}

// isForSuccessor says whether an append waits until another replica leads: then its node sends it there. If one waits,
// all that other nodes have forwarded after it do, even if there is space again: none may overtake an earlier one.
func (r *Replica) isForSuccessor(q request) bool {
	return q.origin != nil && (len(r.batch.forSuccessor) > 0 || r.awaitsSuccessor())
}

// refusalFor is the answer to an append that a shortage keeps from being stored.
func (r *Replica) refusalFor(shortage error) error {
	if r.awaitsSuccessor() {
		return r.elsewhereError()
	}
	return r.shortageError(shortage, "the append was not done")
}

// shortageError says what there is too little of, and what that means.
func (r *Replica) shortageError(shortage error, means string) error {
	switch {
	case errors.Is(shortage, vfs.ErrOpenFiles):
		return fmt.Errorf("bucket %d: %w: the process has too many open files (ulimit -n); %s",
			r.o.Bucket, event.ErrUnavailable, means)
	case errors.Is(shortage, vfs.ErrNoMemory):
		return fmt.Errorf("bucket %d: %w: the system has no memory left for files; %s",
			r.o.Bucket, event.ErrUnavailable, means)
	}
	return fmt.Errorf("bucket %d: %w: %s", r.o.Bucket, event.ErrDiskFull, means)
}

// shortageState says in a survey what a shortage means for the bucket on this node.
func (r *Replica) shortageState() error {
	means := "appends are refused"
	if !r.group.alone() {
		means = "this node may lack new events, go on at another one"
	} else if r.log.AwaitsRebuild() {
		means += ", and so are reads that need a file which has yet to be rebuilt"
	}
	return r.shortageError(r.disk.shortage, means)
}

// elsewhereError is the answer of a replica that can't store what the others have to a request that depends on it.
func (r *Replica) elsewhereError() error {
	lacks := "disk is full"
	switch {
	case errors.Is(r.disk.shortage, vfs.ErrOpenFiles):
		lacks = "process has too many open files (ulimit -n)"
	case errors.Is(r.disk.shortage, vfs.ErrNoMemory):
		lacks = "system has no memory left for files"
	}
	return fmt.Errorf("bucket %d: %w on this node, whose %s, so that it may lack the latest events; go on at another one",
		r.o.Bucket, event.ErrUnavailable, lacks)
}

// lacksSpaceFor says whether an entry can't be applied here before the disk has space: it waits to be written, or has
// not even come.
func (d *disk) lacksSpaceFor(index uint64) bool {
	if !d.full {
		return false
	}
	end := d.written
	for _, m := range d.appends {
		if e := m.GetEntries(); len(e) > 0 {
			end = min(end, e[0].GetIndex()-1) // it may replace what is written
		}
	}
	return index > end
}

// tickShortage looks whether a shortage is over, and ends what waited too long for that.
func (r *Replica) tickShortage(env *actor.Env) {
	if r.disk.unnoted && r.halted == "" {
		r.noteSynced(env)
	}
	r.recheckShortage(env)
	r.endUnseen(env)
}

// recheckShortage finds out, once a second, whether a shortage is over, although nobody may append.
func (r *Replica) recheckShortage(env *actor.Env) {
	d := &r.disk
	if d.shortage == nil || d.full || r.ticks%electTicks != 0 {
		return
	}
	r.log.RecheckSpace()
	switch err := r.log.Reserve(d.waitingEntries+1, d.waitingBytes+spaceToLead); {
	case err == nil && !r.log.LowOnSpace():
		r.setShortage(env, nil)
	case err != nil && !vfs.IsShortage(err):
		r.halt(env, err)
	}
}

// unseenTicks is how long a replica whose disk is full hopes to see yet what became of its appends.
const unseenTicks = 5

// endUnseen gives up, while others go on, what waits for entries that can't be written here. An append that was
// forwarded may be done, but that would be seen in this log only. Subscriptions would miss events without a word.
func (r *Replica) endUnseen(env *actor.Env) {
	d := &r.disk
	d.fullTicks++
	if !d.full || r.group.alone() {
		d.fullTicks = 0
	}
	if d.fullTicks >= unseenTicks {
		r.forwarded.each(func(number uint64, q *request) {
			err := fmt.Errorf("bucket %d: %w: the disk of this node is full, and only the others know whether the "+
				"append was done", r.o.Bucket, event.ErrTimeout)
			if q.append.Err != nil { // its leader has refused it
				err = r.elsewhereError()
			}
			r.replyAppend(env, r.forwarded.remove(number), err)
		})
	}
	if d.fullTicks >= leaderlessTicks {
		r.endSubscriptions(env)
	}
}

// setShortage notes what there is too little of, nil if there is enough again, and tells the
// hooks when that changes.
func (r *Replica) setShortage(env *actor.Env, err error) {
	if (r.disk.shortage == nil) != (err == nil) {
		env.Hooks.Observe(&fact.Shortage{Bucket: r.o.Bucket, Err: err, Alone: r.group.alone()})
	}
	r.disk.shortage = err
}
