package world

import (
	"bytes"
	"cmp"
	"path"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/segment"
	"sierradb/core/status"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/archive/archivetest"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
)

// ArchiveChecker checks what the nodes write to the archive, and what they say of it (contract D15).
//
// Each object is compared with the model when a node sends it, and each change of the store is checked when it takes
// effect. So the archive is known to be restorable after every single request, at whichever one a process dies.
type ArchiveChecker struct {
	*checker.Run
	a *Archive

	directories []*directory
	histories   []uint64 // that bucket 0 has ever named
	ticks       archiveTicks
	// landedAtWork has the replicas whose present work has to wait for the archive, and what that had when it began.
	landedAtWork   map[nodeBucket]uint64
	mayBeCompacted map[int]bool // by bucket: some node has begun to rewrite a segment
	mayLookBroken  bool         // one of breakingFaults has begun
}

func newArchiveChecker(a *Archive) ArchiveChecker {
	return ArchiveChecker{
		Run: a.w.Run, a: a, histories: []uint64{0}, ticks: newArchiveTicks(a.w), landedAtWork: make(map[nodeBucket]uint64),
		mayBeCompacted: make(map[int]bool),
	}
}

// directory has one history of the logs.
type directory struct {
	name         string
	logs         []*archivedLog // by bucket
	hasLostPoint bool           // by a fault
	hadPoint     bool
	past         pastStates
	activity
}

// archivedLog has all frames of a bucket that were ever sent to a directory. After a loss they form a tree.
type archivedLog struct {
	bucket int
	frames map[archive.End]*archivedFrame
	sent   []*archivedFrame // in that order
	starts map[uint64]int64 // by segment: the offset of its first frame
	landed uint64           // the highest entry that a piece in the store has had
	saved  uint64           // the highest entry that a point has had
	claims [claimKinds]claim
	known  map[life]uint64 // up to which entry a process knows pieces for sure
	listed map[life]uint64 // up to which entry its last listing had no gap
	// stored has the entries that a process has stored itself, unless a later listing has lacked them.
	stored map[life]map[uint64]bool
}

type life struct{ node, life int }

func (m *Machine) life() life { return life{m.Index, m.Process.Life} }

// archivedFrame is an entry of the model as the archive has it.
type archivedFrame struct {
	archive.End
	prev *archivedFrame // nil for the first entry
	term uint64
	data []byte // as in the model
	step uint64 // in which it became visible
	mark deletion.Mark

	format segment.StoreFormat // that it needs

	objects int          // that have it and are intact
	wasLost bool         // a fault has struck one of them
	fates   []event.Fate // by event: the highest that any piece has had
	needs   uint64       // the last entry whose deletion shows in each piece with this frame; 0: one has no tombstone
}

// objectContent is what an object has.
type objectContent struct {
	dir     *directory
	log     *archivedLog // nil unless it is a piece, or a part of one
	frames  []*archivedFrame
	content []*model.Record // the events with content of clients that are no tombstones
	point   *archive.Point

	isOrigin bool
}

// directoryOf returns the directory that has an object.
func (ck *ArchiveChecker) directoryOf(name string) *directory {
	name = strings.SplitAfter(name, "/")[0]
	if i := slices.IndexFunc(ck.directories, func(d *directory) bool { return d.name == name }); i >= 0 {
		return ck.directories[i]
	}
	d := &directory{name: name}
	for b := range ck.Knobs.Buckets {
		d.logs = append(d.logs, &archivedLog{
			bucket: b, frames: make(map[archive.End]*archivedFrame), starts: make(map[uint64]int64),
			known: make(map[life]uint64), listed: make(map[life]uint64), stored: make(map[life]map[uint64]bool),
		})
	}
	ck.directories = append(ck.directories, d)
	return d
}

// logIn returns the log whose pieces are in a directory of the store, or nil.
func (d *directory) logIn(dir string) *archivedLog {
	for _, l := range d.logs {
		if archive.LogDirectory(d.name, event.BucketID(l.bucket)) == dir {
			return l
		}
	}
	return nil
}

// observe takes the facts of the nodes.
func (ck *ArchiveChecker) observe(m *Machine, observed any) {
	if f, ok := observed.(*fact.Compacted); ok {
		ck.a.w.Violate(ck.checkWaited(m, f))
	}
	if _, ok := observed.(*archive.Unfinished); ok {
		m.Checkers.archiveStop.warnings++
	}
	f, ok := observed.(*fact.Applied)
	if !ok || ck.a.w.Over() {
		return
	}
	e := &ck.Model.Buckets[f.Bucket].Entries[f.Index-1]
	ck.ticks.noteVisible(m, f, e.Step)
	if len(e.Records) > 0 && e.Append == nil && deletion.IsRecord(&e.Records[0].Event) {
		if d := deletion.Decode(&e.Records[0].Event); d.Kind == deletion.History {
			ck.histories = append(ck.histories, d.Archival.History)
		}
	}
}

// actorStepped looks at what the actors of a node tell each other.
func (ck *ArchiveChecker) actorStepped(m *Machine, id actor.ID, ev *actor.Event) {
	a := ck.a
	ck.ticks.noteStep(m, id, ev)
	ck.noteWork(m, id, ev)
	if state, ok := ev.Body.(*status.ArchiveState); ok {
		m.archiveState = state
		if state.Err != "" {
			m.Checkers.archiveStop.failedAt = ck.Sched.Now()
		}
		a.w.Violate(ck.checkProofs(state))
		a.w.Violate(a.Restores.checkCondition(m, state))
		a.w.Violate(a.SecondSites.checkNotFenced(m, state))
		a.w.Violate(a.SecondSites.checkAlarm(m, state))
	}
}

// checkOwn checks that a node changes only a directory of its cluster, and of a history that the log has named.
func (ck *ArchiveChecker) checkOwn(m *Machine, name string) *model.Violation {
	ck.Checked("D15 own directory")
	cluster := m.Node.Store().Cluster()
	if slices.ContainsFunc(ck.histories, func(h uint64) bool {
		dir := archive.Directory(cluster, h)
		return strings.HasPrefix(name, dir) || isLeaseOf(dir, name) || strings.HasPrefix(name, archive.ClaimName(dir))
	}) {
		return nil
	}
	return model.Violated("D15 own directory", "node %d of the cluster %s changes %s", m.Index, cluster, name)
}

// checkPut checks an object that a node is about to send, and notes what it has.
func (ck *ArchiveChecker) checkPut(m *Machine, name string, o *object) *model.Violation {
	if v := ck.checkOwn(m, name); v != nil || isOfFence(name) {
		return v
	}
	o.dir = ck.directoryOf(name)
	dir, base := path.Split(name)
	o.log = o.dir.logIn(dir)
	if p, ok := archive.ParsePiece(base); ok && o.log != nil {
		return cmp.Or(ck.a.SecondSites.checkOriginFirst(m, o.dir), ck.checkPiece(m, p, o))
	}
	if isOriginOrBeat(name) {
		o.isOrigin = base == archive.OriginName
		return nil
	}
	pointName, _ := archive.ParsePointName(base)
	alone := new(archivetest.Memory)
	err := alone.Put(name, o.data)
	if err == nil {
		o.point, err = archive.FetchPoint(alone, o.dir.name, pointName)
	}
	if err != nil {
		return model.Violated("D15 shipped", "node %d stores %s, which is no piece and no point: %v", m.Index, name, err)
	}
	return ck.checkPoint(m, o.dir, o.point)
}

// checkPiece checks that a piece has committed entries, with no tombstone that it should not have.
func (ck *ArchiveChecker) checkPiece(m *Machine, p archive.Piece, o *object) (v *model.Violation) {
	l := o.log
	ck.Checked("D15 shipped")
	content, err := archive.DecodePiece(p, segment.Seed(m.Disk.Salt, event.BucketID(l.bucket), p.Segment), o.data)
	if err == nil {
		if p.Offset == 0 {
			l.starts[p.Segment] = int64(len(content.Header))
		}
		isRewritten := p.First <= l.known[m.life()] || l.stored[m.life()][p.First]
		err = content.Walk(func(off int64, f *segment.Frame) error {
			if v == nil {
				mark := deletion.MarkOf(event.Place{Segment: p.Segment, Offset: l.starts[p.Segment] + p.Offset + off})
				v = ck.checkFrame(o, f, mark, isRewritten)
			}
			return nil
		})
	}
	if err != nil {
		v = model.Violated("D15 shipped", "it can't be read: %v", err)
	}
	if v != nil {
		return model.Violated(v.Property, "node %d stores the piece %s of bucket %d, but %s", m.Index, p.Name(), l.bucket,
			v.Text)
	}
	return nil
}

// checkFrame checks the next frame of a piece. isRewritten says that its node knows another piece with that frame.
func (ck *ArchiveChecker) checkFrame(
	o *object, f *segment.Frame, mark deletion.Mark, isRewritten bool,
) *model.Violation {
	l, index := o.log, f.Entry.Index
	entries := ck.Model.Buckets[l.bucket].Entries
	if index > uint64(len(entries)) || entries[index-1].Term != f.Entry.Term ||
		!ck.Model.IsEntry(&entries[index-1], index, f.Entry.Data) {
		return model.Violated("D15 shipped", "entry %d of term %d is not committed: %s", index, f.Entry.Term,
			ck.Model.Describe(index, f.Entry.Data))
	}
	e, end := &entries[index-1], archive.End{Index: index, CRC: f.CRC}
	frame := l.frames[end]
	isNew := frame == nil
	if isNew {
		frame = &archivedFrame{
			End: end, prev: l.frames[archive.End{Index: index - 1, CRC: f.PrevCRC}], term: e.Term, data: e.Data, step: e.Step,
			mark: mark, fates: make([]event.Fate, len(e.Records)), needs: uint64(len(entries)),
			format: segment.FormatOf(f.Entry),
		}
		if frame.prev == nil && index > 1 {
			return model.Violated("D15 shipped", "no piece has the entry before %d", index)
		}
		l.frames[end] = frame
		l.sent = append(l.sent, frame)
	}
	o.frames = append(o.frames, frame)
	var events []event.Event
	if f.Entry.HasTombstones() {
		events = (&placedEntry{entry: f.Entry}).events()
	}
	var needs uint64
	for i, r := range e.Records {
		if events == nil || events[i].Fate == event.Kept {
			if r.Append != nil || r.Subject != nil {
				o.content = append(o.content, r)
			}
			continue
		}
		fate, by := events[i].Fate, r.Trimmed
		if fate == event.Erased {
			by = r.Erased
		}
		if !by.Holds() {
			continue
		}
		needs = max(needs, by.Entry)
		if (isRewritten || isNew && ck.shipsAllContent(l)) && fate > frame.fates[i] {
			if v := ck.checkPurged(l, r, by); v != nil {
				return v
			}
		}
		frame.fates[i] = max(frame.fates[i], fate)
	}
	frame.needs = min(frame.needs, needs)
	return nil
}

// checkPurged checks that the archive may give up the content of an event. It keeps that for an undo, unless a leader
// has compacted the event before it shipped it.
func (ck *ArchiveChecker) checkPurged(l *archivedLog, r *model.Record, by model.Deleter) *model.Violation {
	w := ck.a.w
	ck.Checked("D15 undo")
	b := ck.Model.Buckets[l.bucket]
	record := b.Entries[by.Entry-1].Records[0]
	now := w.Time.LatestTime()
	// Nobody contradicts the clock with which a single voter starts.
	if w.ClockOperator.mayVoteAlone() && ck.Plan.Has(plan.WrongClock) {
		now = max(now, ck.Model.LatestWall())
	}
	age := now - min(record.Commit, record.Stored)
	switch {
	case r.Append == nil && r.Subject == nil:
		return model.Violated("D15 undo", "it gives up %s, which a restore to an earlier moment needs", r)
	case ck.isErasurePurged(l, r):
	case by.Entry > l.saved:
		return model.Violated("D15 undo", "it gives up %s, and no point has entry %d, which deletes that", r, by.Entry)
	case age < int64(ck.Knobs.ArchiveUndo/actor.Millisecond) && by.Entry > b.Purged():
		return model.Violated("D15 undo", "it gives up %s, which entry %d has deleted only %d ms ago", r, by.Entry, age)
	}
	return nil
}

// noteStored notes that a node is told that its Put has succeeded. It knows that piece then, and the earlier ones
// unless a listing has found a gap before it.
func (ck *ArchiveChecker) noteStored(m *Machine, o *object) {
	if len(o.frames) == 0 {
		return
	}
	l, process := o.log, m.life()
	if o.frames[0].Index <= max(l.known[process], l.listed[process])+1 {
		l.known[process] = max(l.known[process], o.frames[len(o.frames)-1].Index)
	}
	if l.stored[process] == nil {
		l.stored[process] = make(map[uint64]bool)
	}
	for _, f := range o.frames {
		l.stored[process][f.Index] = true
	}
}

// noteListed notes a listing, in ascending order. A node may forget the pieces that it lacks.
func (ck *ArchiveChecker) noteListed(m *Machine, dir string, names []string) {
	if m == nil || !strings.Contains(dir, "/log/") {
		return
	}
	l, stillStored := ck.directoryOf(dir).logIn(dir), make(map[uint64]bool)
	var reached uint64
	for _, name := range names {
		p, ok := archive.ParsePiece(name)
		if ok && p.First <= reached+1 {
			reached = max(reached, p.Last)
		}
		for entry := p.First; ok && entry <= p.Last; entry++ {
			stillStored[entry] = l.stored[m.life()][entry]
		}
	}
	l.stored[m.life()] = stillStored
	l.known[m.life()] = min(l.known[m.life()], reached)
	l.listed[m.life()] = reached
}

// noteLost notes that a fault strikes an object.
func (ck *ArchiveChecker) noteLost(o *object) {
	for _, f := range o.frames {
		f.objects--
		f.wasLost = true
	}
	if o.point != nil {
		o.dir.hasLostPoint = true
	}
	if o.isOrigin {
		o.dir.hasLostOrigin = true
	}
	o.frames, o.point = nil, nil
}

// checkLanded checks an object that has just appeared.
func (ck *ArchiveChecker) checkLanded(name string, o *object) *model.Violation {
	if isOfFence(name) {
		return nil
	}
	o.dir.noteWritten(o)
	for _, f := range o.frames {
		f.objects++
		o.log.landed = max(o.log.landed, f.Index)
	}
	if o.point != nil {
		o.dir.hadPoint = true
		for b, end := range o.point.Ends {
			o.dir.logs[b].saved = max(o.dir.logs[b].saved, end.Index)
		}
	}
	return checkClean(name, o)
}

// checkRemoved checks that a node has deleted or replaced an object that no restore needs.
func (ck *ArchiveChecker) checkRemoved(name string, o *object) *model.Violation {
	ck.Checked("D15 restorable")
	for _, f := range o.frames {
		f.objects--
		if f.objects == 0 && !(f.wasLost && ck.Excuse("object lost in the archive")) {
			return model.Violated("D15 restorable", "a node deletes %s, and no other object has entry %d", name, f.Index)
		}
	}
	if o.point == nil {
		return nil
	}
	last := ck.lastPoint(o.dir)
	isLast := last == nil || last.Entries < o.point.Entries
	if isLast && !(o.dir.hasLostPoint && ck.Excuse("object lost in the archive")) {
		return model.Violated("D15 restorable", "a node deletes %s, which is the last point", name)
	}
	return nil
}

// lastPoint returns the intact point of a directory that has the most entries, or nil.
func (ck *ArchiveChecker) lastPoint(d *directory) (last *archive.Point) {
	for _, o := range ck.a.objects { //det:ok the highest
		if p := o.point; p != nil && o.dir == d &&
			(last == nil || cmp.Or(cmp.Compare(p.Entries, last.Entries), cmp.Compare(p.Tick, last.Tick)) > 0) {
			last = p
		}
	}
	return last
}

// isInModel says whether the log that ends with a frame is a beginning of the model's log, which a loss may have cut.
func (ck *ArchiveChecker) isInModel(l *archivedLog, f *archivedFrame) bool {
	entries := ck.Model.Buckets[l.bucket].Entries
	for ; f != nil; f = f.prev {
		if f.Index > uint64(len(entries)) || entries[f.Index-1].Term != f.term {
			return false
		}
		// A recovery may show an entry to the model for the first time when it has tombstones.
		if e := &entries[f.Index-1]; !bytes.Equal(e.Data, f.data) && !ck.Model.IsEntry(e, f.Index, f.data) {
			return false
		}
	}
	return true
}

// hasSaved says whether any point has had an entry of a bucket.
func (ck *ArchiveChecker) hasSaved(bucket int, entry uint64) bool {
	return slices.ContainsFunc(ck.directories, func(d *directory) bool { return d.logs[bucket].saved >= entry })
}
