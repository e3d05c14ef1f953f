package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
	"sierradb/node/replica/internal/leadership"
)

// An election takes one round trip for the pre-votes and one for the votes, and no replica knows in advance how long
// that is. So the timer of a campaign never ends an election that can still be won: it only repeats the requests.
//
// Followers miss a leader at about the same time. Over any distance, they would grant each other's pre-votes, and then
// split the votes. So a pre-candidate yields to a rival that has precedence (decision 0240).

// yieldMax is how long a pre-candidate yields at most.
const yieldMax = actor.Instant(electTicks) * tickEvery

// election is what a replica knows about its own attempt to lead in one term.
type election struct {
	term      uint64
	requests  []*pb.Message // the last one to each voter that has not answered with its vote
	askedAt   actor.Instant // when the first request was sent
	roundTrip actor.Instant // from then until the last of the supporters granted its pre-vote
	// supporters have granted their pre-votes, and have not answered with their votes yet.
	supporters []uint64
	refused    bool // a voter has refused its vote
	held       bool // the requests for votes wait until raft.state has the term and this replica's own vote
	rival      rival
}

// rival is the first request for a pre-vote in a term that came from a replica with precedence. That term may be the
// one after this replica's own election.
type rival struct {
	term uint64
	at   actor.Instant
}

// enter forgets an election of another term.
func (e *election) enter(term uint64) {
	if e.term != term {
		*e = election{term: term, rival: e.rival}
	}
}

// noteRole ends the election once a leader is known.
func (e *election) noteRole(isCandidate, hasLeader bool) {
	if hasLeader && !isCandidate {
		*e = election{}
	}
}

// isSplit says whether the votes have gone to several candidates: all that this one could expect have arrived.
func (e *election) isSplit() bool { return e.refused && len(e.supporters) == 0 }

// yields says whether a rival's request for votes may still be on its way. That request follows a round trip and the
// sync of a vote after the one for pre-votes, and CampaignDelay is the margin for that sync. A rival that hears no
// answers asks for ever, so only its first request counts.
func (e *election) yields(now actor.Instant) bool {
	return e.rival.term == e.term && now < e.rival.at+min(2*e.roundTrip+leadership.CampaignDelay, yieldMax)
}

// dropRequest forgets the request to a voter.
func (e *election) dropRequest(voter uint64) {
	e.requests = slices.DeleteFunc(e.requests, func(m *pb.Message) bool { return m.GetTo() == voter })
}

// noteRequest keeps a message of Raft if it asks for a pre-vote or a vote.
func (e *election) noteRequest(now actor.Instant, m *pb.Message) {
	if t := m.GetType(); t != pb.MsgPreVote && t != pb.MsgVote {
		return
	}
	e.enter(m.GetTerm())
	if len(e.requests) == 0 {
		e.askedAt = now
	}
	e.dropRequest(m.GetTo())
	e.requests = append(e.requests, m)
}

// hold notes that a message was not sent. Only requests for votes are sent later: the leader repeats what any other
// message would have answered.
func (e *election) hold(m *pb.Message) {
	if m.GetType() == pb.MsgVote && m.GetTerm() == e.term {
		e.held = true
	}
}

// release reports whether requests for votes have waited for a term that the disk has now.
func (e *election) release(savedTerm uint64) bool {
	if !e.held || savedTerm < e.term {
		return false
	}
	e.held = false
	return true
}

// releaseVoteRequests sends the requests for votes that have waited for the disk.
func (r *Replica) releaseVoteRequests(env *actor.Env) {
	if r.halted != "" || !r.election.release(r.disk.saved.Term) {
		return
	}
	if r.leadership.IsCandidate() && r.term == r.election.term {
		r.sendRequests(env)
	}
}

func (r *Replica) sendRequests(env *actor.Env) {
	for _, m := range r.election.requests {
		r.sendRaft(env, m)
	}
}

// hear notes what a message of another member says about this replica's election. It reports whether Raft may have the
// message, which is so for all but the pre-votes that a yielding replica gets.
func (e *election) hear(env *actor.Env, m *pb.Message, isOfRival bool) bool {
	from := m.GetFrom()
	switch t := m.GetType(); {
	case isOfRival:
		if e.rival.term != m.GetTerm() {
			e.rival = rival{m.GetTerm(), env.Now}
		}
	case m.GetTerm() != e.term || len(e.requests) == 0:
	case t == pb.MsgPreVoteResp && !m.GetReject():
		if !slices.Contains(e.supporters, from) {
			e.supporters = append(e.supporters, from)
			e.roundTrip = env.Now - e.askedAt
		}
		if e.yields(env.Now) && !env.Hooks.Buggify("replica/split-vote") {
			env.Hooks.Sometimes("replica: a pre-candidate yields to a rival")
			return false
		}
	case t == pb.MsgVoteResp:
		e.dropRequest(from)
		e.supporters = slices.DeleteFunc(e.supporters, func(id uint64) bool { return id == from })
		e.refused = e.refused || m.GetReject()
	}
	return true
}

// isRival says whether a message asks for a pre-vote that this replica grants, and its sender has precedence: by a
// longer log, or else by a lower id.
func (r *Replica) isRival(m *pb.Message) bool {
	if m.GetType() != pb.MsgPreVote {
		return false
	}
	st := r.raft.BasicStatus()
	if st.Lead != 0 || m.GetTerm() != st.GetTerm()+1 {
		return false
	}
	own, other := r.logEnd(), position{m.GetLogTerm(), m.GetIndex()}
	return own.isBefore(other) || own == other && m.GetFrom() < r.group.self
}

// campaign begins an election, unless one is under way. A voter may have ignored this replica's request because it
// still heard the leader, so the request is repeated then.
func (r *Replica) campaign(env *actor.Env) {
	e, st := &r.election, r.raft.BasicStatus()
	awaitsAnswers := st.RaftState == raft.StatePreCandidate || st.RaftState == raft.StateCandidate && !e.isSplit()
	votedForOther := st.GetVote() != 0 && st.GetVote() != r.group.self
	awaitsWinner := votedForOther && r.leadership.LastTerm() != st.GetTerm()
	switch {
	case awaitsAnswers:
		r.sendRequests(env)
	case st.Lead == 0 && !awaitsWinner:
		_ = r.raft.Campaign() // it returns no error
	}
}
