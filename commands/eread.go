package commands

import (
	"strings"

	"sierradb/core/event"
	"sierradb/core/route"
)

// ERead is the EREAD module: it returns the next events of a stream and can wait for them.
var ERead = Module{
	Spec: Spec{
		Name: "EREAD",
		Usage: "<stream_id> FROM <version>|<position>|LATEST|TIME <timestamp> [PARTITION_KEY <partition_key>] " +
			"[COUNT <count>] [BLOCK <milliseconds>] [RESUME] " + usagePacked,
		Summary: "Read events of a stream from a version, optionally waiting for new ones.",
		Group:   "stream",
		Flags:   Read,
		Right:   NeedsRead,
		Args: []Arg{
			argStream,
			{Name: "from", Token: "FROM", Type: "string", About: "the version of the first event; LATEST for the end; " +
				"TIME and a timestamp; or a position, which may also come from EPREAD *"},
			argReadKey,
			argCount,
			argBlock,
			argResume,
			argPacked,
		},
		Notes: []string{
			"If the read starts at LATEST, a time or a position, the page and each of its events have the field " +
				"`position`. To continue, pass the page's position as FROM. If a restore has lost events before that " +
				"position, the read fails with WRONGPOS, unless you add RESUME, which [EPREAD](#epread) explains.",
			noteBlock,
			notePages,
			noteTrimmed,
			noteTime,
		},
		Returns:  "A map with has_more and events. " + returnsEvent,
		Examples: []string{"EREAD my-stream FROM 0 COUNT 50", "EREAD my-stream FROM 51 BLOCK 5000"},
		Errors:   inTableOrder([]Code{Syntax, InvalidArg, WrongKey, WrongPos, TooNew}, readErrors),
	},
	New: func() Command { return new(eread) },
}

var argBlock = Arg{
	Name: "milliseconds", Token: "BLOCK", Type: "integer", Optional: true,
	About: "how long to wait for an event if there is none; 0 means for ever",
}

const noteBlock = "With BLOCK, a read that finds no event waits for one. It returns an empty page when the time is " +
	"up, or when the node shuts down. While the read waits, the replies to the connection's later commands wait, too, " +
	"although an EACK still takes effect, and subscriptions still push events. So give a read with BLOCK a connection " +
	"of its own, whose [timeout](../guides/redis-libraries.md) is longer than BLOCK."

type eread struct{ pullCommand }

var ereadOptions = Keywords{"FROM", "PARTITION_KEY", "COUNT", "BLOCK", "PACKED", "RESUME"}

func (c *eread) Parse(a *Args) error {
	c.init(event.Selection{Kind: event.ScanStream})
	a.StreamKey(&c.req.Selection)
	for a.Option(ereadOptions) {
		switch a.Keyword {
		case "PARTITION_KEY":
			a.OtherKey(&c.req.Selection)
		case "FROM":
			c.parseFrom(a, "version", "a version, LATEST, TIME or a position")
		default:
			c.option(a)
		}
	}
	c.requireFrom(a, "version")
	return a.End()
}

func (c *eread) Run(call *Call) {
	if c.numbered {
		c.run(call)
		return
	}
	// The subscription that this needs may outlive the command.
	key := event.StreamKey{Key: c.req.Stream.Key, ID: strings.Clone(c.req.Stream.ID)}
	c.runPull(call, []event.Source{
		{Partition: route.PartitionOf(key.Key, call.Partitions()), Stream: &key, Home: c.req.Home},
	})
}

func (c *eread) Done(call *Call) {
	c.batch.End(&c.req)
	c.req.Stream.ID = ""
}
