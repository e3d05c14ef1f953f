package replica

import (
	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
)

// A leader that hangs or is cut off breaks no connection, and Raft would wait for it for electTicks or longer. But its
// heartbeats arrive a tick apart however far away it is, so a follower suspects it after a few silent ticks. The
// follower then stands for election, and no longer refuses its vote to others. A voter that still hears the leader
// ignores the request, so the leader is replaced only if a majority misses it (decision 0240).
//
// The silence is counted in timer ticks, not read from the clock. A follower that was paused gets a single tick for the
// whole pause, and so reads the waiting heartbeats before it suspects anybody.

// The default and the bounds of [Options.LeaderTimeout]. With the longest, only Raft's election timeout is left.
const (
	DefaultLeaderTimeout = 4 * tickEvery
	LeaderTimeoutMin     = 2 * tickEvery
	LeaderTimeoutMax     = actor.Instant(electTicks) * tickEvery
)

// doubledTicks is after how many ticks a doubled timeout is halved, unless it was needed again.
const doubledTicks = 6000

// silence is what a follower knows about the pauses between the messages of its leaders.
type silence struct {
	ticks     int    // since any leader was heard
	suspect   uint64 // the last leader that was given up for its silence, until it is heard again
	tooEarly  int    // if the suspect is heard up to this tick, Raft alone would have kept it
	doublings int    // of the timeout
	halveAt   int    // the tick at which one doubling ends
}

// timeoutTicks is how many silent ticks this follower allows its leader at present.
func (r *Replica) timeoutTicks() int {
	timeout := r.o.LeaderTimeout
	if timeout == 0 {
		timeout = DefaultLeaderTimeout
	}
	return int((timeout+tickEvery-1)/tickEvery) << r.silence.doublings
}

// tickSilence gives up a leader that has been silent for too long.
func (r *Replica) tickSilence(env *actor.Env) {
	s, g := &r.silence, &r.group
	s.ticks++
	if s.doublings > 0 && r.ticks >= s.halveAt {
		s.doublings--
		s.halveAt = r.ticks + doubledTicks
	}
	switch timeout := r.timeoutTicks(); {
	case g.mayHaveOthers() || !g.votes(g.self) && !r.isLeader:
		// Raft keeps the leader for ever in a replica without a vote, which may have been removed. And its clock stands
		// still in one that knows no other voter though there may be some, because that one would lead at once.
		if s.ticks >= electTicks {
			_ = r.raft.ForgetLeader() // see leaderLost
		}
	case r.followsLeader() && s.ticks > timeout && timeout < electTicks:
		env.Hooks.Sometimes("replica: silent leader suspected")
		s.suspect = r.leader
		s.tooEarly = r.ticks - s.ticks + electTicks
		node, _ := g.nodeOf(r.leader)
		r.leaderLost(env, node, whyTimedOut)
	}
}

// endSilence notes a message of another member. The timeout doubles if the message shows that a leader was suspected
// too early, and stays doubled for as long as half of it would not do.
func (r *Replica) endSilence(env *actor.Env, m *pb.Message) {
	s := &r.silence
	if m.GetFrom() == s.suspect {
		s.suspect = 0
		if r.ticks <= s.tooEarly {
			env.Hooks.Sometimes("replica: leader suspected too early")
			s.doublings++
			s.halveAt = r.ticks + doubledTicks
		}
		if m.GetFrom() == r.leader {
			r.leadership.story.next = "" // it is back within the turn, so noteLeader hears of no change
		}
	}
	if t := m.GetType(); t != pb.MsgApp && t != pb.MsgHeartbeat {
		return
	}
	if m.GetFrom() == r.leader && 2*s.ticks > r.timeoutTicks() {
		s.halveAt = r.ticks + doubledTicks
	}
	s.ticks = 0
}
