package commands

// Echo is the ECHO module.
var Echo = Module{
	Spec: Spec{
		Name:     "ECHO",
		Usage:    "<message>",
		Summary:  "Return a message.",
		Group:    "connection",
		Flags:    Connection,
		Right:    NeedsLogin,
		Args:     []Arg{{Name: "message", Type: "string", About: "any bytes"}},
		Returns:  "The message.",
		Examples: []string{"ECHO hello"},
		Errors:   []Code{Syntax, InvalidArg},
	},
	New: immediate(func(a *Args) func(*Call) {
		message := a.Bytes("message")
		return func(call *Call) { call.Bulk(message) }
	}),
}
