package backup_test

import (
	"fmt"
	"testing"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/internal/base/progress"
	"sierradb/internal/recovery/backup"
)

// TestSplit_PendingMoveAndRun splits a store twice. The same events stay before the target of a pending move, and
// before the ends of a run.
func TestSplit_PendingMoveAndRun(t *testing.T) {
	h := newHistory(t, 1)
	h.record(0, deletion.Record{Kind: deletion.PurgeErased})
	for i := range 40 {
		h.append(fmt.Sprint("s", i%12), 1)
	}
	must(t, h.SaveCommits())
	_, fs := restore(t, backup.PlanOptions{}, h.sources()...)
	old, _ := readPlaced(t, fs, 0)
	target, from, to := old.clients[5].at, old.clients[12].at, old.clients[25].at
	def := &event.Group{Name: "g", ID: 1, Start: []event.Place{target}}
	def.Move = event.Move{Number: 2, Run: "r", RunNumber: 1}
	run := group.Run{Number: 1, From: group.Boundary{Place: from}, To: group.Boundary{Place: to}}
	was := &group.Progress{Head: old.clients[30].at, Moves: group.Moves{Number: 1, Run: run}}
	batch := progress.Batch{Entries: []progress.Entry{{Group: def.ID, Progress: was.Encode()}}}
	must(t, backup.AppendOwn(fs, 0, []event.NewEvent{
		{Stream: progress.Stream, Name: progress.EventName, Payload: batch.Encode()},
		{Stream: group.CatalogStream, Name: "groups", Payload: group.EncodeCatalog([]*event.Group{def})},
	}))
	oldPlaces := make(map[event.Ref]event.Place)
	for _, ev := range old.clients {
		oldPlaces[ev.ref()] = ev.at
	}
	for _, buckets := range []int{2, 4} {
		_, fs = restore(t, backup.PlanOptions{Buckets: buckets}, backup.Source{Name: "source", FS: fs})
		def.Start = make([]event.Place, buckets)
		for b := range event.BucketID(buckets) {
			l, _ := readPlaced(t, fs, b)
			moved := onlyProgress(t, l).Moved(def, b)
			ends := [][2]event.Place{{target, moved.Head}, {from, moved.Moves.Run.From.Place}, {to, moved.Moves.Run.To.Place}}
			for _, ev := range l.clients {
				for i, end := range ends {
					if wasAfter := oldPlaces[ev.ref()].Compare(end[0]) > 0; wasAfter != (ev.at.Compare(end[1]) > 0) {
						t.Errorf("with %d buckets, event %v has changed sides at end %d", buckets, ev.ref(), i)
					}
				}
			}
		}
	}
}

func onlyProgress(t *testing.T, l *placedLog) *group.Progress {
	t.Helper()
	for _, ev := range l.own {
		if ev.Stream == progress.Stream {
			batch, err := progress.Decode(&ev.Event)
			must(t, err)
			p, err := group.DecodeProgress(batch.Entries[0].Progress)
			must(t, err)
			return p
		}
	}
	t.Fatal("the log has no progress")
	return nil
}
