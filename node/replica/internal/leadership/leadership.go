// Package leadership decides who should lead a bucket, where Raft's own rules are not enough.
//
// Raft elects a leader after a second or two without one, and keeps any leader whose heartbeats reach a majority. The
// [Policy] of a replica improves on that in four ways:
//
//   - A follower suspects a leader that has been silent for a few ticks (silence.go).
//   - A replica that has lost its leader campaigns at once (campaign.go).
//   - A leader hands over to a voter that would serve better (succession.go), if possible after the progress of
//     consumer groups is stored (saving.go).
//   - A follower takes over from a leader that sends heartbeats but does not serve (takeover.go).
//
// The package does no I/O and does not know Raft. The replica tells its policy what has happened, answers questions
// about its state through [Facts], and carries out each [Decision].
//
// A leader takes no appends while it hands over, so the leadership must not move in quick succession. A deposed leader
// therefore rests, and the pauses before a preferred leader returns, and before a failed hand-over is tried again,
// double with each repetition. A leader that can't store entries and finds no successor ends these pauses early.
// Slowness and demotion play no part in an ordinary election, so they can't keep a bucket from getting a leader, even
// if all nodes share one slow disk. Routing messages around a broken link, through a third node, would need more
// mechanism.
//
// This has costs. One slow sync causes two changes of leader, one away from the node and one back. The leaderships of a
// demoted node are not spread evenly over the others. And a follower whose own link drops large messages may blame the
// leader, and take over once.
package leadership

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/node/internal/timing"
)

// Facts is what a policy may ask its replica. No method changes anything. A member is named by its Raft id.
//
// A policy asks for each fact when it needs that fact. Handing it all facts at each timer tick would cost more, because
// most ticks need few of them, and computing some of them allocates memory.
type Facts interface {
	// Ticks returns how many timer ticks have passed since the replica started.
	Ticks() int
	Status() Status
	Health() Health
	// LogEnd returns where the written log ends.
	LogEnd() LogEnd
	// MayLead says whether the replica runs, and its log has all the entries that it has confirmed.
	MayLead() bool
	// SavesVote says whether an election is under way whose term is not durable on this replica yet.
	SavesVote() bool

	// NodeOf returns the node of a member.
	NodeOf(member uint64) (node uint32, ok bool)
	// PreferredLeader returns the voter that should lead in the long run.
	PreferredLeader() uint64
	// IsDemoted says whether a member should lead only if no other member can.
	IsDemoted(member uint64) bool
	// IsMoving says whether the map gives this replica's vote to another node.
	IsMoving() bool
	// TicksSinceStarved returns how many ticks ago the node of a member has last said that it is short of processor time,
	// less the grace that it has asked for.
	TicksSinceStarved(member uint64) int

	// Followers appends the other voters that keep up with this leader to dst, in ascending order.
	Followers(dst []Follower) []Follower
	// HasCaughtUp says whether a member has answered this leader lately, and has nearly the whole log.
	HasCaughtUp(member uint64) bool
	// IsHandingOver says whether this leader waits for a successor to take over.
	IsHandingOver() bool
}

// Status is the place of a replica in its Raft group.
type Status struct {
	Self      uint64
	Leader    uint64 // 0 if none is known
	IsLeader  bool
	Term      uint64
	LastIndex uint64 // of the last entry that Raft has

	Voters        []uint64
	Outgoing      []uint64 // the earlier voters, during a change of members
	IsAlone       bool     // the replica needs no other one to commit an entry
	MayHaveOthers bool     // the replica knows no other voter, but may have lost the change that added some
}

func (s *Status) followsLeader() bool { return !s.IsLeader && s.Leader != 0 && s.Leader != s.Self }

func (s *Status) votes(member uint64) bool { return slices.Contains(s.Voters, member) }

// LogEnd names the last entry of a log.
type LogEnd struct{ Term, Index uint64 }

// isBehind says whether a voter whose log ends at other would refuse its vote to a log that ends at e.
func (e LogEnd) isBehind(other LogEnd) bool {
	return e.Term < other.Term || e.Term == other.Term && e.Index < other.Index
}

// Follower is a voter that answers its leader, and gets entries without being probed.
type Follower struct {
	ID    uint64
	Match uint64 // the last entry that it has stored
}

// Decision is what a replica has to do, in the order of the fields. The zero Decision is to wait.
type Decision struct {
	// AsksEnds lets the replica ask the other members where their logs end. The answers go to [Policy.NoteEnd].
	AsksEnds  bool
	Action    Action
	Successor uint64   // for HandOver
	Nodes     []uint32 // for AskForRelief
	// Complains lets the replica ask the voters for pre-votes. Voters that hear the leader refuse, but note the request.
	Complains bool
}

// Action is the main part of a [Decision].
type Action uint8

// The actions.
const (
	Wait         Action = iota
	Campaign            // stand for election
	HandOver            // offer the leadership to Decision.Successor
	AskForRelief        // tell Decision.Nodes that their rests have ended
	TakeOver            // stand for election as if the leader had handed over, so that voters who hear it vote, too
	Suspect             // treat the leader as lost, because it is silent
	DropLeader          // follow the leader no more, but begin no campaign
	SaveProgress        // have the progress of groups stored, and then call [Policy.EndSave]
)

// Policy is what one replica knows about the leadership of its bucket beyond Raft.
type Policy struct {
	facts Facts

	ledIn      uint64 // the last term in which this replica has led since it started
	leaderless int    // ticks without a known leader

	fitness    fitness
	silence    silence
	campaign   campaign
	succession succession
	saving     saving
	takeover   takeover
	history    history
}

// New returns the policy of a replica that knows no leader yet. leaderTimeout is after how long a follower suspects a
// silent leader; 0 stands for [DefaultTimeout]. isNew says that the replica has never had a term.
func New(facts Facts, leaderTimeout actor.Instant, isNew bool) *Policy {
	return &Policy{
		facts: facts, leaderless: timing.ElectTicks, silence: newSilence(leaderTimeout), history: history{isNew: isNew},
	}
}

// LedIn returns the last term in which this replica has led since it started, or 0.
func (p *Policy) LedIn() uint64 { return p.ledIn }

// LeaderlessTicks returns for how many ticks the replica has known no leader.
func (p *Policy) LeaderlessTicks() int { return p.leaderless }

// NoteLeader notes that another member leads, or none if leader is 0. The [Status] must have the new term, and still
// the former leader. NoteLeader reports whether a new leadership begins, rather than one that was interrupted.
func (p *Policy) NoteLeader(now actor.Instant, leader uint64, isSelf bool) (isNew bool) {
	st := p.facts.Status()
	if isSelf {
		p.ledIn = st.Term
		p.succession.beginTerm()
		p.saving = saving{}
	}
	h := &p.history
	formerNode, isFormerKnown := p.facts.NodeOf(h.leader)
	if leader == 0 {
		h.noteGone(now, &st, formerNode, isFormerKnown)
		return false
	}
	if leader == h.leader && st.Term == h.term {
		h.expectNoChange()
		return false
	}
	if h.leader != 0 && h.leader != leader {
		p.noteLoss(h.leader)
	}
	p.takeover.beginTerm(p.facts.Ticks())
	h.noteNew(now, &st, leader, formerNode)
	return true
}

// TickLeading handles a timer tick of a leader. isShort says that the leader is short of disk space.
func (p *Policy) TickLeading(hooks actor.Hooks, isShort bool) Decision {
	p.leaderless = 0
	leading := p.succession.tick(isShort)
	if until := p.saving.until; until != 0 && p.facts.Ticks() >= until {
		return p.EndSave(hooks, p.SaveToken())
	}
	if leading%MoveTicks == 0 || leading%UrgentMoveTicks == 0 && p.wantsSuccessor() {
		return p.LookForSuccessor(hooks)
	}
	return Decision{}
}

// TickLeaderless handles a timer tick of a replica that knows no leader. isSplit says that the votes of this replica's
// election have gone to several candidates.
func (p *Policy) TickLeaderless(isSplit bool) (d Decision) {
	p.succession.endLeading()
	p.leaderless++
	if isSplit && p.retriesSplitVote() {
		d.Action = Campaign
	}
	d.Complains = p.leaderless >= UnheardTicks && p.mayComplain() // there may be a leader that only the others hear
	return d
}

// TickFollowing handles a timer tick of a follower.
func (p *Policy) TickFollowing(waiting Requests) Decision {
	p.succession.endLeading()
	p.leaderless = 0
	return p.considerTakeover(waiting)
}

// IsSettled says whether the policy has nothing to do in the next ticks, as long as the leader and its followers hear
// each other.
func (p *Policy) IsSettled() bool {
	st, t := p.facts.Status(), &p.takeover
	if p.IsUnfit() || p.IsSlow() {
		return false
	}
	if st.IsLeader {
		preferred := p.facts.PreferredLeader()
		return (preferred == st.Self || preferred == 0) && !p.facts.IsDemoted(st.Self)
	}
	return !p.Rests() && t.contacts == nil && t.appends.ticks+t.reads.ticks == 0 && !p.hearsComplaint()
}
