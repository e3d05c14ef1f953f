package replica

import (
	"slices"
	"testing"

	"go.etcd.io/raft/v3"

	"sierradb/core/event"
)

func TestReadQueue_AnswerServesOnlyEarlierBatches(t *testing.T) {
	const nonce = 77
	var q readQueue
	var contexts [][]byte
	for tick := range 3 {
		q.add(request{lookup: new(Lookup)})
		q.add(request{append: new(event.Append)})
		q.beginBatch(int64(tick))
		contexts = append(contexts, q.nextAttempt(nonce, tick))
	}
	q.takeAnswer(nonce+1, raft.ReadState{Index: 9, RequestCtx: contexts[2]}) // of another life
	q.takeAnswer(nonce, raft.ReadState{Index: 5, RequestCtx: contexts[1]})
	if q.oldestAttempt() != 3 || q.isOverdue(1+repeatTicks) || !q.isOverdue(2+repeatTicks) {
		t.Fatalf("only the third batch should wait: %+v", q)
	}
	if appends := q.restart(nil); len(appends) != 1 || len(q.pending) != 1 || q.pending[0].lookup == nil {
		t.Fatalf("after a change of leader %d appends are evaluated again, and %+v are pending", len(appends), q.pending)
	}
	var indexes []uint64
	q.serve(func(b readBatch) bool {
		indexes = append(indexes, b.index)
		return b.attempt == 2
	})
	if !slices.Equal(indexes, []uint64{5, 5}) || len(q.batches) != 1 || q.batches[0].attempt != 1 {
		t.Errorf("the read indexes are %v, and %+v are left", indexes, q.batches)
	}
}
