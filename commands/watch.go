package commands

import "sierradb/commands/internal/clienttext"

// Watch is the WATCH module: it refuses WATCH. OK would promise that EXEC can succeed.
var Watch = Module{
	Spec: Spec{
		Name:    "WATCH",
		Usage:   "<key> [<key> ...]",
		Summary: "Not supported: a transaction can't span several commands.",
		Group:   "transaction",
		Flags:   Connection | Refused,
		Right:   NeedsLogin,
		Args: []Arg{
			{Name: "key", Type: "string", Multiple: true, About: "anything"},
		},
		Notes: []string{
			"Use an append with EXPECTED_VERSION instead.",
		},
		Returns:  "Always an error.",
		Examples: []string{"WATCH my-stream"},
		Errors:   []Code{Syntax, InvalidArg, Err},
	},
	New: immediate(func(a *Args) func(*Call) {
		a.Bytes("key")
		for a.More() {
			a.Bytes("key")
		}
		return func(call *Call) {
			call.Fail(Errorf(Err, "WATCH is not supported: %s. An append with EXPECTED_VERSION fails if the stream has "+
				"changed since it was read", clienttext.UseEMAppend))
		}
	}),
}
