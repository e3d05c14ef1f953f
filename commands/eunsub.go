package commands

// EUnsub is the EUNSUB module: it ends a subscription.
var EUnsub = Module{
	Spec: Spec{
		Name:    "EUNSUB",
		Usage:   "<subscription_id>",
		Summary: "End a subscription.",
		Group:   "subscription",
		Flags:   Connection | BesideEvents,
		Right:   NeedsLogin,
		Args:    []Arg{argSubscription},
		Notes: []string{
			"After the reply, no more events of the subscription are pushed.",
		},
		Returns:  "OK.",
		Examples: []string{"EUNSUB 550e8400-e29b-41d4-a716-446655440000"},
		Errors:   []Code{Syntax, InvalidArg, NotFound},
	},
	New: immediate(func(a *Args) func(*Call) {
		id := a.UUID("subscription id")
		return func(call *Call) {
			if !call.session.Unsubscribe(id) {
				call.Fail(noSubscription(id))
				return
			}
			call.OK()
		}
	}),
}
