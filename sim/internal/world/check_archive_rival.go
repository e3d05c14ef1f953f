package world

import (
	"path"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/status"
	"sierradb/internal/recovery/archive"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
	"sierradb/vfs"
)

// SecondSiteChecker starts other servers on the same archive, and checks what they and the nodes may write
// (contract D15).
//
// Two running servers of one store both report a rival, and a server that runs alone does not. The bounds are those of
// the manual, with archiveCheckEvery in place of a minute.
type SecondSiteChecker struct {
	*checker.Run
	a *Archive

	beganAt   map[string]actor.Instant // by directory: when a node first sent a request for it
	siteWrote bool                     // a second site has changed the target
}

// activity is what the checks know of the life of a directory.
type activity struct {
	writtenAt     actor.Instant // from when on listings show the last object that was stored
	hasOrigin     bool          // one was stored
	hasLostOrigin bool          // by a fault
}

// noteRequest notes that a node names an object or a directory.
func (ck *SecondSiteChecker) noteRequest(m *Machine, name string) {
	dir := strings.SplitAfter(name, "/")[0]
	if _, isBegun := ck.beganAt[dir]; m != nil && !isBegun {
		ck.beganAt[dir] = ck.Sched.Now()
	}
}

// noteWritten notes an object of a node that has just appeared.
func (d *directory) noteWritten(o *object) {
	d.writtenAt = max(d.writtenAt, o.listedAt)
	d.hasOrigin = d.hasOrigin || o.isOrigin
}

// isSurveying says whether a request is one of those with which even an idle node watches for rivals.
func isSurveying(m *Machine, name string) bool {
	isElsewhere := m != nil && m.archiveState != nil &&
		!strings.HasPrefix(name, m.archiveState.Directory)
	return isElsewhere || isOriginOrBeat(name)
}

func isOriginOrBeat(name string) bool {
	return path.Base(name) == archive.OriginName || strings.Contains(name, "/beats/")
}

// checkOriginFirst checks that a directory gets its origin before any piece.
func (ck *SecondSiteChecker) checkOriginFirst(m *Machine, d *directory) *model.Violation {
	ck.Checked("D15 rival")
	if d.hasOrigin {
		return nil
	}
	return model.Violated("D15 rival", "node %d stores a piece in %s, which has never had an origin", m.Index, d.name)
}

// checkAlarm checks that a node speaks of a rival or of a side only if another directory was written after its own
// began, as by the late request of an earlier server.
func (ck *SecondSiteChecker) checkAlarm(m *Machine, s *status.ArchiveState) *model.Violation {
	ck.Checked("D15 rival")
	isRival := s.Condition == status.ArchiveRival
	if isRival && s.Err == "" {
		return model.Violated("D15 rival", "node %d says that the archive has a rival, and names no error", m.Index)
	}
	if ck.siteWrote || !isRival && s.Warnings[status.ArchiveSide] == "" {
		return nil
	}
	own := ck.a.Checker.directoryOf(s.Directory + "/")
	isLater := func(d *directory) bool { return d != own && d.writtenAt >= ck.beganAt[own.name] }
	if slices.ContainsFunc(ck.a.Checker.directories, isLater) ||
		own.hasLostOrigin && ck.Excuse("object lost in the archive") {
		return nil
	}
	return model.Violated("D15 rival", "no other directory was written since %s began, and node %d says %+v",
		own.name, m.Index, s)
}

// RunSecondSite starts another server of the store beside healthy nodes, and switches it off again. meanwhile runs
// while both report a rival. Afterwards the target has objects that the model does not know, so no other check of the
// archive may follow.
func (ck *SecondSiteChecker) RunSecondSite(meanwhile func()) {
	a := ck.a
	w := a.w
	if !ck.awaitRest() {
		return
	}
	kind, servers := ck.siteServers()
	if w.Over() || len(servers) == 0 {
		return
	}
	const hour = 3_600_000
	s := a.startSite(kind, servers, Choose[int64](a.rand, 0, 0, hour, -hour))
	if kind == siteSnapshot && !s.outlastFence() {
		s.stop()
		return
	}
	if kind == siteTwin {
		if !s.appendLate() {
			s.stop()
			return
		}
		ck.Counters.Add("late appends at a second site", 1)
	}
	// A survey takes some requests for each directory, and the nodes hear of it with the next ask.
	slack := actor.Second + ck.Knobs.ArchiveInterval +
		actor.Instant(20*len(a.Checker.directories)+40)*ck.Knobs.StoreDelayMax
	within := 3*archiveCheckEvery + slack
	if kind == siteTwin { // the nodes first have to find its pieces, and to begin another directory
		within = 2*within + archive.SilenceMax
	}
	areRivals := func() bool { return s.state.Condition == status.ArchiveRival && ck.allSay(status.ArchiveRival) }
	if ck.demandWithin(within, areRivals, s, "not all report a rival") {
		meanwhile()
		for end := ck.Sched.Now() + 7*archiveCheckEvery; ck.Sched.Now() < end && !w.Over(); { // both are idle
			w.Pass(archiveCheckEvery / 2)
			ck.demandWithin(slack, areRivals, s, "not all go on to report a rival")
		}
	}
	s.stop()
	isSide := func() bool {
		return ck.allSay(status.ArchiveOK) && w.Members[0].archiveState.Warnings[status.ArchiveSide] != ""
	}
	// Each survey may come a little late.
	ck.demandWithin(7*archiveCheckEvery+2*slack, isSide, s, "the nodes are not ok with the warning side")
}

// siteServers returns the servers of a second site, or none if the run is over.
func (ck *SecondSiteChecker) siteServers() (siteKind, []siteServer) {
	a := ck.a
	w, d := a.w, a.current()
	kind := Choose(a.rand, siteRestored, siteBackup, siteSnapshot, siteSnapshot, siteTwin)
	if kind != siteRestored && slices.ContainsFunc(w.Machines, (*Machine).SkipsCopy) {
		kind = siteRestored
	}
	if kind == siteSnapshot {
		return kind, snapshotsOf(w.Machines)
	}
	alone := func(disk *vfs.Mem) []siteServer {
		if disk == nil {
			return nil
		}
		return []siteServer{{disk: disk}}
	}
	if kind != siteRestored && len(w.Machines) == 1 && !w.IsSpread() && !w.HasGroups {
		if kind == siteTwin {
			return kind, alone(ck.copyStopped(w.Machines[0]))
		}
		return kind, alone(w.Machines[0].Disk.Clone())
	}
	_, disk, err := a.Restores.copyToDisk(a.snapshot(d), d, false)
	if err != nil {
		w.Violate(model.Violated("D15 restorable", "%s can't be restored: %v", d.name, err))
	}
	return siteRestored, alone(disk)
}

// copyStopped restarts a single server, and returns the disk on which it has started, or nil if the run is over.
func (ck *SecondSiteChecker) copyStopped(m *Machine) *vfs.Mem {
	m.Kill("to copy its directory")
	disk := m.Disk.Clone()
	m.Boot()
	if !ck.a.w.AwaitStart() || !ck.awaitRest() {
		return nil
	}
	return disk
}

// awaitRest waits until the archive is ok, and has all entries.
func (ck *SecondSiteChecker) awaitRest() bool {
	a := ck.a
	a.AwaitLateRequests()
	return a.Restores.awaitCondition(status.ArchiveOK, true) &&
		a.Await(func() string { return a.lacks(a.entries(), true) })
}

func (ck *SecondSiteChecker) allSay(condition status.ArchiveCondition) bool {
	return !slices.ContainsFunc(ck.a.w.Members, func(m *Machine) bool {
		return m.archiveState == nil || m.archiveState.Condition != condition
	})
}

// demandWithin waits for a condition. The limit begins again with each leader of bucket 0, which measures anew. It
// returns false when the run is over, or the nodes can't keep an archive.
func (ck *SecondSiteChecker) demandWithin(limit actor.Instant, holds func() bool, s *site, otherwise string) bool {
	w, began := ck.a.w, ck.Sched.Now()
	ck.Checked("D15 rival")
	leaders := len(ck.Model.Buckets[0].Leaders)
	for ck.a.CanWork() {
		if n := len(ck.Model.Buckets[0].Leaders); n != leaders {
			leaders, began = n, ck.Sched.Now()
		}
		if holds() {
			ck.Peak("time until a rival is reported or over, % of its bound", uint64(ck.Sched.Now()-began), uint64(limit))
			return true
		}
		if ck.Sched.Now() > began+limit {
			w.Violate(model.Violated("D15 rival", "after %s, %s; node %d is told %+v, and the server on %s %+v",
				model.Seconds(limit), otherwise, w.Members[0].Index, w.Members[0].archiveState, s.kind, s.state))
		}
		w.Pass(100 * actor.Millisecond)
	}
	return false
}
