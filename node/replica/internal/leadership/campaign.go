package leadership

import "sierradb/core/actor"

const (
	// CampaignDelay is the longest random delay of a first campaign, so that any follower may come first. The delay
	// doubles with each try, since answers may also be late.
	CampaignDelay = 30 * actor.Millisecond
	// campaignTries is how often a follower campaigns before it leaves that to Raft.
	campaignTries = 5
	// patienceMax is how many times longer a candidate waits for votes at most. Its patience grows with each election
	// beyond campaignTries, and at once if a voter says that its disk is slow.
	patienceMax = 6
	// LateVoteTicks is after how many ticks of a sync a voter tells its candidate to wait, and how long the candidate
	// believes that.
	LateVoteTicks = 5
)

// campaign is the state of a replica's attempts to be elected.
type campaign struct {
	tries         int  // campaigns since the leader was lost
	isScheduled   bool // the next campaign has its timer
	isCandidate   bool // Raft has asked for votes, and waits for them
	elections     int  // in which this replica was a candidate, since it last knew a leader
	slowVoteUntil int  // up to this tick, the candidate believes that a slow disk is saving a vote for it
}

// NoteLeaderLost notes why this follower has given up the leader on a node. The replica should schedule a campaign.
func (p *Policy) NoteLeaderLost(why Cause, node uint32) {
	p.history.expect(why, node)
	p.campaign.tries = 0
}

// NoteStepDown notes that this replica leads no more and knows no successor. The replica should schedule a campaign.
// NoteStepDown reports whether the leader has given up by itself. Otherwise another replica wants to lead, and a longer
// delay gives that one time.
func (p *Policy) NoteStepDown() (hasGivenUp bool) {
	hasGivenUp = p.facts.Status().Term == p.ledIn
	p.campaign.tries = campaignTries - 2
	if hasGivenUp {
		p.campaign.tries = 0
	}
	return hasGivenUp
}

// ScheduleCampaign returns the delay after which the replica has to call EndDelay. It returns false if such a timer is
// set already: one is enough, however often a leader is lost meanwhile (rule S21).
func (p *Policy) ScheduleCampaign(random *actor.Rand) (delay actor.Instant, ok bool) {
	c := &p.campaign
	if c.isScheduled {
		return 0, false
	}
	c.isScheduled = true
	spread := CampaignDelay << c.tries
	least := actor.Millisecond + spread - CampaignDelay
	return least + actor.Instant(random.Uint64n(uint64(spread))), true
}

// IsCampaignScheduled says whether the timer of ScheduleCampaign is set.
func (p *Policy) IsCampaignScheduled() bool { return p.campaign.isScheduled }

// EndDelay decides whether the replica campaigns now, and whether it has to schedule another campaign afterwards.
func (p *Policy) EndDelay() (d Decision, goesOn bool) {
	c := &p.campaign
	c.isScheduled = false
	if !p.mayCampaign() || c.tries == campaignTries {
		return Decision{}, false
	}
	if p.awaitsDisk() {
		return Decision{}, true
	}
	c.tries++
	return Decision{Action: Campaign}, true
}

// retriesSplitVote says whether the next election begins in the tick after a split vote. The timer of the campaign may
// be far ahead by then, or may have ended.
func (p *Policy) retriesSplitVote() bool {
	hasTriesLeft := p.campaign.isCandidate && p.campaign.elections < campaignTries
	return hasTriesLeft && p.mayCampaign() && !p.awaitsDisk()
}

// mayCampaign says whether this replica knows no leader, and could become one.
func (p *Policy) mayCampaign() bool {
	st := p.facts.Status()
	if st.Leader != 0 || st.IsLeader {
		return false
	}
	return !p.fitness.isStopping && !st.MayHaveOthers && p.facts.MayLead()
}

// NoteRole notes that the replica's role in Raft, or its leader, has changed.
func (p *Policy) NoteRole(isCandidate, hasLeader bool) {
	c := &p.campaign
	c.isCandidate = isCandidate
	c.slowVoteUntil = 0
	if isCandidate {
		c.elections++
	} else if hasLeader {
		c.elections = 0
	}
}

// IsCandidate says whether Raft has asked for votes, and waits for them.
func (p *Policy) IsCandidate() bool { return p.campaign.isCandidate }

// NoteSlowVote notes that a slow disk is saving a vote for this candidate.
func (p *Policy) NoteSlowVote() { p.campaign.slowVoteUntil = p.facts.Ticks() + LateVoteTicks }

func (p *Policy) awaitsSlowVote() bool { return p.facts.Ticks() < p.campaign.slowVoteUntil }

// awaitsDisk says whether the present election waits for a sync, on this replica or on a voter.
func (p *Policy) awaitsDisk() bool { return p.facts.SavesVote() || p.awaitsSlowVote() }

// AwaitsVotes says whether Raft's election timeout has to stand still in this timer tick. A vote counts only after two
// syncs, so with a slow disk each election would end before its votes have arrived.
func (p *Policy) AwaitsVotes() bool {
	c := &p.campaign
	patience := min(max(c.elections-campaignTries+1, 1), patienceMax)
	if p.awaitsSlowVote() {
		patience = patienceMax
	}
	return p.facts.SavesVote() || c.isCandidate && p.facts.Ticks()%patience != 0
}
