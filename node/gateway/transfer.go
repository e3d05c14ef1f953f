package gateway

import (
	"errors"
	"slices"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/fact"
	"sierradb/node/internal/upkeep"
	"sierradb/vfs"
)

// How a new replica gets its log: the worker copies the files of another node, which is called a transfer. If no node
// delivers them, the replica begins with the segments that have arrived, or empty, and Raft brings the rest.

// transferState is the progress of the transfers for one new replica.
type transferState struct {
	running  bool
	tries    int   // so far; they go round the nodes that have the bucket
	failures int   // since the files last grew by tryEach bytes
	grown    int64 // the size of the files at that time
	bytes    int64 // the largest size that the files have had
	hopeless bool  // no further transfer is tried: the next replica begins empty
}

const (
	// Each host gets triesEach tries. A large transfer gets one more for each tryEach bytes that it has, up to triesMore:
	// Raft would take much longer for the rest than a host takes to restart.
	triesEach, triesMore, tryEach = 3, 60, 64 << 20
	// tryTicks is the pause after a failure.
	tryTicks = 5
)

// beginReplica starts the next try to create the replica, by a transfer if possible. The preferred leader normally
// leads, so it is asked last.
func (g *Gateway) beginReplica(env *actor.Env) {
	t, hosts := &g.local.transfer, g.o.Hosts()
	if g.o.FilesOf == nil || t.hopeless {
		g.makeReplica(env)
		return
	}
	if i := slices.Index(hosts, uint32(g.o.Map.PreferredLeader(int(g.o.Bucket)))); i >= 0 {
		hosts = slices.Concat(hosts[i+1:], hosts[:i+1])
	}
	var from, leader vfs.FS
	if len(hosts) > 0 && t.failures < triesEach*len(hosts)+int(min(t.bytes/tryEach, triesMore)) {
		i := t.tries % len(hosts)
		from = g.o.FilesOf(int(hosts[i]))
		if i < len(hosts)-1 {
			leader = g.o.FilesOf(int(hosts[len(hosts)-1]))
		}
	}
	t.tries++
	t.running = true
	t.hopeless = from == nil
	g.local.clean = false
	work := g.store.NewTransfer(g.o.Bucket, core.NewRaftID(env.Rand), from, leader)
	env.Tell(upkeep.WorkerID(g.o.Bucket), actor.Event{Kind: upkeep.JobRequest, Body: &work.Job})
}

// cancelTransfer ends the transfer, if one is running. Its segments stay until the replica is dropped.
func (g *Gateway) cancelTransfer(env *actor.Env) {
	if !g.local.transfer.running {
		return
	}
	env.Hooks.Sometimes("gateway: transfer canceled")
	env.Tell(upkeep.WorkerID(g.o.Bucket), actor.Event{Kind: upkeep.CancelTransfer})
}

// progress notes the size of the files. A transfer that has advanced by tryEach bytes has its failures forgiven.
func (t *transferState) progress(bytes int64) {
	t.bytes = max(t.bytes, bytes)
	if t.bytes >= t.grown+tryEach {
		t.grown, t.failures = t.bytes, 0
	}
}

// transferred handles the end of a transfer. After a success it starts the replica, which asks to join the group as an
// empty replica does.
func (g *Gateway) transferred(env *actor.Env, err error) {
	local, t := &g.local, &g.local.transfer
	t.running, local.litter = false, err != nil
	switch {
	case local.stopping:
	case err == nil:
		env.Hooks.Sometimes("gateway: a replica is transferred")
		*t = transferState{}
		if g.replica, err = NewReplica(g.store, g.o); err != nil {
			t.hopeless = true
			g.drop(env)
			return
		}
		g.replica.Step(env, &actor.Event{Kind: actor.Start})
	case errors.Is(err, upkeep.ErrCanceled):
	case errors.Is(err, core.ErrNothingToTransfer):
		t.failures++
	case g.Seeks(): // without a leader, Raft would bring nothing either
		local.pause = tryTicks
	default:
		t.failures, local.pause = t.failures+1, tryTicks
		if t.failures == triesEach {
			env.Hooks.Observe(&fact.ReplicaFailed{Bucket: g.o.Bucket, Err: err})
		}
	}
}

// dropRefuted deletes a transferred replica whose log is not the leader's.
func (g *Gateway) dropRefuted(env *actor.Env) {
	g.drop(env)
	if g.replica == nil {
		g.local.transfer.hopeless, g.local.pause = true, retiredTicks
	}
}
