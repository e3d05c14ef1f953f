package gateway

import (
	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// How the node's copy comes and goes. The map says when one is made. It never says when one is deleted, since it may be
// old, and the others may not have caught up: only the bucket's leader does, once its log has let the copy go.

// replicaState is what a home has under way with its copy.
type replicaState struct {
	removed  bool   // the leader has said so
	dropping bool   // the indexer deletes it
	renewed  bool   // the indexer gives it a new id instead, or has done so
	litter   bool   // files of an earlier copy may be left
	clean    bool   // there is no copy, and no repair has kept a file of one
	left     string // else what Store.Leftovers has said last
	pause    int    // ticks before files are touched again
	stopping bool   // the node is about to close its store
	ready    bool   // the last question to the leader said that the copy is needed no more

	transfer transferState
}

const (
	// retiredTicks is how long the timers of a replica may still fire, which the next one must not take for its own.
	retiredTicks = 15
	// failedTicks is after how many ticks it is tried again to make a copy.
	failedTicks = 30
	// askTicks is how often a copy asks whether it is still a member.
	askTicks = 10
)

// NewReplica makes the replica of a store's copy.
func NewReplica(store *core.Store, o replica.Options) (*replica.Replica, error) {
	log, err := store.Bucket(o.Bucket)
	if err != nil {
		return nil, err
	}
	c := store.Replica(o.Bucket)
	o.ID, o.Sole = c.ID, !c.Shared
	o.SetSole = func(sole bool) error { return store.SaveReplica(o.Bucket, core.ReplicaInfo{ID: c.ID, Shared: !sole}) }
	if c.Unconfirmed {
		o.Confirm = func() error {
			return store.SaveReplica(o.Bucket, core.ReplicaInfo{ID: c.ID, Filling: true, Shared: true})
		}
	}
	return replica.New(log, o)
}

func (h *Gateway) hasReplica() bool { return h.replica != nil || h.broken != nil }

func (h *Gateway) isAssigned() bool { return h.o.Map.IsHome(int(h.o.Bucket), int(h.o.Node)) }

// replicaNeedsTicks says whether anything may have to be done about the copy.
func (h *Gateway) replicaNeedsTicks() bool {
	return h.o.Map.Known() && !h.local.stopping &&
		(h.replica == nil || !h.isAssigned() || !h.replica.KnowsLeader() || h.local.removed ||
			h.store.Replica(h.o.Bucket).Filling)
}

// tickReplica does what is next.
func (h *Gateway) tickReplica(env *actor.Env) {
	c := &h.local
	c.pause = max(0, c.pause-1)
	switch {
	case !h.o.Map.Known() || c.stopping || c.dropping || h.repairing:
	case c.transfer.running:
		if !h.isAssigned() || h.isRemoved() {
			h.cancelTransfer(env)
		}
	case h.isRemoved():
		if h.replica != nil {
			h.replica.Retire(env)
		}
	case c.removed:
		h.drop(env)
	case h.replica != nil && h.replica.Refuted():
		h.dropRefuted(env)
	case h.hasReplica():
		h.askToLeave(env)
		h.noteFilled()
	case c.pause > 0:
	case c.renewed:
		h.resume(env)
	case h.isAssigned():
		h.beginReplica(env)
	case c.litter:
		c.transfer = transferState{}
		h.drop(env)
	case !c.clean && h.ticks%askTicks == 0:
		c.left = h.store.Leftovers(h.o.Bucket)
		c.clean = c.left == ""
	}
}

// makeReplica begins an empty copy, under an id that nobody ever had. Its replica asks the others to join.
func (h *Gateway) makeReplica(env *actor.Env) {
	h.local.clean, h.local.transfer = false, transferState{}
	err := h.store.MakeReplica(h.o.Bucket, core.NewRaftID(env.Rand))
	if err == nil {
		h.replica, err = NewReplica(h.store, h.o)
	}
	h.local.litter = err != nil
	if h.local.litter {
		h.local.pause = failedTicks
		env.Hooks.Observe(&event.ReplicaFailed{Bucket: h.o.Bucket, Err: err})
		return
	}
	h.replica.Step(env, &actor.Event{Kind: actor.Start})
}

// noteFilled stores that the copy has caught up, so that backups take it. After an error that is tried again.
func (h *Gateway) noteFilled() {
	if c := h.store.Replica(h.o.Bucket); c.Filling && h.local.pause == 0 && h.replica != nil && h.replica.IsMember() {
		c.Filling = false
		if h.store.SaveReplica(h.o.Bucket, c) != nil {
			h.local.pause = failedTicks
		}
	}
}

// askToLeave asks whether the copy is still a member, if the map or the leader's silence gives cause to doubt that. All
// nodes are asked: those that its own log names may be long gone.
func (h *Gateway) askToLeave(env *actor.Env) {
	if h.isAssigned() && h.replica != nil && h.replica.KnowsLeader() {
		return
	}
	m := wire.Leave{Replica: h.store.Replica(h.o.Bucket).ID, Ready: !h.isAssigned() && h.away}
	if h.replica != nil {
		h.replica.Waiting(func(actor.ID, bool) { m.Ready = false })
	}
	if h.ticks%askTicks == 0 || m.Ready && !h.local.ready {
		for node := range h.o.Others() {
			env.Send(actor.Send{Node: node, To: env.Self, Body: m.Encode(), Since: wire.Placing})
		}
	}
	h.local.ready = m.Ready
}

// receiveForReplica takes what others say about the node's copy. It returns true if the message is for the replica.
func (h *Gateway) receiveForReplica(env *actor.Env, node uint32, body []byte) bool {
	switch {
	case h.o.Map == nil:
	case body[0] == wire.KindRemoved:
		m, err := wire.DecodeRemoved(body[1:])
		if err == nil && h.hasReplica() && !h.repairing && m.Replica == h.store.Replica(h.o.Bucket).ID {
			h.local.removed = true
		}
		return false
	case body[0] == wire.KindAskVotes && !h.hasReplica():
		if m, err := wire.DecodeAskVotes(body[1:]); err == nil {
			env.Send(actor.Send{Node: node, To: env.Self, Body: wire.Join{Nonce: m.Nonce}.Encode()})
		}
	}
	return true
}

// drop ends the replica, and has the indexer delete the copy. One that the node should have keeps its log, and joins
// anew under another id: after the loss of a majority it may be the only one beside the leader's, which may be corrupt.
func (h *Gateway) drop(env *actor.Env) {
	store, b := h.store, h.o.Bucket
	work := func() error { return store.DropReplica(b) }
	if h.replica != nil {
		if h.replica.Syncs() {
			return
		}
		h.local.renewed = h.isAssigned() && !h.replica.Halted() && !h.replica.Refuted()
		if h.local.renewed {
			id := core.NewRaftID(env.Rand)
			work = func() error { return store.RenewReplica(b, id) }
		}
		h.replica.Retire(env)
		h.replica.Feed().Close()
	}
	h.replica, h.broken, h.local.dropping, h.local.ready = nil, nil, true, false
	env.Tell(replica.IndexerID(b), actor.Event{Kind: replica.Discard, Body: work})
}

func (h *Gateway) discarded(env *actor.Env, err error) {
	c := &h.local
	if c.removed {
		c.pause = retiredTicks
	}
	if c.removed && !c.renewed {
		env.Hooks.Observe(&event.ReplicaDropped{Bucket: h.o.Bucket, Err: err})
	}
	c.removed, c.dropping, c.litter = false, false, err != nil && !c.renewed
	if c.litter {
		c.pause = failedTicks
	}
}

// resume puts the replica of a renewed copy to work. If its log is not whole, the copy is deleted after all.
func (h *Gateway) resume(env *actor.Env) {
	h.local.renewed = false
	log, err := h.store.Bucket(h.o.Bucket)
	if err == nil && log.IsWhole() && log.Frozen() == nil {
		h.replica, _ = NewReplica(h.store, h.o)
	}
	h.local.removed = h.replica == nil
	if !h.local.removed {
		env.Hooks.Sometimes("home: a copy joins anew with its log")
		h.replica.Step(env, &actor.Event{Kind: actor.Start})
	}
}

// arrived puts the replica of a repaired copy to work.
func (h *Gateway) arrived(env *actor.Env, ev *actor.Event) {
	h.repairing, h.broken = false, ev.Err
	if ev.Err != nil {
		return
	}
	h.replica = ev.Body.(*replica.Replica)
	h.remap(env)
	h.replica.Step(env, &actor.Event{Kind: actor.Start})
	if h.lossAccepted && !h.replica.Halted() {
		h.replica.AcceptLoss(env)
	}
}

// remap goes by the node's newest map.
func (h *Gateway) remap(env *actor.Env) {
	h.o.Map = h.maps.Get()
	if h.replica != nil {
		h.replica.Step(env, &actor.Event{Kind: replica.Remap, Body: h.o.Map})
	}
}
