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
			"A tick stands for all events that the node has acknowledged or shown to any client so far. That of " +
				"ETICK also stands for the events in the replies to earlier commands of its pipeline. An append with " +
				"a tick as AFTER_TICK [comes after those events](../concepts.md#ordering), whichever node takes it. So " +
				"does every append that a node gets after its reply to ETICK with that AFTER_TICK. The Go and Java clients " +
				"do this when they [append at the leaders](../guides/clients.md#append-at-the-leaders).",
			"The tick in a reply also stands for the events of the command's AFTER_TICK, even if it is lower. A client " +
				"therefore replaces the tick that it has named. Of several ticks, it names the highest. The first is 0.",
			"AFTER_TICK never sets a clock. If the node's clock has not reached the tick, the node first reads from one " +
				"bucket after the other, until the clock has reached it or all buckets have answered. Later reads and " +
				"appends of the connection wait meanwhile. If a bucket can't be read, the command fails with UNAVAILABLE and " +
				"stores nothing. So a tick that is made up, or is from another store, costs time, and " +
				"works only while all buckets can be read.",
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

const noteAfterTick = "With AFTER_TICK, the append comes after the events that the [tick](#etick) stands for, and " +
	"the reply has the field tick, which also stands for the new events."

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
