package replica

import "sierradb/core/actor"

// A round of messages and syncs costs as much as many appends. So a leader lets appends gather while a further batch
// would only wait behind an earlier one (decision 0240).

const (
	// gatherBytes is the size of the waiting and uncommitted appends above which a batch is proposed at once.
	gatherBytes = 256 << 10
	// quickestFor is how long the time of a round stands for the distance to the followers.
	quickestFor = 10 * actor.Second
)

// rounds times how long a leader's batches take to be committed, one batch at a time.
type rounds struct {
	last  uint64 // the last entry of the batch that is being timed, or 0
	began actor.Instant

	quickest   actor.Instant // of the recent rounds, or 0
	quickestAt actor.Instant
	latest     actor.Instant // how long the last round took

	shared *sharedRound // the round of that batch, if other leaders of the node wait for it

	// The appends in the queue have met this late round of the node, in this timer tick. They wait for no other one.
	awaited     *sharedRound
	awaitedTick int
}

func (s *rounds) noteCommit(now actor.Instant, commit uint64) {
	if s.last == 0 || commit < s.last {
		return
	}
	s.last = 0
	s.latest = now - s.began
	if s.quickest == 0 || s.latest <= s.quickest || now-s.quickestAt > quickestFor {
		s.quickest = s.latest
		s.quickestAt = now
	}
}

// isLate says whether a batch takes longer than the distance and the disks explain, so that the followers are busy.
// After the period of a timer tick they may be gone instead, and appends have to go on to their refusal or their
// deadline.
func (s *rounds) isLate(now actor.Instant) bool {
	age := now - s.began
	return s.last > 0 && s.quickest > 0 && age > 2*s.quickest && age < tickEvery
}

// lateAfter returns from which age on other leaders take the next batch for late. If the last batch was late, the
// followers are known to be busy, and nobody needs to find that out again.
func (s *rounds) lateAfter() actor.Instant {
	if s.latest > 2*s.quickest {
		return 0
	}
	return 2 * s.quickest
}

// timeBatch begins to time the batch that was just proposed, unless an earlier one is being timed. Other leaders wait
// only for a small batch of a bucket that is known to be quick.
func (r *Replica) timeBatch(env *actor.Env) {
	s := &r.rounds
	if s.last > 0 {
		return
	}
	s.last = r.lastIndex
	s.began = env.Now
	isQuick := s.latest > 0 && s.latest < sharedRoundMax
	if r.o.Rounds != nil && isQuick && r.mayGather() {
		s.shared = r.o.Rounds.begin(env, r.voterNodes(), s.lateAfter())
	}
}

// timeCommit takes a new commit index.
func (r *Replica) timeCommit(env *actor.Env) {
	s := &r.rounds
	s.noteCommit(env.Now, r.disk.commit)
	if s.last == 0 && s.shared != nil {
		r.o.Rounds.end(env, s.shared)
		s.shared = nil
	}
}

func (r *Replica) voterNodes() (nodes nodeSet) {
	for _, id := range r.group.conf.Voters {
		if node, ok := r.group.nodeOf(id); ok {
			nodes = nodes.with(node)
		}
	}
	return nodes
}

// awaitsSharedRound says whether the queue waits for a late batch of the node, which may be that of another bucket. The
// wait ends with that batch's round, or with the next timer tick.
func (r *Replica) awaitsSharedRound(env *actor.Env) bool {
	s := &r.rounds
	if r.o.Rounds == nil {
		return false
	}
	if s.awaited != nil {
		return r.ticks == s.awaitedTick && r.o.Rounds.isOpen(s.awaited)
	}
	s.awaited = r.o.Rounds.await(env, r.voterNodes(), &r.roundWaiter)
	s.awaitedTick = r.ticks
	return s.awaited != nil
}

func (r *Replica) mayGather() bool {
	return r.isLeader && !r.group.onlyVoter() && r.queuedBytes <= gatherBytes
}

// gathers says whether a leader lets appends wait, so that they share one round. They wait for the end of its own sync,
// because it could not write them before anyway. That wait ends with the next timer tick, since the followers can
// commit without a leader whose disk is slow. They also wait for a batch that is late, be it their bucket's or
// their node's.
func (r *Replica) gathers(env *actor.Env) bool {
	if !r.mayGather() {
		return false
	}
	// This comes first, so that the waits below run at the same time.
	if r.awaitsSharedRound(env) {
		env.Hooks.Sometimes("replica: appends wait for a late batch of their node")
		return true
	}
	syncs := r.disk.barrierInFlight && r.disk.syncTicks == 0
	if !syncs && r.rounds.isLate(env.Now) {
		env.Hooks.Sometimes("replica: appends wait for a late batch")
		return true
	}
	return syncs
}
