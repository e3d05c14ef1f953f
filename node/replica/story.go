package replica

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// story is what a replica can tell of the last change of its leader.
type story struct {
	founded bool // the log was empty when the node started

	leader uint64        // Raft id of the last leader that was known, 0 if there was none in this life
	term   uint64        // in which it led
	since  actor.Instant // when it was first known
	gone   actor.Instant // when it was no longer known
	reason string        // why it came, "" if this replica does not know

	next    string // why there will be another one, if this replica knows
	handing byte   // why this replica hands the leadership over, as in handOverReasons
}

// Why a leader is not there any more. The text is for people; %d is the index of its node.
const (
	whyUnreachable = "the connection to node %d broke"
	whyHalted      = "node %d can write no more"
	whySilent      = "no word from node %d"
	whyTimedOut    = "node %d missed its heartbeats"
	whyNoMajority  = "node %d reached no majority"
	whyUnanswered  = "node %d answered no requests"
	whyUnheard     = "node %d and another one could not hear each other"

	whyFounded = "first start"
	whyStarted = "no leader since this node started"
)

// Why a leader hands over. The number travels with Raft's message, and a node passes over one that it does not know.
const (
	handOverToShare byte = iota
	handOverToStop
	handOverShort
	handOverMoving
	handOverSlow
	handOverHanging
	handOverCorrupt
	handOverDemoted
)

var handOverReasons = [...]string{
	handOverToShare: "handed over by node %d, to share the work",
	handOverToStop:  "node %d was stopped",
	handOverShort:   "node %d is short of disk space, file descriptors or memory",
	handOverMoving:  "the replica of node %d moves away",
	handOverSlow:    "the disk of node %d is slow",
	handOverHanging: "a sync of node %d hangs",
	handOverCorrupt: "the replica of node %d is corrupt, has diverged, or may lack entries",
	handOverDemoted: "node %d is demoted",
}

func (r *Replica) handOverReason() byte {
	switch {
	case r.leadership.leaving:
		return handOverToStop
	case r.disk.full || r.disk.shortage != nil:
		return handOverShort
	case !r.shouldVote(r.o.Node):
		return handOverMoving
	case r.syncHangs():
		return handOverHanging
	case r.isFaulty():
		return handOverCorrupt
	case r.isSlow():
		return handOverSlow
	case r.isDemoted(r.group.self):
		return handOverDemoted
	}
	return handOverToShare
}

// isOptionalHandOver says whether the leader that has sent a reason could go on leading.
func isOptionalHandOver(context []byte) bool {
	return len(context) == 1 && slices.Contains([]byte{handOverToShare, handOverSlow, handOverDemoted}, context[0])
}

// why notes the reason for the next change.
func (s *story) why(format string, node uint32) { s.next = fmt.Sprintf(format, node) }

// handedOver notes that the leader on a node wants this replica to lead.
func (s *story) handedOver(node uint32, context []byte) {
	if len(context) == 1 && int(context[0]) < len(handOverReasons) {
		s.why(handOverReasons[context[0]], node)
	}
}

// noteLeader is called when another replica leads, or none (0).
func (r *Replica) noteLeader(env *actor.Env, leader uint64) {
	s := &r.leadership.story
	switch {
	case leader == 0:
		s.gone = env.Now
		if last, known := r.group.nodeOf(s.leader); known && r.term == s.term && s.next == "" {
			// Nobody else asked for a vote: Raft lost patience.
			s.why(whySilent, last)
			if r.isLeader {
				s.why(whyNoMajority, last)
			}
		}
		return
	case leader == s.leader && r.term == s.term:
		s.next = "" // it was there all the time
		return
	}
	if s.leader != 0 && s.leader != leader {
		r.noteLoss(s.leader)
	}
	r.leaderKnown()
	reason := s.next
	switch {
	case leader != r.group.self || reason != "":
	case s.leader != 0: // others asked for votes first, since it was silent
		last, _ := r.group.nodeOf(s.leader)
		reason = fmt.Sprintf(whySilent, last)
	case s.founded:
		reason = whyFounded
	default:
		reason = whyStarted
	}
	s.leader = leader
	s.term = r.term
	s.since = env.Now
	s.reason = reason
	s.next = ""
	r.leadership.lags = r.leadership.lags[:0]
}

// reasonToLog is why this replica leads. A replica that is alone always leads.
func (r *Replica) reasonToLog() string {
	if r.group.alone() {
		return ""
	}
	return r.leadership.story.reason
}

// lag measures how far a follower is behind. When it has stored the entry mark, which was
// committed at markAt, all that was committed until then has arrived there.
type lag struct {
	id     uint64 // of the follower
	match  uint64 // last entry that it has stored, as far as the leader knows
	since  actor.Instant
	mark   uint64
	markAt actor.Instant
}

// measureLags is called with every tick of a leader.
func (r *Replica) measureLags(now actor.Instant) {
	l := &r.leadership
	l.spareLags = l.spareLags[:0]
	r.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		g := lag{id: id, since: now, mark: r.disk.commit, markAt: now}
		if i := slices.IndexFunc(l.lags, func(g lag) bool { return g.id == id }); i >= 0 {
			g = l.lags[i]
		}
		g.match = p.Match
		if g.match >= g.mark {
			g.since = g.markAt
			g.mark, g.markAt = r.disk.commit, now
		}
		l.spareLags = append(l.spareLags, g)
	})
	l.lags, l.spareLags = l.spareLags, l.lags
}

// leadershipAt says who leads, for a survey.
func (r *Replica) leadershipAt(now actor.Instant) event.Leadership {
	s := &r.leadership.story
	node, ok := r.group.nodeOf(r.leader)
	if !ok || r.halted != "" || r.group.forced {
		reason := s.next
		if reason == "" && s.leader == 0 {
			reason = whyStarted
		}
		return event.Leadership{Leader: -1, Term: r.term, For: now - s.gone, Reason: reason}
	}
	out := event.Leadership{Leader: int(node), Term: r.term, For: now - s.since, Reason: s.reason}
	if r.isLeader && !r.group.single() {
		out.Followers = r.followersAt(now)
	}
	return out
}

func (r *Replica) followersAt(now actor.Instant) []event.Follower {
	r.measureLags(now)
	var out []event.Follower
	// Of two replicas on a node, the later one takes the place of the other.
	for _, m := range slices.Backward(r.group.nodes) {
		i := slices.IndexFunc(r.leadership.lags, func(g lag) bool { return g.id == m.ID })
		if i < 0 || m.ID == r.group.self ||
			slices.ContainsFunc(out, func(f event.Follower) bool { return f.Node == int(m.Node) }) {
			continue
		}
		g, f := &r.leadership.lags[i], event.Follower{Node: int(m.Node)}
		if g.match < r.disk.commit {
			f.Behind, f.For = int64(r.disk.commit-g.match), now-g.since
			if g.match == 0 {
				f.Behind = -1 // it has not answered this leader yet
			}
		}
		out = append(out, f)
	}
	slices.SortFunc(out, func(a, b event.Follower) int { return a.Node - b.Node })
	return out
}
