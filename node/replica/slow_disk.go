package replica

import (
	"sierradb/core/actor"
	"sierradb/node/wire"
)

// A leader applies only what it has synced itself, so its slow disk delays the clients of all nodes. A slow follower
// delays only its own. So a slow replica gives the leadership away, and does not take it back for a while.
//
// A slow replica is still a better leader than an unfit one. So slowness counts only in optional hand-overs: those that
// share the work, or that leave a slow disk or a demoted node.

const (
	// A replica is slow for slowRestTicks after one of its syncs has waited for more than slowTicks.
	slowTicks, slowRestTicks = 10, 600
	// slowBelievedTicks is how long a leader believes that a follower is slow. The follower may say nothing for seconds,
	// while it waits for the sync of its vote.
	slowBelievedTicks = 100
	// lateVoteTicks is after how many ticks of a sync a voter tells its candidate to wait, and how long the candidate
	// believes that.
	lateVoteTicks = 5
	// offersMax is how often the pause between optional hand-overs doubles.
	offersMax = 5
)

// tickSlow notes that the sync in flight is slow.
func (r *Replica) tickSlow() {
	d, limit := &r.disk, slowTicks
	if d.work != nil { // most deferred work has two syncs
		limit *= 2
	}
	if d.barrierInFlight && !d.unnoted && d.syncTicks > limit {
		r.leadership.slowUntil = r.ticks + slowRestTicks
	}
}

func (r *Replica) isSlow() bool { return r.ticks < r.leadership.slowUntil }

// announceSlowVote tells a candidate that this replica's vote for it waits for a slow disk. The candidate would
// otherwise begin the next election before the vote arrives, and need another one.
func (r *Replica) announceSlowVote(env *actor.Env) {
	d := &r.disk
	isLate := d.barrierInFlight && d.syncTicks >= lateVoteTicks
	isHopeless := d.full || d.barrierInFlight && d.syncTicks >= 2*hangTicks // a vote has two syncs
	if !r.isSlow() && !isLate || isHopeless {
		return
	}
	st := r.raft.BasicStatus()
	isUnsaved := st.GetTerm() != d.saved.Term || st.GetVote() != d.saved.Vote
	if node, ok := r.group.nodeOf(st.GetVote()); ok && isUnsaved && st.Lead == 0 && st.GetVote() != r.group.self {
		r.declineAsSlow(env, node)
	}
}

// awaitsSlowVote says whether this candidate has just heard that a slow disk is saving a vote for it.
func (r *Replica) awaitsSlowVote() bool { return r.ticks < r.leadership.slowVote }

// declineAsSlow tells the leader or candidate on a node that this replica is slow. An older release takes that for any
// other refusal to lead.
func (r *Replica) declineAsSlow(env *actor.Env, node uint32) {
	env.Send(actor.Send{Node: node, To: env.Self, Body: []byte{wire.KindDeclined, wire.OnlySlow}, Basic: 1})
}

// stepSlow takes the word of the replica on a node that it is slow.
func (r *Replica) stepSlow(env *actor.Env, node uint32) {
	if r.leadership.candidate {
		env.Hooks.Sometimes("replica: a candidate waits for a slow vote")
		r.leadership.slowVote = r.ticks + lateVoteTicks
	}
	if !r.isLeader {
		return
	}
	r.avoid(node, slowBelievedTicks)
	if !r.isUnfit() {
		r.endHandOverTo(node)
	}
}

// noteOffer notes an optional hand-over to a member. The leader takes no appends until the member leads, or for a
// second. So it waits twice as long after each offer that was not taken.
func (r *Replica) noteOffer(member uint64) {
	l := &r.leadership
	node, _ := r.group.nodeOf(member)
	r.avoid(node, moveTicks<<l.offers)
	l.offers = min(l.offers+1, offersMax)
}

// avoid notes that the replica on a node gets no optional hand-over for some ticks.
func (r *Replica) avoid(node uint32, ticks int) {
	l := &r.leadership
	if l.avoided == nil {
		l.avoided = make(map[uint32]int)
	}
	l.avoided[node] = max(l.avoided[node], r.ticks+ticks)
}

func (r *Replica) avoids(member uint64) bool {
	node, _ := r.group.nodeOf(member)
	return r.ticks < r.leadership.avoided[node]
}
