package commands

import "github.com/google/uuid"

// EAck is the EACK module: it acknowledges events of a subscription.
var EAck = Module{
	Spec: Spec{
		Name:    "EACK",
		Usage:   "<subscription_id> <sequence_or_version>",
		Summary: "Acknowledge events of a subscription.",
		Group:   "subscription",
		Flags:   Connection | BesideEvents,
		Right:   NeedsLogin,
		Args: []Arg{
			argSubscription,
			{Name: "sequence_or_version", Type: "integer",
				About: "cursor of the last event that was processed; it acknowledges all earlier events too"},
		},
		Notes: []string{
			"An acknowledgement makes room in the subscription's WINDOW, so that the node sends further events. The node does " +
				"not store it as the reader's progress. A cursor beyond the last delivered event acknowledges all delivered " +
				"events, and a cursor below an earlier acknowledgement has no effect.",
		},
		Returns:  "OK.",
		Examples: []string{"EACK 550e8400-e29b-41d4-a716-446655440000 1000"},
		Errors:   []Code{Syntax, InvalidArg, NotFound},
	},
	New: func() Command { return new(eack) },
}

var argSubscription = Arg{
	Name: "subscription_id", Type: "string", About: "UUID returned by ESUB or EPSUB on this connection",
}

type eack struct {
	id     uuid.UUID
	cursor uint64
}

func (c *eack) Parse(a *Args) error {
	c.id, c.cursor = a.UUID("subscription id"), a.Uint("sequence or version")
	return a.End()
}

func (c *eack) Run(call *Call) {
	if !call.session.Acknowledge(c.id, c.cursor) {
		call.Fail(noSubscription(c.id))
		return
	}
	call.OK()
}

// noSubscription is the error for an id that no subscription of the connection has. Who shares a pool of
// connections meets it first when EACK goes out on another one than ESUB did.
func noSubscription(id uuid.UUID) *Error {
	return Errorf(NotFound,
		"this connection has no subscription %s: EACK and EUNSUB must come on the connection that subscribed", id)
}

func (c *eack) Done(*Call) {}
