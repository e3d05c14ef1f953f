package commands

// CommandList is the COMMAND module: it describes all commands, from their Specs. redis-cli
// uses it to show hints while one types.
var CommandList = Module{
	Spec: Spec{
		Name:    "COMMAND",
		Usage:   "[COUNT | LIST | INFO [<command> ...] | DOCS [<command> ...]]",
		Summary: "Describe the commands.",
		Group:   "server",
		Flags:   Connection,
		Right:   NeedsLogin,
		Args: []Arg{
			{Name: "subcommand", Type: "string", Optional: true, About: "one of those in the usage line"},
			{Name: "command", Type: "string", Optional: true, Multiple: true,
				About: "names of commands, in any case; all commands by default"},
		},
		Notes: []string{
			"COUNT returns the number of commands.",
			"LIST returns the names of all commands.",
			"INFO returns the arity and the flags of commands, as COMMAND without a subcommand does for all.",
			"DOCS returns the summary, the arguments and the history of commands.",
		},
		Returns: "The same as Redis: an array for each command; for COUNT a number, for LIST the names, " +
			"for DOCS a map from names to maps.",
		Examples: []string{"COMMAND COUNT", "COMMAND DOCS EAPPEND"},
		Errors:   []Code{Syntax, InvalidArg, Err},
	},
	New: immediate(parseCommandList),
}

type commandList struct {
	sub   string
	names [][]byte
}

var commandSubs = Keywords{"COUNT", "LIST", "INFO", "DOCS"}

// commandNamesMax is the most names that a request may list: the reply is much longer than the
// request.
const commandNamesMax = 256

func parseCommandList(a *Args) func(*Call) {
	c := new(commandList)
	if a.More() {
		c.sub = a.subcommand(commandSubs)
	}
	for (c.sub == "INFO" || c.sub == "DOCS") && a.More() {
		if len(c.names) == commandNamesMax {
			a.Fail(Errorf(InvalidArg, "command names must be at most %d, got %d", commandNamesMax, len(c.names)+a.Left()))
		}
		c.names = append(c.names, a.Bytes("command"))
	}
	return c.reply
}

func (c *commandList) reply(call *Call) {
	modules := call.Set().All()
	switch c.sub {
	case "COUNT":
		call.Int(int64(len(modules)))
	case "LIST":
		call.Array(len(modules))
		for i := range modules {
			call.BulkString(lower(modules[i].Spec.Name))
		}
	case "DOCS":
		c.docs(call)
	default:
		c.info(call)
	}
}

// info describes all commands, or the named ones, with null for a name that is unknown.
func (c *commandList) info(call *Call) {
	modules := call.Set().All()
	if len(c.names) == 0 {
		call.Array(len(modules))
		for i := range modules {
			replyInfo(call, &modules[i].Spec)
		}
		return
	}
	call.Array(len(c.names))
	for _, name := range c.names {
		if m, ok := call.Set().Lookup(name); ok {
			replyInfo(call, &m.Spec)
		} else {
			call.Null()
		}
	}
}

// docs describes all commands, or the named ones, leaving out unknown names.
func (c *commandList) docs(call *Call) {
	var specs []*Spec
	modules := call.Set().All()
	if len(c.names) == 0 {
		for i := range modules {
			specs = append(specs, &modules[i].Spec)
		}
	}
	for _, name := range c.names {
		if m, ok := call.Set().Lookup(name); ok {
			specs = append(specs, &m.Spec)
		}
	}
	call.Map(len(specs))
	for _, spec := range specs {
		call.BulkString(lower(spec.Name))
		replyDocs(call, spec)
	}
}

// replyInfo adds the ten fields of COMMAND INFO: name, arity, flags, first key, last key, key
// step, categories, tips, key specifications and subcommands. Stream ids are not declared as
// keys, since Redis Cluster clients would route by them.
func replyInfo(call *Call, spec *Spec) {
	call.Array(10)
	call.BulkString(lower(spec.Name))
	call.Int(int64(arity(spec)))
	flags := flagNames(spec.Flags)
	call.Array(len(flags))
	for _, f := range flags {
		call.Simple(f)
	}
	call.Int(0)
	call.Int(0)
	call.Int(0)
	for range 4 {
		call.Array(0)
	}
}

// arity is the number of words of a command including its name, or minus the least number if it
// varies.
func arity(spec *Spec) int {
	n, more := 1, false
	for i := range spec.Args {
		a := &spec.Args[i]
		if a.Optional || a.Multiple {
			more = true
		}
		if !a.Optional {
			n += required(a)
		}
	}
	if more {
		return -n
	}
	return n
}

// required counts the words that an argument takes at least.
func required(a *Arg) int {
	if len(a.Args) == 0 {
		return 1
	}
	n := 0
	for i := range a.Args {
		if !a.Args[i].Optional {
			n += required(&a.Args[i])
		}
	}
	return n
}

func flagNames(f Flags) []string {
	var names []string
	if f&Write != 0 {
		names = append(names, "write")
	}
	if f&Read != 0 {
		names = append(names, "readonly")
	}
	if f&Connection != 0 {
		names = append(names, "fast", "loading", "stale")
	}
	return names
}

// replyDocs adds the map of COMMAND DOCS.
func replyDocs(call *Call, spec *Spec) {
	call.Map(4 + min(len(spec.History), 1))
	call.BulkString("summary")
	call.BulkString(spec.Summary)
	call.BulkString("since")
	call.BulkString(spec.Since)
	call.BulkString("group")
	call.BulkString(spec.Group)
	if len(spec.History) > 0 {
		call.BulkString("history")
		call.Array(len(spec.History))
		for _, c := range spec.History {
			call.Array(2)
			call.BulkString(c.Version)
			call.BulkString(c.What)
		}
	}
	call.BulkString("arguments")
	replyArgs(call, spec.Args)
}

func replyArgs(call *Call, args []Arg) {
	call.Array(len(args))
	for i := range args {
		replyArg(call, &args[i])
	}
}

func replyArg(call *Call, a *Arg) {
	pairs := 2
	if a.Token != "" {
		pairs++
	}
	if a.About != "" {
		pairs++
	}
	flags := argFlags(a)
	if len(flags) > 0 {
		pairs++
	}
	if len(a.Args) > 0 {
		pairs++
	}
	call.Map(pairs)
	call.BulkString("name")
	call.BulkString(a.Name)
	call.BulkString("type")
	call.BulkString(a.Type)
	if a.Token != "" {
		call.BulkString("token")
		call.BulkString(a.Token)
	}
	if a.About != "" {
		call.BulkString("summary")
		call.BulkString(a.About)
	}
	if len(flags) > 0 {
		call.BulkString("flags")
		call.Array(len(flags))
		for _, f := range flags {
			call.Simple(f)
		}
	}
	if len(a.Args) > 0 {
		call.BulkString("arguments")
		replyArgs(call, a.Args)
	}
}

func argFlags(a *Arg) []string {
	var flags []string
	if a.Optional {
		flags = append(flags, "optional")
	}
	if a.Multiple {
		flags = append(flags, "multiple")
	}
	return flags
}
