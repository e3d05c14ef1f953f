package sim

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
	"sierradb/sim/plan"
)

// In a run with an archive, the read-back is followed by what an operator has been promised of it (contract D15).

// checkArchive demands that the archive catches up, gets done with deletions and falls silent, and restores it. It
// returns false when the run is over.
func (w *runner) checkArchive() bool {
	a := w.Archive
	if a == nil {
		return !w.Over()
	}
	if !a.Check() {
		return false
	}
	switch r := actor.NewRand(actor.Mix(w.Plan.Seed) + 0xa5c2); {
	case len(w.Proofs) > 0 && w.Knobs.ErasuresOnly && w.allAreUp() && r.Chance(3, 4):
		return w.purgeArchive(w.AskErased, "erased_done") && a.Check()
	case len(w.Proofs) > 0 && !w.Knobs.ErasuresOnly && r.Chance(1, 2):
		return w.purgeArchive(w.AskPurge, "backup_done") && a.Check()
	case w.Knobs.Deletes() && r.Chance(2, 3):
		a.AwaitClean()
		a.AwaitLateRequests()
		return a.Check()
	case r.Chance(1, 4):
		a.AwaitSilence()
	case r.Chance(2, 3):
		return a.Restores.CheckState()
	}
	return !w.Over()
}

func (w *runner) allAreUp() bool {
	return !slices.ContainsFunc(w.Members, func(m *world.Machine) bool { return !m.Up() })
}

// purgeArchive sends EDELETED for the last deletion until a field of its reply is true. It returns false when the run
// is over.
func (w *runner) purgeArchive(ask func(world.Proof) *world.Request, done string) bool {
	p := w.Proofs[len(w.Proofs)-1]
	if w.Model.SkipsAfterLoss() || !w.Archive.HasOneDirectory() {
		return true
	}
	for bucket, entry := range p.UpTo { // only a single server goes on with frames in wrong places
		if entry > 0 && len(w.Machines) == 1 && w.Checkers.Positions.ExcusesPlaces(bucket) {
			return true
		}
	}
	c := w.AddClient(w.AnyMachine().Index)
	defer c.Disconnect()
	began := w.Sched.Now()
	w.Archive.Await(func() string {
		req := ask(p)
		if !w.Insist(c, req) || world.FieldBool(&req.Reply, done) {
			return ""
		}
		w.Pass(400 * actor.Millisecond)
		// A wrong clock may pause retention until an operator acts, and a position is proved only with its new policies.
		mayBePaused := w.Plan.Has(plan.ClockJump, plan.ClockDrift, plan.WrongClock, plan.Suspend) &&
			slices.ContainsFunc(w.Model.Buckets, func(b *model.BucketLog) bool { return len(b.Rules) > 0 })
		if mayBePaused && w.Sched.Now() > began+world.CatchUpMax && w.Excuse("policy held up by a wrong clock") {
			return ""
		}
		return req.String() + " is answered " + req.Reply.String()
	})
	w.Archive.AwaitLateRequests()
	return !w.Over()
}

// startClone replaces a single server by one that starts on an earlier copy of its directory, with the same id. The
// archive of the first one must stay restorable, and the second one must get an archive of its own.
func (w *runner) startClone() {
	m := w.Machines[0]
	if !w.Archive.CanWork() || len(w.Machines) > 1 || w.HasGroups || w.Model.SkipsAfterLoss() || m.SkipsCopy() {
		return
	}
	replace := m.World.Restores.CopyDirectory(m)
	c := w.AddClient(0)
	if !w.AwaitStart() || !w.AppendThrough(c, m, "lost-") {
		return
	}
	// The last pieces of the first server may be stored, on their way, or not made yet.
	w.Pass(actor.Instant(w.Rand.Uint64n(uint64(2 * w.Knobs.ArchiveInterval))))
	w.Counters.Add("servers started on a copy", 1)
	replace()
	if !w.AwaitStart() {
		return
	}
	for range world.Choose(w.Rand, 0, 1, 3) { // the new log is shorter than the lost one, or longer
		w.AppendThrough(c, m, "cloned-")
	}
	w.Archive.Check()
}

// runSecondSite ends some runs with a second server of the store, beside which the nodes must go on taking appends.
func (w *runner) runSecondSite() {
	r := actor.NewRand(actor.Mix(w.Plan.Seed) + 0xa5c3)
	if r.Chance(2, 3) || w.Knobs.Drills || !w.Archive.CanWork() || w.Model.SkipsAfterLoss() {
		return
	}
	w.Archive.SecondSites.RunSecondSite(func() {
		if m := w.Members[0]; len(m.Users.Files) == 0 { // with users, a client would have to log in
			w.AppendThrough(w.AddClient(m.Index), m, "rival-")
		}
	})
}
