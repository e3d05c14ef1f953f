package commands

import "sierradb/core/access"

// Auth is the AUTH module: it logs in.
var Auth = Module{
	Spec: Spec{
		Name:    "AUTH",
		Usage:   "[<username>] <password>",
		Summary: "Log in.",
		Group:   "connection",
		Flags:   Connection,
		Right:   NeedsNothing,
		Args: []Arg{
			{Name: "username", Type: "string", Optional: true, About: "a name in the users file; if omitted, the user " +
				"called default"},
			{Name: "password", Type: "string", About: "the password of that user"},
		},
		Notes: []string{
			"After a failed login, the connection keeps its previous user. A node without a users file behaves like Redis: it " +
				"accepts `AUTH default` with any password, and refuses a password without a user name.",
		},
		Returns:  "OK.",
		Examples: []string{"AUTH default secret"},
		Errors:   []Code{Syntax, InvalidArg, WrongPass, Err},
	},
	New: immediate(func(a *Args) func(*Call) {
		named, user := a.Left() > 1, access.DefaultName
		if named {
			user = a.Str("username")
		}
		password := a.Str("password")
		return func(call *Call) {
			if !named && !call.session.HasUsers() {
				call.Fail(Errorf(Err, "AUTH <password> called without any password configured for the default user. "+
					"Are you sure your configuration is correct?"))
			} else if why := call.session.LogIn(user, password); why != nil {
				call.Fail(why)
			} else {
				call.OK()
			}
		}
	}),
}
