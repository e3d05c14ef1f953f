package gateway

import (
	"errors"
	"slices"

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
	failures int   // since the files have last grown by tryEach
	grown    int64 // their bytes then
	bytes    int64 // the most that they have had
	hopeless bool  // the next copy begins empty
}

const (
	// Each host gets triesEach tries. A large transfer gets one more for each tryEach bytes that it has, up to triesMore:
	// Raft would take much longer for the rest than a host takes to restart.
	triesEach, triesMore, tryEach = 3, 60, 64 << 20
	// tryTicks is the pause after a failure.
	tryTicks = 5
)

// beginReplica tries the next way to make a copy. The first home leads, so it is asked last.
func (h *Gateway) beginReplica(env *actor.Env) {
	t, hosts := &h.local.transfer, h.o.Hosts()
	if h.o.FilesOf == nil || t.hopeless {
		h.makeReplica(env)
		return
	}
	if i := slices.Index(hosts, uint32(h.o.Map.Buckets[h.o.Bucket].Homes[0])); i >= 0 {
		hosts = slices.Concat(hosts[i+1:], hosts[:i+1])
	}
	var from, leader vfs.FS
	if len(hosts) > 0 && t.failures < triesEach*len(hosts)+int(min(t.bytes/tryEach, triesMore)) {
		i := t.tries % len(hosts)
		from = h.o.FilesOf(int(hosts[i]))
		if i < len(hosts)-1 {
			leader = h.o.FilesOf(int(hosts[len(hosts)-1]))
		}
	}
	t.tries++
	t.running, t.hopeless, h.local.clean = true, from == nil, false
	work := h.store.NewTransfer(h.o.Bucket, core.NewRaftID(env.Rand), from, leader)
	env.Tell(replica.IndexerID(h.o.Bucket), actor.Event{Kind: replica.TransferRequest, Body: work})
}

// cancelTransfer ends the transfer, if one is running. Its segments stay until the copy is dropped.
func (h *Gateway) cancelTransfer(env *actor.Env) {
	if !h.local.transfer.running {
		return
	}
	env.Hooks.Sometimes("home: transfer canceled")
	env.Tell(replica.IndexerID(h.o.Bucket), actor.Event{Kind: replica.TransferRequest})
}

func (t *transferState) progress(bytes int64) {
	t.bytes = max(t.bytes, bytes)
	if t.bytes >= t.grown+tryEach {
		t.grown, t.failures = t.bytes, 0
	}
}

// transferred puts the replica of a transferred copy to work. It asks to join, as an empty one does.
func (h *Gateway) transferred(env *actor.Env, err error) {
	c, t := &h.local, &h.local.transfer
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
	case errors.Is(err, core.ErrNothingToTransfer):
		t.failures++
	case h.Seeks(): // without a leader, Raft would bring nothing either
		c.pause = tryTicks
	default:
		t.failures, c.pause = t.failures+1, tryTicks
		if t.failures == triesEach {
			env.Hooks.Observe(&event.ReplicaFailed{Bucket: h.o.Bucket, Err: err})
		}
	}
}

// dropRefuted deletes a transferred copy whose log is not the leader's.
func (h *Gateway) dropRefuted(env *actor.Env) {
	h.drop(env)
	if h.replica == nil {
		h.local.transfer.hopeless, h.local.pause = true, retiredTicks
	}
}
