// Package bulk makes stores of many events for measurements, without a server and as fast as the
// disk takes them.
//
// [New] describes the events of a store, and [Contents.Load] writes them into an empty directory,
// with the frames that a server would have written. Everything follows from the options alone. So
// whoever reads such a store later knows what each event must be, and keeps no list of them.
package bulk

import (
	"encoding/hex"
	"fmt"
	"math/bits"
	"slices"
	"sort"
	"strings"

	"sierradb/core/actor"
)

// Options say what a store contains.
type Options struct {
	Events  int // 1 to EventsMax
	Streams int // 1 to StreamsMax and at most Events; 0: one for 20 events
	Seed    uint64

	Even        bool  // the streams have equal lengths
	Buckets     int   // 0: the default of the server
	SegmentSize int64 // 0: the default of the server
	TagEach     int   // one in so many events has a tag of its own; 0: none has
	Trimmed     bool  // 7 in 10 streams lose the older half of their events: see [Contents.Trim]
}

// Limits of the options. They keep the memory that a description takes below 1 GiB.
const (
	EventsMax  = 1<<32 - 1
	StreamsMax = 1 << 26
)

const (
	streamPrefix = "order-"
	// StreamBytes is the length of every stream id.
	StreamBytes = len(streamPrefix) + 16
)

// Contents are the events of a store. Events are numbered in the order of the log, streams in the
// order of their ids. Unless they are even, the lengths of streams follow Zipf's law: the n-th longest has about 1/n of
// the events of the longest. Which one that is, and where in the log its events are, is random.
type Contents struct {
	o      Options
	order  shuffle
	starts []uint32 // events of the streams before a stream; one more at the end
}

// New describes a store.
func New(o Options) (*Contents, error) {
	if o.Events < 1 || o.Events > EventsMax {
		return nil, fmt.Errorf("a store of %d events: expected 1 to %d", o.Events, uint64(EventsMax))
	}
	if o.Streams == 0 {
		o.Streams = min(max(o.Events/20, 1), StreamsMax)
	}
	if most := min(o.Events, StreamsMax); o.Streams < 1 || o.Streams > most {
		return nil, fmt.Errorf("a store of %d events in %d streams: expected 1 to %d streams", o.Events, o.Streams, most)
	}
	c := &Contents{o: o, order: newShuffle(o.Events, o.Seed), starts: make([]uint32, o.Streams+1)}
	lengths, ranks := zipf(o.Events, o.Streams), newShuffle(o.Streams, ^o.Seed)
	for s := range o.Streams {
		c.starts[s+1] = c.starts[s] + lengths[ranks.at(s)]
		if o.Even {
			c.starts[s+1] = uint32((s + 1) * o.Events / o.Streams)
		}
	}
	return c, nil
}

// zipf returns the lengths of streams, the longest first. Each has one event, and what remains
// is divided.
func zipf(events, streams int) []uint32 {
	var all, sum float64
	for n := range streams {
		all += 1 / float64(n+1)
	}
	lengths := make([]uint32, streams)
	given := 0
	for n := range lengths {
		sum += 1 / float64(n+1)
		upTo := int(float64(events-streams) * (sum / all))
		lengths[n] = uint32(1 + upTo - given)
		given = upTo
	}
	return lengths
}

// Events returns the number of events.
func (c *Contents) Events() int { return c.o.Events }

// Streams returns the number of streams.
func (c *Contents) Streams() int { return c.o.Streams }

// Length returns the number of events of stream s.
func (c *Contents) Length(s int) int { return int(c.starts[s+1] - c.starts[s]) }

// First returns the first version of stream s that is not trimmed.
func (c *Contents) First(s int) int {
	if !c.o.Trimmed || s%10 >= 7 {
		return 0
	}
	return c.Length(s) / 2
}

// StreamOf returns the stream of event i.
func (c *Contents) StreamOf(i int) int {
	s, first := slices.BinarySearch(c.starts, uint32(c.order.at(i)))
	if !first {
		s--
	}
	return s
}

// Stream returns the id of stream s: a prefix and 16 digits that look random, like most ids.
func (c *Contents) Stream(s int) string {
	// Each stream has a range of its own, so that their ids are in the order of their numbers.
	width, _ := bits.Div64(1, 0, uint64(c.o.Streams)+1)
	n := uint64(s)*width + actor.Mix(c.o.Seed+uint64(s))%width
	var digits [8]byte
	for i := range digits {
		digits[i] = byte(n >> (56 - 8*i))
	}
	return streamPrefix + hex.EncodeToString(digits[:])
}

// Prefixed returns the streams whose ids begin with a prefix: from first to end-1.
func (c *Contents) Prefixed(prefix string) (first, end int) {
	first = sort.Search(c.o.Streams, func(s int) bool { return c.Stream(s) >= prefix })
	end = first + sort.Search(c.o.Streams-first, func(n int) bool { return !strings.HasPrefix(c.Stream(first+n), prefix) })
	return first, end
}
