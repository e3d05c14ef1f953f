package reporter

import (
	"sierradb/core/actor"
	"sierradb/core/status"
	"sierradb/node/wire"
)

// What the handshakes of the node have shown besides the state of its connections.

// Noticed comes from the transport. Body is a [CopyRuns], an [OtherStoreCalls] or a [wire.Succession].
const Noticed actor.Kind = 95

// CopyRuns is the host of a server that runs another copy of this store, and goes on although it was refused.
type CopyRuns string

// OtherStoreCalls is the host of a member of another store, which has dialed this node and has proved its secret.
type OtherStoreCalls string

// alarmFor is how long an alarm lasts after its last cause. Nodes call the addresses that they know every ten seconds,
// and a handshake may take six.
const alarmFor = 30 * actor.Second

// An alarm names a host for a while.
type alarm struct {
	host  string
	until actor.Instant
}

// at returns the host, or "" if the alarm is over.
func (a alarm) at(now actor.Instant) string {
	if now >= a.until {
		return ""
	}
	return a.host
}

func (r *Reporter) noticed(env *actor.Env, what any) {
	switch what := what.(type) {
	case CopyRuns:
		r.copyRuns = alarm{string(what), env.Now + alarmFor}
	case OtherStoreCalls:
		r.otherStoreCalls = alarm{string(what), env.Now + alarmFor}
	case wire.Succession:
		if what.Node < len(r.others) {
			r.others[what.Node].succession = &what
		}
	}
}

// successions returns the nodes at whose addresses this node has found others since their last reports.
func (r *Reporter) successions() (all []wire.Succession) {
	for node := range r.others {
		if s := r.others[node].succession; s != nil && !r.isGone(r.o.Maps.Get(), node) {
			all = append(all, *s)
		}
	}
	return all
}

// addSuccessors says which nodes that are up have the addresses of nodes that are not. A successor does not know that
// itself, so the reports of other nodes count, too.
func (r *Reporter) addSuccessors(c *status.Cluster) {
	all := r.successions()
	for node := range r.others {
		if c.Nodes[node].Condition == status.Up {
			all = append(all, r.others[node].report.Successions...)
		}
	}
	for _, s := range all {
		if max(s.Node, s.By) >= len(c.Nodes) {
			continue
		}
		if n := &c.Nodes[s.Node]; !n.Gone && n.Condition != status.Up && c.Nodes[s.By].Condition == status.Up {
			n.Successor, n.HasSuccessor = s.By, true
		}
	}
}
