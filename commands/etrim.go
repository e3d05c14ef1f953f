package commands

import (
	"fmt"

	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/internal/base/wording"
)

// ETrim is the ETRIM module: it deletes the oldest events of a stream, or all of them.
var ETrim = Module{
	Spec: Spec{
		Name:    "ETRIM",
		Usage:   "<stream_id> MAXLEN <count> | MINVERSION <version> [PARTITION_KEY <partition_key>] [ERASE]",
		Summary: "Delete the oldest events of a stream, or all of them.",
		Group:   "deletion",
		Since:   "0.2.0",
		Flags:   Write,
		Right:   NeedsDelete,
		Args: []Arg{
			argStream,
			{Name: "count", Token: "MAXLEN", Type: "integer", Optional: true,
				About: "keep this many of the newest events; 0 deletes the stream"},
			{Name: "version", Token: "MINVERSION", Type: "integer", Optional: true,
				About: "keep the events from this version on; at most the version that the next event will get"},
			argReadKey,
			{Name: "erase", Token: "ERASE", Type: "pure-token", Optional: true,
				About: "also erase the events: no restore brings them back, and EDELETED with ERASED removes them from the " +
					"archive"},
		},
		Notes: []string{
			"A trimmed stream keeps its version, even if no event is left. So ESVER and EXPECTED_VERSION behave as before, " +
				"and the next event gets the next version. Events that are appended during the trim are kept.",
			"With ERASE, the command also erases the events that earlier trims have deleted from the stream. If this trim " +
				"or an earlier one has deleted any event of the stream, the command also erases " + noteSnapshots,
			"Each trim waits for the earlier commands of its connection. To trim many streams, use several connections or " +
				"EKEEP.",
			noteDeleted,
		},
		Returns: "A map with first_version, the version of the oldest remaining event, or of the next event if none " +
			"remains; trimmed, the number of deleted events; and position. With ERASE also snapshots, the number of " +
			"snapshots that were deleted.",
		Examples: []string{"ETRIM my-stream MAXLEN 100", "ETRIM my-stream MINVERSION 1"},
		Errors:   inTableOrder([]Code{Syntax, InvalidArg, WrongKey, NotFound}, recordErrors),
	},
	New: func() Command { return new(etrim) },
}

const noteSnapshots = "all [snapshots](../guides/aggregates.md#snapshots) of the stream, for which the user needs no " +
	"further right."

const noteDeleted = "After the reply to ETRIM or EERASE, no new read returns the deleted data. The data stays in the " +
	"files until a later compaction rewrites them. To learn [when that is done](../guides/deletion-and-retention.md), " +
	"pass the reply's position to EDELETED. ETRIM and EERASE are safe to repeat after the error TIMEOUT. Like an " +
	"append, a deletion needs only a majority of the replicas."

// recordErrors are those of a command that reads, and then appends to the own partition of a bucket.
var recordErrors = inTableOrder([]Code{Busy, DiskFull, ReadOnly, Timeout}, readErrors)

// deleting is the common part of the commands that make a query of kind Delete.
type deleting struct {
	req      event.Query
	deletion event.Deletion
}

func (c *deleting) init(kind event.DeletionKind) {
	c.deletion = event.Deletion{Kind: kind}
	c.req = event.Query{Selection: event.Selection{Kind: event.Delete}, Deletion: &c.deletion}
}

func (c *deleting) Run(call *Call) { call.Query(&c.req) }

// tell lets the node's log say who has deleted what, and when that was committed.
func tell(call *Call, d *event.Deletion, command, stream, what string) {
	if d.Snapshots > 0 {
		what += ", and " + wording.Plural(int(d.Snapshots), "snapshot")
	}
	call.Env().Hooks.Observe(&fact.DeletionRecorded{
		User: call.User().Name, Command: command, Stream: stream, What: what, Committed: d.Committed,
	})
}

// replyPosition adds the position behind the deletion to the reply.
func (c *deleting) replyPosition(call *Call) {
	call.appended(&event.Append{Transaction: event.Transaction{Partition: c.deletion.Partition}, Place: c.deletion.Place})
}

type etrim struct{ deleting }

var etrimOptions = Keywords{"MAXLEN", "MINVERSION", "PARTITION_KEY", "ERASE"}

func (c *etrim) Parse(a *Args) error {
	c.init(0)
	d := &c.deletion
	a.StreamKey(&c.req.Selection)
	for a.Option(etrimOptions) {
		switch {
		case a.Keyword == "PARTITION_KEY":
			a.OtherKey(&c.req.Selection)
		case a.Keyword == "ERASE":
			d.Erase = true
		case d.Kind != 0:
			a.badUsage("give MAXLEN or MINVERSION, not both")
		case a.Keyword == "MAXLEN":
			d.Kind, d.Number = event.TrimToLength, a.Uint("count")
		default:
			d.Kind, d.Number = event.TrimToVersion, a.Uint("version")
		}
	}
	if d.Kind == 0 && a.err == nil && !a.More() {
		a.Keyword = ""
		a.badUsage("missing MAXLEN <count> or MINVERSION <version>")
	}
	return a.End()
}

func (c *etrim) Done(call *Call) {
	switch {
	case call.Failed(c.req.Err):
	case !c.req.Found:
		call.Fail(Errorf(NotFound, "stream %q never had an event under this partition key: "+
			"ESTREAMS PREFIX shows whether it has some under another", c.req.Stream.ID))
	default:
		what := fmt.Sprintf("%d events, below version %d", c.deletion.Trimmed, c.deletion.Version)
		if c.deletion.Erase {
			what += ", " + c.describeErasure()
		}
		tell(call, &c.deletion, "ETRIM", c.req.Stream.ID, what)
		call.Env().Hooks.Observe(&fact.StreamTrimmed{Events: c.deletion.Trimmed})
		if c.deletion.Erase {
			call.Map(4)
			call.count("snapshots", c.deletion.Snapshots) // it also tells a client that the server erases them
		} else {
			call.Map(3)
		}
		call.Simple("first_version")
		call.Uint(uint64(c.deletion.Version))
		call.Simple("trimmed")
		call.Uint(c.deletion.Trimmed)
		c.replyPosition(call)
	}
	c.deleting = deleting{}
}

// describeErasure repeats the client's limit, since the stream may begin behind the events that are erased.
func (c *etrim) describeErasure() string {
	if c.deletion.Kind == event.TrimToLength {
		return fmt.Sprintf("with MAXLEN %d ERASE", c.deletion.Number)
	}
	return fmt.Sprintf("with MINVERSION %d ERASE", c.deletion.Number)
}
