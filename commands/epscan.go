package commands

import "sierradb/core/event"

// EPScan is the EPSCAN module: it returns a range of a partition's events, by sequence.
var EPScan = Module{
	Spec: Spec{
		Name:    "EPSCAN",
		Usage:   "<partition> <start_sequence> <end_sequence> " + usageFilter + " [COUNT <count>]",
		Summary: "Read a range of a partition's events, by sequence.",
		Group:   "partition",
		Flags:   Read,
		Right:   NeedsRead,
		Args: []Arg{
			argPartition,
			{Name: "start_sequence", Type: "string", About: "sequence to begin with; - for the first, + for the last"},
			{Name: "end_sequence", Type: "string", About: "sequence to end with; + for the last, - for the first"},
			argPrefixes,
			argEvents,
			argFilterTags,
			argOr,
			argCount,
		},
		Notes: append([]string{
			"Both ends are inclusive. If the start is above the end, the range is empty.",
			"With a filter, EPSCAN finds the newest matching events, so its range must go backwards, as `+ -` does. While " +
				"has_more is true, ask for the next page with the range `<next_start> -`, where next_start is a field of the " +
				"reply. To read forward with a filter, use EPREAD.",
			"After such a scan, you can append on the condition that no matching event has been stored since. To do so, " +
				"give the first page's next_sequence as the FROM of a [condition](#etappend).",
			noteBackwards,
			notePages,
		}, notesFilter...),
		Returns: "A map with has_more and events, and with a filter next_sequence and next_start. " + returnsEvent,
		Examples: []string{
			"EPSCAN 31 100 200 COUNT 50", "EPSCAN 550e8400-e29b-41d4-a716-446655440000 - + COUNT 100",
			"EPSCAN {shop} + - PREFIX {shop} TAG invoice COUNT 1",
		},
		Errors: inTableOrder([]Code{Syntax, InvalidArg}, readErrors),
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

var epscanOptions = Keywords{"COUNT", "PREFIX", "EVENTS", "TAG", "OR"}

var errForwardFilter = Errorf(Syntax, "EPSCAN takes a filter only with a backward range, which starts with + or ends "+
	"with -: to read forward, use EPREAD <partition> FROM <sequence> with the filter")

func (c *epscan) Parse(a *Args) error {
	c.hasCount, c.batch = false, Page{}
	c.req = event.Query{Selection: event.Selection{Kind: event.ScanPartition, Partition: a.Partition()}, Sink: &c.batch}
	a.Bounds("sequence", &c.req.Selection)
	for a.filteredOption(epscanOptions, &c.req.Filter) {
		c.req.Limit, c.hasCount = a.Count(), true
	}
	if c.req.Filter != nil && !c.req.Reverse {
		a.Fail(errForwardFilter)
	}
	return a.End()
}

func (c *epscan) Run(call *Call) {
	if c.req.Filter != nil { // even for an empty range, only the store knows next_sequence
		c.req.From = min(c.req.From, event.NoVersion)
		c.batch.position = nextSequenceMax + nextStartMax
	} else if c.req.From > c.req.To {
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
