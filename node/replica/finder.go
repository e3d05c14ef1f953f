package replica

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/status"
	"sierradb/node/wire"
)

// finder knows for a relay who leads. It asks the leader again and again, which also shows that messages pass both
// ways. If that does not answer, it asks the other replicas, and reaches the leader through one that follows it.
type finder struct {
	o       *Options
	term    uint64
	leader  uint32        // the node that leads in term
	known   bool          // some node has said so lately
	contact uint32        // if known: the one of them that appends are sent to
	heard   []witness     // by ascending node
	since   actor.Instant // when the leader was first heard of
	gone    actor.Instant // when it was no longer known
	ticks   int
	askedAt int // the tick of the last question
	lostAt  int // the tick from which on no leader was known
	avoided int // up to this tick, the leader's own node is not preferred
}

// witness is a node that has named the leader.
type witness struct {
	node uint32
	tick int
}

const (
	// askBusyTicks is how often a relay asks while requests wait, askIdleTicks otherwise.
	askBusyTicks, askIdleTicks = 3, roundTripTicks
	// witnessTicks is how long the word of a node counts: an idle question and its answer may be lost.
	witnessTicks = 2*askIdleTicks + electTicks
	// doubtfulTicks is after how many ticks without its word others are asked, too.
	doubtfulTicks = askIdleTicks + askBusyTicks
	// detourTicks is how long a relay stays with another node when the leader took no appends from it.
	detourTicks = 300
)

func (d *finder) find(node uint32) (at int, found bool) {
	return slices.BinarySearchFunc(d.heard, node, func(w witness, node uint32) int { return int(w.node) - int(node) })
}

// isFresh says whether a node has named the leader a moment ago.
func (d *finder) isFresh(node uint32) bool {
	at, found := d.find(node)
	return found && d.ticks-d.heard[at].tick < doubtfulTicks
}

// hear takes the word of a node.
func (d *finder) hear(env *actor.Env, node uint32, m wire.Leader) {
	switch {
	case m.Term < d.term:
		return
	case m.Node < 0:
		d.lose(env, node)
		return
	case m.Term > d.term:
		d.term = m.Term
		d.leader = uint32(m.Node)
		d.heard = d.heard[:0]
		d.since = env.Now
		d.avoided = 0
	}
	if at, found := d.find(node); found {
		d.heard[at].tick = d.ticks
	} else {
		d.heard = slices.Insert(d.heard, at, witness{node, d.ticks})
	}
	isPreferred := node == d.leader && d.ticks >= d.avoided
	if !d.known || !d.isFresh(d.contact) || isPreferred {
		d.contact, d.known = node, true
	}
}

// lose drops the word of a node. If that is the leader, the others may only be repeating what it said.
func (d *finder) lose(env *actor.Env, node uint32) {
	if at, found := d.find(node); found {
		d.heard = slices.Delete(d.heard, at, at+1)
		if node == d.leader {
			d.heard = d.heard[:0]
		}
		d.choose(env)
	}
}

// choose finds a contact, if the present one is no witness any more.
func (d *finder) choose(env *actor.Env) {
	if _, found := d.find(d.contact); found {
		return
	}
	if len(d.heard) > 0 {
		d.contact = d.heard[0].node
	} else if d.known {
		d.known = false
		d.gone = env.Now
		d.lostAt = d.ticks
	}
}

// detour goes on through the next node that has named the leader.
func (d *finder) detour(env *actor.Env) {
	if at, _ := d.find(d.contact + 1); len(d.heard) > 1 {
		env.Hooks.Sometimes("relay: detour")
		d.contact, d.avoided = d.heard[at%len(d.heard)].node, d.ticks+detourTicks
	}
}

// tick asks who leads. With doubt it asks all replicas, so that a detour can be taken.
func (d *finder) tick(env *actor.Env, busy, doubt bool) {
	d.ticks++
	d.heard = slices.DeleteFunc(d.heard, func(w witness) bool { return d.ticks-w.tick >= witnessTicks })
	d.choose(env)
	doubt = doubt || !d.known || !d.isFresh(d.contact)
	every := askIdleTicks
	knownLately := d.known || d.ticks-d.lostAt < leaderlessTicks
	if busy || doubt && knownLately {
		every = askBusyTicks
	}
	if d.ticks-d.askedAt >= every {
		d.ask(env, doubt)
	}
}

// ask asks the contact and the leader, or all who may have a replica. When these have not known for a while, the map
// may be old, and all nodes are asked.
func (d *finder) ask(env *actor.Env, all bool) {
	d.askedAt = d.ticks
	var nodes []uint32
	switch {
	case !d.known && d.ticks-d.lostAt >= roundTripTicks:
		nodes = append(slices.Collect(d.o.Others()), d.o.Node)
	case all:
		nodes = d.o.Hosts()
	}
	if d.known {
		nodes = append(nodes, d.contact, d.leader)
	}
	slices.Sort(nodes)
	for _, node := range slices.Compact(nodes) {
		sendTo(env, node, []byte{wire.KindAskLeader}, false)
	}
}

func (d *finder) leadership(now actor.Instant) status.Leadership {
	if !d.known {
		return status.Leadership{Leader: -1, Term: d.term, For: now - d.gone}
	}
	return status.Leadership{Leader: int(d.leader), Term: d.term, For: now - d.since}
}
