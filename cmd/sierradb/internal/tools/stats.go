package tools

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/core/event"
	"sierradb/internal/base/wording"
	"sierradb/internal/recovery/inspect"
)

var statsTool = tool{
	name: "stats",
	about: `Show what a database holds, and what takes its space. stats counts the events
and streams, and prints the lengths of the streams, the longest ones, and the
largest categories. It changes nothing, and a server may be using the database.

Usage:
  sierradb stats --dir DIR [--ends]
`,
	notes: `
Examples:
  sierradb stats --dir data                       see what fills the disk
  sierradb stats --dir data --ends >> ends.json   on each stopped old node

The counts leave out trimmed events, and streams whose events are all trimmed.
On a node of a cluster, stats counts only the buckets of which the node has a
replica. To list the streams of a running server, use the command ESTREAMS.

A category is the beginning of a stream id, up to its first - or }, such as
order-. A category's size is the sum of the stream ids, names, tags, metadata
and payloads of its events, before compression. Unlike the counts, the sizes
include deleted events until compaction has removed them. In a large store,
stats estimates the sizes from a sample: the last segment file of each bucket,
and about 32 other segment files.

Use --ends when you replace a cluster by a restored one. stats then prints only
one line of JSON, which says where the logs of a stopped node end. Give the
lines of all old nodes to 'sierradb create-cluster --ends', which proves that
the restored database has all their events, and keeps their replication factor.
`,
	newRun: func(c *toolCall) toolRun { return &statsCall{dirCall: dirCall{toolCall: c}} },
}

// statsCall is one run of stats.
type statsCall struct {
	dirCall
	ends bool
}

func (c *statsCall) defineFlags(fs *pflag.FlagSet) {
	c.dirCall.defineFlags(fs)
	fs.BoolVar(&c.ends, "ends", false, "print where the logs end, for create-cluster")
}

// measured is the result of stats as JSON.
type measured struct {
	Buckets  int              `json:"buckets"`
	Replicas []string         `json:"copies"` // by bucket
	Events   uint64           `json:"events"`
	Streams  int              `json:"streams"`
	Bytes    int64            `json:"bytes"` // of the segment files
	Lengths  streamLengths    `json:"stream_events"`
	Longest  []measuredStream `json:"longest"`

	Categories   []measuredCategory `json:"categories"`    // the largest
	ContentBytes int64              `json:"content_bytes"` // of all categories
	IsEstimate   bool               `json:"categories_estimated"`
}

// streamLengths says how many events streams have.
type streamLengths struct {
	Median uint64 `json:"median"`
	P99    uint64 `json:"p99"`
	Most   uint64 `json:"most"`
}

type measuredStream struct {
	Stream    string            `json:"stream_id"`
	Key       string            `json:"partition_key"`
	Partition event.PartitionID `json:"partition_id"`
	Events    uint64            `json:"events"`
}

// longestShown is how many streams are named.
const longestShown = 10

func (c *statsCall) run() (int, error) {
	fs, id, err := c.openStore(c.dir)
	if err != nil {
		return 0, err
	}
	if c.ends {
		return c.printEnds(fs, id)
	}
	r := measured{Buckets: id.Buckets, Longest: []measuredStream{}}
	if r.Bytes, err = inspect.StoredSize(fs, id); err != nil {
		return 0, storeError(c.dir, err)
	}
	var lengths []uint64
	var longest []countedStream
	var has holdings
	var categories inspect.Categories
	code := cmdline.ExitOK
	for b := range id.Buckets {
		var of bucketStats
		err := inspect.Steadily(fs, id, event.BucketID(b), func(h inspect.Holding) (err error) {
			of = bucketStats{holding: h, lengths: lengths}
			if h.HasLog() {
				of.events, of.corruption, err = inspect.KeptStreams(fs, id, event.BucketID(b), of.add)
			}
			if h.HasLog() && err == nil {
				of.categories, err = inspect.MeasureCategories(fs, id, event.BucketID(b), max(sampledSegments/id.Buckets, 1))
			}
			return err
		})
		if err != nil {
			return 0, storeError(c.dir, err)
		}
		has = append(has, of.holding)
		lengths = of.lengths
		longest = keepLongest(append(longest, of.longest...))
		r.Events += of.events
		categories.Merge(&of.categories)
		if len(of.corruption) > 0 || of.categories.IsCorrupt || of.holding == inspect.ReplicaLost {
			code = cmdline.ExitCorruption
		}
	}
	r.setCategories(&categories)
	r.Replicas = has.asJSON()
	for _, s := range longest {
		r.Longest = append(r.Longest, measuredStream{s.Stream.ID, s.Stream.Key.String(), s.Partition, s.events})
	}
	r.Streams = len(lengths)
	if r.Streams > 0 {
		slices.Sort(lengths)
		r.Lengths = streamLengths{lengths[r.Streams/2], lengths[r.Streams*99/100], lengths[r.Streams-1]}
	}
	if c.json {
		return code, c.printJSON(r)
	}
	c.printf("%s in %s, %s, %s", wording.Plural(r.Events, "event"), wording.Plural(r.Streams, "stream"),
		has.count(), wording.Size(r.Bytes))
	c.printHoldings(has)
	if r.Streams > 0 {
		c.printf("events of a stream: median %d, 99th percentile %d, most %d",
			r.Lengths.Median, r.Lengths.P99, r.Lengths.Most)
		c.printf("the longest:")
	}
	for _, s := range r.Longest {
		c.printf("  %-12s %s (partition key %s)", wording.Plural(s.Events, "event"),
			appendPrintable(nil, []byte(s.Stream)), s.Key)
	}
	c.printCategories(&r)
	if code == cmdline.ExitCorruption {
		c.printf("some events are corrupt, and were not counted: see 'sierradb verify'")
	}
	return code, nil
}

// bucketStats is what was found in one bucket.
type bucketStats struct {
	holding    inspect.Holding
	events     uint64
	corruption []inspect.Corruption
	lengths    []uint64 // behind those of the buckets before it
	longest    []countedStream
	categories inspect.Categories
}

type countedStream struct {
	event.StreamEnd
	events uint64
}

func (b *bucketStats) add(end event.StreamEnd, first event.Version) {
	s := countedStream{end, uint64(end.Last-first) + 1}
	b.lengths = append(b.lengths, s.events)
	b.longest = append(b.longest, s)
	if len(b.longest) == 100*longestShown {
		b.longest = keepLongest(b.longest)
	}
}

// keepLongest sorts streams, and returns those that are named.
func keepLongest(streams []countedStream) []countedStream {
	slices.SortFunc(streams, byLength)
	return streams[:min(len(streams), longestShown)]
}

// byLength sorts the longest streams first.
func byLength(a, b countedStream) int {
	return cmp.Or(cmp.Compare(b.events, a.events), strings.Compare(a.Stream.ID, b.Stream.ID),
		strings.Compare(a.Stream.Key.String(), b.Stream.Key.String()))
}
