package commands

import "sierradb/core/event"

// EPScan is the EPSCAN module: it returns a range of a partition's events, by sequence.
var EPScan = Module{
	Spec: Spec{
		Name:    "EPSCAN",
		Usage:   "<partition> <start_sequence> <end_sequence> [COUNT <count>]",
		Summary: "Read a range of a partition's events, by sequence.",
		Group:   "partition",
		Flags:   Read,
		Right:   NeedsRead,
		Args: []Arg{
			argPartition,
			{Name: "start_sequence", Type: "string", About: "sequence to begin with; - for the first, + for the last"},
			{Name: "end_sequence", Type: "string", About: "sequence to end with; + for the last, - for the first"},
			argCount,
		},
		Notes: []string{
			"Both ends are inclusive. If the start is above the end, the range is empty.",
			noteBackwards,
			notePages,
		},
		Returns:  "A map with has_more and events. " + returnsEvent,
		Examples: []string{"EPSCAN 31 100 200 COUNT 50", "EPSCAN 550e8400-e29b-41d4-a716-446655440000 - + COUNT 100"},
		Errors:   inTableOrder([]Code{Syntax, InvalidArg}, readErrors),
	},
	New: func() Command { return new(epscan) },
}

var argPartition = Arg{
	Name: "partition", Type: "string", About: "a partition id, counted from 0, or a partition key, " +
		"which stands for the partition of that key: a UUID, or a stream id in braces",
}

type epscan struct {
	req      event.Query
	hasCount bool // COUNT was given
	batch    Page
}

var epscanOptions = Keywords{"COUNT"}

func (c *epscan) Parse(a *Args) error {
	c.hasCount, c.batch = false, Page{}
	c.req = event.Query{Selection: event.Selection{Kind: event.ScanPartition, Partition: a.Partition()}, Sink: &c.batch}
	a.Bounds("sequence", &c.req.Selection)
	for a.Option(epscanOptions) {
		c.req.Limit, c.hasCount = a.Count(), true
	}
	return a.End()
}

func (c *epscan) Run(call *Call) {
	if c.req.From > c.req.To {
		replyEmptyBatch(call)
		return
	}
	if !c.hasCount {
		c.req.Limit = call.Options().Count
	}
	c.batch.Begin(call)
	call.Query(&c.req)
}

func (c *epscan) Done(*Call) { c.batch.End(&c.req) }
