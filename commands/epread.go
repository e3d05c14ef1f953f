package commands

import (
	"bytes"

	"github.com/google/uuid"

	"sierradb/core/event"
)

// EPRead is the EPREAD module: it returns the next events of partitions and can wait for them.
var EPRead = Module{
	Spec: Spec{
		Name: "EPREAD",
		Usage: "*|<partition>[,<partition> ...] FROM <sequence>|<position>|LATEST|TIME <timestamp> [REFILTER] " +
			usageFilter + " [COUNT <count>] [BLOCK <milliseconds>] [RESUME] " + usagePacked + " [WITHTRIMMED]",
		Summary: "Read events of one or more partitions from a position, optionally waiting for new ones.",
		Group:   "partition",
		Flags:   Read,
		Right:   NeedsReadOrDelete,
		Args: []Arg{
			argPartitions,
			{Name: "from", Token: "FROM", Type: "string", About: "the position that the last page returned; " +
				"0 for the beginning, LATEST for the end, or TIME and a timestamp; " +
				"for a single partition also the sequence of the first event"},
			argRefilter,
			argPrefixes,
			argEvents,
			argFilterTags,
			argOr,
			argCount,
			argBlock,
			argResume,
			argPacked,
			{Name: "withtrimmed", Token: "WITHTRIMMED", Type: "pure-token", Optional: true,
				About: "report in the field trimmed if the page has passed over a trimmed event"},
		},
		Notes: append([]string{
			"EPREAD * is the usual way to feed a read model, and " +
				"[positions.md](../internals/positions.md#advancing) describes the loop.",
			"The read fails with WRONGPOS if its position is from another store. It also fails if the store has lost " +
				"events that the reader has already got, for example in a restore. In that second case, with RESUME, the " +
				"read [continues after the last surviving event](../operating/troubleshooting.md#wrongpos) instead. The " +
				"reply's field `lost` then says which of the reader's events are gone, and is empty if none are. A page that " +
				"reports a loss returns at once, even with BLOCK.",
			"For example, `partition_id` 5 and `sequence` 90 in `lost` mean that the events 90, 91 and so on of partition " +
				"5 are gone. Undo their effects, and then apply the events of the reply. If a subscription gets WRONGPOS, " +
				"send EPREAD with RESUME and COUNT 0, undo the lost events, and subscribe again from the position in the " +
				"reply.",
			"The node merges the events of all selected buckets into [one order](../guarantees.md#order). So the read waits " +
				"while one of these buckets is unavailable, and fails if that lasts. At a corrupt event, the read fails with " +
				"READERR, whose text has a position from which you can read on without that event.",
			"A read of one partition from a sequence returns no position. Continue after the last event's sequence, or at " +
				"next_sequence if the read has a filter.",
			"A read skips trimmed events silently, unless you add WITHTRIMMED. A page that has skipped such an event then " +
				"has the field `trimmed`, which is the stream id of the first one. That page returns at once, even with " +
				"BLOCK, and its position lies after the trimmed event.",
			"If the filter has prefixes, WITHTRIMMED reports only streams with one of them. If the read names a single " +
				"partition key, it reports only streams with that key. EVENTS and TAG don't narrow the report, because a " +
				"trimmed event has lost its name and its tags.",
			"WITHTRIMMED never reports an event that was erased by EERASE or by ETRIM with ERASE, even if the event was " +
				"also trimmed before or afterwards. Nor does it report the streams of snapshots, whose ids begin with " +
				"`snapshot-` or have the form `{App}snapshots-ID`.",
			"A user who may delete but not read can send EPREAD only with COUNT 0, to get a position for EDELETED.",
			noteBlock,
			notePages,
			noteTime,
		}, notesFilter...),
		Returns: "A map with has_more, position and events. " + returnsEvent + " Each event has its position, too.",
		Examples: []string{
			"EPREAD * FROM 0 COUNT 100", "EPREAD * FROM LATEST BLOCK 5000", "EPREAD 31 FROM 100 COUNT 50",
			"EPREAD 550e8400-e29b-41d4-a716-446655440000 FROM 0 BLOCK 5000",
			"EPREAD * FROM 0 PREFIX order- EVENTS OrderPlaced,OrderPaid", "EPREAD * FROM TIME 1767225600000",
			"EPREAD {school} FROM 0 PREFIX {school} TAG course:1 OR EVENTS Joined TAG student:7",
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

var epreadOptions = Keywords{
	"FROM", "COUNT", "BLOCK", "PREFIX", "EVENTS", "TAG", "OR", "PACKED", "RESUME", "REFILTER", "WITHTRIMMED",
}

func (c *epread) Parse(a *Args) error {
	c.init(event.Selection{Kind: event.ScanPartition})
	c.all, c.partitions = false, c.partitions[:0]
	single := false
	list, ok := a.nextArg("partition")
	if ok {
		c.all, c.partitions, single = a.partitionList(list, c.partitions)
	}
	for a.filteredOption(epreadOptions, &c.req.Filter) {
		if a.Keyword == "WITHTRIMMED" {
			key, hasKey := onlyKey(list)
			c.req.WithTrimmed = event.TrimmedScope{IsAsked: true, HasKey: hasKey, Key: key}
			c.batch.withTrimmed = true
			continue
		}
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
			c.numbered = false
			if c.req.From > 0 {
				a.invalid("FROM", want, a.words[a.next-1])
			}
		}
	}
	c.requireFrom(a, "sequence")
	return a.End()
}

// onlyKey returns the partition key that all items of a list of partitions are, if there is one. A client repeats a key
// in order to get positions from the beginning.
func onlyKey(list []byte) (only uuid.UUID, ok bool) {
	for more := true; more; {
		var item []byte
		item, list, more = cutPartition(list)
		key, isKey := parseKey(bytes.TrimSpace(item))
		if !isKey || ok && key != only {
			return uuid.Nil, false
		}
		only, ok = key, true
	}
	return only, ok
}

func (c *epread) Run(call *Call) {
	if meter := call.session.Meter(); meter.Rate() > 0 && !call.state.Guarded {
		c.req.Sink = &ratedPage{page: &c.batch, meter: meter}
	}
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
