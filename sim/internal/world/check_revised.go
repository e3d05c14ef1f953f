package world

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/sim/internal/model"
	"sierradb/vfs"
)

// An operator restores the nodes' directories with an undo, to an earlier moment, and to another number of buckets. The
// results are compared with the model without the records that were taken back. The nodes don't notice that.

// revisionCheck has the sources of such restores.
type revisionCheck struct {
	*World
	rand    *actor.Rand
	sources []backup.Source
	older   []backup.Source
	points  []archive.PointName // if the source is an archive
	// readable has the events whose content some source has.
	readable map[*model.Record]bool
	// inWholeFrame has those whose frame some source has without tombstones. A restore takes each frame from one source.
	inWholeFrame map[*model.Record]bool
}

// CheckRevisions does that, unless the nodes' logs are not exactly those of the model just now. It returns false
// when the run is over.
func (w *World) CheckRevisions() bool {
	if c := w.newRevisionCheck(); c != nil {
		if c.gather() && c.readSources() {
			c.check()
		} else {
			c.countSkip()
		}
	}
	return !w.Over()
}

// newRevisionCheck returns a check without sources, or nil if the run has none now.
func (w *World) newRevisionCheck() *revisionCheck {
	if w.Over() || w.Model.SkipsOrder() || w.Recovered && w.Excuse("numbers reused after a loss") {
		return nil
	}
	c := &revisionCheck{
		World: w, rand: actor.NewRand(actor.Mix(w.Plan.Seed + w.Model.Step)), readable: make(map[*model.Record]bool),
		inWholeFrame: make(map[*model.Record]bool),
	}
	// Without deletions there is little to check, so most such runs save the time.
	if !w.Knobs.Deletes() && c.rand.Chance(3, 4) {
		return nil
	}
	return c
}

// countSkip counts that the sources do not have the model's logs. Entries that are not committed yet cause that without
// any fault, so it needs no excuse.
func (c *revisionCheck) countSkip() { c.Counters.Add("revisions that can't be judged", 1) }

// countCorrupt counts such a skip as one beside corruption, if the log that differs was corrupt on some node.
func (c *revisionCheck) countCorrupt(bucket int) {
	if slices.ContainsFunc(c.Machines, func(m *Machine) bool { return m.Disk.LogWasCorrupt(bucket) }) {
		c.Excuse("files beside corruption")
	}
}

func (c *revisionCheck) check() {
	for range 2 {
		c.Violate(c.checkUndo())
	}
	c.Violate(c.checkUntil())
	if c.rand.Chance(1, 3) {
		c.Violate(c.checkRebucket())
		c.Violate(c.checkSplit())
	} else if c.rand.Chance(1, 2) {
		c.Violate(c.checkProofs())
	}
}

// gather copies the directories and finds the backups. It returns false if a journal can't be read.
func (c *revisionCheck) gather() bool {
	for _, m := range c.Members {
		left, err := core.ReadJournal(m.Disk.Clone(), nil)
		if err != nil || left.Corruption != nil {
			c.countCorrupt(-1)
			return false
		}
		c.sources = append(c.sources, backup.Source{Name: "node " + strconv.Itoa(m.Index), FS: left.Files})
	}
	own, _, err := core.ReadIdentity(c.sources[0].FS)
	if err != nil {
		return false
	}
	for _, m := range c.Members {
		if disk := m.Backups.state.disk; disk != nil && c.rand.Chance(3, 4) {
			if id, _, err := core.ReadIdentity(disk); err == nil && id.Cluster == own.Cluster {
				c.older = append(c.older, backup.Source{Name: "backup " + strconv.Itoa(m.Index), FS: disk})
			}
		}
	}
	return true
}

// readSources notes what the sources have. It returns false if a plain restore would not give the model's logs: a node
// may have corruption, or entries that are not committed yet.
func (c *revisionCheck) readSources() bool {
	p, err := backup.NewPlan(c.sources, backup.PlanOptions{})
	if err != nil {
		return false
	}
	for i, b := range c.Model.Buckets {
		log, err := readLog(p.Choices[i].FS, p.Identity, i)
		if err != nil || log.isCorrupt || len(log.frames) != len(b.Entries) || c.noteReadable(b, log) < len(b.Entries) ||
			!trimsAlike(b, log) {
			c.countCorrupt(i)
			return false
		}
		for _, s := range slices.Concat(c.sources, c.older) {
			if log, err = readLog(s.FS, p.Identity, i); err != nil {
				c.countCorrupt(i)
				return false
			}
			c.noteReadable(b, log)
		}
	}
	return true
}

// trimsAlike says whether the records trim the same events in a log as in the model. An expiry names a place, and
// corruption may have moved the frames since.
func trimsAlike(b *model.BucketLog, log *frameList) bool {
	var records []deletion.Record
	for _, r := range recordsOf(b) {
		records = append(records, deletion.Decode(&r.Event))
	}
	for r := range b.Events {
		if r.Append != nil && r.Trimmed.Happened() != (fateBy(records, r, log.frames[r.Index-1].at) == event.Trimmed) {
			return false
		}
	}
	return true
}

// noteReadable notes the events that a log has with their content, as far as it is the model's. It returns how many
// entries that is.
func (c *revisionCheck) noteReadable(b *model.BucketLog, log *frameList) int {
	for i, f := range log.frames {
		e := &f.entry
		if i >= len(b.Entries) || e.Index != uint64(i+1) || e.Term != b.Entries[i].Term ||
			!c.Model.IsEntry(&b.Entries[i], e.Index, e.Data) {
			return i
		}
		for n, ev := range f.events() {
			if ev.Fate == event.Kept {
				c.readable[b.Entries[i].Records[n]] = true
			}
			if !e.HasTombstones() {
				c.inWholeFrame[b.Entries[i].Records[n]] = true
			}
		}
	}
	return len(log.frames)
}

// frameList has the frames of a log.
type frameList struct {
	frames    []placedEntry
	isCorrupt bool
	segment   uint64
}

type placedEntry struct {
	entry segment.Entry
	at    deletion.Mark
}

func readLog(fs vfs.FS, id core.Identity, bucket int) (*frameList, error) {
	list := new(frameList)
	log, err := inspect.Open(fs, id, event.BucketID(bucket))
	if err != nil {
		return nil, err
	}
	return list, log.Walk(list)
}

// Segment implements [inspect.Visitor].
func (l *frameList) Segment(s *inspect.Segment) error {
	l.segment = s.Number
	return nil
}

// Corruption implements [inspect.Visitor].
func (l *frameList) Corruption(*inspect.Corruption) error {
	l.isCorrupt = true
	return nil
}

// Frame implements [inspect.Visitor].
func (l *frameList) Frame(off int64, f *segment.Frame) error {
	e := f.Entry
	e.Data = slices.Clone(e.Data)
	l.frames = append(l.frames, placedEntry{e, deletion.MarkOf(event.Place{Segment: l.segment, Offset: off})})
	return nil
}

func (p *placedEntry) events() (list []event.Event) {
	if p.entry.Kind != segment.Transaction {
		return nil
	}
	body, _ := segment.DecodeBody(p.entry.Index, p.entry.Data) // the walk has decoded it
	for ev := (event.Event{}); body.Next(&ev); {
		list = append(list, ev)
	}
	return list
}

// newPlan plans a restore that accepts lost content. It checks that the restore is refused otherwise, if and only if
// there is any.
func (c *revisionCheck) newPlan(property string, o backup.PlanOptions) (*backup.Plan, *model.Violation, error) {
	o.Older, o.Now = c.older, c.Time.LatestTime()
	p, err := backup.NewPlan(c.sources, o)
	var content *backup.ContentError
	isRefused := errors.As(err, &content)
	if isRefused {
		o.AcceptLoss = true
		p, err = backup.NewPlan(c.sources, o)
	}
	if err != nil {
		return nil, nil, err
	}
	if lost := p.Revised.Lost; !isRefused && lost.Purged > 0 {
		return nil, model.Violated("D15 undo", "a restore succeeds without %d purged events", lost.Purged), nil
	} else if isRefused != (lost.Events > 0 || len(lost.Groups) > 0 || lost.AllGroups || lost.Purged > 0) {
		return nil, model.Violated(property, "a restore loses %+v, and its refusal is %v", lost, content), nil
	}
	return p, nil, nil
}

// restoreLogs carries out a plan, opens the result as a server would, and returns its logs.
func (c *revisionCheck) restoreLogs(p *backup.Plan) ([]*frameList, error) {
	disk, err := restoreToDisk(p, c.rand)
	if err != nil {
		return nil, err
	}
	if p.Revised != nil && c.Plan.Seed%newArchiveEvery == 1 {
		c.Violate(c.checkNewArchive(disk.Clone()))
	}
	return openRestored(disk)
}

// restoreToDisk carries out a plan, and returns what a power cut leaves of the result.
func restoreToDisk(p *backup.Plan, r *actor.Rand) (*vfs.Mem, error) {
	disk := vfs.NewMem(vfs.MemOptions{})
	if _, _, err := p.Restore(disk, r, nil); err != nil {
		return nil, err
	}
	disk.PowerCut(r, vfs.CutLosesAll)
	return disk, nil
}

func openRestored(disk *vfs.Mem) (logs []*frameList, err error) {
	id, _, err := core.ReadIdentity(disk)
	if err != nil {
		return nil, err
	}
	s, err := core.Open(disk, core.Options{ReadOnly: true, Owner: "the simulator"})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	for i := range s.Buckets() {
		b, err := s.Bucket(event.BucketID(i))
		if err != nil {
			return nil, err
		}
		log, err := readLog(disk, id, i)
		if err != nil {
			return nil, err
		}
		if log.isCorrupt || !b.IsWhole() || b.LastIndex() != uint64(len(log.frames)) {
			return nil, errors.New("bucket " + strconv.Itoa(i) + " is corrupt")
		}
		logs = append(logs, log)
	}
	return logs, nil
}

// fateBy returns what some records make of an event whose frame stands at a mark.
func fateBy(records []deletion.Record, r *model.Record, at deletion.Mark) (fate event.Fate) {
	for i := range records {
		d := &records[i]
		trims := func(f deletion.First) bool {
			return f.Stream == r.StreamKey() && f.Partition == r.Partition && r.Version < f.Version
		}
		switch {
		case slices.ContainsFunc(d.Firsts, trims),
			d.Kind == deletion.Expire && at <= d.Expiry.Through && strings.HasPrefix(r.Stream, d.Expiry.Prefix):
			return event.Trimmed
		case d.Kind == deletion.Erase && d.Event == deletion.Numbered(r.Ref()):
			fate = event.Erased
		}
	}
	return fate
}

// finalRecords returns the erasures of a log, and the trims and expiries that a purge covers.
func finalRecords(b *model.BucketLog) (final []deletion.Record) {
	for _, r := range recordsOf(b) {
		if d := deletion.Decode(&r.Event); d.Kind.Erases() || b.IsPurged(r) {
			final = append(final, d)
		}
	}
	return final
}

// checkEvents compares the events of clients in the first entries of a restored log with what some records leave of the
// model's. It returns how many of them have lost their content for lack of a source. An event that is only trimmed must
// keep the content that a source has, and no other deleted event or reason may.
func (c *revisionCheck) checkEvents(
	property string, bucket int, frames []placedEntry, records []deletion.Record,
) (lost uint64, _ *model.Violation) {
	entries, final := c.Model.Buckets[bucket].Entries, finalRecords(c.Model.Buckets[bucket])
	for i, f := range frames {
		want, got := &entries[i], f.events()
		if f.entry.Term != want.Term || len(f.entry.Data) != len(want.Data) || len(got) != len(want.Records) {
			return 0, model.Violated(property, "entry %d of bucket %d is another one after the restore", i+1, bucket)
		}
		for n, r := range want.Records {
			if s := r.Subject; s != nil && got[n].Fate == event.Kept &&
				fateBy(records, s, frames[s.Index-1].at) != event.Kept {
				return 0, model.Violated(property, "a restore keeps the reason %s of the deleted event %s", r, s)
			}
			if r.Append == nil {
				continue
			}
			ev, fate := &got[n], fateBy(records, r, f.at)
			isOnlyTrimmed := fate == event.Trimmed && fateBy(final, r, f.at) == event.Kept
			if isOnlyTrimmed && (ev.Fate == event.Kept || c.inWholeFrame[r]) {
				c.Counters.Add("trimmed events that a restore kept for an undo", 1)
				if ev.Fate != event.Kept || !r.Is(ev) {
					return 0, model.Violated(property, "%s is only trimmed, and a restore gives up its content", r)
				}
				continue
			}
			if fate == event.Kept && ev.Fate == event.Erased && !c.readable[r] {
				fate = event.Erased
				lost++
			}
			if ev.Fate != fate || !r.Is(ev) {
				return 0, model.Violated(property, "%s is restored with the fate %d and the name %q, expected the fate %d",
					r, ev.Fate, ev.Name, fate)
			}
			if fate == event.Kept && r.Trimmed.Happened() {
				c.Counters.Add("events that a restore brought back", 1)
			}
		}
	}
	return lost, nil
}

// countPurged counts the events with a prefix in the first entries of a restored log that are tombstones of trimmed
// events, although the records which the operator wants to keep do not delete them. Only a purge may cause that.
func countPurged(b *model.BucketLog, frames []placedEntry, prefix string, wanted []deletion.Record) (count uint64) {
	for i, f := range frames {
		for n, ev := range f.events() {
			r := b.Entries[i].Records[n]
			if r.Append != nil && ev.Fate == event.Trimmed && strings.HasPrefix(r.Stream, prefix) &&
				fateBy(wanted, r, f.at) == event.Kept {
				count++
			}
		}
	}
	return count
}

// checkPurgedReported checks that a restore has all that was asked for, or reports the rest, and so is refused.
func (c *revisionCheck) checkPurgedReported(p *backup.Plan, least, most uint64) *model.Violation {
	if reported := p.Revised.Lost.Purged; reported < least || reported > most {
		return model.Violated("D15 undo", "a purge keeps %d to %d events from a restore, which reports %d",
			least, most, reported)
	}
	if least > 0 {
		c.Counters.Add("restores that a purge has cut short", 1)
	}
	return nil
}

// empties says whether a record is a trim that has left a stream without events.
func (c *revisionCheck) empties(r *model.Record) bool {
	return slices.ContainsFunc(deletion.Decode(&r.Event).Firsts, func(f deletion.First) bool {
		s := c.Model.Streams[f.Stream]
		return s != nil && int(f.Version) == len(model.RecordsUpTo(s.Records, r.Index))
	})
}

// recordsOf returns the deletion records of a bucket.
func recordsOf(b *model.BucketLog) []*model.Record {
	return slices.DeleteFunc(slices.Clone(b.Own), func(r *model.Record) bool { return !deletion.IsRecord(&r.Event) })
}
