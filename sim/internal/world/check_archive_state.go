package world

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/status"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
)

// The nodes say whether the archive can be restored. While faults strike, their word may be older than the last fault,
// so the full rule is checked on healthy nodes, whose archive is broken on purpose.

// archiveCheckEvery is how often the point writer checks its points.
const archiveCheckEvery = 2 * actor.Second

// breakingFaults are those after which a node may find an object missing or unreadable.
var breakingFaults = []plan.FaultKind{
	plan.LoseObject, plan.FlipObject, plan.StoreListsLate, plan.StoreCold, plan.StoreUnreadable,
}

// checkCondition checks what holds at any time: ok needs a point, and an alarm needs a cause.
func (ck *ArchiveRestoreChecker) checkCondition(m *Machine, s *status.ArchiveState) *model.Violation {
	ck.Checked("D15 state")
	isBroken := s.Condition == status.ArchiveBroken
	switch {
	case s.Condition == status.ArchiveOK && !ck.a.Checker.directoryOf(s.Directory+"/").hadPoint:
		return model.Violated("D15 state", "node %d says that %s is ok, which has never had a point", m.Index, s.Directory)
	case isBroken && s.Err == "":
		return model.Violated("D15 state", "node %d says that the archive is broken, and names no error", m.Index)
	case (isBroken || s.Warnings[status.ArchiveLost] != "") && !ck.a.Checker.mayLookBroken:
		return model.Violated("D15 state", "no fault has struck an object, and node %d says %+v", m.Index, s)
	}
	return nil
}

// awaitCondition waits until some node says that the archive has a condition, or until none does.
func (ck *ArchiveRestoreChecker) awaitCondition(condition status.ArchiveCondition, isSaid bool) bool {
	says := func(m *Machine) bool {
		return m.archiveState != nil && m.archiveState.Condition == condition
	}
	return ck.a.Await(func() string {
		switch {
		case slices.ContainsFunc(ck.a.w.Members, says) == isSaid:
			return ""
		case isSaid:
			return "no node says that the archive is " + string(condition)
		}
		return "a node still says that the archive is " + string(condition)
	})
}

// CheckState breaks an archive that has caught up. The nodes must notice that, and say ok again once it can be
// restored, but no sooner. It returns false when the run is over.
func (ck *ArchiveRestoreChecker) CheckState() bool {
	a := ck.a
	w := a.w
	a.AwaitLateRequests()
	if !ck.awaitCondition(status.ArchiveOK, true) {
		return !w.Over()
	}
	ck.Counters.Add("archives broken on purpose", 1)
	switch d := a.current(); {
	case d.hasLostObject() && ck.Excuse("object lost in the archive"): // no further run needs that excuse
		ck.wipe(d)
	case ck.Knobs.ArchiveListEvery > 0 && d.logs[0].saved > 0:
		a.inject(&plan.Fault{Kind: plan.StoreCold, For: ForGood})
		ck.awaitCondition(status.ArchiveBroken, true)
	default:
		a.inject(&plan.Fault{Kind: plan.StoreUnreadable, For: ForGood})
		ck.awaitCondition(status.ArchiveBroken, true)
	}
	ck.awaitCondition(status.ArchiveOK, false)
	a.Heal()
	if ck.awaitCondition(status.ArchiveOK, true) {
		if lack := a.lacks(make([]uint64, ck.Knobs.Buckets), true); lack != "" {
			w.Violate(model.Violated("D15 state", "a node says that the archive is ok, but %s", lack))
		}
	}
	return ck.check()
}

// wipePause is how long a leader is paused after a wipe, so that a node which has shipped nothing takes over.
const wipePause = 3 * actor.Second

// wipe loses all objects of a directory, and keeps the nodes from replacing them. If the nodes list their pieces often,
// it may spare the points. It returns when the nodes have had the time to notice.
func (ck *ArchiveRestoreChecker) wipe(d *directory) {
	a := ck.a
	k := ck.Knobs
	a.inject(&plan.Fault{Kind: plan.StoreFull, For: ForGood})
	a.AwaitLateRequests()
	sparesPoints := k.ArchiveListEvery > 0 && k.Buckets == 1 && d.logs[0].saved > 0
	a.w.Logf("the objects of %s are lost; the points stay: %t", d.name, sparesPoints)
	for _, name := range a.names() {
		if o := a.objects[name]; o.dir == d && (o.point == nil || !sparesPoints) {
			a.Checker.noteLost(o)
			delete(a.objects, name)
		}
	}
	a.w.Pass(2*archiveCheckEvery + k.ArchiveInterval)
	if leader := a.w.LeaderOf(0); leader != nil && len(a.w.Members) >= 3 {
		leader.Pause(ck.Sched.Now() + wipePause)
		a.w.Pass(wipePause)
		a.w.AwaitLeaders()
	}
}
