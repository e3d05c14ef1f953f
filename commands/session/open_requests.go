package session

// openRequests counts, by bucket, the requests that the store has not completed, for rule S15: a read waits for the
// earlier appends of its connection that can affect it, and an append for the earlier reads that it could affect. So a
// pipelining client reads its own earlier writes, and never its later ones. Only if a bucket has both reads and appends
// does the session compare their extents.
//
// Appends to the same bucket don't wait for each other, unless one can make the other fail with WRONGKEY: the bucket
// handles them in the order in which they were sent, with a common sync. Nor do reads of single partitions (see
// readOrder), or searches for ids; other reads do. A deletion, a change of a group or a Sequential command waits for
// all earlier requests, and all later ones wait for it.
type openRequests struct {
	appends, reads       []int // by bucket
	homeAppends          []int // by bucket: the appends that name no key
	allAppends, allReads int   // the sum of appends; the reads of allBuckets
	all, alone           int
	byScope              [readScopes]int
}

func newOpenRequests(buckets int) openRequests {
	return openRequests{appends: make([]int, buckets), reads: make([]int, buckets), homeAppends: make([]int, buckets)}
}

// count adds n requests like r.
func (t *openRequests) count(r *request, n int) {
	t.all += n
	t.byScope[r.scope] += n
	switch {
	case r.goesAlone():
		t.alone += n
	case r.append != nil:
		t.appends[r.bucket] += n
		t.allAppends += n
		if r.isHomeAppend {
			t.homeAppends[r.bucket] += n
		}
	case r.bucket == allBuckets:
		t.allReads += n
	default:
		t.reads[r.bucket] += n
	}
}

// isBlocked reports whether the request of c has to wait for the requests that t counts, which are all earlier.
func (s *Session) isBlocked(c *call, t *openRequests) bool {
	r := &c.req
	if t.alone > 0 || r.goesAlone() {
		return t.all > 0
	}
	if t.hasReadsBefore(r.scope) {
		return true
	}
	return (t.hasOtherKind(r) || t.mixesKeys(r)) && s.followsAny(c)
}

// mixesKeys reports whether the bucket of an append has earlier appends with a key, and any without one.
func (t *openRequests) mixesKeys(r *request) bool {
	if r.append == nil {
		return false
	}
	home := t.homeAppends[r.bucket]
	return t.appends[r.bucket] > home && (home > 0 || r.isHomeAppend)
}

// hasOtherKind reports whether the bucket of an append has reads, or whether the buckets of a read have appends.
func (t *openRequests) hasOtherKind(r *request) bool {
	if r.append != nil {
		return t.reads[r.bucket]+t.allReads > 0
	}
	if r.bucket == allBuckets {
		return t.allAppends > 0
	}
	return t.appends[r.bucket] > 0
}

// hasReadsBefore reports whether some counted reads have to end before a read with a scope begins.
func (t *openRequests) hasReadsBefore(scope readScope) bool {
	ordered := t.all - t.byScope[unordered]
	switch scope {
	case unordered:
		return false
	case manyPartitions:
		return ordered > 0
	}
	return ordered > t.byScope[scope]
}

// clear sets all counts to 0.
func (t *openRequests) clear() {
	clear(t.appends)
	clear(t.reads)
	clear(t.homeAppends)
	t.allAppends = 0
	t.allReads = 0
	t.all = 0
	t.alone = 0
	clear(t.byScope[:])
}
