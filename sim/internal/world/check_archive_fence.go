package world

import (
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/status"
	"sierradb/internal/recovery/archive"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
)

// Servers on snapshots of the nodes change nothing in the nodes' archive while the nodes ship, and never fence them.

// answerGrace is short, so that a node that crashes often still ships in between.
const answerGrace = actor.Second / 2

func isLeaseOf(dir, name string) bool { return strings.HasPrefix(name, archive.LeaseName(dir)) }

func isClaim(name string) bool { return strings.HasPrefix(name, archive.ClaimName("")) }

func isOfFence(name string) bool { return isLeaseOf("", name) || isClaim(name) }

func saysFenced(s *status.ArchiveState) bool {
	return s.Condition == status.ArchiveRival && s.Directory == ""
}

// checkNotFenced holds at any time, because no site ever gets the lease of a directory of the nodes.
func (ck *SecondSiteChecker) checkNotFenced(m *Machine, s *status.ArchiveState) *model.Violation {
	ck.Checked("D15 fence")
	if !saysFenced(s) {
		return nil
	}
	return model.Violated("D15 fence", "node %d is locked out of its own archive: %s", m.Index, s.Err)
}

// copyDisks carries out the fault [plan.StartCopy].
func (a *Archive) copyDisks(f *plan.Fault) {
	w := a.w
	machines := w.Machines
	if f.Drop {
		machines = machines[f.Node:][:1]
	}
	servers := snapshotsOf(machines)
	w.Sched.After(f.For, func() {
		if len(servers) > 0 && !a.copiesHaveEnded {
			a.copies = append(a.copies, a.startSite(siteAnyMoment, servers, 0))
		}
	})
}

// StopCopies switches off the sites that faults have started.
func (a *Archive) StopCopies() {
	if a == nil {
		return
	}
	a.copiesHaveEnded = true
	for _, s := range a.copies {
		s.stop()
	}
}

// snapshotsOf copies the disks of those machines that run.
func snapshotsOf(machines []*Machine) (servers []siteServer) {
	for _, m := range machines {
		if m.Up() {
			servers = append(servers, siteServer{disk: m.Disk.Clone(), original: m.options()})
		}
	}
	return servers
}

// watchShipping returns a function that says whether the nodes have been shipping from now on without a break.
func (ck *SecondSiteChecker) watchShipping() func() bool {
	w, began := ck.a.w, ck.Sched.Now()
	leaders := len(ck.Model.Buckets[0].Leaders)
	isShipping := (w.Healed || ck.Plan.Mode == "calm") && ck.allSay(status.ArchiveOK)
	hasStruck := func(f storeFault) bool {
		isHarmless := slices.Contains([]plan.FaultKind{plan.StoreLocked, plan.StoreListsLate}, f.Kind)
		return !isHarmless && f.until+2*ck.Knobs.ArchivePutLimit >= began
	}
	return func() bool {
		return isShipping && ck.a.CanWork() && leaders == len(ck.Model.Buckets[0].Leaders) &&
			!slices.ContainsFunc(ck.a.faults, hasStruck) && (w.Healed || !ck.Plan.Has(plan.LoseObject))
	}
}

// mayChange checks a request of a server on a snapshot. One that the fence can't prevent ends the site instead of
// taking effect, since the other checks know only the objects of the nodes.
func (s *site) mayChange(name string) bool {
	a := s.a
	a.w.Checked("D15 fence")
	concerns := func(d *directory) bool { return strings.HasPrefix(name, d.name) || isLeaseOf(d.name, name) }
	isOfNodes := slices.ContainsFunc(a.Checker.directories, concerns)
	switch {
	case s.hasEnded:
	case isOfNodes && s.wasFenced:
		a.w.Violate(model.Violated("D15 fence", "a server on %s was fenced, and changes %s", s.kind, name))
	case s.nodesHaveShipped():
		a.w.Violate(model.Violated("D15 fence", "a server on %s changes %s while the nodes ship", s.kind, name))
	}
	s.hasEnded = s.hasEnded || isOfNodes || s.kind == siteAnyMoment
	return !s.hasEnded
}

// outlastFence demands that a site on snapshots is fenced, stays so through a restart, and begins an archive of its own
// once the nodes can't reach the target. It returns false if the site has not come so far.
func (s *site) outlastFence() bool {
	a, w := s.a, s.a.w
	await := func(holds func() bool, otherwise string) bool {
		return a.SecondSites.demandWithin(CatchUpMax, func() bool { return s.hasEnded || holds() }, s, otherwise) &&
			!s.hasEnded
	}
	if !await(func() bool { return s.wasFenced }, "the copy is not fenced") {
		return false
	}
	w.Pass(actor.Second + a.upTo(6*actor.Second))
	if s.nodesHaveShipped() && !a.SecondSites.allSay(status.ArchiveOK) {
		w.Violate(model.Violated("D15 fence", "beside a fenced copy, the nodes say %+v",
			w.Members[0].archiveState))
	}
	a.inject(&plan.Fault{Kind: plan.StoreFull, For: ForGood})
	defer a.Heal()
	s.nodesHaveShipped = func() bool { return false }
	if a.rand.Chance(1, 2) {
		s.boot()
	}
	return await(func() bool { return s.state.Condition == status.ArchiveOK }, "the fenced copy does not ship again")
}
