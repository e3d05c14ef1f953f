package commands

import "sierradb/core/event"

// EPRead is the EPREAD module: it returns the next events of partitions and can wait for them.
var EPRead = Module{
	Spec: Spec{
		Name: "EPREAD",
		Usage: "*|<partition>[,<partition> ...] FROM <sequence>|<position>|LATEST|TIME <timestamp> " + usageFilter +
			" [COUNT <count>] [BLOCK <milliseconds>]",
		Summary: "Read events of one or more partitions from a place on, optionally waiting for new ones.",
		Group:   "partition",
		Flags:   Read,
		Right:   NeedsRead,
		Args: []Arg{
			argPartitions,
			{Name: "from", Token: "FROM", Type: "string", About: "the position that the last page returned; " +
				"0 for the beginning, LATEST for the end, or TIME and a timestamp; " +
				"for a single partition also the sequence of the first event"},
			argPrefix,
			argEvents,
			argCount,
			argBlock,
		},
		Notes: append([]string{
			"EPREAD * is the alternative to EPSUB for clients that can't handle pushes, " +
				"and what a read model over everything needs: begin with FROM 0, store the position of each event, " +
				"or that of the page, with what you have made of it, and go on from there.",
			"A position stands for a place in the store's history, on every node. It goes with the partitions that " +
				"were named, or some of them. Another store refuses it with WRONGPOS, " +
				"and so does one that was restored from an older backup and lacks events before it.",
			"The events of a bucket come in the order in which they were stored, so each partition and stream is in " +
				"order. Buckets take turns, which depend on COUNT and on where a page begins: " +
				"only with bucket.count = 1, which is chosen when the store is made, all events have one order.",
			"If an event is damaged, the page ends before it. The next one is refused with READERR, " +
				"which names the position to go on from without it.",
			"For one partition and a sequence, the map has no position: go on from the sequence after the last returned event.",
			noteBlock,
			notePages,
			noteTime,
		}, notesFilter...),
		Returns: "A map with has_more, position and events. " + returnsEvent + " Each event has its position, too.",
		Examples: []string{
			"EPREAD * FROM 0 COUNT 100", "EPREAD * FROM LATEST BLOCK 5000", "EPREAD 31 FROM 100 COUNT 50",
			"EPREAD 550e8400-e29b-41d4-a716-446655440000 FROM 0 BLOCK 5000",
			"EPREAD * FROM 0 PREFIX order- EVENTS OrderPlaced,OrderPaid", "EPREAD * FROM TIME 1767225600000",
		},
		Errors: inTableOrder([]Code{Syntax, InvalidArg, WrongPos}, readErrors),
	},
	New: func() Command { return new(epread) },
}

type epread struct {
	pullCommand
	all        bool
	partitions []event.PartitionID
}

var epreadOptions = Keywords{"FROM", "COUNT", "BLOCK", "PREFIX", "EVENTS"}

func (c *epread) Parse(a *Args) error {
	c.init(event.Selection{Kind: event.ScanPartition})
	c.all, c.partitions = false, c.partitions[:0]
	single := false
	if w, ok := a.nextArg("partition"); ok {
		c.all, c.partitions, single = a.partitionList(w, c.partitions)
	}
	for a.Option(epreadOptions) {
		if a.Keyword != "FROM" {
			c.option(a)
			continue
		}
		want := "a sequence, LATEST, TIME or a position"
		if !single {
			want = "0, LATEST, TIME or a position, since several partitions are read"
		}
		c.parseFrom(a, "sequence", want)
		if c.numbered && !single {
			if c.numbered = false; c.req.From > 0 {
				a.invalid("FROM", want, a.words[a.next-1])
			}
		}
	}
	c.requireFrom(a, "sequence")
	return a.End()
}

func (c *epread) Run(call *Call) {
	if c.numbered {
		c.req.Partition = c.partitions[0]
		c.run(call)
		return
	}
	if c.all {
		for id := range call.Partitions() {
			c.partitions = append(c.partitions, event.PartitionID(id))
		}
	}
	sources := make([]event.Source, 0, len(c.partitions))
	for _, id := range c.partitions {
		sources = append(sources, event.Source{Partition: id})
	}
	c.runPull(call, sources)
}

func (c *epread) Done(*Call) { c.batch.End(&c.req) }
