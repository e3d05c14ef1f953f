package home

import (
	"errors"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica"
	"sierradb/vfs"
)

// How a new copy gets the files of another node. If no node gives them, the copy begins with the segments that have
// arrived, or empty, and Raft brings the rest.

// transferState is what a home knows of that.
type transferState struct {
	running  bool
	tries    int   // so far; they go to the hosts in turn
	failures int   // since the files have last grown
	bytes    int64 // the most that the files have had
	hopeless bool  // the next copy begins empty
}

const (
	// Each host gets triesEach tries. A large transfer gets one more for each tryEach bytes that it has, up to triesMore,
	// and pauses between them: Raft would take much longer for the rest than a host takes to restart.
	triesEach, triesMore, tryEach = 2, 60, 64 << 20
	tryTicks                      = 10
)

// beginCopy tries the next way to make a copy. Followers come first, since the first home leads.
func (h *Home) beginCopy(env *actor.Env) {
	t, hosts := &h.copy.transfer, h.o.Hosts()
	if h.o.FilesOf == nil || t.hopeless {
		h.makeCopy(env)
		return
	}
	var from vfs.FS
	if len(hosts) > 0 && t.failures < triesEach*len(hosts)+int(min(t.bytes/tryEach, triesMore)) {
		from = h.o.FilesOf(int(hosts[len(hosts)-1-t.tries%len(hosts)]))
	}
	t.tries++
	t.running, t.hopeless, h.copy.clean = true, from == nil, false
	work := h.store.NewTransfer(h.o.Bucket, core.NewRaftID(env.Rand), from)
	env.Tell(replica.IndexerID(h.o.Bucket), actor.Event{Kind: replica.TransferRequest, Body: work})
}

// cancelTransfer ends a transfer that the map does not want any more.
func (h *Home) cancelTransfer(env *actor.Env) {
	env.Hooks.Sometimes("home: transfer canceled")
	env.Tell(replica.IndexerID(h.o.Bucket), actor.Event{Kind: replica.TransferRequest})
}

func (t *transferState) progress(bytes int64) {
	if bytes > t.bytes {
		t.bytes, t.failures = bytes, 0
	}
}

// transferred puts the replica of a transferred copy to work. It asks to join, as an empty one does.
func (h *Home) transferred(env *actor.Env, err error) {
	c, t := &h.copy, &h.copy.transfer
	t.running, c.litter = false, err != nil
	switch {
	case c.stopping:
	case err == nil:
		env.Hooks.Sometimes("home: a copy is transferred")
		*t = transferState{}
		if h.replica, err = NewReplica(h.store, h.o); err != nil {
			t.hopeless = true
			h.drop(env)
			return
		}
		h.replica.Step(env, &actor.Event{Kind: actor.Start})
	case errors.Is(err, replica.ErrCanceled):
	default:
		if t.failures++; t.bytes >= tryEach || vfs.IsShortage(err) {
			c.pause = tryTicks
			env.Hooks.Observe(&event.CopyFailed{Bucket: h.o.Bucket, Err: err})
		}
	}
}

// dropRefuted deletes a transferred copy whose log is not the leader's.
func (h *Home) dropRefuted(env *actor.Env) {
	if h.drop(env); h.replica == nil {
		h.copy.transfer.hopeless, h.copy.pause = true, retiredTicks
	}
}
