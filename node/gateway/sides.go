package gateway

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/node/feed"
	"sierradb/node/remote"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// Which side a request goes to.

// othersMayServe says whether other nodes have the bucket, and read what this one would send them. Without a map,
// this node and a majority must be known to read it, not all: one that has been down since this one started passes for
// an old one.
func (h *Gateway) othersMayServe(env *actor.Env) bool {
	m := h.o.Map
	if m == nil {
		older := 0
		for node, speaks := range env.Peers.Of(h.o.Nodes) {
			if speaks < wire.Placing && node == int(h.o.Node) {
				return false
			} else if speaks < wire.Placing {
				older++
			}
		}
		return h.o.Nodes > 1 && 2*older < h.o.Nodes
	}
	return h.broken == nil || h.repairing || !m.Known() || !slices.Equal(m.Buckets[h.o.Bucket].Homes, []int{int(h.o.Node)})
}

// chooseSide changes sides if the replica has begun or ceased to do its part.
func (h *Gateway) chooseSide(env *actor.Env) {
	away := !h.ownServes() && h.othersMayServe(env)
	if away == h.away {
		return
	}
	h.away = away
	if h.replica != nil {
		env.Hooks.Sometimes("home: sessions change sides")
	}
	if !away {
		h.reader.Close(env, func(ev actor.Event) { h.Step(env, &ev) })
		h.flushReplica(env)
		return
	}
	if h.relay == nil {
		h.relay = replica.NewRelay(env, &h.o)
		h.reader = remote.NewReader(&h.o, h.relay, h.store.Salt())
	}
	if h.replica != nil {
		h.replica.Feed().End(env, remote.Moved(h.o.Bucket))
	}
}

// ownServes says whether the node's replica does its part. One that should go, and hears no leader, may have lost its
// place without knowing.
func (h *Gateway) ownServes() bool {
	return h.replica != nil && h.replica.Serves() && !h.isRemoved() &&
		(!h.o.Map.Known() || h.isAssigned() || h.replica.KnowsLeader())
}

func (h *Gateway) isRemoved() bool { return h.o.Map.State(int(h.o.Node)) == placement.Removed }

func (h *Gateway) flushReplica(env *actor.Env) {
	if h.replica != nil {
		h.replica.Flush(env)
	}
}

// otherSideWaits says whether the side that takes no new appends may still have some.
func (h *Gateway) otherSideWaits() bool {
	if h.away {
		return h.replica != nil && h.replica.QueuedBytes() > 0
	}
	return h.relay != nil && h.relay.QueuedBytes() > 0
}

// release passes on the held appends of sessions that have none left on the other side: none may overtake an earlier
// one.
func (h *Gateway) release(env *actor.Env) {
	waits := make(map[actor.ID]bool)
	note := func(from actor.ID, isAppend bool) { waits[from] = waits[from] || isAppend }
	if h.away && h.replica != nil {
		h.replica.Waiting(note)
	} else if !h.away && h.relay != nil {
		h.relay.Waiting(note)
	}
	before := len(h.held)
	h.held = slices.DeleteFunc(h.held, func(ev actor.Event) bool {
		if waits[ev.From] {
			env.Hooks.Sometimes("home: append waits for the other side")
			return false
		}
		h.append(env, &ev)
		return true
	})
	if len(h.held) == before {
		return
	}
	h.flushReplica(env)
	if h.relay != nil {
		h.relay.Flush(env)
	}
}

func (h *Gateway) append(env *actor.Env, ev *actor.Event) {
	switch a := ev.Body.(*event.Append); {
	case h.away:
		h.relay.Append(env, ev.From, a)
	case h.replica != nil:
		h.replica.Step(env, ev)
	default:
		a.Err = h.refusal()
		env.Tell(ev.From, actor.Event{Kind: event.AppendReply, Token: a.Token, Body: a})
	}
}

// lookUp passes a lookup on. That of a read server never goes to a third node: its own node knows whom to ask.
func (h *Gateway) lookUp(env *actor.Env, ev *actor.Event) {
	l := ev.Body.(*replica.Lookup)
	switch {
	case !h.away && h.replica != nil:
		h.replica.Step(env, ev)
	case h.away && ev.From.Role != actor.ReadServer:
		h.reader.Lookup(env, ev.From, l)
	default:
		l.Err = h.refusal()
		env.Tell(ev.From, actor.Event{Kind: replica.LookupReply, Body: l})
	}
}

func (h *Gateway) fetch(env *actor.Env, ev *actor.Event) {
	f := ev.Body.(*feed.Fetch)
	switch {
	case !h.away && f.Subscriber.Fed():
		h.replica.Step(env, ev)
	case h.away && h.reader.Fetch(env, f):
	default:
		remote.RefuseFetch(env, ev.From, f, remote.Moved(h.o.Bucket))
	}
}

// refusal says why this node's copy can't serve.
func (h *Gateway) refusal() error {
	if h.broken != nil && !h.away {
		return h.broken
	}
	return fmt.Errorf("bucket %d: %w: no node that was asked has a copy that can serve", h.o.Bucket, event.ErrUnavailable)
}

// NotServed is the answer to requests for a bucket whose copy could not be opened.
func NotServed(b event.BucketID, err error) error {
	if errors.Is(err, event.ErrCorrupt) {
		return fmt.Errorf("bucket %d is not served: %w", b, err)
	}
	// Its files could not be opened or made: that may be better at the next start.
	return fmt.Errorf("bucket %d is not served: %w: %w", b, event.ErrUnavailable, err)
}

func beingRepaired(b event.BucketID) error {
	return fmt.Errorf("bucket %d: %w on this node, go on at another one: it is damaged, and being mended",
		b, event.ErrUnavailable)
}

// leaderlessMax is how long a node may know no leader before its state says so. A change of leaders takes less.
const leaderlessMax = 13 * tickEvery

// survey says how the node's copy is, and how its clients are served.
func (h *Gateway) survey(env *actor.Env, ev *actor.Event) {
	s := ev.Body.(*replica.Survey)
	s.State = event.BucketState{Bucket: h.o.Bucket, Leadership: event.Leadership{Leader: -1, For: env.Now - h.since}}
	state := &s.State
	switch {
	case h.replica != nil:
		s.Deletions, s.Upgraded = h.replica.Deletions(), h.replica.Upgraded()
		*state, s.Time = h.replica.State(env.Now), h.replica.Time(env)
		if h.isRemoved() {
			state.Err = nil // the replica has ended, but nothing has failed, and others serve until the node stops
		}
	case h.broken == nil:
		state.Served, state.Absent, state.Stored = true, true, h.local.transfer.bytes
		if c := &h.local; !c.clean || c.litter || c.dropping || c.renewed {
			state.Unswept = cmp.Or(c.left, "files of an earlier copy may be left")
			state.SweepOverdue = c.left != ""
			if c.transfer.running {
				state.Unswept = replica.BeingTransferred
			}
		} else {
			state.Swept = uint64(deletion.Never)
		}
	default:
		state.Err = h.broken
		if h.repairing || errors.Is(h.broken, event.ErrCorrupt) {
			state.Damaged = (h.o.Partitions - int(h.o.Bucket) + h.o.Buckets - 1) / h.o.Buckets
		}
	}
	if h.away {
		leadership, appendsWait := h.relay.Survey(env.Now)
		state.AppendsWait, state.ReadsWait = appendsWait, h.reader.Waits(env.Now)
		state.QueueBytes += h.relay.QueuedBytes()
		if h.replica == nil || state.Leader < 0 && !h.replica.Halted() && leadership.Leader >= 0 {
			state.Leadership = leadership
			if errors.Is(state.Err, replica.ErrLeaderless) {
				state.Err = nil
			}
		}
		if state.Absent && state.Leader < 0 && state.For >= leaderlessMax {
			state.Err = fmt.Errorf("bucket %d: %w", h.o.Bucket, replica.ErrLeaderless)
		}
	}
	if h.repairing && (len(h.wait.Silent) > 0 || h.wait.Lacks) && state.Leader < 0 && state.For >= replica.WaitingAfter {
		state.Waiting, state.Reason = true, replica.WaitReason(h.o.Node, h.wait.Silent)
	}
	state.Waiting = state.Waiting && state.Leader < 0
	if state.Waiting && s.AcceptLoss {
		env.Hooks.Observe(&event.LossAccepted{Bucket: h.o.Bucket, Reason: state.Reason, Mending: h.repairing})
		h.wait, h.lossAccepted = RepairingWait{}, h.repairing
		if h.replica != nil {
			h.replica.AcceptLoss(env)
		}
	}
	switch {
	case len(s.Sources) > 0 && h.away && ev.From.Role != actor.ReadServer:
		h.reader.Numbers(env, ev.From, s)
		return
	case h.replica != nil:
		for _, source := range s.Sources {
			next, _ := h.replica.Feed().NextNumber(source) // nobody will get what corruption hides
			s.Next = append(s.Next, next)
		}
	}
	env.Tell(ev.From, actor.Event{Kind: replica.SurveyReply, Body: s})
}
