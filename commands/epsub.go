package commands

import (
	"bytes"
	"slices"
	"unicode"

	"sierradb/commands/internal/clienttext"
	"sierradb/core/event"
)

// EPSub is the EPSUB module: it subscribes to the events of partitions.
var EPSub = Module{
	Spec: Spec{
		Name: "EPSUB",
		Usage: "*|<partition>[,<partition> ...] [FROM LATEST | FROM <sequence> | FROM <position> | " +
			"FROM TIME <timestamp> | FROM MAP <partition>=<sequence> ... [DEFAULT <sequence>]] " + usageFilter +
			" [WINDOW <size>]",
		Summary: "Subscribe to the events of one or more partitions.",
		Group:   "partition",
		Flags:   Read | BesideEvents,
		Right:   NeedsRead,
		Args: []Arg{
			argPartitions,
			{Name: "from", Token: "FROM", Type: "string", Optional: true,
				About: "LATEST (the default), the sequence to start at, a position, TIME and a timestamp, " +
					"or MAP and a list of <partition>=<sequence>; " +
					"partitions that are not in the list start at DEFAULT, or else at LATEST"},
			argPrefixes,
			argEvents,
			argFilterTags,
			argOr,
			argWindow,
		},
		Notes: slices.Concat([]string{
			"A partition that you list twice is subscribed once. FROM MAP ignores the pairs of partitions that you don't " +
				"subscribe to.",
			noteTime,
		}, notesSubscription, notesFilter),
		Returns: returnsSubscription,
		Examples: []string{
			"EPSUB *", "EPSUB * FROM 1000 WINDOW 100", "EPSUB 5 FROM 100 WINDOW 50",
			"EPSUB 1,2,3 FROM MAP 1=100 2=200 DEFAULT 0 WINDOW 500", "EPSUB * FROM 0 PREFIX order- EVENTS OrderPaid",
		},
		Errors: inTableOrder([]Code{Syntax, InvalidArg, WrongPos, Busy}, readErrors),
	},
	New: func() Command { return new(epsub) },
}

var argPartitions = Arg{
	Name: "partition", Type: "string", About: "* for all partitions, or a list of partition ids, " +
		"ranges of them (0-7), UUID keys and stream ids in braces, separated by commas",
}

var epsubOptions = Keywords{"FROM", "WINDOW", "PREFIX", "EVENTS", "TAG", "OR"}

type epsub struct {
	subscribeCommand
	all        bool
	partitions []event.PartitionID // in the order given, without duplicates
}

func (c *epsub) Parse(a *Args) error {
	c.reset()
	c.all, c.partitions = false, c.partitions[:0]
	if w, ok := a.nextArg("partition"); ok {
		c.all, c.partitions, c.single = a.partitionList(w, c.partitions)
	}
	for a.filteredOption(epsubOptions, &c.filter) {
		c.option(a, "sequence")
	}
	for _, p := range c.from.pairs {
		a.partitionID("partition of a pair of FROM MAP", p.name)
	}
	return a.End()
}

// ofStreams names, for commands that read partitions, those that read streams.
var ofStreams = map[string]string{"EPREAD": "EREAD", "EPSUB": "ESUB", "EPSCAN": "ESCAN", "EPSEQ": "ESVER"}

// behindStreams are the options that may follow the name of a stream in these commands.
var behindStreams = []string{"FROM", "COUNT", "BLOCK", "WINDOW", "PARTITION_KEY", "PREFIX", "EVENTS", "TAG"}

// notAStream refuses the name of a stream in place of a partition, and says which command takes one. If more such words
// follow, a shell has put the names of files in place of a *.
func (a *Args) notAStream(item []byte) {
	other, known := ofStreams[a.spec.Name]
	_, isKey := parseKey(item)
	if isKey || !known || !bytes.ContainsFunc(item, unicode.IsLetter) {
		return
	}
	hint := other + " takes a stream"
	isOption := func(word string) bool { return clienttext.IsWord(a.words[a.next], word) }
	if a.next < len(a.words) && a.spec.Name != "EPSCAN" && !slices.ContainsFunc(behindStreams, isOption) {
		hint = "in a shell, write '*' in quotes"
	}
	a.Fail(Errorf(InvalidArg, "partition must be an id from 0 to %d, a UUID or a stream id in braces, got %s; %s",
		a.partitions-1, clienttext.Quote(item), hint))
}

// listedPartitionsMax is how many partitions a list may name, with repetitions. No store has nearly so many.
const listedPartitionsMax = 100_000

// partitionList parses a list of partitions, w. all is true for "*"; otherwise the partitions
// are appended to dst. single says that w is one partition id or one key.
func (a *Args) partitionList(w []byte, dst []event.PartitionID) (all bool, list []event.PartitionID, single bool) {
	w = bytes.TrimSpace(w)
	if string(w) == "*" {
		return true, dst, false
	}
	seen := make([]bool, a.partitions)
	single = true
	listed := 0
	for more := true; more && a.err == nil; {
		var item []byte
		item, w, more = cutPartition(w)
		item = bytes.TrimSpace(item)
		single = single && !more && len(dst) == 0
		from, to := event.PartitionID(0), event.PartitionID(0)
		first, last, isRange := bytes.Cut(item, []byte("-"))
		_, isKey := parseKey(item)
		if _, ok := parseUint(first); isKey || !ok || !isRange {
			a.notAStream(item)
			from = a.partitionID("partition", item)
			to = from
		} else {
			from, to = a.partitionID("partition", first), a.partitionID("partition", last)
			single = false
			if a.err == nil && from > to {
				a.invalid("range of partitions", "<first>-<last>", item)
			}
		}
		listed += int(to) - int(from) + 1
		if a.err == nil && listed > listedPartitionsMax {
			a.Fail(Errorf(InvalidArg, "the list names more than %d partitions: name each partition once, or use *",
				listedPartitionsMax))
		}
		for p := int(from); p <= int(to) && a.err == nil; p++ {
			if !seen[p] {
				seen[p] = true
				dst = append(dst, event.PartitionID(p))
			}
		}
	}
	return false, dst, single
}

// cutPartition cuts the first item off a list of partitions. A comma between braces belongs to the stream id.
func cutPartition(list []byte) (item, rest []byte, more bool) {
	list = bytes.TrimSpace(list) // or each comma between braces would pass over the leading spaces again
	braced := bytes.HasPrefix(list, []byte("{"))
	for i, c := range list {
		if c == ',' && (!braced || bytes.HasSuffix(bytes.TrimSpace(list[:i]), []byte("}"))) {
			return list[:i], list[i+1:], true
		}
	}
	return list, nil, false
}

func (c *epsub) Run(call *Call) {
	n := len(c.partitions)
	if c.all {
		n = call.Partitions()
	}
	if c.filter != nil {
		c.single = false // sequences would say nothing of how many events are not acknowledged
		c.from.asPosition()
	}
	sources, next := make([]event.Source, n), make([]uint64, n)
	at := make([]int, call.Partitions()) // by partition: its index in sources plus one, or 0
	for i := range sources {
		p := event.PartitionID(i)
		if !c.all {
			p = c.partitions[i]
		}
		sources[i], next[i], at[p] = event.Source{Partition: p}, c.from.fallback(), i+1
	}
	for _, pair := range c.from.pairs {
		a := Args{partitions: call.Partitions()}
		if i := at[a.partitionID("partition", pair.name)]; i > 0 {
			next[i-1] = pair.at
		}
	}
	c.run(call, sources, next)
	c.from.pairs = c.from.pairs[:0]
}

func (c *epsub) Done(call *Call) { c.reply(call) }
