package reporter

import (
	"fmt"
	"slices"

	"sierradb/commands"
	"sierradb/core/access"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/status"
)

// The reporter decides whom its node serves. A node with users goes by them alone, so that a password can be revoked
// without a majority. A node without any must not be a way around the passwords of the others. That is judged at its
// start: nodes that get users later don't stop it, so users can be introduced node by node.

// errNobodyHeard is for clients of a node without users that could serve no events anyway.
var errNobodyHeard = fmt.Errorf("%w: no leader is known, since this node has not heard of any other one since it "+
	"started", event.ErrUnavailable)

// setPolicy changes the access policy, and wakes the sessions that would not look at it by themselves.
func (r *Reporter) setPolicy(env *actor.Env, p access.Policy) {
	if (p.Denied == nil) != (r.o.Policy.Get().Denied == nil) {
		env.Hooks.Observe(&fact.ClientsDenied{Err: p.Denied})
	}
	r.o.Policy.Set(p)
	for _, id := range r.roster.ids() {
		env.Tell(sessionID(id), actor.Event{Kind: status.PolicyChanged})
	}
}

// heardOfUsers decides anew after a report.
func (r *Reporter) heardOfUsers(env *actor.Env, from uint64, first bool) {
	p := r.o.Policy.Get()
	undecided := p.Undecided || p.Unavailable != nil
	switch {
	case p.Users != access.Everybody:
	case p.Denied != nil:
		if !slices.ContainsFunc(r.others, func(h heard) bool { return h.report.Users != "" }) {
			r.setPolicy(env, access.Policy{Users: p.Users})
		}
	case (undecided || first && env.Now-r.started < silentMax) && r.others[from].report.Users != "":
		r.setPolicy(env, access.Policy{Users: p.Users, Denied: commands.Errorf(commands.Denied,
			"this node has no users, but node %d of its cluster has: start it with the same file as auth.users (--users)",
			from)})
	case undecided:
		r.setPolicy(env, access.Policy{Users: p.Users})
	}
}

// endUndecided lets clients wait no longer for the first report than they would for a leader, and not at all once
// the other nodes are removed.
func (r *Reporter) endUndecided(env *actor.Env) {
	switch p := r.o.Policy.Get(); {
	case (p.Undecided || p.Unavailable != nil) && !r.o.HasOthers():
		r.setPolicy(env, access.Policy{Users: p.Users})
	case p.Undecided && env.Now-r.started >= leaderlessMax:
		r.setPolicy(env, access.Policy{Users: p.Users, Unavailable: errNobodyHeard})
	}
}
