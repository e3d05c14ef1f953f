package commands

import "sierradb/core/event"

// EScan is the ESCAN module: it returns a range of a stream's events, by version.
var EScan = Module{
	Spec: Spec{
		Name:    "ESCAN",
		Usage:   "<stream_id> <start_version> <end_version> [PARTITION_KEY <partition_key>] [COUNT <count>]",
		Summary: "Read a range of a stream's events, by version.",
		Group:   "stream",
		Flags:   Read,
		Right:   NeedsRead,
		Args: []Arg{
			argStream,
			{Name: "start_version", Type: "string", About: "version to begin with; - for the first, + for the last"},
			{Name: "end_version", Type: "string", About: "version to end with; + for the last, - for the first"},
			argReadKey,
			argCount,
		},
		Notes: []string{
			"Both ends are inclusive. The result is empty if the stream doesn't exist or the start is above the end.",
			noteBackwards,
			notePages,
			noteTrimmed,
		},
		Returns: "A map with has_more and events. " + returnsEvent,
		Examples: []string{
			"ESCAN my-stream 0 100 COUNT 50", "ESCAN my-stream + - COUNT 1",
			"ESCAN my-stream - + PARTITION_KEY 550e8400-e29b-41d4-a716-446655440000",
		},
		Errors: inTableOrder([]Code{Syntax, InvalidArg, WrongKey, TooNew}, readErrors),
	},
	New: func() Command { return new(escan) },
}

// Arguments that reads share.
var (
	argStream  = Arg{Name: "stream_id", Type: "string", About: "the stream, 1 to 255 bytes of UTF-8 without NUL"}
	argReadKey = Arg{
		Name: "partition_key", Token: "PARTITION_KEY", Type: "string", Optional: true,
		About: "the PARTITION_KEY that the events were appended with, if any",
	}
	argCount = Arg{
		Name: "count", Token: "COUNT", Type: "integer", Optional: true, About: "maximum number of events; 100 by default",
	}
)

const noteBackwards = "ESCAN and EPSCAN read backwards if the range starts with + or ends with -, as `+ -` does. If " +
	"such a page ends with version or sequence 42, ask for the next page with the range `41 -`."

const notePages = "A read returns its events in pages. While the reply's `has_more` is true, read again. Continue " +
	"from the reply's `position` or `next_sequence` if it has one, and otherwise from after its last event. A position " +
	"is an opaque string that says how far the read has come. COUNT has no upper limit, but a page ends before it " +
	"would exceed the setting reply.max_bytes.\n\n" +
	"A page with `position` or `next_sequence` may be empty although `has_more` is true, because the node has skipped " +
	"many events that are trimmed or don't match the filter. Any other page is empty only if no event is left, or " +
	"COUNT is 0."

const noteTrimmed = "The page of a trimmed stream also has first_version, the oldest version that is kept. Such a " +
	"page's has_more may be true although only trimmed events follow. If a part of the bucket's log is corrupt, " +
	"first_version may be too low, and name an event in that part which a retention policy has already deleted."

// escan is one ESCAN in flight. Its Page is the sink of the query: the store hands it each event that it reads.
type escan struct {
	req      event.Query
	hasCount bool // COUNT was given
	batch    Page
}

var escanOptions = Keywords{"PARTITION_KEY", "COUNT"}

func (c *escan) Parse(a *Args) error {
	c.hasCount, c.batch = false, Page{}
	c.req = event.Query{Selection: event.Selection{Kind: event.ScanStream}, Sink: &c.batch}
	a.StreamKey(&c.req.Selection)
	a.Bounds("version", &c.req.Selection)
	for a.Option(escanOptions) {
		switch a.Keyword {
		case "PARTITION_KEY":
			a.OtherKey(&c.req.Selection)
		case "COUNT":
			c.req.Limit, c.hasCount = a.Count(), true
		}
	}
	return a.End()
}

func (c *escan) Run(call *Call) {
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

func (c *escan) Done(call *Call) {
	c.batch.End(&c.req)
	c.req.Stream.ID = ""
}
