package replica

import (
	"encoding/binary"
	"slices"

	"go.etcd.io/raft/v3"
)

// repeatTicks is after how many timer ticks a question without an answer is asked again.
const repeatTicks = 3

// readQueue holds the requests that need a read index: lookups, and refusals of appends. The pending requests have not
// asked for a read index yet, and those in batches have. Each batch has a later attempt than the batch before it.
type readQueue struct {
	pending []request
	batches []readBatch
	spare   []request // memory for the next pending requests

	attempt     uint64 // the number of the last attempt to get a read index
	attemptedAt int    // the timer tick of that attempt
	current     int64  // all that was committed before this logical tick is applied here
}

// readBatch is a group of requests that share a read index.
type readBatch struct {
	attempt  uint64 // the first attempt made for this batch; the answer to a later one serves, too
	asked    int64  // the logical tick at that attempt
	requests []request
	known    bool   // Raft has answered
	index    uint64 // if known: the index up to which the log must be applied
}

func (q *readQueue) add(r request) { q.pending = append(q.pending, r) }

// addKnown adds a request that brings its read index, which was asked for at a logical tick.
func (q *readQueue) addKnown(r request, index uint64, asked int64) {
	q.attempt++
	b := readBatch{attempt: q.attempt, asked: asked, requests: append(q.spare, r), known: true, index: index}
	q.batches = append(q.batches, b)
	q.spare = nil
}

func (q *readQueue) hasPending() bool { return len(q.pending) > 0 }

func (q *readQueue) isEmpty() bool { return len(q.pending)+len(q.batches) == 0 }

func (q *readQueue) dropPending() {
	clear(q.pending)
	q.pending = q.pending[:0]
}

// beginBatch makes a batch of the pending requests, at a logical tick. An attempt has to follow.
func (q *readQueue) beginBatch(tick int64) {
	q.batches = append(q.batches, readBatch{attempt: q.attempt + 1, asked: tick, requests: q.pending})
	q.pending = q.spare
	q.spare = nil
}

// nextAttempt returns the context with which Raft is asked for a read index. Each attempt has its own number, because
// its answer proves nothing to requests that arrived after the attempt.
func (q *readQueue) nextAttempt(nonce uint64, now int) []byte {
	q.attempt++
	q.attemptedAt = now
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, nonce), q.attempt)
}

// answerAtOnce takes the place of an attempt: it gives a read index to the batch that has just begun.
func (q *readQueue) answerAtOnce(index uint64) {
	q.attempt++
	last := &q.batches[len(q.batches)-1]
	last.known = true
	last.index = index
}

// oldestAttempt returns the first attempt that somebody still waits for, 0 if there is none.
func (q *readQueue) oldestAttempt() uint64 {
	for i := range q.batches {
		if b := &q.batches[i]; !b.known {
			return b.attempt
		}
	}
	return 0
}

// isOverdue says whether another attempt is due at a timer tick.
func (q *readQueue) isOverdue(now int) bool {
	return now-q.attemptedAt >= repeatTicks && q.oldestAttempt() > 0
}

// dropEmptyBatches drops the batches without a read index whose requests have all timed out.
func (q *readQueue) dropEmptyBatches() {
	q.batches = slices.DeleteFunc(q.batches, func(b readBatch) bool { return !b.known && len(b.requests) == 0 })
}

// takeAnswer gives Raft's read index to all batches that began to wait no later than the attempt that it answers.
func (q *readQueue) takeAnswer(nonce uint64, st raft.ReadState) {
	if len(st.RequestCtx) != 16 || binary.BigEndian.Uint64(st.RequestCtx) != nonce {
		return
	}
	attempt := binary.BigEndian.Uint64(st.RequestCtx[8:])
	for i := range q.batches {
		if b := &q.batches[i]; !b.known && b.attempt <= attempt {
			b.known = true
			b.index = st.Index
		}
	}
}

// restart is for the requests whose read index will never come, because the leader has changed. Lookups become pending
// again. Refused appends have to be evaluated again, so restart adds them to appends.
func (q *readQueue) restart(appends []request) []request {
	kept := q.batches[:0]
	for _, b := range q.batches {
		if b.known {
			kept = append(kept, b)
			continue
		}
		for _, r := range b.requests {
			if r.lookup != nil {
				q.add(r)
			} else {
				appends = append(appends, r)
			}
		}
	}
	clear(q.batches[len(kept):])
	q.batches = kept
	return appends
}

// serve shows each batch to answer, and drops the batches that it has answered.
func (q *readQueue) serve(answer func(readBatch) (isAnswered bool)) {
	kept := q.batches[:0]
	for _, b := range q.batches {
		if !answer(b) {
			kept = append(kept, b)
			continue
		}
		clear(b.requests)
		q.spare = b.requests[:0]
	}
	clear(q.batches[len(kept):])
	q.batches = kept
}

// noteApplied notes that the log is applied up to the read index of a batch.
func (q *readQueue) noteApplied(b readBatch) { q.current = max(q.current, b.asked) }

// filter replaces each list of requests by what keep returns for it.
func (q *readQueue) filter(keep func(in list, requests []request) []request) {
	q.pending = keep(inPendingReads, q.pending)
	for i := range q.batches {
		b, in := &q.batches[i], inReadBatch
		if b.known {
			in = inKnownBatch
		}
		b.requests = keep(in, b.requests)
	}
}
