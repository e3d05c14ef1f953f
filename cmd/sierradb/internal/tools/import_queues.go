package tools

import (
	"context"
	"fmt"
	"strings"

	"sierradb/client"
	"sierradb/core/route"
	"sierradb/internal/base/shares"
)

// A queueRoom keeps a pipeline within the queue of each bucket. An append beyond that is refused with BUSY while later
// ones are stored in other buckets, and nothing can put it before them afterwards.
type queueRoom struct {
	buckets, partitions int
	bytes               int // for each bucket
	estimate            int // what that was at first
	fitted              int // pipelines since bytes has changed
}

// askQueueRoom estimates the queues of a server. It does not tell limits.memory, but its budget for clients, which is a
// part of that. If it does not answer, the appends will find out why.
func askQueueRoom(ctx context.Context, db *client.Client) queueRoom {
	hello, _ := db.Hello(ctx)
	info, _ := db.Do(ctx, "INFO", "keyspace", "memory")
	number := func(name string) (n int64) {
		_, rest, _ := strings.Cut(info.Text(), "\n"+name+":")
		fmt.Sscan(rest, &n)
		return n
	}
	q := queueRoom{buckets: int(max(number("buckets"), 1)), partitions: max(hello.Partitions, 1), bytes: pipelineBytes}
	if budget := number("clients_memory_max"); budget > 0 {
		q.bytes = int(min(shares.QueueBytes(budget, q.buckets), pipelineBytes))
	}
	q.estimate = q.bytes
	return q
}

// fitting returns the first transactions that fit. An empty queue takes one of any size.
func (q *queueRoom) fitting(groups []*lineGroup) []*lineGroup {
	queued := make([]int, q.buckets)
	for i, g := range groups {
		b := q.bucketOf(g)
		if queued[b] > 0 && queued[b]+g.queueBytes() > q.bytes {
			return groups[:i]
		}
		queued[b] += g.queueBytes()
	}
	return groups
}

// shrink halves the room after a pipeline has met BUSY: bucket.queue_bytes is lower, or other clients share the queues.
func (q *queueRoom) shrink(pipeline []*lineGroup) {
	queued, most := make([]int, q.buckets), 0
	for _, g := range pipeline {
		b := q.bucketOf(g)
		queued[b] += g.queueBytes()
		most = max(most, queued[b])
	}
	q.bytes, q.fitted = max(min(q.bytes, most)/2, queueBytesMin), 0
}

// regrow doubles the room after many pipelines without BUSY, since other clients may have filled a queue only briefly.
func (q *queueRoom) regrow() {
	const pipelines = 256
	q.fitted++
	if q.fitted == pipelines {
		q.bytes, q.fitted = min(2*q.bytes, q.estimate), 0
	}
}

// queueBytesMin is below the least bucket.queue_bytes.
const queueBytesMin = 2 << 10

func (q *queueRoom) bucketOf(g *lineGroup) route.BucketID {
	return route.BucketOf(route.PartitionOf(g.events[0].PartitionKey, q.partitions), q.buckets)
}

// queueBytes is no less than what a transaction counts in a queue: a line has over 64 bytes beside its event's data.
func (g *lineGroup) queueBytes() int { return g.size + 128 }
