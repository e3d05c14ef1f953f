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
			"A client needs to keep only one tick. It sends AFTER_TICK 0 with its first command, and with each later one " +
				"the tick from the last reply. A reply's tick may be a lower number than the tick that was sent, but it " +
				"still stands for all events that the sent tick stood for. If concurrent commands return several ticks, the " +
				"client keeps the highest.",
			"A node never copies the tick of AFTER_TICK into its logical clock, so a wrong tick does no harm to other " +
				"clients. If the node's logical clock is behind the given tick, the node reads from its buckets, which " +
				"advances that clock. It stops when the clock has reached the tick, or all buckets have answered. Until " +
				"then, the connection's later reads and appends wait. If a bucket can't be read, the command fails with " +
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

const noteAfterTick = "AFTER_TICK keeps a cause before its effect when a client uses several nodes. Pass it a " +
	"[tick](#etick) (a reading of a logical clock) that you have got from the node that you used before. Readers then " +
	"get this append after all events that the other node had acknowledged or shown when it gave out the tick. The " +
	"reply has a new tick in the field `tick`, which you pass to your next append."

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
