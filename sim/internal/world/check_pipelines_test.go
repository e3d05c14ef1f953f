package world

import (
	"slices"
	"testing"

	"sierradb/core/event"
	"sierradb/sim/internal/model"
)

func TestStepRange_AReadOfOneBucketPassesTheAppendsToAnother(t *testing.T) {
	m := model.New(1, 2, 8)
	other := event.PartitionID(slices.IndexFunc(m.Partitions, func(p *model.PartitionLog) bool { return p.Bucket == 1 }))
	f := func(partitions []event.PartitionID, wantFrom uint64) {
		t.Helper()
		conn := newHandmade(t).Conn
		(&Request{Conn: conn, Call: 1, Return: 9, Append: &model.Append{Partition: other}}).NoteAck(1, 7)
		read := &Request{Conn: conn, Call: 2, Return: 9, Pulled: &Pulled{Partitions: partitions}}
		read.Selection.Kind = event.PullEvents
		if got := read.StepRange(m).From; got != wantFrom {
			t.Errorf("a read of the partitions %v looks at the log from step %d on, want %d", partitions, got, wantFrom)
		}
	}
	f([]event.PartitionID{0}, 2)
	f([]event.PartitionID{other}, 7)
	f([]event.PartitionID{0, other}, 7)
	f(nil, 7)
}
