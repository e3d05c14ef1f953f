package replica

// list says in which list of the replica a request is. The package comment shows the way of an append through them.
type list int

const (
	inQueue        list = iota // Replica.queue
	inForwarded                // Replica.forwarded
	inPendingReads             // readQueue.pending
	inReadBatch                // readQueue.batches, while the read index is awaited
	inKnownBatch               // readQueue.batches, while entries up to the read index are applied
	inWaiters                  // Replica.waiters
)

// filterRequests shows all requests to visit, list by list, and removes those for which visit returns true. visit may
// change a request, but no list.
//
// A waiter is never removed before its entry is applied, but emptied: only its size is left, which counts until then.
// So visit also sees waiters that have neither an append nor a lookup.
func (r *Replica) filterRequests(visit func(in list, q *request) (remove bool)) {
	filter := func(in list, requests []request) []request {
		kept := requests[:0]
		for i := range requests {
			if q := &requests[i]; !visit(in, q) {
				kept = append(kept, *q)
			}
		}
		clear(requests[len(kept):])
		return kept
	}
	r.queue = filter(inQueue, r.queue)
	r.forwarded.each(func(number uint64, q *request) {
		if visit(inForwarded, q) {
			r.forwarded.remove(number)
		}
	})
	r.reads.filter(filter)
	r.waiters.each(func(w *waiter) {
		if visit(inWaiters, &w.request) {
			w.request = request{size: w.size}
		}
	})
}
