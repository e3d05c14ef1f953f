// Package mail has the rules for mailboxes that the runner and the simulator share.
package mail

import "sierradb/core/actor"

// Dropped is the fact that an event could not be delivered. That is a bug (rule S21), because nobody repeats a request
// within a node, and its sender may wait for good.
type Dropped struct {
	From, To actor.ID
	Kind     actor.Kind
}

// ReportDrop reports an event whose receiver does not exist, unless that is an actor which may end before its node.
func ReportDrop(hooks actor.Hooks, t *actor.Tell) {
	switch role := t.To.Role; {
	case role == actor.Session || role == actor.Caller || role == actor.Founder:
	case role == 0: // a replica answers the requests of a closed session to nobody
	case t.Ev.From.Role == actor.Founder: // it runs before the others, and a node that wants to join asks again
	default:
		hooks.Observe(&Dropped{From: t.Ev.From, To: t.To, Kind: t.Ev.Kind})
	}
}
