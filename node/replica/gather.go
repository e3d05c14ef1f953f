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
}

func (s *rounds) noteProposed(now actor.Instant, last uint64) {
	if s.last == 0 {
		s.last = last
		s.began = now
	}
}

func (s *rounds) noteCommit(now actor.Instant, commit uint64) {
	if s.last == 0 || commit < s.last {
		return
	}
	s.last = 0
	if took := now - s.began; s.quickest == 0 || took <= s.quickest || now-s.quickestAt > quickestFor {
		s.quickest = took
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

// gathers says whether a leader lets appends wait, so that they share one round. They wait for the end of its own sync,
// because it could not write them before anyway. That wait ends with the next timer tick, since the followers can
// commit without a leader whose disk is slow. They also wait for a batch that is late.
func (r *Replica) gathers(env *actor.Env) bool {
	if !r.isLeader || r.group.onlyVoter() || r.queuedBytes > gatherBytes {
		return false
	}
	syncs := r.disk.barrierInFlight && r.disk.syncTicks == 0
	if !syncs && r.rounds.isLate(env.Now) {
		env.Hooks.Sometimes("replica: appends wait for a late batch")
		return true
	}
	return syncs
}
