package tools

import (
	"fmt"
	"strings"

	"sierradb/core/event"
	"sierradb/internal/recovery/repair"
)

// givenUp is what repair --accept-loss goes on without.
type givenUp struct {
	Journal   bool            `json:"journal"`
	Buckets   []givenUpBucket `json:"buckets"`
	Deletions bool            `json:"deletions_may_be_undone"` // always: nobody can tell what a lost entry was
}

// givenUpBucket is a [repair.Loss] as JSON.
type givenUpBucket struct {
	Bucket  event.BucketID `json:"bucket_id"`
	Entries []entryRange   `json:"entries,omitempty"`
	Events  []jsonLost     `json:"events,omitempty"`
	Ends    []partitionEnd `json:"ends,omitempty"`
}

type entryRange struct {
	First uint64 `json:"first_entry"`
	Last  uint64 `json:"last_entry"`
}

type partitionEnd struct {
	Partition event.PartitionID `json:"partition_id"`
	Next      event.Sequence    `json:"next_sequence"`
}

// newGivenUp returns nil if nothing is given up.
func newGivenUp(losses []repair.Loss, journal bool) *givenUp {
	if len(losses) == 0 && !journal {
		return nil
	}
	g := &givenUp{Journal: journal, Buckets: []givenUpBucket{}, Deletions: true}
	for _, l := range losses {
		b := givenUpBucket{Bucket: l.Bucket}
		for _, run := range l.Entries {
			b.Entries = append(b.Entries, entryRange(run))
		}
		for _, events := range l.Events {
			b.Events = append(b.Events, jsonLost(events))
		}
		for _, end := range l.Ends {
			b.Ends = append(b.Ends, partitionEnd{end.Partition, end.Sequence})
		}
		g.Buckets = append(g.Buckets, b)
	}
	return g
}

func (g *givenUp) print(c *repairCall) {
	verb := "would be given up"
	if c.yes {
		verb = "given up"
	}
	if g.Journal {
		c.printf("%s: what only the journal had, which may be the last appends of any bucket", verb)
	}
	for _, b := range g.Buckets {
		for _, e := range b.Entries {
			c.printf("%s: %s of bucket %d", verb, rangeText(e.First, e.Last, "entry", "entries"), b.Bucket)
		}
		for _, e := range b.Events {
			c.printf("%s: %s of partition %d", verb, rangeText(e.First, e.Last, "event", "events"), e.Partition)
		}
		if len(b.Entries) > 0 {
			c.printf("a partition of bucket %d that has no later event may have lost its last ones, too", b.Bucket)
		}
		var ends []string
		for _, end := range b.Ends {
			ends = append(ends, fmt.Sprintf("partition %d from sequence %d on", end.Partition, end.Next))
		}
		if len(ends) > 0 {
			c.printf("%s: the end of bucket %d, with any events of %s", verb, b.Bucket, strings.Join(ends, ", "))
		}
	}
	c.printf("deletions among the lost entries are undone: repeat the trims and erasures, and check the " +
		"retention policies (EKEEP LIST)")
}

func rangeText[T ~uint64](first, last T, one, several string) string {
	if first == last {
		return fmt.Sprintf("%s %d", one, first)
	}
	return fmt.Sprintf("%s %d to %d", several, first, last)
}
