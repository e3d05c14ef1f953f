package archiver

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
	"sierradb/internal/recovery/archive"
	"sierradb/node/replica"
)

// A node that stops waits for a new point. The last nodes of a cluster get none, because they have no quorum. They
// compare their logs with the last point instead, and warn only if that may lack a transaction.

const (
	// FinishMax is how long a stop waits for the archive, after up to [archive.ClaimMax] for its lease.
	FinishMax = 3 * actor.Second
	// compareMax is how long it then waits for replicas, whose disks may hang.
	compareMax = actor.Second
)

// finishing is a FinishRequest that waits.
type finishing struct {
	tick     int64
	began    actor.Instant
	deadline actor.Instant
	done     func()

	isComparing bool // the wait for a point is over
	unanswered  int  // surveys
	isAhead     bool // a replica may have a transaction that the point lacks
}

func (a *Archiver) beginFinish(env *actor.Env, done func()) {
	f := &finishing{tick: env.NextTick(), began: env.Now, deadline: env.Now + FinishMax, done: done}
	a.finishing = append(a.finishing, f)
	a.report.Wanted = f.tick
}

// noteProven keeps the ends of the last point that a round has found in the logs, for as long as no ask casts doubt on
// the archive. Ask.Saved will not do: a new point writer has none at first, and then one that is merely listed.
func (a *Archiver) noteProven(next *archive.Ask) {
	switch {
	case next.State.Condition != status.ArchiveOK || next.History != a.ask.History:
		a.proven = nil
	case next.SavedTick > a.ask.SavedTick:
		a.proven = next.Saved
	}
}

// stepFinish lets the stops go on that have nothing more to wait for.
func (a *Archiver) stepFinish(env *actor.Env) {
	for len(a.finishing) > 0 {
		f := a.finishing[0]
		if !f.isComparing {
			a.outwaitClaim(env.Now)
			if !a.hasWaited(env, f) {
				return
			}
			a.hasStopped = true
			a.compareLogs(env, f)
		}
		if f.unanswered > 0 && env.Now < f.deadline {
			return
		}
		a.endFinish(env, f)
		a.finishing = a.finishing[1:]
	}
}

// hasWaited says whether a stop may go on. It does not wait for an archive that is known not to work.
func (a *Archiver) hasWaited(env *actor.Env, f *finishing) bool {
	return a.ask.SavedTick >= f.tick && a.hasReleased(env) || env.Now >= f.deadline || a.failure(env.Now) != ""
}

// compareLogs asks the replicas whether the last point has their transactions, unless the awaited point has come.
func (a *Archiver) compareLogs(env *actor.Env, f *finishing) {
	f.isComparing = true
	f.deadline = env.Now + compareMax
	if a.ask.SavedTick >= f.tick {
		return
	}
	for b := range a.proven {
		f.unanswered++
		survey := &replica.Survey{Owner: f, PointEnd: &a.proven[b]}
		env.Tell(replica.ID(event.BucketID(b)), actor.Event{Kind: replica.SurveyRequest, Body: survey})
	}
	f.isAhead = len(a.proven) == 0
}

func (a *Archiver) surveyed(s *replica.Survey) {
	f := s.Owner.(*finishing)
	f.unanswered--
	f.isAhead = f.isAhead || !s.IsArchived && !s.State.Absent
}

func (a *Archiver) endFinish(env *actor.Env, f *finishing) {
	s := a.state(env.Now)
	hasPoint := a.ask.SavedTick >= f.tick
	isCovered := !f.isAhead && f.unanswered == 0 && a.proven != nil
	if !hasPoint && !isCovered || s.Condition == status.ArchiveBroken {
		u := &archive.Unfinished{Condition: s.Condition, Age: s.Age, Err: s.Err}
		if s.Condition == status.ArchiveRival { // a rival does not hold up events
			u.Err = a.failure(env.Now)
		}
		env.Hooks.Observe(u)
	}
	if !hasPoint || s.Condition == status.ArchiveBroken {
		a.tellReporter(env) // the status must show the failure for which the stop does not wait
	}
	f.done()
}
