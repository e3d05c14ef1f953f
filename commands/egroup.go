package commands

import (
	"errors"
	"fmt"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// EGroup is the EGROUP module: it makes, describes and drops consumer groups.
var EGroup = Module{
	Spec: Spec{
		Name: "EGROUP",
		Usage: "CREATE <group> " + usageSimpleFilter + " [FROM 0|<position>|LATEST|TIME <timestamp>] " +
			"[TIMEOUT <milliseconds>] [TRIES <tries>] | UPDATE <group> [TIMEOUT <milliseconds>] [TRIES <tries>] | " +
			"LIST | STATE <group> | PARKED <group> [FROM <number>] [COUNT <count>] | " +
			"REPLAY <group> [ALL | <receipt> [<receipt> ...]] | " +
			"DISCARD <group> (ALL | <receipt> [<receipt> ...]) | DROP <group>",
		Summary:   "Create, update, inspect or drop a consumer group.",
		Group:     "group",
		Since:     "0.2.0",
		Flags:     Read | Write,
		Right:     NeedsRead,
		SubRights: map[string]Right{"DROP": NeedsAdmin},
		Args: []Arg{
			{Name: "subcommand", Type: "string", About: "one of those in the usage line"},
			{Name: "group", Type: "string", Optional: true, About: aboutGroup},
			argPrefix,
			argEvents,
			{Name: "from", Token: "FROM", Type: "string", Optional: true,
				About: "CREATE: where the group starts, as for EPREAD *; 0 by default. PARKED: the `next` of the last page"},
			{Name: "milliseconds", Token: "TIMEOUT", Type: "integer", Optional: true,
				About: "how long a lease lasts unless EGACK or EGEXTEND renews it; 30000 by default"},
			{Name: "tries", Token: "TRIES", Type: "integer", Optional: true,
				About: "the number of delivery attempts before an event is parked, 1 to 1000; 5 by default"},
			argCount,
			{Name: "receipt", Type: "string", Optional: true, Multiple: true,
				About: "REPLAY, DISCARD: as returned by PARKED; at most 10000"},
		},
		Notes: []string{
			"CREATE is idempotent, so every worker may send it at startup: it does nothing if the group exists with the " +
				"same PREFIX, EVENTS, TIMEOUT and TRIES, regardless of FROM. If the group exists with other settings, CREATE " +
				"fails with INVALIDARG. A store can have 100 groups. [consumer-groups.md](../guides/consumer-groups.md) " +
				"explains how to use them.",
			"UPDATE changes TIMEOUT, TRIES or both, and the group keeps its progress. Current leases keep their " +
				"deadlines. Workers that send CREATE at startup must use the new settings from then on.",
			"Every command for a group needs the right to read the group's PREFIX. If the user has a `groups=` list, the " +
				"group must also be in that list. LIST omits the groups that the user may not use.",
			"LIST returns a map for each group, with `group`, `prefix`, `events` (null for all), `timeout_ms` and " +
				"`tries`. STATE returns the same map with further fields. `lag` counts the events that are neither " +
				"acknowledged nor parked, including those that the group has not yet checked against its filter. `lag_ms` is " +
				"the age of the oldest such event. `pending` counts leased events, `delayed` events that wait for a DELAY, " +
				"`parked` parked events, and `missed` events that were trimmed before they were processed. `consumers` has a " +
				"map with `consumer` and `pending` for each consumer that holds events. `position` is the group's " +
				"checkpoint: all events before it are acknowledged or parked. Another group or a reader with the same PREFIX " +
				"and EVENTS can start there. The position is null while a node of an older release leads a bucket.",
			"PARKED returns a map with `has_more`, `next` and `events`. Each event has its `receipt`, its `tries`, the " +
				"`cause` of its last failure (failed, timeout or disconnected) and the `reason` given to EGFAIL; the last " +
				"two may be null. A page may have fewer events than COUNT. `next` is a token for FROM, not a count; in " +
				"format 5 it stays valid while events are replayed or discarded.",
			"REPLAY redelivers all parked events, or those with the given receipts, with a full set of attempts. DISCARD " +
				"permanently removes events from the parked list, but not from the store. Both return the number of parked " +
				"events that they affected. DISCARD, and REPLAY with receipts, fail with ERR until the store has [format " +
				"5](../guides/consumer-groups.md#parked-events). ERR can also mean that one bucket has reached a limit; the " +
				"other buckets may still have done their part.",
		},
		Returns: "CREATE, UPDATE and DROP: OK. The others: see above.",
		Examples: []string{
			"EGROUP CREATE billing PREFIX order- EVENTS OrderPlaced TIMEOUT 30000 TRIES 5",
			"EGROUP UPDATE billing TIMEOUT 60000", "EGROUP LIST",
			"EGROUP STATE billing", "EGROUP PARKED billing COUNT 10", "EGROUP REPLAY billing",
			"EGROUP DISCARD billing ALL", "EGROUP DROP billing",
		},
		Errors: inTableOrder([]Code{Err, WrongPos, TooLarge, Busy, DiskFull, ReadOnly, Timeout}, groupErrors),
	},
	New: func() Command { return new(egroup) },
}

const aboutGroup = "name of the group: 1 to 128 bytes of UTF-8"

var groupErrors = inTableOrder([]Code{Syntax, InvalidArg, NotFound}, readErrors)

type egroup struct {
	groupCommand
	from pullCommand
	sub  string
}

var (
	egroupSubs = Keywords{"CREATE", "UPDATE", "LIST", "STATE", "PARKED", "REPLAY", "DISCARD", "DROP"}
	egroupOps  = map[string]event.GroupOp{
		"CREATE": event.CreateGroup, "LIST": event.ListGroups, "STATE": event.DescribeGroup, "PARKED": event.ListParked,
		"REPLAY": event.ReplayParked, "DROP": event.DropGroup, "UPDATE": event.UpdateGroup,
		"DISCARD": event.DiscardParked,
	}
	createOptions = Keywords{"PREFIX", "EVENTS", "FROM", "TIMEOUT", "TRIES"}
	updateOptions = Keywords{"TIMEOUT", "TRIES"}
	allParked     = Keywords{"ALL"}
	parkedOptions = Keywords{"FROM", "COUNT"}
)

func (c *egroup) Parse(a *Args) error {
	c.from = pullCommand{}
	c.sub = a.Choice("subcommand", egroupSubs)
	op := egroupOps[c.sub]
	c.init(op)
	if op != event.ListGroups {
		c.req.Group.Name = a.groupName("group")
	}
	switch g := &c.req.Group; op {
	case event.CreateGroup:
		g.Name, g.Timeout, g.Tries = strings.Clone(g.Name), 30*actor.Second, 5
		c.parseSettings(a, createOptions)
	case event.UpdateGroup:
		c.parseSettings(a, updateOptions)
		if g.Timeout == 0 && g.Tries == 0 && !a.More() {
			a.Choice("TIMEOUT or TRIES", updateOptions)
		}
	case event.ReplayParked, event.DiscardParked:
		if !a.Accept(allParked) && (a.More() || op == event.DiscardParked) {
			c.req.Receipts = a.receipts()
		}
	}
	for op == event.ListParked && a.Option(parkedOptions) {
		if a.Keyword == "FROM" {
			c.query.From = a.number("number", event.NoVersion)
		} else {
			c.query.Limit = a.dealCount()
		}
	}
	return a.End()
}

func (c *egroup) parseSettings(a *Args, options Keywords) {
	g := &c.req.Group
	for a.groupOption(options) {
		switch a.Keyword {
		case "FROM":
			const want = "0, LATEST, TIME or a position"
			c.from.parseFrom(a, "position", want)
			if c.from.req.From > 0 {
				a.invalid("FROM", want, a.words[a.next-1])
			}
		case "TIMEOUT":
			g.Timeout = actor.Instant(a.positive("milliseconds", blockMax)) * actor.Millisecond
		case "TRIES":
			g.Tries = a.positive("tries", event.TriesMax)
		case "PREFIX":
			a.hasPrefix = true
			g.Filter.Prefix = a.prefix()
			if strings.HasSuffix(g.Filter.Prefix, "*") { // else it would idle, and look healthy
				a.Fail(errWildcard)
			}
		case "EVENTS":
			g.Filter.Names = a.names()
		}
	}
}

var errGroupFilter = Errorf(Syntax, "a consumer group takes one PREFIX and EVENTS, but no TAG, OR or further PREFIX: "+
	"EPREAD and EPSUB take those")

// groupOption is [Args.Option] for the settings of a group.
func (a *Args) groupOption(k Keywords) bool {
	if a.Word(Keywords{"TAG", "OR"}) != "" || a.hasPrefix && a.Word(Keywords{"PREFIX"}) != "" {
		a.Fail(errGroupFilter)
	}
	return a.Option(k)
}

func (c *egroup) Run(call *Call) {
	switch c.req.Op {
	case event.CreateGroup:
		pull := &event.Pull{Sources: make([]event.Source, call.Partitions()), Latest: c.from.latest, Since: c.from.since}
		for p := range pull.Sources {
			pull.Sources[p].Partition = event.PartitionID(p)
		}
		c.query.Pull = pull
		if c.from.position != nil && !call.position(&pull.At, c.from.position) {
			return
		}
	case event.ListParked:
		c.beginPage(call, min(call.Options().Count, event.DealMax))
	}
	call.Query(&c.query)
}

func (c *egroup) Done(call *Call) {
	unparks := c.req.Op == event.ReplayParked || c.req.Op == event.DiscardParked
	if err := c.query.Err; unparks && err != nil && (c.req.Count > 0 || errors.Is(err, event.ErrTimeout)) {
		c.log(call, fmt.Sprintf("%s, and perhaps more: %v", c.unparked(), err))
	}
	switch {
	case c.req.Op == event.ListParked:
		c.endPage(call)
	case errors.Is(c.query.Err, event.ErrNotUpgraded), errors.Is(c.query.Err, event.ErrPartly):
		call.Fail(Errorf(Err, "%v", c.query.Err))
	case call.Failed(c.query.Err):
	case c.req.Op == event.ListGroups:
		call.Array(len(c.req.Groups))
		for _, g := range c.req.Groups {
			call.group(g, 0)
		}
	case c.req.Op == event.DescribeGroup:
		call.groupState(&c.req)
	case unparks:
		call.Uint(c.req.Count)
		c.log(call, c.unparked())
	case c.req.Op == event.DropGroup:
		call.OK()
		c.log(call, "")
	default:
		call.OK()
		if g := c.req.Groups[0]; c.req.Changed {
			c.log(call, fmt.Sprintf("PREFIX %q TIMEOUT %d TRIES %d", g.Filter.Prefix, g.Timeout/actor.Millisecond, g.Tries))
		}
	}
	c.init(0)
}

// unparked says how many events were replayed or discarded, and the partitions and sequences of the first ones named.
func (c *egroup) unparked() string {
	const named = 20
	text := fmt.Sprintf("%d events", c.req.Count)
	for _, r := range c.req.Receipts[:min(len(c.req.Receipts), named)] {
		text += fmt.Sprintf(" [%d:%d]", r.Partition, r.Sequence)
	}
	return text
}

// log lets the node's log say who has changed the group.
func (c *egroup) log(call *Call, what string) {
	call.Env().Hooks.Observe(&event.GroupChanged{
		User: call.User().Name, Command: "EGROUP " + c.sub, Group: c.req.Group.Name, What: what,
	})
}

// group begins a map with the settings of a group, which more pairs follow.
func (c *Call) group(g *event.Group, more int) {
	c.Map(5 + more)
	c.Simple("group")
	c.BulkString(g.Name)
	c.Simple("prefix")
	c.BulkString(g.Filter.Prefix)
	c.Simple("events")
	if g.Filter.Names == nil {
		c.Null()
	} else {
		c.Array(len(g.Filter.Names))
	}
	for _, name := range g.Filter.Names {
		c.BulkString(name)
	}
	c.count("timeout_ms", uint64(g.Timeout/actor.Millisecond))
	c.count("tries", uint64(g.Tries))
}

func (c *Call) groupState(r *event.GroupRequest) {
	s := &r.State
	c.group(r.Groups[0], 8)
	c.count("lag", s.Lag)
	c.count("lag_ms", uint64(s.LagMillis(c.Env().Wall)))
	c.count("pending", s.Pending)
	c.count("delayed", s.Delayed)
	c.count("parked", s.Parked)
	c.count("missed", s.Missed)
	c.Simple("consumers")
	c.Array(len(s.Consumers))
	for _, consumer := range s.Consumers {
		c.Map(2)
		c.Simple("consumer")
		c.BulkString(consumer.Name)
		c.count("pending", consumer.Pending)
	}
	c.Simple("position")
	if r.Position == nil {
		c.Null()
	} else {
		c.BulkString(r.Position.String())
	}
}

func (c *Call) count(key string, n uint64) {
	c.Simple(key)
	c.Uint(n)
}
