package replica

import (
	"slices"

	"go.etcd.io/raft/v3"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
)

// Raft keeps a leader whose heartbeats arrive at a majority. That is not enough: large messages may get lost where
// small ones pass, requests may not reach the leader, and a voter may hear all others but the leader. Then another
// replica has to lead.
//
// A follower whose requests the leader does not answer asks all others where their logs end. If the leader answers
// that, large messages get lost, and the follower leads itself. If it does not, it can't hear the follower, which asks
// for votes then like one that hears no leader. Who hears that for long, though there is a leader, and is heard, is
// better placed and leads. A follower that lags too far to be elected, and gets no entries, asks for votes as well.
//
// Nobody takes over unless a majority has told that it would elect it. Who has lost the leadership in this way is not
// given it for a while, and waits longer before it takes it because of its own requests: so the leadership moves slowly
// if no replica can do better. All of these messages are as old as the store: nodes of any version understand them.

const (
	// unansweredTicks is how long a follower waits for any answer of a leader that hears it, before it leads itself. An
	// append of a follower takes two round trips and a half.
	unansweredTicks = 4 * roundTripTicks
	// restingTicks is the same for a follower from which another one has taken over lately.
	restingTicks = 12 * roundTripTicks
	// doubtTicks is how long it waits before it asks the others, and unheardTicks before it says that the leader does
	// not hear it.
	doubtTicks   = 2 * roundTripTicks
	unheardTicks = 3 * roundTripTicks
	// deafTicks is how long a voter must have been asking for votes though there is a leader, and have heard this
	// replica all the time. One that has only started, or comes and goes, hears the leader sooner. It asks once in
	// deafPauseTicks at least, and answers once in contactTicks.
	deafTicks      = 3 * roundTripTicks
	deafPauseTicks = 2*electTicks + roundTripTicks
	contactTicks   = roundTripTicks + 2*askEndsTicks
	// deafSeconds is in how many different seconds it must have asked. Two short stalls of one link can be deafTicks
	// apart, too, and each makes the voter ask for a moment.
	deafSeconds = 3
	// rankTicks is how much later than the one before it each follower takes over, so that they don't compete.
	rankTicks = roundTripTicks
	// askEndsTicks is how often questions and complaints are repeated.
	askEndsTicks = 3
	// againTicks is after how many ticks a follower tries again to take over. If it has not even won its election, as
	// when a vote was lost, it waits only restingTicks: nothing has shown yet that it can't do better.
	againTicks = 300
	// restTicks is how long a replica does not lead after another one had grounds to take over from it.
	restTicks = 3000
)

// takeover is what a replica knows about grounds to lead.
type takeover struct {
	appends, reads delay
	passed         span                 // when appends of relays were passed on to the leader, since its last answer
	deaf           map[uint64]candidacy // voters that ask for votes though there is a leader, and when
	contacts       map[uint64]contact   // with those that have answered since there is any doubt in the leader
	again          int                  // the tick from which on this replica may take over again
	triedIn        uint64               // the term in which it last began to take over
	rests          int                  // up to which tick it does not want to lead
	stall          stall
}

// stall is what a follower knows that waits for entries which never arrive.
type stall struct {
	index      uint64 // the last of its log
	since      int    // the tick at which it got that
	complained bool   // about the present leader
	quiet      int    // the tick up to which it does not complain about another one: its own link may be the bad one
}

// delay measures how long requests wait without any of them being served.
type delay struct {
	number uint64 // of the oldest request, 0: there is none
	ticks  int
	idle   int // ticks without a request
}

// measure is called with each tick. A request that was given up hands its time on to the next one, and the client's
// pause between them counts, too: else a short time-out would hide that the leader answers nothing.
func (d *delay) measure(number uint64, u *Unserved) int {
	d.idle++
	if number != 0 {
		if d.ticks > 0 {
			d.ticks += d.idle - 1
		}
		d.ticks, d.idle = d.ticks+1, 0
	}
	isOver := u.since == 0 && (d.number != number || number == 0)
	if isOver || d.idle > roundTripTicks {
		d.ticks = 0
	}
	d.number = number
	return d.ticks
}

type span struct{ first, last int } // ticks

// candidacy is a time in which a voter has asked for votes again and again.
type candidacy struct {
	span
	seconds    int // in which it has asked
	nextSecond int // the tick from which a request counts for another one
}

// contact is a time in which a member has answered again and again.
type contact struct {
	span
	end position // of its log
}

// noteEnd notes that a member has answered where its log ends.
func (r *Replica) noteEnd(id uint64, end position) {
	t := &r.takeover
	if t.contacts == nil {
		return // nobody has asked
	}
	c := t.contacts[id]
	if r.ticks-c.last > contactTicks || c.last == 0 {
		c.first = r.ticks
	}
	c.last, c.end = r.ticks, end
	t.contacts[id] = c
}

// heardCandidate notes that a voter wants to lead.
func (r *Replica) heardCandidate(id uint64) {
	if !r.followsLeader() || id == r.leader || !r.group.votes(id) {
		return
	}
	t := &r.takeover
	if t.deaf == nil {
		t.deaf = make(map[uint64]candidacy)
	}
	d, known := t.deaf[id]
	if !known || r.ticks-d.last > deafPauseTicks {
		d = candidacy{span: span{first: r.ticks}}
	}
	if r.ticks >= d.nextSecond {
		d.seconds++
		d.nextSecond = r.ticks + int(actor.Second/tickEvery)
	}
	d.last = r.ticks
	t.deaf[id] = d
}

// notePassed notes that appends of a relay are passed on to the leader. They count like this replica's own, since a
// relay can't take over. One that gets no answers tries all nodes in turn, so they come with long pauses.
func (r *Replica) notePassed() {
	if p := &r.takeover.passed; p.last == 0 || r.ticks-p.last > len(r.group.conf.Voters)*unheardTicks {
		p.first = r.ticks
	}
	r.takeover.passed.last = r.ticks
}

// RelayAnswered notes that the leader has answered such appends.
func (r *Replica) RelayAnswered() { r.takeover.passed = span{} }

// leaderKnown drops what was found out under an earlier leader.
func (r *Replica) leaderKnown() {
	t := &r.takeover
	t.appends = delay{}
	t.reads = delay{}
	t.passed = span{}
	t.contacts = nil
	clear(t.deaf)
	if t.stall.complained {
		t.stall.complained, t.stall.quiet = false, r.ticks+restTicks
	}
}

// tickTakeover lets a follower lead if it has grounds to, and is sure to be elected.
func (r *Replica) tickTakeover(env *actor.Env) {
	t := &r.takeover
	if t.stall.index != r.lastIndex {
		t.stall.index, t.stall.since = r.lastIndex, r.ticks
	}
	oldest := uint64(0)
	if r.forwarded.left > 0 && r.forwarded.term == r.term {
		oldest = r.forwarded.first
	}
	waits := max(t.appends.measure(oldest, &r.unservedAppends), t.reads.measure(r.oldestAttempt(), &r.unservedReads))
	if r.ticks-t.passed.last <= contactTicks {
		waits = max(waits, t.passed.last-t.passed.first)
	}
	if waits < doubtTicks && !r.someoneComplains() {
		t.contacts = nil
		return
	}
	if t.contacts == nil {
		t.contacts = make(map[uint64]contact)
	}
	if r.ticks%askEndsTicks == 0 && r.amnesia == nil { // with amnesia it would take the answers for promises
		r.askEnds(env, 0)
	}
	later := r.rank() * rankTicks
	if !r.shouldVote(r.o.Node) { // it may be the only one that can be elected, but all others come first
		later += len(r.group.conf.Voters) * rankTicks
	}
	deaf := r.deafVoter(deafTicks + later)
	_, heard := t.contacts[r.leader]
	switch {
	case waits >= unheardTicks && !heard:
		r.complain(env)
	case min(waits, r.ticks-t.stall.since) >= restingTicks && r.ticks >= t.stall.quiet && !r.isUnfit() && !r.isElectable():
		t.stall.complained = true
		r.complain(env)
	case r.ticks < r.nextTakeover() || r.disk.full || r.disk.shortage != nil || r.isFaulty() || !r.isElectable():
	case deaf != 0:
		r.takeOver(env, whyUnheard, deaf)
	case heard && (waits >= unansweredTicks+later && !r.rests() || waits >= restingTicks+later):
		r.takeOver(env, whyUnanswered, 0)
	}
}

// nextTakeover returns the tick from which on this replica may take over again.
func (r *Replica) nextTakeover() int {
	if t := &r.takeover; r.leadership.led <= t.triedIn {
		return t.again - againTicks + restingTicks
	}
	return r.takeover.again
}

// someoneComplains says whether a voter has asked for votes lately though there is a leader.
func (r *Replica) someoneComplains() bool {
	return slices.ContainsFunc(r.group.conf.Voters, func(id uint64) bool {
		d, known := r.takeover.deaf[id]
		return known && r.ticks-d.last <= deafPauseTicks
	})
}

// deafVoter returns a voter that has been asking for votes for some ticks, and has heard this replica all the time; 0
// if there is none.
func (r *Replica) deafVoter(ticks int) uint64 {
	for _, id := range r.group.conf.Voters {
		d, c := r.takeover.deaf[id], r.takeover.contacts[id]
		forLong := d.last-max(d.first, c.first) >= ticks && d.seconds >= deafSeconds
		if forLong && r.ticks-d.last <= deafPauseTicks && r.ticks-c.last <= contactTicks {
			return id
		}
	}
	return 0
}

// complain asks the others whether they would vote for this replica. They would not, since they hear the leader, but
// they note it.
func (r *Replica) complain(env *actor.Env) {
	if r.ticks%askEndsTicks != 0 || !r.group.votes(r.group.self) {
		return
	}
	end := r.logEnd()
	for _, id := range r.group.conf.Voters {
		if id != r.group.self {
			r.sendRaft(env, &pb.Message{
				Type: pb.MsgPreVote.Enum(), From: ptr(r.group.self), To: ptr(id), Term: ptr(r.term + 1),
				LogTerm: ptr(end.term), Index: ptr(end.index),
			})
		}
	}
}

// rank is the place of this replica among the followers that vote.
func (r *Replica) rank() (n int) {
	for _, id := range r.group.conf.Voters {
		if id < r.group.self && id != r.leader {
			n++
		}
	}
	return n
}

// isElectable says whether a majority would vote for this replica.
func (r *Replica) isElectable() bool {
	return r.group.votes(r.group.self) && r.wouldBeElected(r.group.conf.Voters) &&
		r.wouldBeElected(r.group.conf.VotersOutgoing)
}

// wouldBeElected says whether a majority of some voters has told that this replica's log is as good as theirs.
func (r *Replica) wouldBeElected(voters []uint64) bool {
	votes, own := 0, r.logEnd()
	for _, id := range voters {
		if c, known := r.takeover.contacts[id]; id == r.group.self || known && !own.isBefore(c.end) {
			votes++
		}
	}
	return len(voters) == 0 || votes > len(voters)/2
}

// takeOver does as if the leader had handed over: only then do the others vote though they hear it. Neither the leader
// nor a voter that did not hear it gets the leadership soon.
func (r *Replica) takeOver(env *actor.Env, why string, deaf uint64) {
	env.Hooks.Sometimes("replica: a follower took over")
	t, node := &r.takeover, uint32(0)
	node, _ = r.group.nodeOf(r.leader)
	r.leadership.story.why(why, node)
	t.triedIn = r.term
	r.decline(r.leader, restTicks)
	r.decline(deaf, restTicks)
	t.again, t.contacts = r.ticks+againTicks, nil
	_ = r.raft.Step(&pb.Message{
		Type: pb.MsgTimeoutNow.Enum(), From: ptr(r.leader), To: ptr(r.group.self), Term: ptr(r.term),
	})
}

// noteTakeover notes that another replica takes over from this one, which has not asked it to.
func (r *Replica) noteTakeover(m *pb.Message) {
	if m.GetType() != pb.MsgVote || string(m.GetContext()) != "CampaignTransfer" {
		return
	}
	st := r.raft.BasicStatus()
	if st.RaftState == raft.StateLeader && st.LeadTransferee == 0 && m.GetTerm() > st.GetTerm() {
		r.takeover.rests = r.ticks + restTicks
	}
}

// rests says whether this replica does not want to lead, since another one had grounds to take over.
func (r *Replica) rests() bool { return r.ticks < r.takeover.rests }

// Leadership goes back to the replica that should have it. If that loses it again soon, it waits longer and longer.
const (
	lossesMax = 8
	// calmTicks is after how many ticks without a loss all earlier ones no longer count: more than it ever waits.
	calmTicks = 18_000
)

// noteLoss is called when the leadership has passed from one member to another.
func (r *Replica) noteLoss(from uint64) {
	l := &r.leadership
	if from != r.preferredLeader() {
		return
	}
	if r.ticks-l.lostAt > calmTicks {
		l.losses = 0
	}
	l.losses, l.lostAt = min(l.losses+1, lossesMax), r.ticks
	r.decline(from, (1<<l.losses-2)*moveTicks)
}

// preferredLeader is the voter that should lead in the long run: another one for each bucket in turn, so that the nodes
// share the work. A map says which.
func (r *Replica) preferredLeader() uint64 {
	if r.o.Map.Known() {
		return r.group.voterOn(uint32(r.o.Map.PreferredLeader(int(r.o.Bucket))))
	}
	return r.group.voterOn(uint32(r.o.Bucket) % uint32(max(1, len(r.group.conf.Voters))))
}

// isDemoted says whether a member should lead only if no other can.
func (r *Replica) isDemoted(member uint64) bool {
	node, ok := r.group.nodeOf(member)
	return ok && r.o.Map.IsDemoted(int(node))
}

// decline notes that a member is not asked to lead for some ticks.
func (r *Replica) decline(member uint64, ticks int) {
	node, ok := r.group.nodeOf(member)
	if !ok {
		return
	}
	if r.leadership.declined == nil {
		r.leadership.declined = make(map[uint32]int)
	}
	r.leadership.declined[node] = max(r.leadership.declined[node], r.ticks+ticks)
}
