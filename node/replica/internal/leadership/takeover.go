package leadership

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/node/internal/timing"
)

// Raft keeps a leader whose heartbeats reach a majority, but such a leader may still serve badly. A follower whose
// requests get no answers asks all members where their logs end, and concludes from the answers what is wrong:
//
//   - The leader answers that small question. Then large messages get lost, and the follower takes over.
//   - The leader does not answer. Then it can't hear the follower, and the follower complains: it asks for pre-votes,
//     just like a voter that hears no leader.
//   - The follower gets no entries, and lags too far to be elected. It complains, too.
//
// Another follower that hears such complaints for long, and exchanges messages with the complaining voter, is better
// connected than the leader. So that follower takes over.
//
// No follower takes over unless the answers show that a majority would elect it. A leader that was deposed in this way
// rests: it is not given the leadership for a while, and waits longer before it takes over because of its own requests.
// So the leadership moves slowly if no replica can do better. Nodes of all releases understand these messages.

const (
	// doubtTicks is how long requests wait before a follower asks where the logs end.
	doubtTicks = 2 * timing.RoundTripTicks
	// UnheardTicks is how long they wait before the follower complains about a leader that does not answer that question.
	UnheardTicks = 3 * timing.RoundTripTicks
	// unansweredTicks is how long they wait before the follower takes over from a leader that does answer it. An append
	// of a follower takes two round trips and a half.
	unansweredTicks = 4 * timing.RoundTripTicks
	// RestingTicks takes the place of unansweredTicks while the follower rests.
	RestingTicks = 12 * timing.RoundTripTicks
	// RankTicks is how much later each follower takes over than the one before it, so that followers don't compete.
	RankTicks = timing.RoundTripTicks
	// againTicks is after how many ticks a follower may take over again. If it has not even won its election, as when a
	// vote was lost, it waits only RestingTicks: nothing has shown yet that it can't do better.
	againTicks = 300

	// repeatTicks is how often questions and complaints are repeated.
	repeatTicks = 3
	// ComplaintTicks is how long a voter must have complained, and have answered this follower, before the follower takes
	// over. A voter that has only started, or that comes and goes, hears the leader sooner.
	ComplaintTicks = 3 * timing.RoundTripTicks
	// complaintSeconds is in how many different seconds the voter must have complained. Two short stalls of one link can
	// be ComplaintTicks apart, too, and each makes the voter ask for votes for a moment.
	complaintSeconds = 3
	// ComplaintPauseTicks is the longest pause between two requests of a voter that keeps complaining.
	ComplaintPauseTicks = 2*timing.ElectTicks + timing.RoundTripTicks
	// contactTicks is the longest pause between two answers of a member that keeps answering.
	contactTicks = timing.RoundTripTicks + 2*repeatTicks
)

// Requests describes what a follower waits for from its leader.
type Requests struct{ Appends, Reads Waiting }

// Waiting describes the open requests of one kind.
type Waiting struct {
	Oldest     uint64 // a number that identifies the oldest request; 0: none is open
	HasGivenUp bool   // a request was given up, and no later one was served
}

// takeover is what a follower knows about reasons to take over.
type takeover struct {
	appends, reads delay
	passed         span                 // in which appends of relays were passed on to the leader, since its last answer
	complaints     map[uint64]complaint // by voter
	contacts       map[uint64]contact   // by member; nil unless the follower doubts its leader
	stall          stall

	triedIn uint64 // the term in which this replica has last begun to take over
	againAt int    // the tick from which on it may take over again
}

// span is the first and the last tick of something that happens again and again.
type span struct{ first, last int }

// complaint is a time in which a voter has kept asking for votes although there is a leader.
type complaint struct {
	span
	seconds    int // in which the voter has asked
	nextSecond int // the tick from which on a request counts for another second
}

// contact is a time in which a member has kept answering where its log ends.
type contact struct {
	span
	end LogEnd
}

// stall is what a follower knows about entries that do not arrive.
type stall struct {
	index         uint64 // the last entry of the follower
	since         int    // the tick at which that entry arrived
	hasComplained bool   // about the present leader
	// Up to quietUntil the follower does not complain about another leader, because its own link may be the bad one.
	quietUntil int
}

// delay measures for how long requests have waited without any of them being served.
type delay struct {
	oldest uint64 // see Waiting
	ticks  int
	idle   int // ticks without a request
}

// measure is called with each tick, and returns the delay. A request that was given up hands its time on to the next
// request, and the client's pause between the two counts, too. Otherwise a short timeout would hide that the leader
// answers nothing.
func (d *delay) measure(w Waiting) int {
	d.idle++
	if w.Oldest != 0 {
		if d.ticks > 0 {
			d.ticks += d.idle - 1
		}
		d.ticks++
		d.idle = 0
	}
	isServed := !w.HasGivenUp && (w.Oldest != d.oldest || w.Oldest == 0)
	if isServed || d.idle > timing.RoundTripTicks {
		d.ticks = 0
	}
	d.oldest = w.Oldest
	return d.ticks
}

// beginTerm drops what was found out about an earlier leader.
func (t *takeover) beginTerm(now int) {
	t.appends = delay{}
	t.reads = delay{}
	t.passed = span{}
	t.contacts = nil
	clear(t.complaints)
	if t.stall.hasComplained {
		t.stall.hasComplained = false
		t.stall.quietUntil = now + RestTicks
	}
}

// measure is called with each tick, and returns for how long the leader has answered no request.
func (t *takeover) measure(now int, lastIndex uint64, waiting Requests) int {
	if t.stall.index != lastIndex {
		t.stall.index = lastIndex
		t.stall.since = now
	}
	waited := max(t.appends.measure(waiting.Appends), t.reads.measure(waiting.Reads))
	if now-t.passed.last <= contactTicks {
		waited = max(waited, t.passed.last-t.passed.first)
	}
	return waited
}

// AppendsWaitedTicks returns for how long the leader has answered none of this follower's appends.
func (p *Policy) AppendsWaitedTicks() int { return p.takeover.appends.ticks }

// NoteEnd notes that a voter has answered where its log ends.
func (p *Policy) NoteEnd(voter uint64, end LogEnd) {
	t, now := &p.takeover, p.facts.Ticks()
	if t.contacts == nil {
		return // this follower has not asked
	}
	c := t.contacts[voter]
	if now-c.last > contactTicks || c.last == 0 {
		c.first = now
	}
	c.last = now
	c.end = end
	t.contacts[voter] = c
}

// NotePreVote notes that a member has asked for a pre-vote. While there is a leader, that is a complaint.
func (p *Policy) NotePreVote(member uint64) {
	t := &p.takeover
	st := p.facts.Status()
	now := p.facts.Ticks()
	if !st.followsLeader() || member == st.Leader || !st.votes(member) {
		return
	}
	if t.complaints == nil {
		t.complaints = make(map[uint64]complaint)
	}
	c, isKnown := t.complaints[member]
	if !isKnown || now-c.last > ComplaintPauseTicks {
		c = complaint{span: span{first: now}}
	}
	if now >= c.nextSecond {
		c.seconds++
		c.nextSecond = now + int(actor.Second/timing.TickEvery)
	}
	c.last = now
	t.complaints[member] = c
}

// NotePassed notes that appends of a relay were passed on to the leader. They count like this follower's own appends,
// since a relay can't take over. A relay that gets no answers tries all nodes in turn, so its appends come with long
// pauses.
func (p *Policy) NotePassed() {
	passed, now := &p.takeover.passed, p.facts.Ticks()
	if passed.last == 0 || now-passed.last > len(p.facts.Status().Voters)*UnheardTicks {
		passed.first = now
	}
	passed.last = now
}

// NotePassedAnswered notes that the leader has answered such appends.
func (p *Policy) NotePassedAnswered() { p.takeover.passed = span{} }

// considerTakeover decides in each tick whether a follower asks, complains or takes over.
func (p *Policy) considerTakeover(waiting Requests) (d Decision) {
	t := &p.takeover
	st := p.facts.Status()
	now := p.facts.Ticks()
	waited := t.measure(now, st.LastIndex, waiting)
	if waited < doubtTicks && !p.hearsComplaint() {
		t.contacts = nil
		return Decision{}
	}
	if t.contacts == nil {
		t.contacts = make(map[uint64]contact)
	}
	d.AsksEnds = now%repeatTicks == 0
	_, leaderAnswers := t.contacts[st.Leader]
	turn := p.ticksUntilTurn()
	complainant := p.lastingComplainant(ComplaintTicks + turn)
	switch {
	case waited >= UnheardTicks && !leaderAnswers:
		d.Complains = p.mayComplain()
	case p.isLeftBehind(waited):
		t.stall.hasComplained = true
		d.Complains = p.mayComplain()
	case !p.mayTakeOver():
	case complainant != 0:
		d.Action = p.takeOver(causeUnheard, complainant)
	case leaderAnswers && waited >= p.patienceWithLeader()+turn:
		d.Action = p.takeOver(causeUnanswered, 0)
	}
	return d
}

// patienceWithLeader returns how long the requests of this follower wait before it takes over.
func (p *Policy) patienceWithLeader() int {
	if p.Rests() {
		return RestingTicks
	}
	return unansweredTicks
}

// ticksUntilTurn returns how long this follower lets other followers go first. A replica that is being moved may be the
// only one that can be elected, but comes after all others.
func (p *Policy) ticksUntilTurn() int {
	st, rank := p.facts.Status(), 0
	for _, voter := range st.Voters {
		if voter < st.Self && voter != st.Leader {
			rank++
		}
	}
	if p.facts.IsMoving() {
		rank += len(st.Voters)
	}
	return rank * RankTicks
}

// isLeftBehind says whether this follower has long got neither answers nor entries, and lags too far to be elected.
func (p *Policy) isLeftBehind(waited int) bool {
	s, now := &p.takeover.stall, p.facts.Ticks()
	if min(waited, now-s.since) < RestingTicks || now < s.quietUntil {
		return false
	}
	return !p.IsUnfit() && !p.isElectable()
}

// mayComplain says whether a complaint may be sent in this tick.
func (p *Policy) mayComplain() bool {
	st := p.facts.Status()
	return p.facts.Ticks()%repeatTicks == 0 && st.votes(st.Self)
}

// hearsComplaint says whether some voter has complained lately.
func (p *Policy) hearsComplaint() bool {
	return slices.ContainsFunc(p.facts.Status().Voters, func(voter uint64) bool {
		c, isKnown := p.takeover.complaints[voter]
		return isKnown && p.facts.Ticks()-c.last <= ComplaintPauseTicks
	})
}

// lastingComplainant returns a voter that has been complaining for some ticks, and has answered this follower all that
// time. It returns 0 if there is none.
func (p *Policy) lastingComplainant(ticks int) uint64 {
	now := p.facts.Ticks()
	for _, voter := range p.facts.Status().Voters {
		complained, answered := p.takeover.complaints[voter], p.takeover.contacts[voter]
		lasted := complained.last - max(complained.first, answered.first)
		goesOn := now-complained.last <= ComplaintPauseTicks && now-answered.last <= contactTicks
		if goesOn && lasted >= ticks && complained.seconds >= complaintSeconds {
			return voter
		}
	}
	return 0
}

// mayTakeOver says whether this follower could serve as the leader, and would be elected.
func (p *Policy) mayTakeOver() bool {
	if p.facts.Ticks() < p.nextTakeover() {
		return false
	}
	return !p.facts.Health().IsShort && !p.isFaulty() && p.isElectable()
}

// nextTakeover returns the tick from which on this replica may take over again.
func (p *Policy) nextTakeover() int {
	t := &p.takeover
	if hasWon := p.ledIn > t.triedIn; hasWon {
		return t.againAt
	}
	return t.againAt - againTicks + RestingTicks
}

// isElectable says whether a majority would vote for this replica.
func (p *Policy) isElectable() bool {
	st := p.facts.Status()
	return st.votes(st.Self) && p.wouldBeElected(st.Self, st.Voters) && p.wouldBeElected(st.Self, st.Outgoing)
}

// wouldBeElected says whether the answers show that this replica's log is as good as those of most of some voters.
func (p *Policy) wouldBeElected(self uint64, voters []uint64) bool {
	votes, own := 0, p.facts.LogEnd()
	for _, voter := range voters {
		if c, isKnown := p.takeover.contacts[voter]; voter == self || isKnown && !own.isBehind(c.end) {
			votes++
		}
	}
	return len(voters) == 0 || votes > len(voters)/2
}

// takeOver notes that this follower takes over. It will not soon hand over to the leader, or to the complainant if that
// is not 0, because those two could not hear each other.
func (p *Policy) takeOver(why Cause, complainant uint64) Action {
	t, st := &p.takeover, p.facts.Status()
	node, _ := p.facts.NodeOf(st.Leader)
	p.history.expect(why, node)
	p.Decline(st.Leader, RestTicks)
	p.Decline(complainant, RestTicks)
	t.triedIn = st.Term
	t.againAt = p.facts.Ticks() + againTicks
	t.contacts = nil
	return TakeOver
}
