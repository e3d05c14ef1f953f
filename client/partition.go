package client

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"sierradb/core/route"
)

// A Partition identifies a partition: by its number, a [PartitionID], or by a partition key, a
// [PartitionKey].
type Partition interface {
	selector() string     // as an argument of commands
	id(n int) PartitionID // if the node has n partitions
}

// PartitionID is the number of a partition, from 0.
type PartitionID uint16

// PartitionKey identifies the partition that a partition key belongs to.
type PartitionKey uuid.UUID

func (p PartitionID) selector() string  { return strconv.Itoa(int(p)) }
func (p PartitionKey) selector() string { return uuid.UUID(p).String() }

func (p PartitionID) id(int) PartitionID { return p }

func (p PartitionKey) id(n int) PartitionID {
	return PartitionID(route.PartitionOf(uuid.UUID(p), n))
}

// ParsePartitions parses a list of partitions in the format of EPSUB: numbers, ranges such as
// 0-7, UUID keys and stream ids in braces, separated by commas.
func ParsePartitions(list string) ([]Partition, error) {
	var partitions []Partition
	for item := range strings.SplitSeq(list, ",") {
		item = strings.TrimSpace(item)
		if stream, ok := strings.CutPrefix(item, "{"); ok && len(stream) > 1 && strings.HasSuffix(stream, "}") {
			partitions = append(partitions, PartitionKey(route.HomeOf(strings.TrimSuffix(stream, "}"))))
			continue
		}
		if key, err := uuid.Parse(item); err == nil {
			partitions = append(partitions, PartitionKey(key))
			continue
		}
		from, to, isRange := strings.Cut(item, "-")
		first, err := strconv.ParseUint(from, 10, 16)
		last := first
		if err == nil && isRange {
			last, err = strconv.ParseUint(to, 10, 16)
		}
		if err != nil || last < first {
			return nil, &Error{
				Code: "INVALIDARG", Text: fmt.Sprintf("partition %q: expected a number up to 65535, a range of two, or a UUID",
					item),
			}
		}
		for n := first; n <= last; n++ {
			partitions = append(partitions, PartitionID(n))
		}
	}
	return partitions, nil
}
