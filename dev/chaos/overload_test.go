package main

import "testing"

func TestBulkPipeline_Judge(t *testing.T) {
	// The outcome of transaction 2 is unknown.
	p := &bulkPipeline{sent: 4, acknowledged: map[int]uint64{0: 0, 3: 500}, refused: map[int]bool{1: true}}
	whole := func(firsts ...bulkEvent) (stored []bulkEvent) {
		for _, first := range firsts {
			for i := range uint64(bulkEvents) {
				stored = append(stored, bulkEvent{first.transaction, first.sequence + i})
			}
		}
		return stored
	}
	f := func(want string, stored []bulkEvent) {
		t.Helper()
		wantVerdict(t, p.judge(stored), want)
	}
	first, last := bulkEvent{0, 0}, bulkEvent{3, 500}
	f("", whole(first, last))
	f("", whole(first, bulkEvent{2, 200}, last))
	f("0 was acknowledged at sequence 0", whole(last))
	f("3 was acknowledged at sequence 500", whole(first, bulkEvent{3, 400}))
	f("1 is stored, although", whole(first, bulkEvent{1, 100}, last))
	f("4 is stored, although", whole(first, last, bulkEvent{4, 600}))
	f("2 is stored after transaction 3", whole(first, last, bulkEvent{2, 600}))
	f("3 is stored after transaction 3", whole(first, last, bulkEvent{3, 600}))
	f("0 ends after 99 events", whole(first, last)[1:])
	f("3 ends after 50 events", whole(first, last)[:150])
}
