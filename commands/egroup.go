package commands

import (
	"errors"
	"fmt"
	"strings"

	"sierradb/commands/internal/link"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/internal/base/guard"
)

// EGroup is the EGROUP module: it makes, describes and drops consumer groups.
var EGroup = Module{
	Spec: Spec{
		Name: "EGROUP",
		Usage: "CREATE <group> " + usageFilter + " [FROM 0|<position>|LATEST|TIME <timestamp>] [REFILTER] " +
			"[AFTER <delay>|DUE [FORCE]] [TIMEOUT <milliseconds>] [TRIES <tries>] [ONPARK HOLD|OVERTAKE] | " +
			"UPDATE <group> [PREFIX <prefix> ...] " +
			"[" + usageItems + " | ALLEVENTS] [DROPTAGS] [AFTER <delay>] [FORCE] " +
			"[TIMEOUT <milliseconds>] [TRIES <tries>] [ONPARK HOLD|OVERTAKE] | " +
			"PAUSE <group> [UNTIL <timestamp> | FOR <duration>] | RESUME <group> | " +
			"MOVE <group> FROM 0|<position>|LATEST|TIME <timestamp> [REFILTER] [AGAIN <run>] [DISCARD] [DRYRUN] | " +
			"LIST [ALL] | STATE <group> [EVENT <event_id>] | CONSUMERS <group> | " +
			"PENDING <group> [FROM <number>] [COUNT <count>] | RETRY <group> (ALL | <receipt> [<receipt> ...]) | " +
			"PARKED <group> [FROM <number>] [COUNT <count>] | " +
			"REPLAY <group> [ALL | <receipt> [<receipt> ...]] | " +
			"DISCARD <group> (ALL | <receipt> [<receipt> ...]) | DROP <group>",
		Summary:   "Create, update, pause, move, inspect or drop a consumer group.",
		Group:     "group",
		Since:     "0.2.0",
		Flags:     Read | Write,
		Right:     NeedsRead,
		SubRights: map[string]Right{"DROP": NeedsAdmin, "MOVE": NeedsAdmin},
		Args: []Arg{
			{Name: "subcommand", Type: "string", About: "one of those in the usage line"},
			{Name: "group", Type: "string", Optional: true, About: aboutGroup},
			argPrefixes,
			argEvents,
			argFilterTags,
			argOr,
			{Name: "allevents", Token: "ALLEVENTS", Type: "pure-token", Optional: true,
				About: "UPDATE: remove all names and tags from the filter"},
			{Name: "droptags", Token: "DROPTAGS", Type: "pure-token", Optional: true,
				About: "UPDATE: confirm that a new filter with only EVENTS replaces one that has tags"},
			{Name: "from", Token: "FROM", Type: "string", Optional: true,
				About: "CREATE: where a new group starts, as with EPREAD *: LATEST skips the stored events, and 0 delivers " +
					"them all. MOVE: where the group goes on. PARKED, PENDING: the field `next` of the previous page"},
			argRefilter,
			{Name: "delay", Token: "AFTER", Type: "string", Optional: true,
				About: "CREATE, UPDATE: deliver each event this many milliseconds after it was stored; at most ten years. " +
					"With the word DUE, deliver each event at its own due time"},
			{Name: "force", Token: "FORCE", Type: "pure-token", Optional: true,
				About: "CREATE, UPDATE: accept AFTER although a retention policy could delete events before the group " +
					"delivers them. That is so if the policy's MAXAGE does not exceed the delay, and with AFTER DUE for any " +
					"policy on the group's streams. With UPDATE, also accept a filter that drops unfinished jobs"},
			{Name: "milliseconds", Token: "TIMEOUT", Type: "integer", Optional: true,
				About: "how long a lease lasts unless EGACK or EGEXTEND renews it; 30000 by default"},
			{Name: "tries", Token: "TRIES", Type: "integer", Optional: true,
				About: "the number of delivery attempts before an event is parked, 1 to 1000; 5 by default"},
			{Name: "onpark", Token: "ONPARK", Type: "string", Optional: true,
				About: "what happens to the later events of a stream when one is " +
					"[parked](../guides/consumer-groups.md#parked-events). With HOLD, the default, they wait. With OVERTAKE, " +
					"they are delivered"},
			{Name: "timestamp", Token: "UNTIL", Type: "integer", Optional: true,
				About: "PAUSE: when the pause ends, in milliseconds since 1970; a time before 1973 is refused"},
			{Name: "duration", Token: "FOR", Type: "integer", Optional: true,
				About: "PAUSE: how many milliseconds the pause lasts at least, by the server's clock; at most 24 days"},
			{Name: "run", Token: "AGAIN", Type: "string", Optional: true,
				About: "MOVE: the name of a run, 1 to 64 bytes of UTF-8, which the repeated jobs get as their field `run`; " +
					"it can't be REFILTER, DISCARD or DRYRUN"},
			{Name: "discard", Token: "DISCARD", Type: "pure-token", Optional: true,
				About: "MOVE: discard the parked events, too"},
			{Name: "dryrun", Token: "DRYRUN", Type: "pure-token", Optional: true,
				About: "MOVE: change nothing, and count the jobs that the move would repeat and skip"},
			{Name: "event_id", Token: "EVENT", Type: "string", Optional: true,
				About: "STATE: the UUID of one event, whose state in the group is returned"},
			argCount,
			{Name: "receipt", Type: "string", Optional: true, Multiple: true,
				About: "REPLAY, DISCARD: the receipt of an event, from PARKED; at most 10000. RETRY: the receipt of an event, " +
					"from PENDING; at most 10000"},
		},
		Notes: []string{
			"Every command for a group needs the right to read each prefix of the group's filter. The user's right " +
				"[`groups=`](../operating/security.md#users) can also limit that user to certain groups.",
			"CREATE creates a [consumer group](../guides/consumer-groups.md). If the group exists with the same filter, " +
				"AFTER, TIMEOUT and TRIES, the command does nothing, whatever its FROM is. So every worker may send it at " +
				"startup. If the group exists with other settings, the command fails with INVALIDARG.",
			"CREATE compares ONPARK with that of an existing group only if you give the option. If you omit it, the " +
				"command succeeds whether the group has HOLD or OVERTAKE. In a store that still has [format " +
				"7](../operating/upgrading.md#ecluster-upgrade), every group behaves as with OVERTAKE.",
			"CREATE needs FROM for a new group, and fails with INVALIDARG without it. A store that still has format 7 " +
				"accepts a new group without FROM, and starts it at the first event.",
			"CREATE with AFTER DUE makes a group that delivers each event at its [due " +
				"time](../guides/consumer-groups.md#due-times) or later. Such a group needs store format 8, and has these " +
				"rules:\n\n" +
				"- An event without a due time is delivered at once.\n" +
				"- An event comes before an earlier one of its stream only if the earlier one is due later, or is parked. A " +
				"parked event never holds back its stream.\n" +
				"- Deleting an event cancels its job.\n" +
				"- With FROM LATEST or FROM TIME, the group also delivers events that were stored before that moment, if " +
				"they are due from that moment on. FROM can't be a position.",
			"UPDATE changes the settings that you give it, and leaves the others. The group keeps its progress, and current " +
				"leases keep their deadlines. After the error TIMEOUT, repeat the command.",
			"UPDATE with EVENTS, TAG or OR replaces all names and tags of the group's filter. The new filter applies to each " +
				"event that is stored after the reply. An earlier event that the group has not finished may be selected by the " +
				"old filter or by the new one.",
			"UPDATE with PREFIX replaces all prefixes of the filter, and needs the right to read both the old and the new " +
				"ones. After the reply, the group delivers no event of a prefix that you have dropped.",
			"UPDATE fails with INVALIDARG if the new filter does not select all unfinished jobs, which include the delayed " +
				"and the parked ones. It also fails if it would have to read more than 100,000 events of a bucket to find " +
				"that out. With FORCE, or in a store that still has format 7, it makes no such check.",
			"UPDATE with AFTER changes the delay of the events that the group has not yet read from the store, and AFTER 0 " +
				"removes the delay. A group can't change to or from AFTER DUE.",
			"UPDATE with ONPARK applies only to the events that are parked after the update.",
			"MOVE makes a group continue from another point, which FROM gives. The group delivers the events after that " +
				"point, even those that it has finished before, and skips the unfinished events before it. The move takes " +
				"effect in all buckets or in none. Parked events stay parked, and still hold back their streams, unless you " +
				"add DISCARD.\n\n" +
				"FROM TIME refers to the time at which a job could first be delivered. So in a group with a delay (AFTER) of " +
				"ten minutes, a move to 09:00 continues with the events that were stored from 08:50 on.",
			"MOVE never skips an event that still waits for the group's delay or for its own due time, not even with FROM " +
				"LATEST. To skip the events that wait for the delay, pause the group, remove the delay with `EGROUP UPDATE " +
				"<group> AFTER 0`, and then move the group.",
			"MOVE with AGAIN [runs jobs again](../operating/consumer-groups.md#run-jobs-again) under new idempotency keys, " +
				"and skips no job. The repeated jobs are called a *run*. The run reaches from the point that FROM gives to " +
				"the last job that the group had delivered, and its jobs have its name in the field `run`.\n\n" +
				"A group has one run at a time. If you move the group again with the same name after AGAIN, the run still " +
				"ends at the same job. With another name, a new run replaces the old one. Any unfinished jobs of the old run " +
				"that lie before the new FROM are still delivered, but without the field `run`.",
			"MOVE can take a group back to before a parked event. The group then delivers the earlier events of that " +
				"event's stream again. If one of them is parked in turn, it does not hold back the stream. If you discard " +
				"the original parked event before the group has caught up with it, the group may still deliver it after a " +
				"failover.",
			"MOVE with FROM LATEST can repeat jobs if you have just raised the group's delay (AFTER). The group moves to " +
				"the last event that is older than the new delay, but it may have finished younger events under the old " +
				"delay. These come again, with the same idempotency keys. DRYRUN counts them.",
			"MOVE invalidates the receipts with which workers acknowledge their current jobs, but does not stop the " +
				"workers' handlers. So pause the group first, or a job may be delivered again while its handler still " +
				"runs.\n\n" +
				"After the error TIMEOUT, the group may or may not have moved, and a second MOVE would repeat the jobs once " +
				"more. So first send the command with DRYRUN, whose counts show whether the group has moved.",
			"PAUSE [stops the deliveries](../operating/consumer-groups.md#pause-a-group) of a group, until RESUME or until " +
				"the time that UNTIL or FOR gives. EGREAD then waits as if the group had no events. Workers keep the events " +
				"that they hold, and can still acknowledge them or report a failure. The reply comes when the deliveries " +
				"have stopped in all buckets. After the error TIMEOUT, repeat the command.",
			"PAUSE on a group that is already paused can only lengthen the pause. So a worker that asks for a short pause " +
				"can't end an operator's longer one. If FOR lengthens a pause, the server adds a tenth to the given " +
				"duration, but no more than one second. CREATE and UPDATE don't change a pause.",
			"RESUME ends any pause, and does nothing if the group is not paused. After the error TIMEOUT, repeat the command.",
			"LIST lists the groups that the user may use, with their settings. Add ALL if you must know every group that " +
				"reads the streams which the user may write. The command then fails with NOPERM if the user's rights hide " +
				"such a group.",
			"STATE returns the settings of a group, and [how far it has got](../operating/consumer-groups.md#watch-a-group).",
			"STATE with EVENT says what the group has done with one event. It says `done` only once a worker has " +
				"acknowledged the event, and the group has stored that acknowledgement. If the event is trimmed, or the user " +
				"may not read it, the reply is NOTFOUND.",
			"CONSUMERS lists the group's workers: each one that holds events, or has sent a request in the last 30 seconds " +
				"over a connection that is still open. An EGREAD that waits with BLOCK counts as a new request every 2 seconds.",
			"PENDING shows what the group is waiting for. It lists the first unfinished event of each stream that is leased " +
				"to a worker, or that waits for a delay to end. While the group is busy, the pages may skip or repeat events.",
			"RETRY delivers delayed events at once, such as those that wait after a failure. It does not reset their count " +
				"of delivery attempts.",
			"PARKED lists the events on which the group has given up. The list comes in pages, and it is safe to replay or " +
				"discard events before you fetch the next page.",
			"REPLAY delivers parked events (those on which the group has given up) again, and resets their count of tries. " +
				"Without receipts, it replays all of them. The events that a parked event has held back come after it, in order.",
			"DISCARD removes events from the parked list, but not from the store. If these events have held back their " +
				"streams, the group then delivers the later events of those streams.",
			"DROP deletes a group and its progress. The events stay in their streams.",
			"If the subcommand RETRY, REPLAY or DISCARD fails with ERR, the group has reached a " +
				"[limit](limits.md#consumer-groups) in one bucket. The command may still have taken effect in the other " +
				"buckets.",
		},
		Returns: "CREATE, UPDATE, PAUSE, RESUME, MOVE and DROP: OK. RETRY, REPLAY and DISCARD: a number of events. " +
			"MOVE with DRYRUN, and all others: maps. docs/reference/commands.md has the fields.",
		Examples: []string{
			"EGROUP CREATE billing PREFIX order- EVENTS OrderPlaced FROM 0 TIMEOUT 30000 TRIES 5",
			"EGROUP UPDATE billing TIMEOUT 60000", "EGROUP UPDATE billing ONPARK OVERTAKE", "EGROUP LIST",
			"EGROUP CREATE expire PREFIX order- EVENTS OrderPlaced FROM LATEST AFTER 600000",
			"EGROUP CREATE renew PREFIX account- EVENTS PeriodOpened FROM 0 AFTER DUE",
			"EGROUP UPDATE billing EVENTS OrderPlaced,OrderPlacedV2",
			"EGROUP CREATE audit PREFIX order- TAG region:eu FROM 0",
			"EGROUP PAUSE billing", "EGROUP PAUSE billing FOR 30000", "EGROUP RESUME billing",
			"EGROUP MOVE billing FROM 0 DRYRUN", "EGROUP MOVE billing FROM TIME 1767225600000 AGAIN fix-1",
			"EGROUP CONSUMERS billing", "EGROUP PENDING billing COUNT 10", "EGROUP RETRY billing ALL",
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
	from      pullCommand
	sub       string
	dropsTags bool
}

var (
	egroupSubs = Keywords{
		"CREATE", "UPDATE", "PAUSE", "RESUME", "LIST", "STATE", "CONSUMERS", "PENDING", "RETRY", "PARKED", "REPLAY",
		"DISCARD", "MOVE", "DROP",
	}
	egroupOps = map[string]event.GroupOp{
		"CREATE": event.CreateGroup, "LIST": event.ListGroups, "STATE": event.DescribeGroup, "PARKED": event.ListParked,
		"REPLAY": event.ReplayParked, "DROP": event.DropGroup, "UPDATE": event.UpdateGroup,
		"DISCARD": event.DiscardParked, "CONSUMERS": event.ListConsumers, "PENDING": event.ListPending,
		"RETRY": event.RetryEvents, "PAUSE": event.PauseGroup, "RESUME": event.ResumeGroup, "MOVE": event.MoveGroup,
	}
	createOptions = Keywords{
		"PREFIX", "EVENTS", "TAG", "OR", "FROM", "REFILTER", "AFTER", "FORCE", "TIMEOUT", "TRIES", "ONPARK",
	}
	updateOptions = Keywords{
		"PREFIX", "EVENTS", "TAG", "OR", "ALLEVENTS", "DROPTAGS", "AFTER", "FORCE", "TIMEOUT", "TRIES", "ONPARK",
	}
	onParkValues = Keywords{"HOLD", "OVERTAKE"}
	allEvents    = Keywords{"ALL"}
	pageOptions  = Keywords{"FROM", "COUNT"}
)

func (c *egroup) Parse(a *Args) error {
	c.from = pullCommand{}
	c.dropsTags = false
	c.sub = a.Choice("subcommand", egroupSubs)
	op := egroupOps[c.sub]
	c.init(op)
	if op != event.ListGroups {
		c.req.Group.Name = a.groupName("group")
	}
	switch g := &c.req.Group; op {
	case event.CreateGroup:
		g.Name = strings.Clone(g.Name)
		g.Timeout = 30 * actor.Second
		g.Tries = 5
		c.parseSettings(a, createOptions)
	case event.UpdateGroup:
		c.parseUpdate(a)
	case event.PauseGroup:
		c.parsePause(a)
	case event.MoveGroup:
		c.parseMove(a)
	case event.DescribeGroup:
		if a.Accept(eventOption) {
			c.req.Op = event.DescribeJob
			c.query.ID = a.UUID("event id")
		}
	case event.ListGroups:
		c.req.All = a.Accept(allEvents)
	case event.ReplayParked, event.DiscardParked, event.RetryEvents:
		if !a.Accept(allEvents) && (a.More() || op != event.ReplayParked) {
			c.req.Receipts = a.receipts()
		}
	}
	for c.isPaged() && a.Option(pageOptions) {
		if a.Keyword == "FROM" {
			c.query.From = a.number("number", event.NoVersion)
		} else {
			c.query.Limit = a.dealCount()
		}
	}
	return a.End()
}

func (c *egroup) isPaged() bool { return c.req.Op == event.ListParked || c.req.Op == event.ListPending }

// parseSettings reads the options of CREATE or UPDATE.
func (c *egroup) parseSettings(a *Args, options Keywords) {
	g := &c.req.Group
	var filter *event.Filter
	for a.filteredOption(options, &filter) {
		switch a.Keyword {
		case "FROM":
			c.parseStart(a)
		case "REFILTER":
			c.from.refilter = true
		case "ALLEVENTS":
			c.req.Refilter = true
		case "FORCE":
			c.req.Force = true
		case "DROPTAGS":
			c.dropsTags = true
		case "AFTER":
			c.req.SetsAfter = c.req.Op == event.UpdateGroup
			g.AfterDue = a.Word(Keywords{dueWord}) != ""
			if !g.AfterDue {
				g.After = actor.Instant(a.Int("delay", int(event.AfterMax/actor.Millisecond))) * actor.Millisecond
			}
		case "TIMEOUT":
			g.Timeout = actor.Instant(a.positive("milliseconds", link.BlockMax)) * actor.Millisecond
		case "TRIES":
			g.Tries = a.positive("tries", event.TriesMax)
		case "ONPARK":
			g.OnPark = event.Hold
			if a.Choice("HOLD or OVERTAKE", onParkValues) == "OVERTAKE" {
				g.OnPark = event.Overtake
			}
		}
	}
	if filter != nil {
		g.Filter = *filter
	}
	for i := range g.Filter.PrefixCount() {
		if strings.HasSuffix(g.Filter.PrefixAt(i), "*") { // else the group would idle, and look healthy
			a.Fail(errWildcard)
		}
	}
}

// parseStart reads what follows the FROM of CREATE or MOVE.
func (c *egroup) parseStart(a *Args) {
	const want = "0, LATEST, TIME or a position"
	c.from.parseFrom(a, "position", want)
	if c.from.req.From > 0 {
		a.invalid("FROM", want, a.words[a.next-1])
	}
}

func (c *egroup) parseUpdate(a *Args) {
	if !a.More() {
		a.badUsage("missing PREFIX, EVENTS, TAG, ALLEVENTS, AFTER, TIMEOUT, TRIES or ONPARK")
	}
	c.parseSettings(a, updateOptions)
	f := &c.req.Group.Filter
	switch hasItems := f.Names != nil || f.Tags != nil; {
	case hasItems && c.req.Refilter:
		a.badUsage("ALLEVENTS excludes EVENTS, TAG and OR")
	case c.dropsTags && (f.Names == nil || guard.HasTags(f)):
		a.badUsage("DROPTAGS needs EVENTS with the names to select, and excludes TAG")
	case hasItems:
		c.req.Refilter = true
	}
	if c.dropsTags {
		f.Tags = []string{} // see guard.CheckNewFilter
	}
	if a.hasPrefix && f.Prefix == "" { // otherwise PREFIX "" would count as left out
		f.OtherPrefixes = append(f.OtherPrefixes, "")
	}
}

func (c *egroup) Run(call *Call) {
	switch c.req.Op {
	case event.CreateGroup, event.MoveGroup:
		pull := &event.Pull{Sources: make([]event.Source, call.Partitions()), Latest: c.from.latest, Since: c.from.since}
		for p := range pull.Sources {
			pull.Sources[p].Partition = event.PartitionID(p)
		}
		c.query.Pull = pull
		c.req.LacksStart = !c.from.hasFrom && call.isUpgraded()
		if !c.from.readPosition(call, &pull.At) {
			return
		}
	case event.ListParked, event.ListPending:
		c.beginPage(call, min(call.Options().Count, event.DealMax))
	}
	call.Query(&c.query)
}

func (c *egroup) Done(call *Call) {
	counts := c.req.Op == event.ReplayParked || c.req.Op == event.DiscardParked || c.req.Op == event.RetryEvents
	if err := c.query.Err; counts && err != nil && (c.req.Count > 0 || errors.Is(err, event.ErrTimeout)) {
		c.log(call, fmt.Sprintf("%s, and perhaps more: %v", c.counted(), err))
	}
	if c.req.Changed { // also if a bucket has not confirmed it
		c.logSettings(call)
	}
	if c.req.Changed && c.req.Op == event.CreateGroup && !c.from.hasFrom {
		call.Env().Hooks.Observe(&guard.Warning{Caller: "EGROUP CREATE", Cause: "a new group without FROM delivers all " +
			"stored events, and will be refused after ECLUSTER UPGRADE: say where it starts"})
	}
	switch {
	case c.isPaged():
		c.endPage(call)
	case errors.Is(c.query.Err, event.ErrPartly):
		call.Fail(Errorf(Err, "%v", c.query.Err))
	case errors.Is(c.query.Err, event.ErrNoJob):
		call.Fail(Errorf(NotFound, "%v", c.query.Err))
	case call.Failed(c.query.Err):
	case c.req.Op == event.ListGroups:
		call.Array(len(c.req.Groups))
		for _, g := range c.req.Groups {
			call.group(g, g.IsPausedAt(call.Env().Wall), 0)
		}
	case c.req.Op == event.DescribeGroup:
		call.groupState(&c.req)
	case c.req.Op == event.DescribeJob:
		call.jobState(c.req.Job, &c.req.Dealt)
	case c.req.Move.DryRun:
		call.movePreview(&c.req.Preview)
	case c.req.Op == event.ListConsumers:
		call.consumers(c.req.State.Consumers, true)
	case counts:
		call.Uint(c.req.Count)
		c.log(call, c.counted())
	case c.req.Op == event.DropGroup:
		call.OK()
		c.log(call, "")
	default:
		call.OK()
	}
	c.init(0)
}

// logSettings logs the settings of a group that was created, updated, paused, resumed or moved.
func (c *egroup) logSettings(call *Call) {
	if len(c.req.Groups) == 0 {
		return
	}
	g := c.req.Groups[0]
	if c.req.Op == event.PauseGroup || c.req.Op == event.ResumeGroup {
		c.log(call, describePause(g))
		return
	}
	if c.req.Op == event.MoveGroup {
		c.log(call, c.describeMove(g))
		return
	}
	text := fmt.Sprintf("PREFIX %q TIMEOUT %d TRIES %d", g.Filter.Prefix, g.Timeout/actor.Millisecond, g.Tries)
	if g.After > 0 {
		text += fmt.Sprintf(" AFTER %d", g.After/actor.Millisecond)
	}
	if g.AfterDue {
		text += " AFTER DUE"
	}
	if g.OnPark != 0 {
		text += " ONPARK " + strings.ToUpper(call.onPark(g))
	}
	if c.req.Refilter || !g.Filter.IsSimple() { // its tags may be personal data, which no erasure would reach here
		text += fmt.Sprintf(", revision %d of its filter", g.Revision)
	}
	c.log(call, text)
}

// counted says how many events were replayed, discarded or retried, and the partitions and sequences of the first ones
// named.
func (c *egroup) counted() string {
	const named = 20
	text := fmt.Sprintf("%d events", c.req.Count)
	for _, r := range c.req.Receipts[:min(len(c.req.Receipts), named)] {
		text += fmt.Sprintf(" [%d:%d]", r.Partition, r.Sequence)
	}
	return text
}

// log lets the node's log say who has changed the group.
func (c *egroup) log(call *Call, what string) {
	call.Env().Hooks.Observe(&fact.GroupChanged{
		User: call.User().Name, Command: "EGROUP " + c.sub, Group: c.req.Group.Name, What: what,
	})
}

// group begins a map with the settings of a group, which more pairs follow.
func (c *Call) group(g *event.Group, isPaused bool, more int) {
	more += int(min(pauseEnd(g, isPaused), 1))
	if !g.Filter.IsSimple() {
		more++
	}
	if g.After > 0 || g.AfterDue {
		more++
	}
	c.Map(7 + more)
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
	c.countIfAny("after_ms", uint64(g.After/actor.Millisecond))
	if g.AfterDue {
		c.Simple("after_due")
		c.Bool(true)
	}
	c.Simple("on_park")
	c.BulkString(c.onPark(g))
	c.Simple("paused")
	c.Bool(isPaused)
	c.countIfAny("paused_until", pauseEnd(g, isPaused))
	if g.Filter.IsSimple() {
		return
	}
	words := wordsOf(&g.Filter)
	c.Simple("filter")
	c.Array(len(words))
	for _, word := range words {
		c.BulkString(word)
	}
}

// onPark says what a group does with the later events of a stream when it parks an event now.
func (c *Call) onPark(g *event.Group) string {
	if g.HoldsStreams(c.link.node.Format()) {
		return "hold"
	}
	return "overtake"
}

func (c *Call) groupState(r *event.GroupRequest) {
	s := &r.State
	c.group(r.Groups[0], s.Paused > 0, 10+int(min(s.Due, 1))+int(min(s.Full, 1)))
	c.count("lag", s.Lag)
	c.count("lag_ms", uint64(s.LagMillis(c.Env().Wall)))
	c.count("pending", s.Pending)
	c.count("delayed", s.Delayed)
	c.count("delayed_ms", uint64(s.DelayedAge))
	c.count("parked", s.Parked)
	c.count("held", s.Held)
	c.count("missed", s.Missed)
	c.countIfAny("due_ms", uint64(s.Due))
	c.countIfAny("full_buckets", s.Full)
	c.Simple("consumers")
	c.consumers(s.Consumers, false)
	c.Simple("position")
	c.BulkString(r.Position.String())
}

func (c *Call) consumers(list []event.Consumer, withIdle bool) {
	pairs := 2
	if withIdle {
		pairs++
	}
	c.Array(len(list))
	for _, consumer := range list {
		c.Map(pairs)
		c.Simple("consumer")
		c.BulkString(consumer.Name)
		c.count("pending", consumer.Pending)
		if withIdle {
			c.count("idle_ms", uint64(consumer.Idle/actor.Millisecond))
		}
	}
}

func (c *Call) count(key string, n uint64) {
	c.Simple(key)
	c.Uint(n)
}

func (c *Call) countIfAny(key string, n uint64) {
	if n > 0 {
		c.count(key, n)
	}
}
