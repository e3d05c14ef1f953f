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
			"A tick is a reading of a node's logical clock. It covers each event that the node has acknowledged or shown to " +
				"any client so far, also in the replies to earlier commands of the same pipeline. An append with a tick as " +
				"AFTER_TICK [comes after the events](../concepts.md#ordering) that the tick covers, whichever node takes it. So " +
				"does every append that a node gets after it has answered ETICK with that AFTER_TICK.",
			"The tick in a reply also covers the events of the command's AFTER_TICK, even if it is lower. So a client begins " +
				"with 0, and replaces the tick that it has sent by that of the reply. If it has several, it sends the highest.",
			"AFTER_TICK never sets a clock. A node whose clock is behind the tick first reads from its buckets, until the " +
				"clock has reached the tick or all have answered. The connection's later reads and appends wait meanwhile. If a " +
				"bucket can't be read, the command fails with UNAVAILABLE and stores nothing.",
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

const noteAfterTick = "With AFTER_TICK, the append comes after the events that the [tick](#etick) covers, and the " +
	"reply has the field tick, which also covers the new events."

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

// renewTick writes the reply to ETICK anew when it is sent. Earlier commands of a pipeline may have ended since it ran,
// and the tick has to stand for their events.
func (s *Session) renewTick(c *Call) {
	if cmd, ok := c.cmd.(etick); ok && c.code == "" {
		s.heldBytes -= len(c.buf)
		c.buf = c.buf[:c.start]
		cmd.Run(c)
		s.heldBytes += len(c.buf)
	}
}

// tickField adds a tick to a reply. The clock has passed the ticks of all events that the node has told of.
func (c *Call) tickField() {
	c.Simple("tick")
	c.Int(c.s.env.NextTick())
}
