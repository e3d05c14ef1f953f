package router

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica"
)

// A backward scan of a partition with a filter reads only the candidates that the replica's index names, and applies
// the filter to them. A replica that does not use its index names all events.

// searchCost is what a search in the index counts towards PassedMax if it has used up its lookups, about 1,000.
const searchCost = 1024 * lookupBytes

// searchesBackward reports whether the query is such a scan.
func (q *activeQuery) searchesBackward() bool {
	return q.Kind == event.ScanPartition && q.Reverse && q.Filter != nil
}

// skipDownTo counts all events from the sequence lowest on as passed over, unless the scan has come to them before.
func (q *activeQuery) skipDownTo(lowest uint64) {
	if done := uint64(q.delivered) + q.passed; q.end+1 > lowest+done {
		n := q.end + 1 - lowest - done
		q.passed += n
		q.skipped += n
	}
}

// endPiece skips what the replica has searched below the last of its candidates, if all of these were read. It reports
// whether the page has passed over enough.
func (q *activeQuery) endPiece(env *actor.Env, l *replica.Lookup, passedMax int) bool {
	if candidates := len(l.Next) - 1; candidates == len(l.Positions) && !q.moved {
		q.skipDownTo(l.Next[candidates])
		if candidates < l.Limit {
			q.cost += searchCost
		}
	}
	return q.cost >= passedMax || q.cost > 0 && env.Hooks.Buggify("page/pass-few")
}

// endBackwardSearch adds to the answer where the scan has begun, and where the next page begins.
func (q *activeQuery) endBackwardSearch() {
	q.Last = q.end
	q.Next = 0
	q.More = q.More && q.Found && q.left() > 0
	if q.More {
		q.Next = q.next()
	}
}
