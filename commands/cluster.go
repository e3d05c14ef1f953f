package commands

// Cluster is the CLUSTER module: it answers as a Redis without cluster support does, in the same words,
// which client libraries know. A node is no part of a cluster in the sense of Redis: any node takes any
// command, so there are no slots to ask for.
var Cluster = Module{
	Spec: Spec{
		Name:    "CLUSTER",
		Usage:   "[<subcommand> ...]",
		Summary: "Not supported: clients talk to any node, as to a single Redis.",
		Group:   "server",
		Since:   "0.2.0",
		Flags:   Connection | Refused,
		Right:   NeedsLogin,
		Args: []Arg{
			{Name: "subcommand", Type: "string", Optional: true, Multiple: true, About: "anything"},
		},
		Notes: []string{
			"Use the plain client of a library, not the one for Redis Cluster. ECLUSTER shows the state of the nodes.",
		},
		Returns:  "Always an error.",
		Examples: []string{"CLUSTER SLOTS"},
		Errors:   []Code{Err},
	},
	New: immediate(func(a *Args) func(*Call) {
		a.next = len(a.words) // no subcommand is better than another
		return func(call *Call) {
			call.Fail(Errorf(Err, "This instance has cluster support disabled"))
		}
	}),
}
