package commands

import (
	"fmt"
	"math"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
)

// The subcommands of CLIENT that concern other connections: LIST, CONSUMERS and KILL.

// listFilter selects the connections of LIST. The zero value selects all.
type listFilter struct {
	kind string   // one of clientKinds, or ""
	ids  []uint64 // sorted
}

// clientKinds are the types of Redis. Other nodes are no clients here, so no connection has one of the last three.
var clientKinds = Keywords{"NORMAL", "PUBSUB", "MASTER", "REPLICA", "SLAVE"}

func (f *listFilter) parse(a *Args) {
	if a.Word(Keywords{"TYPE"}) != "" {
		f.kind = a.Choice("type", clientKinds)
	}
	if a.Word(Keywords{"ID"}) != "" {
		for more := true; more; more = a.More() {
			f.ids = append(f.ids, a.Uint("id"))
		}
		slices.Sort(f.ids)
	}
}

func (f *listFilter) selects(c *status.Client) bool {
	kind := "NORMAL"
	if len(c.Subscriptions) > 0 {
		kind = "PUBSUB"
	}
	_, isNamed := slices.BinarySearch(f.ids, uint64(c.ID))
	return (f.kind == "" || f.kind == kind) && (f.ids == nil || isNamed)
}

var killOptions = Keywords{"ID", "ADDR", "USER", "SKIPME"}

// parseKill reads which connections to close. An empty value would select all of them, so it is refused.
func (c *client) parseKill(a *Args) {
	word := func(name string) string {
		w, ok := a.nextArg(name)
		if ok && len(w) == 0 {
			a.invalid(name, "one that CLIENT LIST shows", w)
		}
		return unsafeString(w)
	}
	c.byAddress = a.Left() < 2
	if c.byAddress {
		c.kill.Address = word("address")
		return
	}
	for a.Option(killOptions) {
		switch a.Keyword {
		case "ID":
			c.kill.ID = uint32(a.number("id", math.MaxUint32))
			if c.kill.ID == 0 && a.err == nil {
				a.invalid("id", "one that CLIENT LIST shows", []byte("0"))
			}
		case "ADDR":
			c.kill.Address = word("address")
		case "USER":
			c.kill.User = word("username")
		case "SKIPME":
			a.Choice("answer", Keywords{"YES"})
		}
	}
	if a.err == nil && !a.More() && c.kill == (status.ClientFilter{}) {
		a.badUsage("missing ID, ADDR or USER")
	}
}

func (c *client) Done(call *Call) {
	if c.req.Kind == event.UseFailures {
		c.replyFailures(call)
	} else {
		c.replyClients(call)
	}
	*c = client{}
}

func (c *client) replyClients(call *Call) {
	answer := status.ClientsOf(&c.req)
	switch clients := answer.Clients; {
	case call.Failed(c.req.Err):
	case c.sub == "LIST":
		var text []byte
		for i := range clients {
			if !c.listed.selects(&clients[i]) {
				continue
			}
			text = appendClient(text, &clients[i], call.Env().Now)
			text = appendWork(text, call, clients[i].ID)
			if clients[i].IsConsumer() {
				text = fmt.Appendf(text, " lag=%d", clients[i].Behind)
			}
			text = append(text, '\n')
		}
		call.Bulk(text)
	case c.sub == "CONSUMERS":
		text := appendConsumers(nil, clients, "connected", call.Env().Now)
		call.Bulk(appendConsumers(text, answer.Reconnecting, "reconnecting", call.Env().Now))
	case !c.byAddress:
		call.Int(int64(len(clients)))
	case len(clients) == 0:
		call.Fail(Errorf(Err, "No such client: expected the addr of another connection in CLIENT LIST of this node, "+
			"or ID, ADDR or USER with a value"))
	default:
		call.OK()
	}
}

// appendClient appends the fields of a connection, which are named as in Redis.
func appendClient(b []byte, c *status.Client, now actor.Instant) []byte {
	flags := "N"
	if c.ReadOnly {
		flags = "r"
	}
	return fmt.Appendf(b,
		"id=%d addr=%s name=%s age=%d idle=%d flags=%s db=0 sub=%d user=%s resp=%d lib-name=%s lib-ver=%s",
		c.ID, c.Address, c.Name, (now-c.Began)/actor.Second, (now-c.LastInput)/actor.Second, flags, len(c.Subscriptions),
		c.User, c.Proto, c.LibName, c.LibVersion)
}

// appendWork appends what a connection has caused. CLIENT INFO lacks these fields, since go-redis would refuse them.
func appendWork(b []byte, call *Call, id uint32) []byte {
	total, work := call.session.Meter().Ledger().Connection(id, call.Env().Now)
	return fmt.Appendf(b,
		" work=%d tot-work=%d tot-cmds=%d tot-appended=%d tot-read=%d tot-net-in=%d tot-net-out=%d tot-delay-ms=%d",
		work, total.Work, total.Commands, total.Appended, total.Read, total.BytesIn, total.BytesOut,
		total.Delayed/actor.Millisecond)
}

// workFieldsSize is the most bytes that appendWork adds.
const workFieldsSize = 200

// appendConsumers appends a line for each client that is a consumer.
func appendConsumers(b []byte, clients []status.Client, state string, now actor.Instant) []byte {
	for i := range clients {
		if c := &clients[i]; c.IsConsumer() {
			b = fmt.Appendf(b, "id=%d addr=%s name=%s user=%s idle=%d lag=%d stalled=%d state=%s\n",
				c.ID, c.Address, c.Name, c.User, (now-c.LastInput)/actor.Second, c.Behind, c.Stalled/actor.Second, state)
		}
	}
	return b
}

// clientListSize returns the most bytes that the reply to LIST or CONSUMERS takes.
func clientListSize(clients []status.Client) (n int) {
	const namesAndNumbers = 160
	for i := range clients {
		c := &clients[i]
		n += workFieldsSize
		n += namesAndNumbers + len(c.Address) + len(c.Name) + len(c.User) + len(c.LibName) + len(c.LibVersion)
	}
	return n
}
