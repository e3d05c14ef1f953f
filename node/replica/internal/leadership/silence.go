package leadership

import (
	"cmp"

	"sierradb/core/actor"
	"sierradb/node/internal/timing"
)

// A leader that hangs or is cut off breaks no connection, and Raft would wait for it for a whole election timeout or
// longer. But heartbeats arrive a tick apart however far away the leader is, so a follower suspects the leader after a
// few silent ticks. The follower then stands for election, and no longer refuses its vote to others. A voter that still
// hears the leader ignores the request, so the leader is replaced only if a majority misses it (decision 0240).
//
// The silence is counted in timer ticks, not read from the clock. A follower that was paused gets a single tick for the
// whole pause, and so reads the waiting heartbeats before it suspects anybody. A leader whose node keeps saying that it
// is short of processor time is left to Raft's timeout (node/internal/idle/starvation.go).

const (
	// DefaultTimeout is after how long a follower suspects a silent leader, unless a setting says otherwise.
	DefaultTimeout = 4 * timing.TickEvery
	// DoubledTicks is after how many ticks a doubled timeout is halved, unless it was needed again.
	DoubledTicks = 6000
)

// silence is what a follower knows about the pauses between the messages of its leaders.
type silence struct {
	setting   int    // the timeout in ticks, before any doubling
	ticks     int    // since any leader was heard
	suspect   uint64 // the last leader that was given up for its silence, until it is heard again
	tooEarly  int    // if the suspect is heard up to this tick, Raft alone would have kept it
	doublings int    // of the timeout
	halveAt   int    // the tick at which one doubling ends
}

func newSilence(timeout actor.Instant) silence {
	timeout = cmp.Or(timeout, DefaultTimeout)
	return silence{setting: int((timeout + timing.TickEvery - 1) / timing.TickEvery)}
}

// TimeoutTicks returns how many silent ticks this follower allows its leader at present.
func (p *Policy) TimeoutTicks() int { return p.silence.setting << p.silence.doublings }

// TickSilence handles a timer tick in any role. It gives up a leader that has been silent for too long.
func (p *Policy) TickSilence() Decision {
	s := &p.silence
	st := p.facts.Status()
	now := p.facts.Ticks()
	s.ticks++
	if s.doublings > 0 && now >= s.halveAt {
		s.doublings--
		s.halveAt = now + DoubledTicks
	}
	switch timeout := p.TimeoutTicks(); {
	case st.MayHaveOthers || !st.votes(st.Self) && !st.IsLeader:
		// Raft keeps the leader for ever in a replica without a vote, which may have been removed. And Raft's clock stands
		// still in a replica that may have voters which it does not know, because that replica would lead at once.
		if s.ticks >= timing.ElectTicks {
			return Decision{Action: DropLeader}
		}
	case st.followsLeader() && s.ticks > timeout && timeout < timing.ElectTicks:
		if p.facts.TicksSinceStarved(st.Leader) <= timeout {
			return Decision{}
		}
		s.suspect = st.Leader
		s.tooEarly = now - s.ticks + timing.ElectTicks
		return Decision{Action: Suspect}
	}
	return Decision{}
}

// NoteMessage notes a message of another member. actsAsLeader says that the message is a heartbeat or brings entries.
// The timeout doubles if the message shows that a leader was suspected too early, and stays doubled for as long as half
// of it would not do.
func (p *Policy) NoteMessage(hooks actor.Hooks, from uint64, actsAsLeader bool) {
	s := &p.silence
	if from == s.suspect {
		p.clearSuspect(hooks)
	}
	if !actsAsLeader {
		return
	}
	if 2*s.ticks > p.TimeoutTicks() && from == p.facts.Status().Leader {
		s.halveAt = p.facts.Ticks() + DoubledTicks
	}
	s.ticks = 0
}

// clearSuspect notes that the suspected leader is heard again.
func (p *Policy) clearSuspect(hooks actor.Hooks) {
	s, now := &p.silence, p.facts.Ticks()
	if now <= s.tooEarly {
		hooks.Sometimes("replica: leader suspected too early")
		s.doublings++
		s.halveAt = now + DoubledTicks
	}
	if s.suspect == p.facts.Status().Leader {
		p.history.expectNoChange() // the leader is back within the turn, so NoteLeader is not called
	}
	s.suspect = 0
}
