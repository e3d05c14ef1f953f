package commands

import "sierradb/core/event"

// ESVer is the ESVER module: it returns the last version of a stream.
var ESVer = Module{
	Spec: Spec{
		Name:     "ESVER",
		Usage:    "<stream_id> [PARTITION_KEY <partition_key>]",
		Summary:  "Get the last version of a stream.",
		Group:    "stream",
		Flags:    Read,
		Right:    NeedsRead,
		Args:     []Arg{argStream, argReadKey},
		Returns:  "The version of the stream's last event, counted from 0; null if the stream is empty.",
		Examples: []string{"ESVER my-stream", "ESVER my-stream PARTITION_KEY 550e8400-e29b-41d4-a716-446655440000"},
		Errors:   inTableOrder([]Code{Syntax, InvalidArg, WrongKey, TooNew}, readErrors),
	},
	New: func() Command { return new(esver) },
}

type esver struct{ req event.Query }

var esverOptions = Keywords{"PARTITION_KEY"}

func (c *esver) Parse(a *Args) error {
	c.req = event.Query{Selection: event.Selection{Kind: event.LastVersion}}
	a.StreamKey(&c.req.Selection)
	for a.Option(esverOptions) {
		a.OtherKey(&c.req.Selection)
	}
	return a.End()
}

func (c *esver) Run(call *Call) { call.Query(&c.req) }

func (c *esver) Done(call *Call) {
	c.req.Stream.ID = ""
	replyLast(call, &c.req)
}

// replyLast replies with the last version or sequence, or with null if there is no event.
func replyLast(call *Call, q *event.Query) {
	if call.Failed(q.Err) {
		return
	}
	if !q.Found {
		call.Null()
		return
	}
	call.Uint(q.Last)
}
