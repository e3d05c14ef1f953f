package commands

import (
	"sierradb/core/actor"
	"sierradb/core/event"
)

// EGAck is the EGACK module: it tells a group that events are done.
var EGAck = Module{
	Spec: Spec{
		Name:    "EGACK",
		Usage:   "<group> <receipt> [<receipt> ...]",
		Summary: "Tell a group that events are done.",
		Group:   "group",
		Flags:   Write,
		Right:   NeedsRead,
		Args: []Arg{
			argGroup,
			{Name: "receipt", Type: "string", Multiple: true, About: "as EGREAD has returned it; at most 10000"},
		},
		Notes: []string{
			"A receipt counts for the earlier events of its stream in the same reply, too. One that comes after the event " +
				"was taken back counts for that event only. Any connection to any node may send it, and may repeat it.",
			"Acknowledgements are stored once a second. If a bucket's leader changes before that, the events come again.",
		},
		Returns:  "How many events are done that were not before.",
		Examples: []string{"EGACK billing RACsLQ1mAB8AAAAAAAAABwgqgL1vPJoX"},
		Errors:   receiptErrors,
	},
	New: func() Command { return new(egack) },
}

// EGFail is the EGFAIL module: it gives an event back to its group.
var EGFail = Module{
	Spec: Spec{
		Name:    "EGFAIL",
		Usage:   "<group> <receipt> [DELAY <milliseconds> | PARK]",
		Summary: "Give an event back to its group, to be tried again or parked.",
		Group:   "group",
		Flags:   Write,
		Right:   NeedsRead,
		Args: []Arg{
			argGroup,
			{Name: "receipt", Type: "string", About: "as EGREAD has returned it"},
			{Name: "milliseconds", Token: "DELAY", Type: "integer", Optional: true,
				About: "how long the event and its stream wait; 0 by default"},
			{Name: "park", Token: "PARK", Type: "pure-token", Optional: true, About: "park it, whatever tries are left"},
		},
		Notes: []string{
			"The later events of its stream in the same reply are taken back with it, at no cost to their tries: " +
				"the consumer must leave them alone. The earlier ones stay with it.",
			"An event that has had the group's TRIES is parked, and its stream goes on without it.",
		},
		Returns: "1, or 0 if the event is done, parked or with another consumer.",
		Examples: []string{
			"EGFAIL billing RACsLQ1mAB8AAAAAAAAABwgqgL1vPJoX DELAY 5000", "EGFAIL billing RACsLQ1mAB8AAAAAAAAABwgqgL1vPJoX PARK",
		},
		Errors: receiptErrors,
	},
	New: func() Command { return &egack{fails: true} },
}

var receiptErrors = []Code{Syntax, InvalidArg, Unavailable, Timeout, NotFound}

type egack struct {
	groupCommand
	fails bool
}

var egfailOptions = Keywords{"DELAY", "PARK"}

func (c *egack) Parse(a *Args) error {
	c.init(event.AckEvents)
	c.req.Group.Name = a.groupName("group")
	if a.Left() > event.ReceiptsMax {
		a.Fail(Errorf(InvalidArg, "receipts must be at most %d, got %d", event.ReceiptsMax, a.Left()))
		return a.End()
	}
	c.req.Receipts = make([]event.Receipt, 0, a.Left())
	for first := true; first || !c.fails && a.More(); first = false {
		c.req.Receipts = append(c.req.Receipts, a.receipt())
	}
	if !c.fails {
		return a.End()
	}
	if c.req.Op = event.FailEvents; a.Option(egfailOptions) {
		if c.req.Park = a.Keyword == "PARK"; !c.req.Park {
			c.req.Delay = actor.Instant(a.Int("milliseconds", blockMax)) * actor.Millisecond
		}
	}
	return a.End()
}

func (a *Args) receipt() event.Receipt {
	w, given := a.nextArg("receipt")
	r, ok := event.ParseReceipt(w)
	if given && (!ok || int(r.Partition) >= a.partitions) {
		a.invalid("receipt", "one that EGREAD has returned", w)
	}
	return r
}

func (c *egack) Run(call *Call) { c.run(call) }

func (c *egack) Done(call *Call) {
	if c.query.Err == nil {
		call.Uint(c.req.Count)
	} else if why := Coded(c.query.Err); why.Code == ReadErr || why.Code == DBOpFailed {
		// No event was asked for. What the consumer has to do is to say it again, here or at another node.
		call.Fail(Errorf(Unavailable, "the state of the group can't be read: %s", why.Text))
	} else {
		call.Fail(why)
	}
	c.init(0)
}
