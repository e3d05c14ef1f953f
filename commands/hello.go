package commands

import (
	"strings"

	"sierradb/commands/resp3"
)

// Hello is the HELLO module: it selects the protocol and describes the node.
var Hello = Module{
	Spec: Spec{
		Name:    "HELLO",
		Usage:   "[<version> [AUTH <username> <password>] [SETNAME <name>]]",
		Summary: "Select the protocol and describe the node.",
		Group:   "connection",
		Flags:   Connection,
		Right:   NeedsNothing,
		Args: []Arg{
			{Name: "version", Type: "integer", Optional: true, About: "2 or 3; by default the protocol doesn't change"},
			{Name: "auth", Token: "AUTH", Type: "block", Optional: true, About: "the same as AUTH", Args: []Arg{
				{Name: "username", Type: "string", About: "a name in the users file"},
				{Name: "password", Type: "string", About: "the password of that user"},
			}},
			{Name: "name", Token: "SETNAME", Type: "string", Optional: true, About: "the same as CLIENT SETNAME"},
		},
		Notes: []string{
			"Until a connection sends HELLO, it has the protocol of the setting network.default_protocol.",
		},
		Returns: "A map with server, version, proto, id, mode, role, modules, peer_id, num_partitions, " +
			"max_argument_bytes, max_command_bytes and packed_pages. peer_id survives a restart of the node. " +
			"packed_pages is 1: the node has [packed pages](../internals/packed-pages.md).",
		Examples: []string{"HELLO 3"},
		Errors:   []Code{Syntax, InvalidArg, NoProto, WrongPass},
	},
	New: immediate(parseHello),
}

type hello struct {
	proto          uint64 // 0 if not given
	hasName        bool
	name           string
	hasUser        bool
	user, password string
}

var helloOptions = Keywords{"AUTH", "SETNAME"}

func parseHello(a *Args) func(*Call) {
	c := new(hello)
	if a.More() {
		c.proto = a.protocol()
	}
	for a.Option(helloOptions) {
		switch a.Keyword {
		case "AUTH":
			c.hasUser = true
			c.user = a.Str("username")
			c.password = a.Str("password")
		case "SETNAME":
			c.name, c.hasName = a.clientWord("name"), true
		}
	}
	return c.reply
}

// protocol reads a protocol version. An unsupported one has its own error code, which tells
// client libraries to try another version.
func (a *Args) protocol() uint64 {
	const name = "protocol version"
	w, ok := a.nextArg(name)
	if !ok {
		return 0
	}
	n, ok := parseUint(w)
	switch {
	case !ok:
		a.invalid(name, "2 or 3", w)
	case n != 2 && n != 3:
		a.Fail(Errorf(NoProto, "unsupported protocol version %d, expected 2 or 3", n))
	}
	return n
}

func (c *hello) reply(call *Call) {
	if c.hasUser {
		if why := call.session.LogIn(c.user, c.password); why != nil {
			call.Fail(why)
			return
		}
	}
	if why := call.session.Greet(c.name); why != nil {
		call.Fail(why)
		return
	}
	conn := call.Conn()
	conn.SaidHello = true
	if c.proto != 0 {
		conn.Proto = resp3.Proto(c.proto)
		call.state.Proto = conn.Proto // already for this reply
	}
	if c.hasName {
		conn.Name = strings.Clone(c.name)
	}
	info := call.Info()
	call.Map(12)
	call.BulkString("server")
	call.BulkString("sierradb")
	call.BulkString("version")
	call.BulkString(info.Version)
	call.BulkString("proto")
	call.Int(int64(call.state.Proto))
	call.BulkString("id")
	call.Int(int64(conn.ID))
	call.BulkString("mode")
	call.BulkString(info.Mode)
	call.BulkString("role")
	call.BulkString("master")
	call.BulkString("modules")
	call.Array(0)
	call.BulkString("peer_id")
	call.BulkString(info.PeerID)
	call.BulkString("num_partitions")
	call.Int(int64(info.Partitions))
	limits := call.session.Limits()
	call.BulkString("max_argument_bytes")
	call.Int(int64(limits.Bulk))
	call.BulkString("max_command_bytes")
	call.Int(int64(limits.Command))
	call.BulkString("packed_pages")
	call.Int(packedVersion)
}
