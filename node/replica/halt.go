package replica

import (
	"errors"
	"fmt"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/internal/base/deferred"
	"sierradb/vfs"
)

// How a replica ends: with its process, after a failure, or since its group does without it.

// stop makes the commit index durable before an orderly end of the process, so
// that the next start knows that all of the log is committed.
func (r *Replica) stop(env *actor.Env) {
	r.upkeep.Stop(env)
	if r.halted != "" || !r.disk.isFree() || r.disk.saved.Commit == 0 {
		return
	}
	st := r.disk.saved
	st.Commit = max(st.Commit, r.log.Applied())
	// Without space, the next start knows only what an earlier commit index says.
	if err := deferred.Wait(r.saveState(st)); err != nil && !vfs.IsShortage(err) {
		r.halt(env, fmt.Errorf("save state: %w", err))
		return
	}
	_ = r.log.Finish() // else the next start reads more
}

// errReplaced is why a replica halts whose place another one has.
var errReplaced = errors.New("another node has taken the place of this one: its data directory is not used any more")

// halt stops the replica for the rest of this process (rule S5, rule D9):
// appends in flight have an unknown outcome, later ones are refused, and reads
// go on up to what is applied.
func (r *Replica) halt(env *actor.Env, why error) {
	env.Hooks.Sometimes("replica: halted")
	env.Hooks.Observe(&fact.Halted{Bucket: r.o.Bucket, Reason: why.Error(), Replaced: why == errReplaced})
	r.end(env, why)
}

// end gives up all appends, and tells the others.
func (r *Replica) end(env *actor.Env, why error) {
	r.halted = why.Error()
	r.sleeper.Publish(r.row()) // the gateway may drop the replica before the turn ends
	// Not wrapped: what the disk said must not make "unknown" a "not done".
	unknown := fmt.Errorf("bucket %d: %w: %v", r.o.Bucket, event.ErrTimeout, why)
	r.dropForwarded()
	r.filterRequests(func(in list, q *request) bool {
		switch {
		case in == inQueue:
			r.replyAppend(env, *q, r.haltedError()) // not proposed, so surely not done
		case in == inWaiters && q.append == nil:
			r.queuedBytes -= q.size
		case in == inForwarded || in == inWaiters:
			r.replyAppend(env, *q, unknown)
		default:
			return false // Flush answers what waits for a read index
		}
		return true
	})
	r.waiters.reset()
	r.disk.appends = nil
	r.disk.syncing = nil
	r.disk.chores = nil
	r.disk.batch = 0
	r.disk.barrierInFlight = false
	r.sendStopped(env)
	if !r.group.alone() {
		r.endSubscriptions(env) // others go on
	}
}

// haltedError is the answer to appends after the replica has halted. If others go on, the client
// can, too.
func (r *Replica) haltedError() error {
	if r.group.alone() {
		return fmt.Errorf("bucket %d: %w: %s", r.o.Bucket, event.ErrReadOnly, r.halted)
	}
	return fmt.Errorf("bucket %d: %w on this node, go on at another one: %s", r.o.Bucket, event.ErrUnavailable, r.halted)
}

// Retire ends a replica that is going to be deleted, or whose node was removed. It answers all that waits.
func (r *Replica) Retire(env *actor.Env) {
	if r.halted == "" {
		r.group.hadOthers = true // whatever its log says
		r.end(env, errors.New("its replica of the bucket has moved away"))
		r.Flush(env)
	}
}
