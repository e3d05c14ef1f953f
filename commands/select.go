package commands

// Select is the SELECT module. There is only database 0, which client libraries select when
// they connect.
var Select = Module{
	Spec: Spec{
		Name:     "SELECT",
		Usage:    "<index>",
		Summary:  "Select a database; there is only number 0.",
		Group:    "connection",
		Flags:    Connection,
		Right:    NeedsLogin,
		Args:     []Arg{{Name: "index", Type: "integer", About: "0"}},
		Returns:  "OK.",
		Examples: []string{"SELECT 0"},
		Errors:   []Code{Syntax, InvalidArg, Err},
	},
	New: immediate(func(a *Args) func(*Call) {
		index := a.Uint("index")
		return func(call *Call) {
			if index != 0 {
				call.Fail(Errorf(Err, "DB index is out of range"))
				return
			}
			call.OK()
		}
	}),
}
