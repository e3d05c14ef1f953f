package leadership

import "sierradb/core/actor"

// A hand-over is planned if nothing keeps the leader from storing entries: it shares the work, is demoted, moves away
// or has a slow disk. Before such a hand-over, the bucket's coordinator holds back the requests of consumer groups and
// stores their progress, which the successor would otherwise lack (decision 0134). A stopping node has stored that
// progress already.

// SaveTicks is how long a leader waits for the progress at most. After that time, an entry that is proposed but not
// committed still reaches the successor, because Raft offers the leadership only to a follower that has the whole log.
const SaveTicks = 5

// saving is what a leader knows in its term about the progress of groups.
type saving struct {
	hasGroups bool // the coordinator may serve groups
	until     int  // the tick at which the wait for the progress ends; 0: the leader does not wait
	isPlanned bool // the last hand-over was planned
}

// NoteGroups notes that the coordinator may serve groups for the rest of the term.
func (p *Policy) NoteGroups() { p.saving.hasGroups = true }

// SaveToken identifies the wait that the action SaveProgress has begun.
func (p *Policy) SaveToken() uint64 { return uint64(p.saving.until) }

// AwaitsSave says whether this leader waits for the progress of groups.
func (p *Policy) AwaitsSave() bool { return p.saving.until != 0 && p.facts.Ticks() <= p.saving.until }

// WasPlanned says whether the last hand-over of this replica's last term as a leader was planned.
func (p *Policy) WasPlanned() bool { return p.saving.isPlanned }

// EndSave ends the wait with a token, unless that wait is over. The successor is chosen anew, because the first choice
// may have failed meanwhile. If there is none, the hand-over is given up.
func (p *Policy) EndSave(hooks actor.Hooks, token uint64) Decision {
	if token != p.SaveToken() {
		return Decision{}
	}
	p.saving.until = 0
	return p.lookForSuccessor(hooks, true)
}

// mayPlan says whether a hand-over of this leader can wait for a moment.
func (p *Policy) mayPlan() bool { return !p.facts.Health().IsShort && !p.isFaulty() }

// needsSave says whether a hand-over has to wait for the progress. A leader that hands over already takes no appends.
func (p *Policy) needsSave() bool {
	return p.saving.hasGroups && p.mayPlan() && !p.facts.IsHandingOver()
}

// beginSave begins the wait for the progress, unless it has begun.
func (p *Policy) beginSave() Decision {
	if p.AwaitsSave() {
		return Decision{}
	}
	p.saving.until = p.facts.Ticks() + SaveTicks
	return Decision{Action: SaveProgress}
}
