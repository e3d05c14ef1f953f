package commands

// ETick is the ETICK module: it returns a tick of the node's logical clock.
var ETick = Module{
	Spec: Spec{
		Name:    "ETICK",
		Usage:   "[AFTER_TICK <tick>]",
		Summary: "Get a tick, which keeps the order of causes and effects across nodes.",
		Group:   "server",
		Since:   "0.5.0",
		Flags:   Connection,
		Right:   NeedsLogin,
		Args:    []Arg{argAfterTick},
		Notes: []string{
			"A client needs ticks only if it uses several nodes, and readers must get [its events in " +
				"order](../guarantees.md#order). A tick is a reading of a node's logical clock. It stands for each event that " +
				"the node has acknowledged or shown to any client so far, including the replies to earlier commands of the same " +
				"pipeline.",
			"For example, read an order at node 1, and send ETICK there. Then append its invoice at node 2, with that tick as " +
				"AFTER_TICK, and every reader gets the order first. You can also send ETICK with AFTER_TICK to node 2: once node " +
				"2 has replied, all appends that it gets come after the order.",
			"A client needs to keep only one tick. It first sends AFTER_TICK 0, and from then on the tick from the last " +
				"reply. That tick may be a lower number than the one that was sent, but still stands for all the same events. If " +
				"concurrent commands return several ticks, the client sends the highest.",
			"AFTER_TICK never sets a node's clock, so a wrong tick does no harm to others. A node whose clock is behind the " +
				"tick catches up by reading from its buckets, until its clock has reached the tick or all buckets have answered. " +
				"The connection's later reads and appends wait meanwhile. If a bucket can't be read, the command fails with " +
				"UNAVAILABLE and stores nothing.",
		},
		Returns:  "A map with tick, a number below 2^63.",
		Examples: []string{"ETICK", "ETICK AFTER_TICK 1760745600000000000"},
		Errors:   []Code{Syntax, InvalidArg, Unavailable},
	},
	New: func() Command { return etick{} },
}

var argAfterTick = Arg{
	Name: "tick", Token: "AFTER_TICK", Type: "integer", Optional: true,
	About: "the [tick](#etick) of an earlier reply from any node, or 0",
}

const noteAfterTick = "AFTER_TICK is for clients that use several nodes. A [tick](#etick) stands for the events that " +
	"a node had acknowledged or shown when it gave out that tick. Readers get the new events after those events. The " +
	"reply then has the field tick, which stands for the new events, too."

var afterTickWord = Keywords{"AFTER_TICK"}

type etick struct{}

func (etick) Parse(a *Args) error {
	for a.Option(afterTickWord) {
		a.readAfterTick()
	}
	return a.End()
}

func (etick) Run(call *Call) {
	call.Map(1)
	call.tickField()
}

func (etick) Done(*Call) {}

// tickField adds a tick to a reply. The clock has passed the ticks of all events that the node has told of.
func (c *Call) tickField() {
	c.Simple("tick")
	c.Int(c.Env().NextTick())
}
