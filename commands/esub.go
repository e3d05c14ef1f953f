package commands

import (
	"strings"

	"sierradb/commands/internal/clienttext"
	"sierradb/core/event"
	"sierradb/core/route"
)

// ESub is the ESUB module: it subscribes to the events of streams.
var ESub = Module{
	Spec: Spec{
		Name: "ESUB",
		Usage: "<stream_id> [PARTITION_KEY <partition_key>] [<stream_id> [PARTITION_KEY <partition_key>] ...] " +
			"[FROM LATEST | FROM <version> | FROM <position> | FROM TIME <timestamp> | " +
			"FROM MAP <stream_id>=<version> ...] [WINDOW <size>]",
		Summary: "Subscribe to the events of one or more streams.",
		Group:   "stream",
		Flags:   Read | BesideEvents,
		Right:   NeedsRead,
		Args: []Arg{
			{Name: "stream", Type: "block", Multiple: true, About: "a stream to subscribe to",
				Args: []Arg{argStream, argReadKey}},
			{Name: "from", Token: "FROM", Type: "string", Optional: true,
				About: "LATEST (the default), the version to start at, a position, TIME and a timestamp, " +
					"or MAP and a list of <stream_id>=<version>"},
			argWindow,
		},
		Notes: append([]string{
			"FROM MAP gives each stream its own first version, as in `user-1=10`. A stream for which you give no such pair " +
				"starts at LATEST. A pair for a stream that you don't subscribe to is ignored. A stream id may contain =, " +
				"because the version follows the last = of the pair. If you subscribe to one stream id under several " +
				"partition keys, give one pair for all of them, or a pair for each, in the order of the keys.",
			"A stream whose id is FROM, WINDOW or PARTITION_KEY must come first, or the node takes the id for an option.",
			noteTime,
		}, notesSubscription...),
		Returns: returnsSubscription,
		Examples: []string{
			"ESUB user-123", "ESUB user-123 FROM 50 WINDOW 100",
			"ESUB user-1 user-2 user-3 FROM MAP user-1=10 user-2=20 user-3=30 WINDOW 50",
		},
		Errors: inTableOrder([]Code{Syntax, InvalidArg, WrongKey, WrongPos, Busy}, readErrors),
	},
	New: func() Command { return new(esub) },
}

var argWindow = Arg{
	Name: "size", Token: "WINDOW", Type: "integer", Optional: true,
	About: "maximum number of delivered events that are not yet acknowledged, at least 1; unlimited by default",
}

// notesSubscription hold for ESUB and EPSUB.
var notesSubscription = []string{
	"Events arrive as pushes, [in order](../guarantees.md#order) and without gaps or duplicates: first the existing " +
		"events from FROM on, and then each new one.",
	"Each event comes with a cursor, a number by which EACK acknowledges it. For a subscription to one stream, the " +
		"cursor is the event's version. For a single partition, it is the event's sequence. For any other subscription, it " +
		"is a counter that starts at 0.",
	"If the subscription starts at a time, or at a position from EPREAD or from an earlier push, each push has a " +
		"fifth element: the position after its event.",
	"The node sends no further events while WINDOW events are unacknowledged, or while the client does not read.",
	"Send HELLO 3 before you subscribe. In RESP2, a client can't tell events from replies, so a subscribed RESP2 " +
		"connection accepts only ESUB, EPSUB, EACK, EUNSUB, PING, RESET and QUIT. redis-cli may send any command, but " +
		"prints the events only with the reply to its next one. To watch events as they come, use [sierradb " +
		"tail](tools.md#tail).",
	"If a subscription reads from several buckets, and one is unavailable, the whole subscription pauses. If the " +
		"outage lasts, the node ends the subscription. To let the subscription wait instead, and resume without a gap, " +
		"first send CLIENT KEEP-SUBSCRIPTIONS ON. ON is the default for the Rust library redis-rs, which the node " +
		"recognizes by CLIENT SETINFO LIB-NAME.",
	"A subscription ends with EUNSUB, with RESET, or when the connection closes. If the node ends it, the client gets " +
		"the push `[closed, id, cursor of the next event, reason, from]`. To resume, subscribe again with that push's " +
		"`from` as FROM. If the subscription was started at a position, `from` is a position. Otherwise it has the " +
		"versions or sequences to give after FROM MAP.",
	"If the next event is corrupt, the node ends the subscription with the reason READERR. To skip that event, " +
		"subscribe again from the position, version or sequence that the error's text gives after the words `go on from`.",
}

const returnsSubscription = "The id of the subscription, a UUID as a simple string. The push `[subscribe, id, number " +
	"of the connection's subscriptions]` follows, and then the push `[message, id, cursor, event]` for each event. In " +
	"RESP2, pushes are sent as arrays, except to redis-cli, which always gets pushes."

type esub struct {
	subscribeCommand
	streams []event.StreamKey // in the order given; Run removes duplicates
	keyed   []bool            // by stream: whether PARTITION_KEY was given
	named   int               // how many streams were given, duplicates included
}

// streamsMax is the most streams that a subscription may name: a replica looks up all of its
// bucket in one step.
const streamsMax = 1 << 14

var esubKey = Keywords{"PARTITION_KEY"}

func (c *esub) Parse(a *Args) error {
	c.reset()
	c.streams = nil
	c.keyed = c.keyed[:0]
	c.named = 0
	for a.err == nil {
		if c.named > 0 && clienttext.IsWord(a.words[a.next], "PARTITION_KEY") {
			a.badUsage("unexpected PARTITION_KEY, expected a stream id, FROM or WINDOW")
			break
		}
		if c.named == streamsMax {
			a.Fail(Errorf(InvalidArg, "a subscription may name %d streams, got more: use several, or EPSUB", streamsMax))
			break
		}
		c.streams = append(c.streams, event.StreamKey{ID: strings.Clone(a.Stream())})
		c.keyed = append(c.keyed, false)
		c.named++
		if a.Word(esubKey) != "" {
			c.streams[len(c.streams)-1].Key = a.PartitionKey()
			c.keyed[len(c.keyed)-1] = true
		}
		if !a.More() || clienttext.IsWord(a.words[a.next], "FROM") || clienttext.IsWord(a.words[a.next], "WINDOW") {
			break
		}
	}
	for a.Option(subscribeOptions) {
		c.option(a, "version")
	}
	c.single = c.named == 1
	return a.End()
}

func (c *esub) Run(call *Call) {
	seen := make(map[event.StreamKey]bool, len(c.streams))
	kept, sources := c.streams[:0], make([]event.Source, 0, len(c.streams))
	for i, key := range c.streams {
		if !c.keyed[i] {
			key.Key = route.HomeOf(key.ID)
		}
		if !seen[key] {
			seen[key] = true
			kept = append(kept, key)
			sources = append(sources, event.Source{
				Partition: route.PartitionOf(key.Key, call.Partitions()), Stream: &kept[len(kept)-1], Home: !c.keyed[i],
			})
		}
	}
	c.run(call, sources, c.startPositions(kept))
	c.streams = nil // they belong to the subscription now
	c.from.pairs = c.from.pairs[:0]
}

// startPositions returns the version that each stream starts at.
func (c *esub) startPositions(streams []event.StreamKey) []uint64 {
	next := make([]uint64, len(streams))
	for i := range next {
		next[i] = c.from.fallback()
	}
	if len(c.from.pairs) == 0 {
		return next
	}
	pairs := make(map[string][]uint64, len(c.from.pairs))
	for _, p := range c.from.pairs {
		pairs[string(p.name)] = append(pairs[string(p.name)], p.at)
	}
	used := make(map[string]int)
	for i := range streams {
		id := streams[i].ID
		list, n := pairs[id], used[id]
		used[id]++
		if len(list) == 1 {
			n = 0
		}
		if n < len(list) {
			next[i] = list[n]
		}
	}
	return next
}

func (c *esub) Done(call *Call) { c.reply(call) }
