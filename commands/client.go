package commands

import (
	"fmt"
	"strings"

	"sierradb/commands/resp3"
)

// Client is the CLIENT module: names and identity of a connection.
var Client = Module{
	Spec: Spec{
		Name: "CLIENT",
		Usage: "ID | INFO | LIST | GETNAME | SETNAME <name> | SETINFO LIB-NAME <name> | SETINFO LIB-VER <version> " +
			"| NO-EVICT ON|OFF | NO-TOUCH ON|OFF | REPLY ON",
		Summary: "Name or describe the connection.",
		Group:   "connection",
		Flags:   Connection,
		Args: []Arg{
			{Name: "subcommand", Type: "string", About: "one of those in the usage line"},
			{Name: "argument", Type: "string", Optional: true, Multiple: true, About: "arguments of the subcommand"},
		},
		Notes: []string{
			"LIST shows only this connection. NO-EVICT and NO-TOUCH have no effect. REPLY OFF and REPLY SKIP are not " +
				"supported: every command gets a reply. Names must be printable ASCII without spaces.",
		},
		Returns:  "ID: a number. INFO and LIST: a line of text. GETNAME: the name, or null. All others: OK.",
		Examples: []string{"CLIENT SETNAME projector", "CLIENT GETNAME"},
		Errors:   []Code{Syntax, InvalidArg, Err},
	},
	New: func() Command { return new(client) },
}

type client struct {
	sub   string
	key   string // of SETINFO
	value string
}

var (
	clientSubs = Keywords{"ID", "INFO", "LIST", "GETNAME", "SETNAME", "SETINFO", "NO-EVICT", "NO-TOUCH", "REPLY"}
	clientKeys = Keywords{"LIB-NAME", "LIB-VER"}
	onOff      = Keywords{"ON", "OFF"}
	onOnly     = Keywords{"ON"}
)

func (c *client) Parse(a *Args) error {
	*c = client{sub: a.subcommand(clientSubs)}
	switch c.sub {
	case "SETNAME":
		c.value = a.clientWord("name")
	case "SETINFO":
		c.key = a.Choice("attribute", clientKeys)
		c.value = a.clientWord("value")
	case "NO-EVICT", "NO-TOUCH":
		a.Choice("switch", onOff)
	case "REPLY":
		a.Choice("mode", onOnly)
	}
	return a.End()
}

// subcommand reads one of k. Anything else gets the code ERR, which tells client libraries that
// the subcommand is optional and they can go on without it.
func (a *Args) subcommand(k Keywords) string {
	w, ok := a.nextArg("subcommand")
	if !ok {
		return ""
	}
	for _, word := range k {
		if isWord(w, word) {
			return word
		}
	}
	a.Fail(Errorf(Err, "unknown subcommand %s of %s, expected %s", quote(w), a.spec.Name, joinOr(k)))
	return ""
}

// clientWordMax is the longest name, in bytes, that a connection may make the node store.
const clientWordMax = 255

// clientWord reads a word that fits into a line of CLIENT INFO.
func (a *Args) clientWord(name string) string {
	w, _ := a.nextArg(name)
	if len(w) > clientWordMax {
		a.invalid(name, "at most 255 bytes", w)
		return ""
	}
	for _, c := range w {
		if c <= ' ' || c > '~' {
			a.invalid(name, "printable ASCII without blanks", w)
			return ""
		}
	}
	return unsafeString(w)
}

func (c *client) Run(call *Call) {
	conn := call.Conn()
	switch c.sub {
	case "ID":
		call.Int(int64(conn.ID))
		return
	case "INFO", "LIST":
		call.BulkString(clientLine(call))
		return
	case "GETNAME":
		if conn.Name == "" {
			call.Null()
		} else {
			call.BulkString(conn.Name)
		}
		return
	case "SETNAME":
		conn.Name = strings.Clone(c.value)
	case "SETINFO":
		c.setInfo(call)
	}
	c.value = ""
	call.OK()
}

func (c *client) setInfo(call *Call) {
	conn := call.Conn()
	if c.key == "LIB-VER" {
		conn.LibVersion = strings.Clone(c.value)
		return
	}
	conn.LibName = strings.Clone(c.value)
	// SierraDB's Rust client is built on redis-rs, which identifies itself like this but sends
	// no HELLO. It needs the types of RESP3.
	if conn.LibName == "redis-rs" && !conn.SaidHello && call.Options().Proto == 0 {
		conn.Proto = resp3.RESP3
	}
}

func clientLine(call *Call) string {
	conn := call.Conn()
	flags := "N"
	if conn.ReadOnly {
		flags = "r"
	}
	return fmt.Sprintf("id=%d name=%s flags=%s db=0 resp=%d lib-name=%s lib-ver=%s\n",
		conn.ID, conn.Name, flags, conn.Proto, conn.LibName, conn.LibVersion)
}

func (c *client) Done(*Call) {}
