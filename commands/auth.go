package commands

// Auth is the AUTH module. There are no passwords: as on a Redis server without any, the user
// "default" may log in with every password.
var Auth = Module{
	Spec: Spec{
		Name:    "AUTH",
		Usage:   "[<username>] <password>",
		Summary: "Authenticate the connection.",
		Group:   "connection",
		Flags:   Connection,
		Args: []Arg{
			{Name: "username", Type: "string", Optional: true, About: "default, the only user"},
			{Name: "password", Type: "string", About: "anything"},
		},
		Notes: []string{
			"There is no authentication: every password is accepted for the user default, which is what most client " +
				"libraries send. AUTH with a password alone is an error, as on a Redis server without a password.",
		},
		Returns:  "OK.",
		Examples: []string{"AUTH default secret"},
		Errors:   []Code{Syntax, InvalidArg, WrongPass, Err},
	},
	New: func() Command { return new(auth) },
}

type auth struct{ user string }

func (c *auth) Parse(a *Args) error {
	c.user = ""
	if a.Left() > 1 {
		c.user = a.Str("username")
		a.Bytes("password")
		return a.End()
	}
	a.Bytes("password")
	if err := a.End(); err != nil {
		return err
	}
	return Errorf(Err, "AUTH <password> called without any password configured for the default user. "+
		"Are you sure your configuration is correct?")
}

func (c *auth) Run(call *Call) {
	if err := checkUser(c.user); err != nil {
		call.Fail(err)
	} else {
		call.OK()
	}
	c.user = ""
}

func (c *auth) Done(*Call) {}

// checkUser returns an error if there is no such user.
func checkUser(name string) *Error {
	if name != "default" {
		return Errorf(WrongPass, "invalid username-password pair or user is disabled.")
	}
	return nil
}
