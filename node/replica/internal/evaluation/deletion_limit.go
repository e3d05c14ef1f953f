package evaluation

import (
	"fmt"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
)

// Each trimmed stream and each erased event takes memory until it moves to a table, which needs room on
// the disk. At the limit, the leader accepts no record that would take more. A follower applies what is committed,
// whatever its own limit is.

// admitDeletion refuses such a record of a client. Retention leaves those streams out of its own records.
func (e *Evaluator) admitDeletion(env *actor.Env, a *event.Append) error {
	t, memory := &a.Transaction, e.o.DeletionMemory
	kind := e.recordKind(t)
	deletes := kind.Trims() || kind == deletion.Erase
	if !deletes || !memory.IsFull(kind) || e.replica.IsRetentions(a) {
		return nil
	}
	record := deletion.Decode(&event.Event{Name: t.Events[0].Name, Payload: t.Events[0].Payload})
	if !e.log.Deletions().Grows(&record) {
		return nil
	}
	env.Hooks.Sometimes("replica: deletion beyond the memory limit")
	return fmt.Errorf("bucket %d: %w: deletions have used up their share of the memory of node %d: "+
		"raise limits.memory well above %d MiB", e.o.Bucket, event.ErrBusy, e.o.Node, memory.Needs()>>20+1)
}
