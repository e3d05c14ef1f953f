package commands

import (
	"fmt"
	"strings"

	"sierradb/commands/internal/clienttext"
	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/status"
)

// Client is the CLIENT module: it names, lists and closes connections.
var Client = Module{
	Spec: Spec{
		Name: "CLIENT",
		Usage: "ID | INFO | LIST [TYPE <type>] [ID <id> [<id> ...]] | CONSUMERS | KILL <address> | " +
			"KILL [ID <id>] [ADDR <address>] [USER <username>] [SKIPME YES] | GETNAME | " +
			"SETNAME <name> | SETINFO LIB-NAME <name> | SETINFO LIB-VER <version> " +
			"| COMMIT-TIMES ON|OFF | KEEP-SUBSCRIPTIONS ON|OFF | ROUTED <node> " +
			"| REPORT OK|INCOMPLETE|WRONGPOS|INCONSISTENT | REPORT STUCK <event_id> <error> | REPORTED <name> " +
			"| NO-EVICT ON|OFF | NO-TOUCH ON|OFF | REPLY ON",
		Summary: "Name the connection, or list and close connections.",
		Group:   "connection",
		Flags:   Connection,
		Right:   NeedsLogin,
		SubRights: map[string]Right{
			"LIST": NeedsAdmin, "CONSUMERS": NeedsAdmin, "KILL": NeedsAdmin, "ROUTED": NeedsNothing,
		},
		Args: []Arg{
			{Name: "subcommand", Type: "string", About: "one of those in the usage line"},
			{Name: "argument", Type: "string", Optional: true, Multiple: true, About: "arguments of the subcommand"},
		},
		Notes: []string{
			"ID returns the number of this connection on its node.",
			"INFO describes this connection, with the fields that Redis libraries expect.",
			"LIST describes each connection to this node. TYPE PUBSUB selects the connections with subscriptions, and TYPE " +
				"NORMAL the others. The types MASTER and REPLICA of Redis select none.",
			"CONSUMERS describes each connection to this node that subscribes or reads from positions, and each [stuck " +
				"reader](../operating/monitoring.md#stuck-readers) that keeps reconnecting.",
			"KILL closes the connections to this node that match all given filters, but never the calling connection. Appends " +
				"that the closed connections have already sent may still be stored.",
			"GETNAME returns the name of this connection, or null.",
			"SETNAME names this connection. A name must be printable ASCII without spaces.",
			"SETINFO records the name or the version of the client library, in printable ASCII without spaces.",
			"COMMIT-TIMES ON adds the field commit_time to the events of the connection's later commands and subscriptions. " +
				"It is the event's [commit time](../guides/deletion-and-retention.md#commit-times) in milliseconds " +
				"since 1970. An event without a commit time lacks the field.",
			"KEEP-SUBSCRIPTIONS ON makes the connection's later [subscriptions](#subscriptions) wait for as long as a bucket " +
				"is unavailable. With OFF, the node ends them if the outage lasts.",
			"ROUTED is for client libraries that append through one node, their *usual node*, but send [some " +
				"reads](../operating/cluster.md#spread-the-clients) to other nodes. The library sends ROUTED on each " +
				"connection for such reads, with the index of its usual node. The command returns the id of the node that " +
				"answers. It needs no login, so that the library can check that id before it sends a password.\n\n" +
				"After ROUTED, a read fails with TOONEW if the usual node may not have heard of an event in the reply yet, " +
				"because a later append through that node could then be ordered before the event. This applies to ESVER, to " +
				"ESCAN, and to EREAD from a version without BLOCK.",
			"REPORT lets a [reader](../operating/monitoring.md#stuck-readers), such as a read model, tell all nodes why it " +
				"fails, so that operators can see the cause. The nodes identify the reader by the user and the name of this " +
				"connection. The read models of SierraDB's clients send these reports by themselves:\n\n" +
				"- OK: the reader works again.\n" +
				"- STUCK: it keeps failing at the given event. The error text must contain no data of events, and is cut to " +
				"512 bytes.\n" +
				"- INCOMPLETE: it has stopped, because events were trimmed before it got them.\n" +
				"- WRONGPOS: it has stopped, because its checkpoint is from another store, or this store has lost events.\n" +
				"- INCONSISTENT: it has stopped, because a handler has ended the read model's transaction.\n\n" +
				"The nodes remember STUCK for a minute, and the other failures for an hour, unless a new report replaces " +
				"them. They keep the last 100 failures of each user, in memory only.",
			"REPORTED returns the failure that the reader with the given name has sent with [REPORT](#client-report). It " +
				"finds only readers that log in as the same user as this connection.",
			"NO-EVICT is accepted for Redis libraries, and has no effect.",
			"NO-TOUCH is accepted for Redis libraries, and has no effect.",
			"REPLY ON has no effect, since every command gets a reply.",
		},
		Returns: "ID: a number. INFO, LIST and CONSUMERS: text. KILL with ID, ADDR or USER: how many were closed. GETNAME: " +
			"the name, or null. ROUTED: the node's id. REPORTED: a map, or null. All others: OK. " +
			"docs/reference/commands.md has the fields.",
		Examples: []string{"CLIENT SETNAME projector", "CLIENT GETNAME", "CLIENT LIST", "CLIENT KILL USER app"},
		Errors:   []Code{Syntax, InvalidArg, Err},
		History:  []Change{{"0.12.0", "Added COMMIT-TIMES, ROUTED, REPORT and REPORTED."}},
	},
	New: func() Command { return new(client) },
}

type client struct {
	sub   string
	key   string // of SETINFO
	value string
	node  uint32 // of ROUTED

	req       event.Query // of LIST, CONSUMERS, KILL, REPORT and REPORTED
	failure   status.Failure
	listed    listFilter
	kill      status.ClientFilter
	byAddress bool // KILL has nothing but an address
}

var (
	clientSubs = Keywords{
		"ID", "INFO", "LIST", "CONSUMERS", "KILL", "GETNAME", "SETNAME", "SETINFO", "COMMIT-TIMES", "KEEP-SUBSCRIPTIONS",
		"ROUTED", "REPORT", "REPORTED", "NO-EVICT", "NO-TOUCH", "REPLY",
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
	case "COMMIT-TIMES", "KEEP-SUBSCRIPTIONS", "NO-EVICT", "NO-TOUCH":
		c.value = a.Choice("switch", onOff)
	case "ROUTED":
		c.node = uint32(a.number("node", placement.NodesMax-1))
	case "REPORT":
		c.failure = parseReport(a)
	case "REPORTED":
		c.failure.Name = strings.Clone(a.clientWord("name"))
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
		if clienttext.IsWord(w, word) {
			return word
		}
	}
	a.Fail(Errorf(Err, "unknown subcommand %s of %s, expected %s", clienttext.Quote(w), a.spec.Name,
		clienttext.JoinOr(k)))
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
		call.Bulk(clientInfo(call))
		return
	case "LIST", "CONSUMERS":
		c.req.Kind = event.ListClients
		c.req.Status = new(status.ClientsRequest)
		call.Query(&c.req)
		return
	case "KILL":
		c.req.Kind = event.KillClients
		c.req.Status = &status.ClientsRequest{Kill: &c.kill}
		c.kill.NotID = conn.ID
		call.Query(&c.req)
		return
	case "REPORT", "REPORTED":
		c.useFailures(call)
		return
	case "GETNAME":
		if conn.Name == "" {
			call.Null()
		} else {
			call.BulkString(conn.Name)
		}
		return
	case "ROUTED":
		conn.UsualNode = new(c.node)
		call.BulkString(call.Info().PeerID)
		return
	case "SETNAME":
		conn.Name = strings.Clone(c.value)
	case "SETINFO":
		c.setInfo(call)
	case "COMMIT-TIMES":
		conn.CommitTimes = c.value == "ON"
	case "KEEP-SUBSCRIPTIONS":
		conn.keepsSubscriptions = c.value == "ON"
	}
	c.value = ""
	call.OK()
}

// clientInfo returns the reply to CLIENT INFO. redis-py 5.0 fails if one of the numbers is missing, and go-redis 9.0 if
// there is a field that Redis does not have. multi is -1, as outside of MULTI, where alone this command runs.
func clientInfo(call *Call) []byte {
	client, held := call.session.Describe()
	output := held.Unsent + held.Complete
	return fmt.Appendf(appendClient(nil, client, call.Env().Now),
		" psub=0 multi=-1 qbuf=%d qbuf-free=0 argv-mem=%d obl=%d oll=%d omem=%d tot-mem=%d cmd=client|info\n",
		held.Input, held.Commands, held.Unsent, held.Open-1, output, held.Input+held.Commands+output)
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
