package commands

import (
	"fmt"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/core/event"
)

// Client is the CLIENT module: it names, lists and closes connections.
var Client = Module{
	Spec: Spec{
		Name: "CLIENT",
		Usage: "ID | INFO | LIST [TYPE <type>] [ID <id> [<id> ...]] | CONSUMERS | KILL <address> | " +
			"KILL [ID <id>] [ADDR <address>] [USER <username>] [SKIPME YES] | GETNAME | " +
			"SETNAME <name> | SETINFO LIB-NAME <name> | SETINFO LIB-VER <version> " +
			"| KEEP-SUBSCRIPTIONS ON|OFF | NO-EVICT ON|OFF | NO-TOUCH ON|OFF | REPLY ON",
		Summary:   "Name the connection, or list and close connections.",
		Group:     "connection",
		Flags:     Connection,
		Right:     NeedsLogin,
		SubRights: map[string]Right{"LIST": NeedsAdmin, "CONSUMERS": NeedsAdmin, "KILL": NeedsAdmin},
		Args: []Arg{
			{Name: "subcommand", Type: "string", About: "one of those in the usage line"},
			{Name: "argument", Type: "string", Optional: true, Multiple: true, About: "arguments of the subcommand"},
		},
		Notes: []string{
			"LIST returns a line for each connection to this node, with id, addr, name, age and idle (both in seconds), sub " +
				"(its subscriptions) and user. A consumer also has lag: the events that its subscriptions have not delivered, " +
				"those that it has not acknowledged if it uses WINDOW or EACK, and those from its last page of EREAD or EPREAD " +
				"on. The page before that counts, too, if it had has_more. TYPE PUBSUB selects the connections with " +
				"subscriptions, NORMAL the others, and MASTER or REPLICA none.",
			"CONSUMERS returns a line for each consumer of this node, with id, addr, name, user, idle, lag, stalled (the " +
				"seconds for which it has confirmed none of the events that it was sent) and state. That is connected, or " +
				"reconnecting for the closed connection of a [stuck reader](../operating/monitoring.md#stuck-readers).",
			"In LIST, work is the connection's [work](../operating/security.md#limit-a-user) in a second, on average over " +
				"the last 5 to 10 seconds. Its totals are tot-work, tot-cmds, tot-appended and tot-read (events), tot-net-in " +
				"and tot-net-out (bytes), and tot-delay-ms (waits for its user's rate).",
			"INFO returns the line of this connection, without lag and work but with the other fields that Redis libraries " +
				"expect. " +
				"Five fields count bytes: qbuf is unparsed input, argv-mem is unanswered commands, obl is unsent output, " +
				"omem is obl plus the replies that wait for earlier replies, and tot-mem is the total. oll is the number of " +
				"earlier unanswered commands. psub and qbuf-free are always 0.",
			"KEEP-SUBSCRIPTIONS applies to the connection's new [subscriptions](#subscriptions).",
			"KILL closes the connections to this node that match all given filters, but never the calling connection. " +
				"Their appends in flight may still be stored.",
			"NO-EVICT and NO-TOUCH have no effect, and every command gets a reply. Names must be printable ASCII without " +
				"spaces.",
		},
		Returns: "ID: a number. INFO, LIST and CONSUMERS: text. KILL with ID, ADDR or USER: how many were closed. GETNAME: " +
			"the name, or null. All others: OK.",
		Examples: []string{"CLIENT SETNAME projector", "CLIENT GETNAME", "CLIENT LIST", "CLIENT KILL USER app"},
		Errors:   []Code{Syntax, InvalidArg, Err},
		History: []Change{
			{"0.2.0", "Added the subcommands KILL and KEEP-SUBSCRIPTIONS."},
			{"0.7.0", "Added the subcommand CONSUMERS, and work and the totals in the reply of LIST."},
			{"0.8.0", "Added TYPE and ID to LIST."},
		},
	},
	New: func() Command { return new(client) },
}

type client struct {
	sub   string
	key   string // of SETINFO
	value string

	req       event.Query // of LIST, CONSUMERS and KILL
	listed    listFilter
	kill      event.ClientFilter
	byAddress bool // KILL has nothing but an address
}

var (
	clientSubs = Keywords{
		"ID", "INFO", "LIST", "CONSUMERS", "KILL", "GETNAME", "SETNAME", "SETINFO", "KEEP-SUBSCRIPTIONS", "NO-EVICT",
		"NO-TOUCH", "REPLY",
	}
	clientKeys = Keywords{"LIB-NAME", "LIB-VER"}
	onOff      = Keywords{"ON", "OFF"}
	onOnly     = Keywords{"ON"}
)

func (c *client) Parse(a *Args) error {
	*c = client{sub: a.subcommand(clientSubs)}
	switch c.sub {
	case "LIST":
		c.listed.parse(a)
	case "KILL":
		c.parseKill(a)
	case "SETNAME":
		c.value = a.clientWord("name")
	case "SETINFO":
		c.key = a.Choice("attribute", clientKeys)
		c.value = a.clientWord("value")
	case "KEEP-SUBSCRIPTIONS", "NO-EVICT", "NO-TOUCH":
		c.value = a.Choice("switch", onOff)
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
	case "INFO":
		call.Bulk(call.s.clientInfo())
		return
	case "LIST", "CONSUMERS":
		c.req.Kind = event.ListClients
		call.Query(&c.req)
		return
	case "KILL":
		c.req.Kind = event.KillClients
		c.req.Kill = &c.kill
		c.kill.NotID = conn.ID
		call.Query(&c.req)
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
	case "KEEP-SUBSCRIPTIONS":
		conn.keepsSubscriptions = c.value == "ON"
	}
	c.value = ""
	call.OK()
}

// clientInfo returns the reply to CLIENT INFO. redis-py 5.0 fails if one of the numbers is missing, and go-redis 9.0 if
// there is a field that Redis does not have. multi is -1, as outside of MULTI, where alone this command runs.
func (s *Session) clientInfo() []byte {
	input, output := s.reader.Buffered(), s.unsent+s.heldBytes
	return fmt.Appendf(appendClient(nil, s.describe(), s.env.Now),
		" psub=0 multi=-1 qbuf=%d qbuf-free=0 argv-mem=%d obl=%d oll=%d omem=%d tot-mem=%d cmd=client|info\n",
		input, s.bytes, s.unsent, s.outstanding()-1, output, input+s.bytes+output)
}

func (c *client) setInfo(call *Call) {
	conn := call.Conn()
	if c.key == "LIB-VER" {
		conn.LibVersion = strings.Clone(c.value)
		return
	}
	conn.LibName = strings.Clone(c.value)
	// The original's client sends no HELLO, but needs the types of RESP3.
	if conn.LibName == originalLibrary && !conn.SaidHello && call.Options().Proto == 0 {
		conn.Proto = resp3.RESP3
	}
}

// originalLibrary is the LIB-NAME of the Rust client of the original SierraDB.
const originalLibrary = "redis-rs"
