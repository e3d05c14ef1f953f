package commands

import (
	"github.com/google/uuid"

	"sierradb/core/event"
)

// EStreams is the ESTREAMS module: it lists the streams by name.
var EStreams = Module{
	Spec: Spec{
		Name: "ESTREAMS",
		Usage: "[PREFIX <prefix>] [AFTER <stream_id>] [PARTITION_KEY <partition_key>] [DELETED <position>] " +
			"[COUNT <count>]",
		Summary: "List the streams in the order of their ids, or those that have lost events.",
		Group:   "stream",
		Since:   "0.2.0",
		Flags:   Read,
		Right:   NeedsRead,
		Args: []Arg{
			{Name: "prefix", Token: "PREFIX", Type: "string", Optional: true, About: "only streams whose ids begin with this"},
			{Name: "stream_id", Token: "AFTER", Type: "string", Optional: true,
				About: "start the list after this stream, which need not exist"},
			{Name: "partition_key", Token: "PARTITION_KEY", Type: "string", Optional: true,
				About: "the partition key of the AFTER stream. Without it, the list starts after all streams with that id"},
			{Name: "position", Token: "DELETED", Type: "string", Optional: true,
				About: "list the streams that have lost events by the deletions behind this position; for a further page, " +
					"the field next of the last one"},
			{Name: "count", Token: "COUNT", Type: "integer", Optional: true, About: "maximum number of streams; 100 by default"},
		},
		Notes: []string{
			"Streams are sorted by the bytes of their ids, and then by partition key. While has_more is true, ask again with " +
				"the page's last stream as AFTER. If you use one stream id under several partition keys, also give that stream's " +
				"PARTITION_KEY.",
			"A page has at most 1,024 streams, and may have fewer than COUNT although more follow.",
			"With millions of streams, the first listing after a node starts takes longer. A stream may be missing if all " +
				"its events are corrupt.",
			"DELETED is for a program that keeps a copy of the store, and it can't be combined with AFTER. Take the position " +
				"from `EPREAD * FROM LATEST COUNT 0` before the program reads the events. The list then has an entry for each " +
				"event that was erased or has expired since, and for the last event of each trim. It is not sorted, and may " +
				"repeat a stream, or name an event that an earlier deletion had already taken. ESCAN shows what is left of a " +
				"stream. The rules above for pages don't apply: a page may be empty although has_more is true.",
		},
		Returns: "A map with has_more and streams. A stream is a map with stream_id, partition_key, " +
			"partition_id and stream_version, the version of its last event. With DELETED, the entry of an erasure " +
			"also has erased.",
		Examples: []string{"ESTREAMS", "ESTREAMS PREFIX order- COUNT 10", "ESTREAMS PREFIX order- AFTER order-17"},
		Errors:   inTableOrder([]Code{Syntax, InvalidArg, WrongPos}, readErrors),
	},
	New: func() Command { return new(estreams) },
}

type estreams struct {
	req      event.Query
	hasCount bool   // COUNT was given
	since    []byte // the argument of DELETED
	batch    Page
}

var estreamsOptions = Keywords{"PREFIX", "AFTER", "PARTITION_KEY", "DELETED", "COUNT"}

func (c *estreams) Parse(a *Args) error {
	c.hasCount, c.batch = false, Page{streams: true}
	c.req = event.Query{Selection: event.Selection{Kind: event.ListStreams}, Sink: &c.batch}
	var key *uuid.UUID
	for a.Option(estreamsOptions) {
		switch a.Keyword {
		case "PREFIX":
			c.req.Prefix = unsafeString(a.Bytes("prefix"))
		case "AFTER":
			c.req.Stream = event.StreamKey{ID: a.Stream(), Key: uuid.Max} // no key is higher
		case "PARTITION_KEY":
			k := a.PartitionKey()
			key = &k
		case "DELETED":
			c.req.Deleted, c.since = new(event.DeletedListing), a.Bytes("position")
		case "COUNT":
			c.req.Limit, c.hasCount = a.Count(), true
		}
	}
	if c.req.Deleted != nil && c.req.Stream.ID != "" {
		a.Fail(Errorf(Syntax, "DELETED has no AFTER: for a further page, give DELETED the field next of the last one"))
	}
	if key != nil {
		if c.req.Stream.ID == "" {
			a.Fail(Errorf(Syntax, "PARTITION_KEY needs AFTER <stream_id>"))
		}
		c.req.Stream.Key = *key
	}
	return a.End()
}

func (c *estreams) Run(call *Call) {
	if !c.hasCount {
		c.req.Limit = call.Options().Count
	}
	if listing := c.req.Deleted; listing != nil {
		text := c.since
		c.since = nil
		if call.Failed(parseDeleted(call, text, listing)) {
			return
		}
		c.batch.nextMax = nextPageMax(listing)
	}
	c.batch.Begin(call)
	call.Query(&c.req)
}

func (c *estreams) Done(call *Call) {
	c.batch.End(&c.req)
	c.req.Stream, c.req.Prefix = event.StreamKey{}, ""
	c.req.Deleted = nil
}

// stream adds a stream as a map: ev has its names and its last version.
func (c *Call) stream(ev *event.Event, isErased bool) {
	if isErased {
		c.Map(5)
		c.Simple("erased")
		c.Bool(true)
	} else {
		c.Map(4)
	}
	c.Simple("stream_id")
	c.BulkString(ev.Stream)
	c.Simple("partition_key")
	c.UUID(ev.Key)
	c.Simple("partition_id")
	c.Uint(uint64(ev.Partition))
	c.Simple("stream_version")
	c.Uint(uint64(ev.Version))
}
