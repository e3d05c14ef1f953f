package replica

import (
	"fmt"
	"math"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/wire"
	"sierradb/vfs"
)

// Damage to the last entries of a log looks like a write that a crash tore, and recovery cuts both. So a
// replica whose log was cut may have forgotten entries that it confirmed, and that a leader then took for
// committed. If it voted as if nothing had happened, it could help a replica to lead that lacks them, too.
//
// It goes on with amnesia: it stores and confirms what it gets, but it neither stands for election nor votes
// for a log that may lack what it forgot. That ends when its own log has an entry of a leader that was elected
// without it (Chandra and others, Paxos Made Live, 2007, 5.1). If there is no such leader, because all nodes lost power
// at once, the members tell each other where their logs end, like the recovering replicas of Liskov and Cowling,
// Viewstamped Replication Revisited, 2012, 4.3.

// position is the place of an entry in the order in which Raft compares logs.
type position struct{ term, index uint64 }

func (p position) isBefore(q position) bool {
	return p.term < q.term || p.term == q.term && p.index < q.index
}

// amnesia is what a replica knows of what it may have forgotten.
type amnesia struct {
	term uint64 // the first in which this replica has confirmed nothing that it lacks
	// forgotten is where the entries end that it may have forgotten.
	forgotten position
	ends      map[uint64]position // where the logs of other members end
}

// amnesiaTicks is after how many ticks without a leader a replica votes all the same. It lacks committed
// entries only if the disk was damaged just there, and the members that could tell are gone for good.
const amnesiaTicks = 300

// newAmnesia returns that of a replica that starts with a state, nil if it has forgotten nothing.
func newAmnesia(st segment.State) *amnesia {
	if st.Amnesia == 0 {
		return nil
	}
	return &amnesia{term: st.Term + 1, forgotten: position{st.Amnesia, math.MaxUint64}, ends: make(map[uint64]position)}
}

// startAmnesia begins a term of its own: a leader that counts on what this replica had must give up.
func (r *Replica) startAmnesia(env *actor.Env) {
	if r.amnesia == nil {
		return
	}
	env.Hooks.Observe(&event.Amnesia{Bucket: r.o.Bucket})
	for _, id := range r.group.conf.Voters {
		if id != r.group.self {
			r.takeTerm(id, r.amnesia.term)
			return
		}
	}
}

// remember takes a heartbeat that this replica can't accept. If its leader counts on more entries than there are, this
// replica has confirmed them in this term and lost them since, together with the raft.state that knew of the term:
// nothing else could tell. Without a new term, that leader would never send them again.
func (r *Replica) remember(env *actor.Env, m *pb.Message) {
	st := r.disk.saved
	if m.GetTo() != r.group.self || m.GetTerm() != r.term || st.Term != r.term || m.GetCommit() <= r.lastIndex ||
		r.disk.barrierInFlight {
		return
	}
	env.Hooks.Sometimes("replica: a leader counts on what is lost")
	st.Amnesia, st.Lost = st.Term, true
	if err := r.log.SaveState(st, true); vfs.IsShortage(err) {
		return // the next heartbeat says it again
	} else if err != nil {
		r.halt(env, fmt.Errorf("save state: %w", err))
		return
	}
	r.disk.saved, r.amnesia = st, newAmnesia(st)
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
	return r.amnesia == nil || !p.isBefore(r.amnesia.forgotten)
}

// logEnd returns where the written log ends.
func (r *Replica) logEnd() position {
	last := r.log.LastIndex()
	term, _ := r.log.Term(last)
	return position{term, last}
}

// tickAmnesia asks the other members where their logs end.
func (r *Replica) tickAmnesia(env *actor.Env) {
	if r.amnesia == nil {
		return
	}
	if r.leadership.leaderless >= amnesiaTicks && !r.disk.saved.Lost {
		r.endAmnesia(env, false)
		return
	}
	r.askEnds(env, r.amnesia.term)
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
		answer := wire.End{Nonce: m.Nonce, Replica: r.group.self, Led: r.leadership.led, Term: end.term, Index: end.index}
		env.Send(actor.Send{Node: node, To: env.Self, Body: answer.Encode()})
	}
}

// stepEnd takes the answer of another member.
func (r *Replica) stepEnd(env *actor.Env, m *wire.End) {
	if m.Nonce != r.readNonce || !r.group.votes(m.Replica) {
		return
	}
	a, end := r.amnesia, position{m.Term, m.Index}
	if a == nil {
		r.noteEnd(m.Replica, end)
		return
	}
	a.ends[m.Replica] = end
	switch {
	case m.Led >= r.disk.saved.Amnesia:
		a.forgotten = end // a leader has all that was confirmed to it, and all that was committed before
	case r.enoughEnds(r.group.conf.Voters) && r.enoughEnds(r.group.conf.VotersOutgoing):
		a.forgotten = position{}
		for _, end := range a.ends { //det:ok the highest, in any order
			if a.forgotten.isBefore(end) {
				a.forgotten = end
			}
		}
	}
	r.recall(env)
}

// enoughEnds says whether one of those that have answered has each entry that a majority of the voters,
// with this replica, had confirmed.
func (r *Replica) enoughEnds(voters []uint64) bool {
	silent := 0
	for _, id := range voters {
		if _, ok := r.amnesia.ends[id]; !ok && id != r.group.self {
			silent++
		}
	}
	return silent < max(1, len(voters)/2)
}

// recall ends the amnesia if all of the log is durable, and has what was forgotten.
func (r *Replica) recall(env *actor.Env) {
	if r.amnesia != nil && !r.disk.barrierInFlight && r.mayVote(r.logEnd()) {
		r.endAmnesia(env, true)
	}
}

func (r *Replica) endAmnesia(env *actor.Env, known bool) {
	r.amnesia = nil
	env.Hooks.Observe(&event.Amnesia{Bucket: r.o.Bucket, Over: true, Known: known})
	st := r.disk.saved
	st.Amnesia, st.Lost = 0, false
	if err := r.log.SaveState(st, false); vfs.IsShortage(err) {
		return // the next start asks again
	} else if err != nil {
		r.halt(env, fmt.Errorf("save state: %w", err))
		return
	}
	r.disk.saved = st
}
