package replica

import (
	"fmt"
	"math"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/wire"
	"sierradb/vfs"
)

// Corruption to the last entries of a log looks like a write that a crash tore, and recovery cuts both. So a
// replica whose log was cut may have forgotten entries that it confirmed, and that a leader then took for
// committed. If it voted as if nothing had happened, it could help a replica to lead that lacks them, too.
//
// It goes on with amnesia: it stores and confirms what it gets, but it neither stands for election nor votes
// for a log that may lack what it forgot. That ends when its own log has an entry of a leader that was elected
// without it (Chandra and others, Paxos Made Live, 2007, 5.1). If there is no such leader, because all nodes lost power
// at once, the members tell each other where their logs end, like the recovering replicas of Liskov and Cowling,
// Viewstamped Replication Revisited, 2012, 4.3.
//
// If too few of them answer, the bucket waits, since a silent one may have the only copy of an acknowledged event. Only
// an operator ends that wait. core/bucket/amnesia.go decides which starts begin with amnesia.

// position is the place of an entry in the order in which Raft compares logs.
type position struct{ term, index uint64 }

func (p position) isBefore(q position) bool {
	return p.term < q.term || p.term == q.term && p.index < q.index
}

// amnesia is what a replica knows of what it may have forgotten.
type amnesia struct {
	term uint64 // the first in which this replica has confirmed nothing that it lacks
	// forgotten is where the entries end that it may have forgotten.
	lostUpTo position
	answers  []endAnswer // the last one of each other replica
	waited   int         // ticks without a leader, in which other replicas could be heard
	starved  int         // ticks with a leader since the log has got its last entry
	last     uint64      // the index of that
	accepted bool        // an operator has accepted a loss before the others could answer

	// For the time in which the voters are hidden:
	withoutReplica []uint32 // the nodes that have said that they have no replica
	givenUp        []uint64 // the replicas whose logs an operator has given up
}

// endAnswer is what another replica has said of its log.
type endAnswer struct {
	replica uint64
	node    uint32
	end     position
	voters  [][]event.Member // see voterSets; nil from a node of an earlier release
	unsure  bool             // it has found evidence of a loss, too
	tick    int              // at which it arrived
}

const (
	// precautionTicks is after how many ticks a replica votes that has found no evidence of a loss, and waits only since
	// its machine has restarted. With evidence, no timer ends the wait.
	precautionTicks = 3 * roundTripTicks
	// WaitingAfter is after which time the wait is reported, and an operator may end it.
	WaitingAfter = actor.Instant(precautionTicks+roundTripTicks) * tickEvery
)

// newAmnesia returns that of a replica that starts with a state, nil if it has forgotten nothing.
func newAmnesia(st segment.State) *amnesia {
	if st.Amnesia == 0 {
		return nil
	}
	return &amnesia{term: st.Term + 1, lostUpTo: position{st.Amnesia, math.MaxUint64}}
}

// startAmnesia begins a term of its own: a leader that counts on what this replica had must give up.
func (r *Replica) startAmnesia(env *actor.Env) {
	if r.amnesia == nil {
		return
	}
	env.Hooks.Observe(&event.Amnesia{
		Bucket: r.o.Bucket, Precaution: r.disk.saved.Precaution, Unmarked: r.log.WasUnmarked(),
	})
	for _, id := range r.group.conf.Voters {
		if id != r.group.self {
			r.takeTerm(id, r.amnesia.term)
			return
		}
	}
}

// detectLostEntries takes a heartbeat that this replica can't accept. If its leader counts on more entries than there
// are, this replica has confirmed them in this term and lost them since, together with the raft.state that knew of the
// term: nothing else could tell. Without a new term, that leader would never send them again.
func (r *Replica) detectLostEntries(env *actor.Env, m *pb.Message) {
	st := r.disk.saved
	if m.GetTo() != r.group.self || m.GetCommit() <= r.lastIndex {
		return
	}
	if r.term < m.GetTerm() && m.GetTerm() <= segment.TermMax { // in an idle bucket, no other message would bring it
		r.takeTerm(m.GetFrom(), m.GetTerm())
	}
	if m.GetTerm() != r.term || st.Term != r.term || r.disk.barrierInFlight {
		return
	}
	env.Hooks.Sometimes("replica: a leader counts on what is lost")
	st = st.WithLoss()
	if err := r.log.SaveState(st, true); vfs.IsShortage(err) {
		return // the next heartbeat says it again
	} else if err != nil {
		r.halt(env, fmt.Errorf("save state: %w", err))
		return
	}
	r.disk.saved = st
	r.amnesia = newAmnesia(st)
	r.startAmnesia(env)
}

// takeTerm lets Raft take over a term that another member is in. There is no message for that: Raft ignores what
// this one says, but not its term.
func (r *Replica) takeTerm(member, term uint64) {
	m := &pb.Message{Type: pb.MsgHeartbeatResp.Enum(), From: ptr(member), To: ptr(r.group.self), Term: ptr(term)}
	if !r.group.votes(member) && r.lastIndex > 0 {
		// This replica may have lost the change that added the member, and Raft takes only requests from strangers. It
		// refuses this one, since it comes from an empty log.
		m.Type = pb.MsgVote.Enum()
	}
	// An error says that this is no member.
	_ = r.raft.Step(m)
}

// mayVote says whether this replica may vote for a log that ends at p, or lead with it.
func (r *Replica) mayVote(p position) bool {
	return r.amnesia == nil || !p.isBefore(r.amnesia.lostUpTo)
}

// logEnd returns where the written log ends.
func (r *Replica) logEnd() position {
	last := r.log.LastIndex()
	term, _ := r.log.Term(last)
	return position{term, last}
}

// tickAmnesia asks the other members where their logs end.
func (r *Replica) tickAmnesia(env *actor.Env) {
	a := r.amnesia
	if a == nil {
		return
	}
	// While nobody is heard, a vote would be of no use, and those who come next may be able to tell.
	a.waited++
	if r.leader != 0 || !r.group.onlyVoter() && !slices.ContainsFunc(a.answers, r.isRecent) {
		a.waited = 0
	}
	if a.last != r.lastIndex {
		a.last, a.starved = r.lastIndex, 0
	} else if r.leader != 0 {
		a.starved++
	}
	// A leader whose entries never arrive is no more help than one that is away, and another replica has to take over.
	waitedEnough := a.waited >= precautionTicks || a.starved >= restingTicks
	if r.disk.saved.Precaution && waitedEnough && !r.isOutrun() {
		r.group.hadOthers = r.group.hadOthers && !r.log.IsWhole()
		r.endAmnesia(env, false)
		return
	}
	r.askEnds(env, a.term)
	if r.votersAreHidden() { // a node without a replica answers only this question
		r.sendToOthers(env, wire.AskVotes{Nonce: r.readNonce}.Encode())
	}
	if a.accepted {
		r.AcceptLoss(env)
	}
}

func (r *Replica) isRecent(a endAnswer) bool { return r.ticks-a.tick <= deafPauseTicks }

// isOutrun says whether a replica that knows no other voter has heard of a longer log than its own. That is evidence of
// a loss: see holdBack.
func (r *Replica) isOutrun() bool {
	return r.group.onlyVoter() && slices.ContainsFunc(r.amnesia.answers, r.isAhead)
}

func (r *Replica) isAhead(a endAnswer) bool { return r.logEnd().isBefore(a.end) }

// isOverdue says whether the amnesia has kept the bucket without a leader for a while.
func (r *Replica) isOverdue() bool {
	return r.amnesia != nil && r.amnesia.waited >= int(WaitingAfter/tickEvery) && r.halted == ""
}

// lostOnlyReplica says whether the replica has lost synced entries, and knows no other voter that would have them. Then
// no answer shows that nothing acknowledged is missing.
func (r *Replica) lostOnlyReplica() bool {
	hasLoss := r.amnesia != nil && r.disk.saved.Lost
	return hasLoss && r.group.onlyVoter() && r.logEnd().term <= r.disk.saved.Amnesia
}

// silentOthers returns the nodes that may have a vote of which this replica knows nothing, and don't answer.
func (r *Replica) silentOthers() (nodes []uint32) {
	for node := range r.o.Others() {
		answers := func(x endAnswer) bool { return x.node == node && r.isRecent(x) }
		mayBeVoter := r.group.mayHaveOthers() && r.mayHaveVote(node) || r.mayHideVote(node)
		if mayBeVoter && !slices.ContainsFunc(r.amnesia.answers, answers) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// awaited returns the nodes for which this replica withholds its vote, if that is overdue.
func (r *Replica) awaited() (nodes []int) {
	a, g := r.amnesia, &r.group
	if !r.isOverdue() {
		return nil
	}
	for _, node := range r.silentOthers() {
		nodes = append(nodes, int(node))
	}
	for _, voter := range slices.Concat(r.possibleVoters()...) {
		if i := a.indexOf(voter.ID); voter.ID != g.self && (i < 0 || !r.isRecent(a.answers[i])) {
			nodes = append(nodes, int(voter.Node))
		}
	}
	for _, answer := range a.answers {
		mayBeUnknownVoter := !g.votes(answer.replica) && (g.onlyVoter() || r.votersAreHidden())
		if mayBeUnknownVoter && r.isAhead(answer) || r.isAwaitedLearner(answer) {
			nodes = append(nodes, int(answer.node))
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// Waits says whether the state of the replica is Waiting.
func (r *Replica) Waits() bool { return len(r.awaited()) > 0 || r.isOverdue() && r.lostOnlyReplica() }

// AcceptLoss makes a replica do without the nodes that are silent, as an operator has ordered. Its bucket then goes on
// without the entries that only they have. A replica that has just started listens for the others first.
func (r *Replica) AcceptLoss(env *actor.Env) {
	a := r.amnesia
	if a == nil {
		return
	}
	a.accepted = a.waited < precautionTicks
	if a.accepted {
		return
	}
	a.answers = slices.DeleteFunc(a.answers, func(x endAnswer) bool { return !r.isRecent(x) })
	// If waiting for the longest log has brought no leader, that is the log of a learner.
	hidden := r.votersAreHidden()
	voters := idsOf(slices.Concat(r.possibleVoters()...))
	before := len(a.givenUp)
	for _, x := range a.answers {
		isAwaitedNonVoter := hidden && x.end == a.lostUpTo && !slices.Contains(voters, x.replica)
		if isAwaitedNonVoter || r.isOverdue() && r.isAwaitedLearner(x) {
			a.givenUp = append(a.givenUp, x.replica)
		}
	}
	if hidden || len(a.givenUp) > before {
		a.answers = slices.DeleteFunc(a.answers, func(x endAnswer) bool { return slices.Contains(a.givenUp, x.replica) })
	}
	// With five voters, a majority can be found without the one that has answered with the longest log.
	a.lostUpTo = r.longestAnswer()
	a.waited = 0
	switch g := &r.group; {
	case g.onlyVoter():
		g.newcomers = append(g.newcomers, r.silentOthers()...)
		r.clearAmnesia(env)
		r.countNewcomers(env)
	case r.mayVote(r.logEnd()):
		r.clearAmnesia(env)
	}
}

// longestAnswer returns where the longest log ends of those that have answered and may be elected.
func (r *Replica) longestAnswer() (end position) {
	voters := idsOf(slices.Concat(r.possibleVoters()...))
	anyone := r.group.onlyVoter() || r.votersAreHidden()
	for _, x := range r.amnesia.answers {
		if end.isBefore(x.end) && (anyone || slices.Contains(voters, x.replica)) {
			end = x.end
		}
	}
	return end
}

// longestLog returns where the longest log ends, of this replica and all that have answered.
func (r *Replica) longestLog() position {
	longest := r.logEnd()
	for _, x := range r.amnesia.answers {
		if longest.isBefore(x.end) {
			longest = x.end
		}
	}
	return longest
}

// votersAreHidden says whether only nodes of an earlier release have the longest log. They don't name its voters, so
// any node may be one.
func (r *Replica) votersAreHidden() bool {
	longest := r.longestLog()
	namesVoters := func(x endAnswer) bool { return x.end == longest && len(x.voters) > 0 }
	return longest != r.logEnd() && !slices.ContainsFunc(r.amnesia.answers, namesVoters)
}

// mayHideVote says whether a node may be one of the hidden voters.
func (r *Replica) mayHideVote(node uint32) bool {
	return r.votersAreHidden() && r.mayHaveVote(node) && !slices.Contains(r.amnesia.withoutReplica, node)
}

// noteWithoutReplica takes the answer of a node that it has no replica.
func (a *amnesia) noteWithoutReplica(node uint32) {
	if a != nil && !slices.Contains(a.withoutReplica, node) {
		a.withoutReplica = append(a.withoutReplica, node)
	}
}

// possibleVoters returns the sets of voters whose quorums may have committed forgotten entries. The replica may have
// forgotten changes of members, too, so the voters of the longest logs count beside those that it knows.
func (r *Replica) possibleVoters() [][]event.Member {
	longest := r.longestLog()
	sets := r.group.voterSets()
	for _, x := range r.amnesia.answers {
		for _, set := range x.voters {
			// A set with a former member is older than what this replica still has, and that member would never answer.
			if x.end == longest && !slices.ContainsFunc(idsOf(set), r.group.hasLeft) {
				sets = append(sets, set)
			}
		}
	}
	return sets
}

// voterSets returns the sets of voters whose quorums may commit the entries that follow the log.
func (g *group) voterSets() [][]event.Member {
	sets := [][]event.Member{g.list(g.conf.Voters)}
	if len(g.conf.VotersOutgoing) > 0 {
		return append(sets, g.list(g.conf.VotersOutgoing))
	}
	// A learner may have got its vote by a change that is not applied here. Among three or more voters, a quorum with
	// that learner still has two of the others.
	if len(g.conf.Voters) == 2 && len(g.conf.Learners) > 0 {
		sets = append(sets, g.list(slices.Concat(g.conf.Voters, g.conf.Learners)))
	}
	return sets
}

func idsOf(members []event.Member) (ids []uint64) {
	for _, m := range members {
		ids = append(ids, m.ID)
	}
	return ids
}

func (a *amnesia) indexOf(replica uint64) int {
	return slices.IndexFunc(a.answers, func(x endAnswer) bool { return x.replica == replica })
}

// askEnds asks the other members where their logs end. From then on they confirm nothing to leaders of terms before
// term.
func (r *Replica) askEnds(env *actor.Env, term uint64) {
	r.sendToOthers(env, wire.AskEnd{Nonce: r.readNonce, Replica: r.group.self, Term: term}.Encode())
}

// stepAskEnd tells another replica where this log ends. From then on, this one must confirm nothing to
// leaders of earlier terms than it names: they may count what the other replica has confirmed and forgotten, too.
func (r *Replica) stepAskEnd(env *actor.Env, node uint32, m *wire.AskEnd) {
	switch {
	case r.term < m.Term && m.Term <= segment.TermMax:
		r.takeTerm(m.Replica, m.Term)
	case r.disk.saved.Term >= m.Term && !r.disk.full: // entries that wait for space may be of an earlier term
		end := r.logEnd()
		if m.Term == 0 && !r.mayVote(end) { // a follower asks whether it would be elected: see tickTakeover
			end = r.amnesia.lostUpTo
		}
		body := wire.End{Nonce: m.Nonce, Replica: r.group.self, Led: r.leadership.led, Term: end.term, Index: end.index,
			Unsure: r.amnesia != nil && !r.disk.saved.Precaution, Voters: r.toldVoters()}.Encode()
		env.Send(actor.Send{Node: node, To: env.Self, Body: body, Basic: wire.EndBasic})
	}
}

// stepEnd takes the answer of another replica.
func (r *Replica) stepEnd(env *actor.Env, node uint32, m *wire.End) {
	a, end := r.amnesia, position{m.Term, m.Index}
	switch {
	case m.Nonce != r.readNonce:
		return
	case a == nil:
		if r.group.hasVote(m.Replica) {
			r.noteEnd(m.Replica, end)
		}
		return
	}
	a.answers = slices.DeleteFunc(a.answers, func(x endAnswer) bool { return x.node == node })
	answer := endAnswer{replica: m.Replica, node: node, end: end, voters: m.Voters, unsure: m.Unsure, tick: r.ticks}
	if slices.Contains(a.givenUp, m.Replica) {
		answer.end = position{}
	}
	a.answers = append(a.answers, answer)
	switch partner := r.partnerAnswer(); {
	case m.Led >= r.disk.saved.Amnesia && r.group.votes(m.Replica):
		a.lostUpTo = end // a leader has all that was confirmed to it, and all that was committed before
	case partner != nil:
		a.lostUpTo = partner.end
	case r.enoughAnswers():
		a.lostUpTo = r.longestAnswer()
	}
	if r.log.IsWhole() && r.log.Applied() == r.log.LastIndex() && !r.logEnd().isBefore(end) {
		// That node holds no change that was lost here. It may lack the one that took its vote, and never say so.
		r.noteNewcomer(env, node, 0)
	}
	r.endAmnesiaIfCaughtUp(env)
}

// enoughAnswers says whether one of those that have answered has each entry that was committed with this replica.
func (r *Replica) enoughAnswers() bool {
	g := &r.group
	if !g.onlyVoter() &&
		slices.ContainsFunc(r.possibleVoters(), func(set []event.Member) bool { return !r.enoughOf(idsOf(set)) }) {
		return false
	}
	for node := range r.o.Others() { // it may have lost the change that gave any of them a vote
		answered := slices.ContainsFunc(r.amnesia.answers, func(x endAnswer) bool { return x.node == node })
		isSilent := !answered && !slices.Contains(g.newcomers, node)
		if isSilent && (g.onlyVoter() || r.mayHideVote(node)) {
			return false
		}
	}
	return true
}

// enoughOf says the same of one set of voters. It is false if this replica, those that are silent and those that may
// have lost entries themselves make a majority: then a silent one may have the only copy.
func (r *Replica) enoughOf(voters []uint64) bool {
	silent, unsure := 0, 0
	for _, id := range voters {
		switch i := r.amnesia.indexOf(id); {
		case id == r.group.self:
		case i < 0:
			silent++
		case r.amnesia.answers[i].unsure:
			unsure++
		}
	}
	return silent == 0 || silent+unsure < len(voters)/2
}

// endAmnesiaIfCaughtUp ends the amnesia if all of the log is durable, and has what was forgotten.
func (r *Replica) endAmnesiaIfCaughtUp(env *actor.Env) {
	if r.amnesia == nil || r.disk.barrierInFlight {
		return
	}
	if r.mayVote(r.logEnd()) && !r.lostOnlyReplica() {
		r.endAmnesia(env, true)
	}
}

func (r *Replica) endAmnesia(env *actor.Env, known bool) {
	env.Hooks.Observe(&event.Amnesia{Bucket: r.o.Bucket, Precaution: r.disk.saved.Precaution, Over: true, Known: known})
	r.clearAmnesia(env)
}

func (r *Replica) clearAmnesia(env *actor.Env) {
	r.amnesia = nil
	st := r.disk.saved
	st.Amnesia, st.Lost, st.Precaution = 0, false, false
	if err := r.log.SaveState(st, false); vfs.IsShortage(err) {
		return // the next start asks again
	} else if err != nil {
		r.halt(env, fmt.Errorf("save state: %w", err))
		return
	}
	r.disk.saved = st
}
