package router

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/internal/base/sorted"
	"sierradb/node/replica"
	"sierradb/vfs"
)

// pieceMax is how many events of a scan are located at a time. A long scan sends a new lookup for each such piece, so
// that the scan holds up neither the replica nor the session's other work.
const pieceMax = 1024

// activeQuery is a query under way.
type activeQuery struct {
	*event.Query
	lookup    replica.Lookup
	started   bool   // of a scan: the first answer has come
	end       uint64 // of a scan: the last version or sequence of its range when it started
	piece     int    // at most so many events are located at a time
	from      uint64 // of a scan: the number that it begins with or, backwards, ends with
	delivered int    // events that the sink has taken
	passed    uint64 // events that were passed over: they are trimmed, or the filter does not want them
	skipped   uint64 // those of them that the index has ruled out, and that were not read
	cost      int    // of a scan with a filter: what it has passed over, as PassedMax counts it
	moved     bool   // the replica that gave the last positions has been deleted since: the lookup is repeated
	endLost   error  // of a scan: why there may be events after end that can't be found

	foundIn    event.PartitionID // of GetEvent: the partition that has the event
	searches   []*replica.Lookup // of GetEvent and ListStreams: one for each bucket
	unanswered int               // of searches
	wanted     int               // of ListStreams: the length of the list that is being merged
	attempt    vfs.Attempt       // of GetEvent: see readEvent
	loads      int               // see awaitLoad
}

// startQuery begins a query that needs only lookups: a scan, a search for an event id, a list of streams, or the
// question for a last version or sequence.
func (r *Router) startQuery(env *actor.Env, query *event.Query) {
	q := r.newQuery(query)
	q.piece, q.from = pieceMax, q.From
	if env.Hooks.Buggify("router/small-pieces") {
		q.piece = 2
	}
	if q.Kind == event.ListStreams {
		r.listStreams(env, q)
		return
	}
	q.lookup = replica.Lookup{Owner: q, Selection: q.Selection, Positions: q.lookup.Positions}
	q.lookup.Limit = min(q.Limit, q.piece)
	if q.searchesBackward() && !env.Hooks.Buggify("subscription/skip-nothing") {
		q.lookup.Filter = q.Filter
	}
	if q.Kind == event.GetEvent && !q.InPartition {
		if r.checksSearch(q) && r.hasMissed(query) {
			r.searchBuckets(env, q)
			return
		}
		q.lookup.Partition = route.PartitionOf(q.ID, r.o.Partitions)
	}
	r.sendLookup(env, &q.lookup, r.Bucket(q.lookup.Partition))
}

// lookupsKept limits the lookups that are kept for further searches in all buckets. The session has reserved their
// memory for the earlier searches, and keeps up to 1 MiB of that until it calls [Router.Idle].
const lookupsKept = 1024

// newQuery and recycle reuse the memory of queries.
func (r *Router) newQuery(query *event.Query) *activeQuery {
	n := len(r.spareQueries)
	if n == 0 {
		return &activeQuery{Query: query}
	}
	q := r.spareQueries[n-1]
	r.spareQueries = r.spareQueries[:n-1]
	*q = activeQuery{Query: query, lookup: q.lookup}
	return q
}

func (r *Router) recycle(q *activeQuery) {
	q.Query = nil
	q.lookup.Filter = nil
	q.lookup.Release()
	for _, l := range q.searches {
		l.Release()
	}
	if q.searches != nil && (len(r.spareSearches)+1)*len(q.searches) <= lookupsKept {
		r.spareSearches = append(r.spareSearches, q.searches)
	}
	q.searches = nil
	r.endReading()
	r.spareQueries = append(r.spareQueries, q)
}

// lookedUp takes the answer to one lookup. It returns the query if the query is done.
func (q *activeQuery) lookedUp(r *Router, env *actor.Env, l *replica.Lookup) *event.Query {
	l.Err = r.answers.check(q.Query, l.Err)
	done := false
	switch q.Kind {
	case event.GetEvent:
		done = r.locatedEvent(env, q, l)
	case event.ListStreams:
		done = r.listed(env, q)
	case event.LastVersion, event.LastSequence:
		q.Err = l.Err
		q.Found, q.Last = l.Found, l.Last
		q.Tick = tickOfLast(l)
		done = true
	default:
		done = r.locatedPiece(env, q, l)
		if done && q.searchesBackward() {
			q.endBackwardSearch()
		}
	}
	if !done {
		return nil
	}
	query := q.Query
	r.recycle(q)
	return query
}

// tickOfLast returns a tick that the last event of a lookup does not exceed. The index has no ticks.
func tickOfLast(l *replica.Lookup) int64 {
	switch {
	case !l.Found:
		return 0
	case l.By == nil:
		return math.MaxInt64
	}
	return l.LastTick
}

// locatedPiece reads the events of one piece of a scan, and asks for the next piece. It reports whether the scan is
// done.
func (r *Router) locatedPiece(env *actor.Env, q *activeQuery, l *replica.Lookup) bool {
	if l.Err != nil {
		q.fail(l.Err)
		return true
	}
	if !q.started {
		q.started = true
		q.end = min(q.To, l.Last)
		q.Found = l.Found
		q.endLost = nil
		if !l.Found || q.To > l.Last {
			q.endLost = l.EndLost
		}
	}
	if q.Kind == event.ScanStream {
		q.First = l.First
	}
	if q.Reverse {
		q.from = max(q.from, l.First)
	} else if next := q.next(); l.First > next {
		q.from += l.First - next
	}
	beginsAtEnd := q.Reverse || !q.Found || q.left() == 0
	if q.endLost != nil && q.From <= q.To && beginsAtEnd {
		q.fail(q.endLost) // what was asked for first may be lost
		return true
	}
	if !q.Found || q.left() == 0 {
		return true
	}
	full := r.read(env, q, l.Positions)
	if q.Err != nil {
		return true
	}
	if !full && q.searchesBackward() {
		full = q.endPiece(env, l, r.passedMax())
	}
	if q.left() == 0 && q.endLost != nil {
		q.fail(q.endLost)
		return true
	}
	if full || q.delivered >= q.Limit || q.left() == 0 {
		q.More = q.left() > 0
		return true
	}
	env.Hooks.Sometimes("router: scan in pieces")
	if q.Reverse {
		l.To = q.next()
	} else {
		l.From, l.To = q.next(), q.end
	}
	// Further events may be unwanted, too, so the pieces grow by the number of events that were read in vain. They grow
	// no faster, because another node sends the frames of all events that it locates, needed or not.
	l.Limit = min(min(q.Limit-q.delivered, q.piece)+int(min(q.passed-q.skipped, pieceMax)), q.piece)
	l.Next = nil
	r.sendLookup(env, l, r.Bucket(l.Partition))
	return false
}

// next returns the number of the event that a scan comes to next.
func (q *activeQuery) next() uint64 {
	if q.Reverse {
		return q.end - uint64(q.delivered) - q.passed
	}
	return q.from + uint64(q.delivered) + q.passed
}

// left returns how many events of its range a scan has not reached yet.
func (q *activeQuery) left() uint64 {
	if done := uint64(q.delivered) + q.passed; q.from <= q.end && done <= q.end-q.from {
		return q.end - q.from + 1 - done
	}
	return 0
}

// fail ends a scan with an error. If the scan has delivered events, the page ends after those events without an error:
// the next page begins at the fault, and reports the error.
func (q *activeQuery) fail(err error) {
	if q.delivered > 0 && q.Kind != event.GetEvent {
		q.More = true
	} else {
		q.Err = err
	}
}

// read reads the events at the given positions from the log, and hands them to the query's sink. It passes over events
// that are trimmed or unwanted, and reports whether the page ends.
func (r *Router) read(env *actor.Env, q *activeQuery, positions []segment.Position) (full bool) {
	r.beginReading()
	defer r.endReading()
	r.cursor.Plan(positions)
	var ev event.Event
	for i, pos := range positions {
		if sequences := q.lookup.Next; len(sequences) > 0 && q.searchesBackward() {
			q.skipDownTo(sequences[i] + 1)
		}
		err := r.readEvent(q, pos, &ev)
		if q.isCold() {
			return false
		}
		if err == nil && !q.isNext(&ev) {
			err = pos.Misplaced()
		}
		q.moved = errors.Is(err, vfs.ErrClosed)
		if q.moved {
			return false
		}
		if err != nil {
			in := q.Partition
			if q.Kind == event.GetEvent {
				in = q.foundIn
			}
			replica.ReportUnreadable(env, r.Bucket(in), err)
			if r.isLost(err) {
				err = q.nameNext(err, positions[i:])
			}
			q.fail(err)
			return true
		}
		if !q.wants(&ev) {
			q.passOver(&ev)
			r.meter.Read(&ev)
			q.passed++
			q.cost += passingCost(&ev)
			if q.searchesBackward() && q.cost >= r.passedMax() {
				return true
			}
			continue
		}
		if !q.Sink.Event(&ev) {
			return true
		}
		r.meter.Read(&ev)
		q.Tick = max(q.Tick, int64(r.cursor.Rank()))
		q.delivered++
		if q.delivered == q.Limit {
			return true
		}
	}
	return false
}

// wants reports whether an event is for the sink of the query.
func (q *activeQuery) wants(ev *event.Event) bool {
	return ev.Fate != event.Trimmed && q.Filter.Wants(ev) && (q.MayReach == nil || q.MayReach(ev.Stream))
}

// isLost says whether an error means that events stay unreadable, so that a client may be told how to skip them. A
// failed read may succeed later, and other replicas have what is corrupt here.
func (r *Router) isLost(err error) bool {
	return errors.Is(err, event.ErrCorrupt) && !r.o.HasOtherReplicas()
}

// nameNext adds to the error of a scan the version or sequence at which the client could go on. positions begin with
// the event that can't be read.
func (q *activeQuery) nameNext(err error, positions []segment.Position) error {
	n := q.next()
	stream := q.Kind == event.ScanStream
	switch {
	case q.Kind == event.GetEvent:
		return err
	case !q.Reverse:
		return sayWhereToGoOn(err, stream, n, positions)
	}
	same := uint64(inOneFrame(positions))
	if n < same {
		return fmt.Errorf("%s %d can't be read, and nothing is below it: %w", numbered(stream), n, err)
	}
	return &event.LostError{
		What: fmt.Sprintf("%s %d can't be read", numbered(stream), n), Next: strconv.FormatUint(n-same, 10), Why: err,
	}
}

// sayWhereToGoOn adds to an error the number at which a client could go on. positions begin with the position of event
// number n, which can't be read. The other events in its frame can't be read either, and are skipped, too.
func sayWhereToGoOn(err error, stream bool, n uint64, positions []segment.Position) error {
	next := n + uint64(inOneFrame(positions))
	return &event.LostError{
		What: fmt.Sprintf("%s %d can't be read", numbered(stream), n), Next: strconv.FormatUint(next, 10), Why: err,
	}
}

// inOneFrame returns how many of the first positions are in the same frame.
func inOneFrame(positions []segment.Position) (n int) {
	for n < len(positions) && positions[n].Segment == positions[0].Segment && positions[n].Offset == positions[0].Offset {
		n++
	}
	return n
}

// numbered is what the events of a stream or of a partition are counted by.
func numbered(stream bool) string {
	if stream {
		return "version"
	}
	return "sequence"
}

// isNext reports whether ev is the event that the query expects next. A frame with a valid checksum may still be the
// wrong frame: disks have answered a read with another sector, and have written sectors to the wrong place.
func (q *activeQuery) isNext(ev *event.Event) bool {
	n := q.next()
	switch q.Kind {
	case event.GetEvent:
		return ev.ID == q.ID && ev.Partition == q.foundIn
	case event.ScanStream:
		return uint64(ev.Version) == n && ev.Key == q.Stream.Key && ev.Stream == q.Stream.ID
	}
	return uint64(ev.Sequence) == n && ev.Partition == q.Partition
}

// locatedEvent takes an answer in the search for an event id. The search asks the partition that the id names first,
// and then all buckets (rule S14). locatedEvent reports whether the search is done.
func (r *Router) locatedEvent(env *actor.Env, q *activeQuery, l *replica.Lookup) bool {
	if l == &q.lookup {
		if l.Err == nil && l.Found {
			q.Found, q.foundIn = true, l.Partition
			r.read(env, q, l.Positions)
			if q.isCold() {
				q.awaitLoad(env, l)
				return false
			}
			if !q.moved && q.passed == 0 {
				return true
			}
		}
		if r.isAbandoned && errors.Is(l.Err, event.ErrUnavailable) {
			q.Err = l.Err
			return true
		}
		if q.InPartition {
			return r.endSearchOfPartition(env, q)
		}
	} else {
		q.unanswered--
		if q.unanswered > 0 {
			return false
		}
		r.finishSearch(env, q)
		if q.isCold() {
			q.Found, q.unanswered = false, 1
			q.awaitLoad(env, l)
			return false
		}
		if !q.moved {
			return q.unanswered == 0
		}
	}
	q.Found = false
	q.moved = false
	q.passed = 0
	if r.checksSearch(q) && !r.allowsSearch(q.Query, 0) {
		env.Hooks.Sometimes("router: search waits for memory")
		return true
	}
	r.searchBuckets(env, q)
	return false
}

// CheckSearches implements session.Store.
func (r *Router) CheckSearches(allows func(q *event.Query, streams int) bool, hasMissed func(q *event.Query) bool) {
	r.allowsSearch, r.hasMissed = allows, hasMissed
}

// checksSearch reports whether a session counts the memory of a search. An erasure and the state of a job make queries
// of their own, which the session does not know and could not repeat.
func (r *Router) checksSearch(q *activeQuery) bool {
	switch q.Sink.(type) {
	case *deleting, *refSink:
		return false
	}
	return r.allowsSearch != nil
}

// endSearchOfPartition ends the search of one partition that has delivered no event, unless its replica has moved.
func (r *Router) endSearchOfPartition(env *actor.Env, q *activeQuery) (done bool) {
	q.Found = false
	if !q.moved {
		q.Err = cmp.Or(q.Err, q.lookup.Err)
		return true
	}
	q.moved = false
	q.lookup = replica.Lookup{Owner: q, Selection: q.Selection, Positions: q.lookup.Positions[:0]}
	r.sendLookup(env, &q.lookup, r.Bucket(q.Partition))
	return false
}

// searchBuckets asks all buckets for an event id.
func (r *Router) searchBuckets(env *actor.Env, q *activeQuery) {
	for b := range r.o.Buckets {
		r.searchBucket(env, q, event.Selection{Kind: event.GetEvent, ID: q.ID}, b)
	}
}

// searchBucket sends the lookup of one bucket in a search of all. The first round has to ask them in order. The answers
// come one by one, and stay in q.searches.
func (r *Router) searchBucket(env *actor.Env, q *activeQuery, s event.Selection, b int) {
	if n := len(r.spareSearches); n > 0 && q.searches == nil {
		q.searches = r.spareSearches[n-1]
		r.spareSearches = slices.Delete(r.spareSearches, n-1, n)
	}
	if b == len(q.searches) {
		q.searches = append(q.searches, new(replica.Lookup))
	}
	q.unanswered++
	l := q.searches[b]
	*l = replica.Lookup{Owner: q, Selection: s, AllPartitions: true, Positions: l.Positions}
	r.sendLookup(env, l, event.BucketID(b))
}

// finishSearch ends a search of all buckets. If several partitions have the id, the lowest partition wins. If no
// partition has the id, the event is known not to exist only if every bucket has answered without an error. A bucket
// that has named an event which is trimmed, or out of the user's reach, is asked again, for its later partitions.
func (r *Router) finishSearch(env *actor.Env, q *activeQuery) {
	r.beginReading()
	defer r.endReading()
	var found []segment.Position
	var silent []string
	var why, lost error
	for b, l := range q.searches[:r.o.Buckets] {
		if errors.Is(l.Err, event.ErrCorrupt) && !errors.Is(l.Err, sorted.ErrRebuildable) {
			lost = l.Err
			continue
		}
		if l.Err != nil {
			silent = append(silent, fmt.Sprint(b))
			why = l.Err
			continue
		}
		if !l.Found {
			continue
		}
		var ev event.Event
		r.cursor.Plan(l.Positions)
		err := r.readEvent(q, l.Positions[0], &ev)
		if q.isCold() {
			return
		}
		if err == nil && ev.ID != q.ID {
			err = l.Positions[0].Misplaced()
		}
		q.moved = errors.Is(err, vfs.ErrClosed)
		if q.moved {
			return
		}
		if err != nil {
			replica.ReportUnreadable(env, event.BucketID(b), err)
			q.Err = err
			return
		}
		if !q.wants(&ev) { // a later partition may have the id, too, or a corrupt range
			q.passOver(&ev)
			*l = replica.Lookup{Owner: q, Selection: l.Selection, AllPartitions: true, Positions: l.Positions}
			l.Partition, q.unanswered = ev.Partition+1, 1
			r.sendLookup(env, l, event.BucketID(b))
			return
		}
		if found == nil || ev.Partition < q.foundIn {
			found, q.foundIn = l.Positions, ev.Partition
		}
	}
	switch {
	case found != nil:
		r.read(env, q, found)
		q.Found = q.passed == 0
	case len(silent) > 0:
		q.Err = fmt.Errorf("%w: not found elsewhere, and bucket %s can't be asked: %w",
			event.ErrUnavailable, strings.Join(silent, ", "), why)
	case lost != nil:
		q.Err = fmt.Errorf("event %s is not found, but may be lost: %w", q.ID, lost)
	}
}
