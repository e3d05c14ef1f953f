package leadership

import "sierradb/core/actor"

// A leader hands over in two cases. An unfit leader must, and accepts any successor that keeps up. A fit leader may
// hand over to a better one: to the preferred leader, or away from its own slow disk or demoted node. It takes no
// appends during a hand-over, so such an optional hand-over needs a successor that has nearly all entries.

const (
	// MoveTicks is how often a leader looks for a successor, and UrgentMoveTicks the same for a leader that is unfit,
	// slow or demoted. Once in each election timeout, Raft resets its note of which members it has heard, and no member
	// seems to keep up in that tick. These periods have no factor in common with the election timeout, so a look rarely
	// falls on that tick, and never twice in a row.
	MoveTicks       = 31
	UrgentMoveTicks = 3
	// MoveBehind is how many entries the successor in an optional hand-over may lack.
	MoveBehind = 64
	// HeardTicks is how lately a majority must have answered a leader that hands over. A hand-over restarts Raft's count
	// of the time without a majority, so a leader that is cut off would lead for longer, and take appends in vain.
	HeardTicks = 2
	// ReliefTicks is how long a leader bears a shortage without a successor, before it asks for relief.
	ReliefTicks = 30

	// DeclineTicks is how often a follower says that it would not take the leadership, and DeclinedTicks how long a
	// leader believes that.
	DeclineTicks  = 3
	DeclinedTicks = 10
	// SlowBelievedTicks is how long a leader believes that a follower is slow. The follower may say nothing for seconds,
	// while it waits for the sync of its vote.
	SlowBelievedTicks = 100

	// offersMax is how often the pause between two optional hand-overs doubles.
	offersMax = 5
	// lossesMax is how often the pause doubles before the preferred leader gets back a leadership that it has lost.
	lossesMax = 8
	// calmTicks is after how many ticks without such a loss the earlier losses no longer count. It exceeds that pause.
	calmTicks = 18_000
)

// succession is what a replica knows for choosing its successor.
type succession struct {
	leading int // ticks that this replica has led
	short   int // of these, ticks since it became short of space
	offers  int // optional hand-overs that it has begun in its term

	answeredAt map[uint64]int // by member: the tick of its last answer to this replica as a leader
	declined   nodeTicks      // these nodes are not asked to lead
	avoided    nodeTicks      // these nodes get no optional hand-over

	losses int // how often the preferred leader has lost the leadership lately
	lostAt int // the tick of the last loss

	followers []Follower // scratch
}

// nodeTicks says for each node up to which tick something holds.
type nodeTicks map[uint32]int

func (n *nodeTicks) extend(node uint32, until int) {
	if *n == nil {
		*n = make(nodeTicks)
	}
	(*n)[node] = max((*n)[node], until)
}

func (s *succession) beginTerm() {
	s.offers = 0
	clear(s.avoided)
}

// tick counts a tick of a leader, and returns for how many ticks it has led.
func (s *succession) tick(isShort bool) int {
	s.short++
	if !isShort {
		s.short = 0
	}
	s.leading++
	return s.leading
}

func (s *succession) endLeading() {
	s.leading = 0
	s.short = 0
}

// ShortTicks returns for how many ticks this leader has been short of space.
func (p *Policy) ShortTicks() int { return p.succession.short }

// Offers returns how many optional hand-overs have lengthened this leader's pause before the next one.
func (p *Policy) Offers() int { return p.succession.offers }

// wantsSuccessor says whether a leader looks for another one even if it is the preferred leader.
func (p *Policy) wantsSuccessor() bool {
	return p.IsUnfit() || p.IsSlow() || p.facts.IsDemoted(p.facts.Status().Self)
}

// LookForSuccessor decides whether this replica hands over its leadership now.
func (p *Policy) LookForSuccessor(hooks actor.Hooks) Decision {
	return p.lookForSuccessor(hooks, false)
}

// lookForSuccessor is LookForSuccessor. hasWaited says that the wait for the progress of groups has just ended.
func (p *Policy) lookForSuccessor(hooks actor.Hooks, hasWaited bool) Decision {
	st := p.facts.Status()
	if !st.IsLeader || st.IsAlone {
		return Decision{}
	}
	isUnfit := p.IsUnfit()
	if !isUnfit && p.wantsSuccessor() && p.facts.IsHandingOver() {
		return Decision{}
	}
	s := search{isUnfit: isUnfit, preferred: p.facts.PreferredLeader(), behind: MoveBehind}
	if s.preferred != st.Self && hooks.Buggify("replica/move-when-level") {
		s.behind = 0
	}
	best := p.bestSuccessor(s)
	// A demoted voter is better than a leader that can't go on, and no worse than a leader that is demoted, too.
	lacksGoodSuccessor := isUnfit && !p.facts.HasCaughtUp(best)
	if lacksGoodSuccessor || best == 0 && p.facts.IsDemoted(st.Self) {
		s.acceptsDemoted = true
		best = p.bestSuccessor(s)
	}
	switch {
	case best == 0 && p.needsRelief():
		return p.askForRelief()
	case best == 0 || !p.hearsMajority():
		return Decision{}
	case !hasWaited && p.needsSave():
		return p.beginSave()
	}
	p.saving.until = 0
	p.saving.isPlanned = p.mayPlan()
	p.history.handOver = p.handOverReason()
	if !isUnfit {
		p.noteOffer(best)
	}
	return Decision{Action: HandOver, Successor: best}
}

// search says which successors a leader accepts.
type search struct {
	isUnfit        bool
	preferred      uint64
	behind         uint64 // how many entries the successor of a fit leader may lack
	acceptsDemoted bool
}

// bestSuccessor returns the voter to which this leader should hand over, or 0.
func (p *Policy) bestSuccessor(s search) uint64 {
	var best Follower
	p.succession.followers = p.facts.Followers(p.succession.followers[:0])
	for _, f := range p.succession.followers {
		if p.isAcceptable(s, f) && (best.ID == 0 || p.isBetter(s, f, best)) {
			best = f
		}
	}
	return best.ID
}

// isAcceptable says whether this leader would hand over to a follower if there were no other one.
func (p *Policy) isAcceptable(s search, f Follower) bool {
	isDemoted := p.facts.IsDemoted(f.ID)
	if p.HasDeclined(f.ID) || isDemoted && !s.acceptsDemoted {
		return false
	}
	if s.isUnfit {
		return true
	}
	st := p.facts.Status()
	endsDemotion := p.facts.IsDemoted(st.Self) && !isDemoted
	isImprovement := f.ID == s.preferred || p.IsSlow() || endsDemotion
	return isImprovement && !p.avoids(f.ID) && f.Match+s.behind >= st.LastIndex
}

// isBetter says whether a follower is a better successor than another one.
func (p *Policy) isBetter(s search, f, other Follower) bool {
	switch {
	case !s.isUnfit && (f.ID == s.preferred || other.ID == s.preferred):
		return f.ID == s.preferred // any other successor would hand over again
	case f.Match != other.Match:
		return f.Match > other.Match
	}
	return !p.avoids(f.ID) && (f.ID == s.preferred || p.avoids(other.ID))
}

// needsRelief says whether this leader can take no appends, and that will not end soon.
func (p *Policy) needsRelief() bool {
	h := p.facts.Health()
	return p.succession.short >= ReliefTicks || h.SyncHangs || h.HasDiverged
}

// askForRelief ends the rests of the voters, because a voter that has lost the leadership lately is still better than a
// leader that can take no appends. Unfit voters go on declining.
func (p *Policy) askForRelief() Decision {
	st, declined := p.facts.Status(), p.succession.declined
	d := Decision{Action: AskForRelief}
	for _, voter := range st.Voters {
		if voter != st.Self && p.HasDeclined(voter) {
			node, _ := p.facts.NodeOf(voter)
			declined[node] = min(declined[node], p.facts.Ticks()+DeclinedTicks)
			d.Nodes = append(d.Nodes, node)
		}
	}
	return d
}

// NoteAnswer notes that a member has answered this leader.
func (p *Policy) NoteAnswer(member uint64) {
	s := &p.succession
	if s.answeredAt == nil {
		s.answeredAt = make(map[uint64]int)
	}
	s.answeredAt[member] = p.facts.Ticks()
}

// NoteAllAnswered notes that all voters were heard so many ticks ago, while this leader was asleep.
func (p *Policy) NoteAllAnswered(ago int) {
	st := p.facts.Status()
	for _, voter := range st.Voters {
		if at, ok := p.AnsweredAt(voter); ok && voter != st.Self {
			p.succession.answeredAt[voter] = max(at, p.facts.Ticks()-ago)
		}
	}
}

// AnsweredAt returns the tick at which a member has last answered this replica as a leader.
func (p *Policy) AnsweredAt(member uint64) (tick int, ok bool) {
	tick, ok = p.succession.answeredAt[member]
	return tick, ok
}

// hearsMajority says whether most voters have answered this leader within HeardTicks.
func (p *Policy) hearsMajority() bool {
	st, heard := p.facts.Status(), 0
	for _, voter := range st.Voters {
		if at, ok := p.AnsweredAt(voter); voter == st.Self || ok && p.facts.Ticks()-at < HeardTicks {
			heard++
		}
	}
	return heard > len(st.Voters)/2
}

// Decline notes that a member is not asked to lead for some ticks.
func (p *Policy) Decline(member uint64, ticks int) {
	if node, ok := p.facts.NodeOf(member); ok {
		p.succession.declined.extend(node, p.facts.Ticks()+ticks)
	}
}

// NoteDeclined notes that the replica on a node would not lead. It may be a voter that a joint change takes away.
func (p *Policy) NoteDeclined(node uint32) {
	p.succession.declined.extend(node, p.facts.Ticks()+DeclinedTicks)
}

// HasDeclined says whether a member is not asked to lead at present.
func (p *Policy) HasDeclined(member uint64) bool {
	node, _ := p.facts.NodeOf(member)
	return p.facts.Ticks() < p.succession.declined[node]
}

// NoteSlowFollower notes that the replica on a node has told this leader that it is slow.
func (p *Policy) NoteSlowFollower(node uint32) {
	p.succession.avoided.extend(node, p.facts.Ticks()+SlowBelievedTicks)
}

// noteOffer notes an optional hand-over to a member. The leader takes no appends until the member leads, or for a
// second. So the leader waits twice as long after each offer that was not taken.
func (p *Policy) noteOffer(member uint64) {
	s := &p.succession
	node, _ := p.facts.NodeOf(member)
	s.avoided.extend(node, p.facts.Ticks()+MoveTicks<<s.offers)
	s.offers = min(s.offers+1, offersMax)
}

func (p *Policy) avoids(member uint64) bool {
	node, _ := p.facts.NodeOf(member)
	return p.facts.Ticks() < p.succession.avoided[node]
}

// noteLoss notes that the leadership has passed from one member to another. A preferred leader gets it back at once
// the first time, and after a pause that doubles if it keeps losing the leadership.
func (p *Policy) noteLoss(from uint64) {
	s, now := &p.succession, p.facts.Ticks()
	if from != p.facts.PreferredLeader() {
		return
	}
	if now-s.lostAt > calmTicks {
		s.losses = 0
	}
	s.losses = min(s.losses+1, lossesMax)
	s.lostAt = now
	p.Decline(from, (1<<s.losses-2)*MoveTicks)
}
