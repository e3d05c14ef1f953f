package session

import (
	"sierradb/commands"
	"sierradb/core/access"
	"sierradb/core/event"
	"sierradb/internal/base/guard"
)

// A queryKind says how a session treats the queries of one [event.QueryKind].
type queryKind struct {
	// refusal checks the rights: it returns the error for a user who may not make the query, or nil.
	refusal func(*access.User, *event.Query) *commands.Error
	// buckets says which buckets the query concerns. The session orders it with the appends to those buckets.
	buckets bucketScope
	// width says how much of those buckets the query can show.
	width extentWidth
	// scope says how the session orders the query with other reads.
	scope readScope

	writes    queryCondition // the query makes a lasting change
	goesAlone queryCondition // it waits for all earlier requests of its connection, and all later ones wait for it
	needsSink queryCondition // it returns events

	hasStream bool // the partition follows from the key of Query.Stream
	aboutNode bool // the query neither reads nor writes events
	nodeOnly  bool // no command may make the query
}

// queryKinds has a row for each kind of query.
var queryKinds = [...]queryKind{
	event.GetEvent: {refusal: eventRefusal, buckets: everyBucket, needsSink: always, scope: oneEvent},
	event.ScanStream: {
		refusal: streamRefusal, buckets: partitionBucket, needsSink: hasLimit, hasStream: true, scope: onePartition,
		width: oneKey,
	},
	event.ScanPartition: {
		refusal: partitionScanRefusal, buckets: partitionBucket, needsSink: hasLimit, scope: onePartition,
		width: wholePartition,
	},
	event.LastVersion: {
		refusal: streamRefusal, buckets: partitionBucket, hasStream: true, scope: onePartition, width: oneKey,
	},
	event.LastSequence: {
		refusal: allStreamsRefusal, buckets: partitionBucket, scope: onePartition, width: wholePartition,
	},
	event.Subscribe:     {refusal: subscriptionRefusal, buckets: subscriptionBuckets},
	event.PullEvents:    {refusal: pullRefusal, buckets: pullBuckets, needsSink: hasLimit, scope: manyPartitions},
	event.ListStreams:   {refusal: prefixRefusal, buckets: everyBucket, needsSink: hasLimit, scope: manyPartitions},
	event.SurveyBuckets: {refusal: noRefusal, buckets: everyBucket, aboutNode: true},
	event.SurveyCluster: {refusal: noRefusal, buckets: everyBucket, aboutNode: true},
	event.ListClients:   {refusal: listRefusal, buckets: everyBucket, aboutNode: true},
	event.KillClients:   {refusal: clientsRefusal, buckets: everyBucket, writes: always, aboutNode: true},
	event.UseFailures:   {refusal: failuresRefusal, buckets: everyBucket, aboutNode: true},
	event.ChangeCluster: {refusal: clusterRefusal, buckets: everyBucket, writes: always, aboutNode: true},
	event.AcceptLoss:    {refusal: clusterRefusal, buckets: partitionBucket, writes: always},
	event.AskDeletions:  {refusal: allStreamsRefusal, buckets: partitionBucket, nodeOnly: true},
	event.RecallEvents:  {refusal: allStreamsRefusal, buckets: partitionBucket, nodeOnly: true},
	event.Delete: {
		refusal: deletionRefusal, buckets: everyBucket, writes: deletionWrites, goesAlone: always, hasStream: true,
	},
	event.UseGroup: {
		refusal: groupRefusal, buckets: everyBucket, writes: groupWrites, goesAlone: groupGoesAlone,
		needsSink: groupReturnsEvents,
	},
}

// kindOf returns the row of a query whose kind is valid.
func kindOf(q *event.Query) *queryKind { return &queryKinds[q.Kind] }

func isValidKind(k event.QueryKind) bool { return k > 0 && int(k) < len(queryKinds) }

// A bucketScope says which buckets a query concerns.
type bucketScope uint8

const (
	everyBucket         bucketScope = iota + 1
	partitionBucket                 // the bucket of Query.Partition
	subscriptionBuckets             // the buckets of the sources of Query.Subscription
	pullBuckets                     // the buckets of the sources of Query.Pull
)

// A queryCondition tells the queries of one kind apart. A nil condition holds for no query.
type queryCondition func(*event.Query) bool

func (c queryCondition) holds(q *event.Query) bool { return c != nil && c(q) }

func always(*event.Query) bool { return true }

func hasLimit(q *event.Query) bool { return q.Limit > 0 }

func deletionWrites(q *event.Query) bool {
	switch q.Deletion.Kind {
	case event.ShowRules, event.TryRule, event.ProveCompacted:
		return false
	}
	return true
}

// groupWrites does not count ReadGroup as a write, because its leases expire.
func groupWrites(q *event.Query) bool {
	switch q.Group.Op {
	case event.ReadGroup, event.ListGroups, event.DescribeGroup, event.ListParked, event.ListPending, event.ListConsumers,
		event.DescribeJob:
		return false
	}
	return true
}

func groupGoesAlone(q *event.Query) bool {
	switch q.Group.Op {
	case event.CreateGroup, event.DropGroup, event.ReplayParked, event.PauseGroup, event.MoveGroup:
		return true
	}
	return q.Group.Refilter || q.Group.SetsAfter || guard.HasPrefixes(&q.Group.Group.Filter)
}

// groupReturnsEvents accepts a query without a Group, because wrongShape asks before it has checked that field.
func groupReturnsEvents(q *event.Query) bool {
	if q.Group == nil {
		return false
	}
	op := q.Group.Op
	return op == event.ReadGroup || op == event.ListParked || op == event.ListPending
}
