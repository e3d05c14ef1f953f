package session

import (
	"sierradb/commands/internal/link"
	"sierradb/core/event"
	"sierradb/core/route"
)

// request is a command's request to the store: either an append or a query.
type request struct {
	append *event.Append
	query  *event.Query
	bucket int // or allBuckets
	refund int // credits that return with the answer
	listed int // for how many streams a listing reserves memory
	scope  readScope
	order  readOrder

	sequential bool // its command may make further requests
	isDelayed  bool // it waits for the rate of its user
	hasMissed  bool // its event is not in the partition that the id names, or its listing is long: see allowsSearch
	catchesUp  bool // it is that of a catchUp: the client learns nothing from it, and so needs no right

	before link.ReplyMark // what earlier requests of its command have built of the reply

	// As the command has made them: see copyRequest and restrictGroup.
	ownAppend  *event.Append
	ownQuery   *event.Query
	ownRefusal func(prefix string) error

	isHomeAppend bool // the append names no key; a copy, since a replica may have the append
}

// allBuckets is the bucket of a request that concerns more than one.
const allBuckets = -1

func (r *request) none() bool { return r.append == nil && r.query == nil }

// heavy reports whether the answer may be large, as that of a scan.
func (r *request) heavy() bool {
	q := r.query
	return q != nil && (q.Sink != nil || q.Kind == event.ListClients || q.Kind == event.ListStreams)
}

// usesGroup reports whether the request is about a consumer group.
func (r *request) usesGroup() bool { return r.query != nil && r.query.Kind == event.UseGroup }

// goesAlone says whether the request waits for all earlier ones of its connection, and all later ones for it.
func (r *request) goesAlone() bool {
	if r.sequential {
		return true
	}
	return r.query != nil && kindOf(r.query).goesAlone.holds(r.query)
}

// concernsEvents reports whether the request reads or writes events, and is not about the node.
func (r *request) concernsEvents() bool { return r.query == nil || !kindOf(r.query).aboutNode }

// writes reports whether the request makes a lasting change.
func (r *request) writes() bool { return r.query == nil || kindOf(r.query).writes.holds(r.query) }

// err returns the field for the error of the request.
func (r *request) err() *error {
	if r.append != nil {
		return &r.append.Err
	}
	return &r.query.Err
}

// prepare sets the token, the partition, the bucket and the extent of the request of c, and clears its answer.
func (s *Session) prepare(c *call) {
	r := &c.req
	if a := r.append; a != nil {
		a.Token = c.seq
		a.Err = nil
		a.First = 0
		a.Assigned = a.Assigned[:0]
		a.Repeated = false
		a.Lookups = 0
		t := &a.Transaction
		t.Partition = route.PartitionOf(t.Key, s.partitions)
		r.bucket = int(s.store.Bucket(t.Partition))
		r.isHomeAppend = t.Home
		c.extent = extentOfAppend(t)
		return
	}
	q := r.query
	q.Token = c.seq
	q.Err = nil
	q.Found = false
	q.First = 0
	q.Last = 0
	q.More = false
	q.Tick = 0
	q.MayReach = reachOf(c.User, q)
	r.scope = s.scopeOf(r)
	kind := kindOf(q)
	if kind.hasStream {
		q.Partition = route.PartitionOf(q.Stream.Key, s.partitions)
	}
	c.extent = extentOfQuery(q)
	switch {
	case kind.buckets == partitionBucket, isSearchOfPartition(q):
		r.bucket = int(s.store.Bucket(q.Partition))
	case kind.buckets == subscriptionBuckets:
		r.bucket = s.bucketOf(q.Subscription.Sources)
	case kind.buckets == pullBuckets:
		r.bucket = s.bucketOf(q.Pull.Sources)
	default:
		r.bucket = allBuckets
	}
	if q.Kind == event.ListStreams {
		s.planListing(r)
	}
	if r.usesGroup() {
		c.restrictGroup()
	}
}
