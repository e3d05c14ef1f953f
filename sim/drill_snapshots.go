package sim

import (
	"strconv"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

// raceSnapshots lets a client store the snapshot of a load that it has made before an erasure: just before that
// erasure, during it, or after it. No such snapshot may be left, and that of a later load must be stored.
func (w *runner) raceSnapshots(eraser *world.Client) {
	w.HasScenario, w.Model.TakesAny = true, true // a leader appends the event Reset
	loader := w.AddClient(w.AnyMachine().Index)
	for round := 0; round < 8 && !w.Over(); round++ {
		stream := world.Choose(w.Rand, "person-", "{people}") + strconv.Itoa(round)
		secret := eraser.Gen.AppendSecretTo(stream)
		if !w.Insist(eraser, secret) {
			return
		}
		r := secret.Append.Landed[0]
		if w.Rand.Chance(1, 2) && !w.storeSnapshot(loader, r.StreamKey()) {
			return
		}
		stale := w.snapshotOfLoad(loader, r.StreamKey())
		isSent := false
		w.Sched.After(world.Choose(w.Rand, 0, actor.Instant(w.Rand.Intn(40_000))*actor.Microsecond, actor.Second), func() {
			loader.Queue, isSent = append(loader.Queue, stale), true
			loader.Wake(0)
		})
		erasure := world.Choose(w.Rand, eraser.Gen.Understood("EERASE", r.ID.String()),
			eraser.Gen.Understood("ETRIM", stream, "MAXLEN", "0", "ERASE"))
		if !w.Insist(eraser, erasure) {
			return
		}
		w.RunUntil(w.Sched.Now()+world.ServeMax, func() bool { return isSent && loader.Finished() })
		isStale := func(snapshot *model.Record) bool { return !snapshot.Append.IsAdopted() }
		if left := w.Model.UnerasedSnapshot(r.StreamKey(), isStale); left != nil {
			w.Violate(model.Violated("D11 snapshots", "%s is left after %s", left, erasure))
		}
		if w.Over() || !w.storeSnapshot(loader, r.StreamKey()) {
			return
		}
	}
}

// snapshotOfLoad returns the append of a snapshot by a client that has loaded a stream just now.
func (w *runner) snapshotOfLoad(c *world.Client, stream event.StreamKey) *world.Request {
	snapshots, expected := model.SnapshotsOf(stream), event.Expected{Kind: event.Empty}
	if s := w.Model.Streams[snapshots]; s != nil && len(s.Records) > 0 {
		expected = event.At(event.Version(len(s.Records) - 1))
	}
	return c.Gen.AppendTo(snapshots.ID, expected)
}

// storeSnapshot demands that one of a few loads stores its snapshot. It returns false when the run is over.
func (w *runner) storeSnapshot(c *world.Client, stream event.StreamKey) bool {
	for range 10 {
		req := w.snapshotOfLoad(c, stream)
		c.Queue = []*world.Request{req}
		if !w.RunClient(c, "D8 liveness", "the append of a snapshot is not answered") || req.Outcome == model.Done {
			return !w.Over()
		}
		w.Pass(500 * actor.Millisecond)
	}
	w.Violate(model.Violated("D11 snapshots", "no load of %q can store its snapshot", stream.ID))
	return false
}
