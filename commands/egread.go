package commands

import (
	"strings"

	"sierradb/commands/internal/link"
	"sierradb/core/actor"
	"sierradb/core/event"
)

// EGRead is the EGREAD module: it hands a consumer the next events of its group.
var EGRead = Module{
	Spec: Spec{
		Name:    "EGREAD",
		Usage:   "<group> <consumer> [COUNT <count>] [BLOCK <milliseconds>] [WITHSUSPECT]",
		Summary: "Lease the next events of a consumer group, optionally waiting for some.",
		Group:   "group",
		Since:   "0.2.0",
		Flags:   Read,
		Right:   NeedsRead,
		Args: []Arg{
			argGroup,
			{Name: "consumer", Type: "string", About: "a name for this worker, which EGROUP STATE shows: 1 to 128 bytes of " +
				"UTF-8"},
			{Name: "count", Token: "COUNT", Type: "integer", Optional: true,
				About: "the most events to return; 10 by default, and never more than 1000"},
			argBlock,
			{Name: "withsuspect", Token: "WITHSUSPECT", Type: "pure-token", Optional: true,
				About: "add the field `suspect` to an event that the consumer must handle alone"},
		},
		Notes: []string{
			"EGREAD [leases the stream](../guides/consumer-groups.md#guarantees) of each returned event to the consumer, so " +
				"that no other consumer gets events of that stream meanwhile. That also holds for a group that selects by tags. " +
				"An event comes only when the earlier events of its stream are finished, or are in the same reply.",
			"An event that may have crashed a worker is called *suspect*. That is an event whose last consumer let its " +
				"lease expire or disconnected, or one that has failed before and is on its last attempt. EGREAD returns a " +
				"suspect event in a reply of its own. A worker that runs several jobs at once must run that job alone. " +
				"Otherwise another crash would also fail the other jobs, and could get them parked.",
			"The reply may have fewer events than COUNT although more are waiting. If a bucket is unavailable, EGREAD " +
				"returns the events of the other buckets within a second. It returns the unavailable bucket's error only if " +
				"the other buckets have no events.",
		},
		Returns: "A map with events. " + returnsEvent + " Each event also has its `receipt`, for EGACK or EGFAIL, and " +
			"`tries`: the number of this delivery attempt.",
		Examples: []string{"EGREAD billing worker-1", "EGREAD billing worker-1 COUNT 100 BLOCK 5000"},
		Errors:   groupErrors,
	},
	New: func() Command { return new(egread) },
}

var argGroup = Arg{Name: "group", Type: "string", About: aboutGroup}

type egread struct{ groupCommand }

var egreadOptions = Keywords{"COUNT", "BLOCK", "WITHSUSPECT"}

func (c *egread) Parse(a *Args) error {
	c.init(event.ReadGroup)
	c.req.Group.Name = a.groupName("group")
	c.req.Consumer = strings.Clone(a.groupName("consumer")) // it outlives the command
	for a.Option(egreadOptions) {
		switch a.Keyword {
		case "COUNT":
			c.query.Limit = a.dealCount()
		case "WITHSUSPECT":
			c.req.MarksSuspects = true
		default:
			c.query.Wait, c.query.Timeout = true, actor.Instant(a.Int("milliseconds", link.BlockMax))*actor.Millisecond
		}
	}
	return a.End()
}

func (c *egread) Run(call *Call) {
	c.beginPage(call, 10)
	call.Query(&c.query)
}

func (c *egread) Done(call *Call) {
	c.endPage(call)
	c.init(0)
}
