package evaluation

import (
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// neededFormat returns the format to which a transaction raises each store that writes it, 0 for a client's
// transaction. This is the only gate of a new format: an operator's upgrade record raises the stores to the newest
// format that all nodes read (decision 0216).
func (e *Evaluator) neededFormat(env *actor.Env, t *event.Transaction) segment.StoreFormat {
	switch {
	case !event.IsOwn(t.Partition, e.o.Partitions):
		return 0
	case e.recordKind(t) == deletion.Upgrade:
		return max(e.log.Format(), e.replica.FormatOfAll(env.Peers))
	}
	return e.log.Format()
}

// admitUpgrade refuses an upgrade record that would leave the store in its old format, so that success means that the
// newest format has begun.
func (e *Evaluator) admitUpgrade(env *actor.Env, t *event.Transaction) error {
	if e.recordKind(t) != deletion.Upgrade || e.neededFormat(env, t) >= segment.FormatNewest {
		return nil
	}
	return fmt.Errorf("bucket %d: %w: the upgrade needs format %d, and not all nodes have told the leader that they "+
		"read it: upgrade and start all nodes", e.o.Bucket, event.ErrUnavailable, segment.FormatNewest)
}

// hasReasons says whether a transaction stores reasons. A reason is the text with which a consumer has given up on an
// event, its subject. It may quote the subject, so it has to be deleted with it.
func (e *Evaluator) hasReasons(t *event.Transaction) bool {
	return event.IsOwn(t.Partition, e.o.Partitions) && deletion.IsReason(t.Events[0].Stream)
}

// admitReasons refuses reasons whose subjects are deleted, or may be deleted by a record that is not applied yet. A
// deletion has only those reasons compacted that precede it in the log, so a later reason would stay on disk.
func (e *Evaluator) admitReasons(env *actor.Env, t *event.Transaction) error {
	if !e.hasReasons(t) {
		return nil
	}
	if e.isDeleting() ||
		slices.ContainsFunc(t.Events, func(ev event.NewEvent) bool {
			subject, _ := deletion.DecodeSubject(ev.Metadata)
			isDeleted, err := subject.IsDeletedIn(e.log.Deletions().Fate)
			return isDeleted || err != nil
		}) {
		env.Hooks.Sometimes("replica: reason meets a deletion")
		return fmt.Errorf("bucket %d: %w: events are being deleted", e.o.Bucket, event.ErrBusy)
	}
	return nil
}
