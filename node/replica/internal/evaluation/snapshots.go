package evaluation

import (
	"cmp"
	"fmt"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// A client may load an aggregate before an erasure, and store its snapshot afterwards. That append expects the version
// of the snapshots' stream that the client has read before the events. So the leader changes this version, by an empty
// event, before it evaluates the first such append behind an erasure (decision 0360).

// ensureNotice adds that event to the batch if the append needs it. The verdict is Undecided unless that fails.
func (e *Evaluator) ensureNotice(env *actor.Env, a *event.Append) Verdict {
	t := &a.Transaction
	ev := &t.Events[0]
	name := deletion.NoticeName(ev.Stream)
	followsLoad := ev.Expected.Kind != event.Any && !ev.GivenTime // an import gives the time
	if name == "" || !followsLoad || deletion.IsForeign(ev.Stream, ev.Name, ev.Metadata, ev.Payload) {
		return Verdict{}
	}
	if len(t.Events) == 1 && deletion.IsNotice(ev.Stream, ev.Name, ev.Payload) { // it changes the version itself
		return Verdict{}
	}
	isErased, err := e.isErasedSinceLast(streamRef{t.Partition, event.StreamKey{Key: t.Key, ID: ev.Stream}})
	if err != nil {
		return readFailed("looking for an erasure of the snapshots", err)
	}
	if !isErased {
		return Verdict{}
	}
	wall := min(max(env.Wall, 0), event.TimestampMax)
	id := event.NewID(env.Rand, wall, t.Key)
	notice := &event.Append{Transaction: event.Transaction{
		ID: id, Key: t.Key, Partition: t.Partition, Tick: TickOf(env, t),
		Events: []event.NewEvent{{ID: id, Stream: strings.Clone(ev.Stream), Name: name, Timestamp: wall}},
	}}
	v := e.accept(env, notice)
	if v.Outcome != Await {
		return v
	}
	env.Hooks.Sometimes("replica: snapshot meets an erasure")
	return Verdict{Notice: v.Index}
}

// isErasedSinceLast says whether an erasure of some snapshots stands behind the last event of their stream.
func (e *Evaluator) isErasedSinceLast(snapshots streamRef) (bool, error) {
	erasures := streamRef{event.PartitionID(e.o.Partitions), deletion.ErasuresOf(snapshots.stream)}
	erasureIndex, snapshotIndex := e.uncommitted.streams[erasures].index, e.uncommitted.streams[snapshots].index
	if max(erasureIndex, snapshotIndex) > e.log.Applied() {
		return erasureIndex > snapshotIndex, nil
	}
	erasure, err := e.markOfLast(erasures)
	if erasure == 0 {
		return false, err
	}
	snapshot, err := e.markOfLast(snapshots)
	return erasure > snapshot, err
}

// markOfLast returns where the last applied event of a stream stands, or 0 if there is none.
func (e *Evaluator) markOfLast(s streamRef) (deletion.Mark, error) {
	next, err := e.log.NextVersion(s.partition, s.stream)
	if err != nil || next == 0 {
		return 0, err
	}
	var room [1]segment.Position
	last := uint64(next - 1)
	found, err := e.log.StreamPositions(room[:0], s.partition, s.stream, last, last, 1, false)
	if len(found) == 0 {
		return 0, cmp.Or(err, fmt.Errorf("%w: the index lacks version %d of %q", event.ErrUnavailable, last, s.stream.ID))
	}
	return deletion.MarkOf(found[0].Place(0)), nil
}
