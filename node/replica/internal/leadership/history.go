package leadership

import (
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/status"
)

// history is what a replica can tell an operator about the last change of its leader.
type history struct {
	isNew bool // the replica had never had a term when it started

	leader uint64        // the last leader that was known, 0 if there was none since the start
	term   uint64        // in which it led
	since  actor.Instant // when it was first known
	goneAt actor.Instant // when it was no longer known
	reason string        // why it came, "" if this replica does not know

	nextReason string // why there will be another leader, if this replica knows
	handOver   byte   // why this replica hands over: an index of handOverCauses
}

// Cause says why a leader leads no more. It is a text for people, in which %d stands for the index of the leader's
// node.
type Cause string

// The causes that a follower finds.
const (
	CauseUnreachable Cause = "the connection to node %d broke"
	CauseHalted      Cause = "node %d can write no more"
	CauseTimedOut    Cause = "node %d missed its heartbeats"
	CauseNoMajority  Cause = "node %d reached no majority"

	causeSilent     Cause = "no word from node %d"
	causeUnanswered Cause = "node %d answered no requests"
	causeUnheard    Cause = "node %d and another one could not hear each other"
)

func (c Cause) of(node uint32) string { return fmt.Sprintf(string(c), node) }

// The reasons for a leader that follows no other leader.
const (
	reasonFounded   = "first start"
	reasonStarted   = "first election since the node started"
	reasonReelected = "another node began an election"
)

// Why a leader hands over. The number travels with the offer, and a node ignores a number that it does not know.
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

var handOverCauses = [...]Cause{
	handOverToShare: "handed over by node %d, to share the work",
	handOverToStop:  "node %d was stopped",
	handOverShort:   "node %d is short of disk space, file descriptors or memory",
	handOverMoving:  "the replica of node %d moves away",
	handOverSlow:    "the disk of node %d is slow",
	handOverHanging: "a sync of node %d hangs",
	handOverCorrupt: "the replica of node %d is corrupt, has diverged, or may lack entries",
	handOverDemoted: "node %d is demoted",
}

func (p *Policy) handOverReason() byte {
	switch h := p.facts.Health(); {
	case p.fitness.isStopping:
		return handOverToStop
	case h.IsShort:
		return handOverShort
	case p.facts.IsMoving():
		return handOverMoving
	case h.SyncHangs:
		return handOverHanging
	case p.isFaulty():
		return handOverCorrupt
	case p.IsSlow():
		return handOverSlow
	case p.facts.IsDemoted(p.facts.Status().Self):
		return handOverDemoted
	}
	return handOverToShare
}

// Offer returns the bytes that tell the successor why this leader hands over.
func (p *Policy) Offer() []byte { return []byte{p.history.handOver} }

// IsOptional says whether the leader that has sent an offer could go on leading.
func IsOptional(offer []byte) bool {
	return len(offer) == 1 && slices.Contains([]byte{handOverToShare, handOverSlow, handOverDemoted}, offer[0])
}

// NoteOfferTaken notes that this replica takes the offer of the leader on a node.
func (p *Policy) NoteOfferTaken(node uint32, offer []byte) {
	if len(offer) == 1 && int(offer[0]) < len(handOverCauses) {
		p.history.expect(handOverCauses[offer[0]], node)
	}
}

// expect notes why the leader on a node will be replaced.
func (h *history) expect(why Cause, node uint32) { h.nextReason = why.of(node) }

func (h *history) expectNoChange() { h.nextReason = "" }

// noteGone notes that the last leader, which was on a node if isKnown, is no longer known.
func (h *history) noteGone(now actor.Instant, st *Status, node uint32, isKnown bool) {
	h.goneAt = now
	hasRaftTimedOut := isKnown && st.Term == h.term && h.nextReason == "" // no other replica has asked for a vote
	switch {
	case hasRaftTimedOut && st.IsLeader:
		h.expect(CauseNoMajority, node)
	case hasRaftTimedOut:
		h.expect(causeSilent, node)
	}
}

// noteNew notes a new leader. formerNode is the node of the last one, if there was one.
func (h *history) noteNew(now actor.Instant, st *Status, leader uint64, formerNode uint32) {
	switch {
	case leader != st.Self || h.nextReason != "":
		h.reason = h.nextReason
	case h.leader == leader:
		h.reason = reasonReelected
	case h.leader != 0: // other replicas asked for votes first, since that leader was silent
		h.reason = causeSilent.of(formerNode)
	case h.isNew:
		h.reason = reasonFounded
	default:
		h.reason = reasonStarted
	}
	h.leader = leader
	h.term = st.Term
	h.since = now
	h.nextReason = ""
}

// Start notes when the replica has started, since it has known no leader from then on.
func (p *Policy) Start(now actor.Instant) { p.history.goneAt = now }

// GoneAt returns since when the replica has known no leader, if it knows none.
func (p *Policy) GoneAt() actor.Instant { return p.history.goneAt }

// LastTerm returns the last term whose leader this replica has known.
func (p *Policy) LastTerm() uint64 { return p.history.term }

// Reason returns why the last leader came, or "" if this replica does not know.
func (p *Policy) Reason() string { return p.history.reason }

// DescribeLeader tells since when and why the replica on a node leads.
func (p *Policy) DescribeLeader(now actor.Instant, node uint32) status.Leadership {
	h := &p.history
	return status.Leadership{Leader: int(node), Term: p.facts.Status().Term, For: now - h.since, Reason: h.reason}
}

// DescribeLeaderless tells since when and why no leader is known.
func (p *Policy) DescribeLeaderless(now actor.Instant) status.Leadership {
	h := &p.history
	reason := h.nextReason
	if reason == "" && h.leader == 0 {
		reason = "no leader since this node started"
	}
	return status.Leadership{Leader: -1, Term: p.facts.Status().Term, For: now - h.goneAt, Reason: reason}
}
