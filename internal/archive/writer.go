package archive

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// A PointWriter writes the points of one history, for one term of the leader of bucket 0. It has one round and one job
// at a time. A round lasts until the pieces have reached its cut, however long that takes.
type PointWriter struct {
	o       *Options
	history uint64
	dir     string

	isListed   bool
	listAt     actor.Instant
	points     []PointName
	unfinished []string
	last       *Point   // nil if there is none
	others     []string // see event.ArchiveState

	// format is the newest of the last point and of all reports. The store of this node is no guide: an upgrade may have
	// reached only buckets of which it has no replica.
	format segment.StoreFormat

	round     round
	nextAt    actor.Instant // of the next round
	savedAt   actor.Instant // when the last round began that has ended well
	savedTick int64         // of that round
	wanted    int64         // see Report.Wanted
	buckets   []heard
	hasNews   bool // for the nodes

	writing, upkeep attempts
}

// round is a cut that is being taken, or shipped. Its tick is 0 between rounds.
type round struct {
	tick  int64
	time  int64
	began actor.Instant
}

// heard is what the point writer knows of a bucket.
type heard struct {
	Progress
	at       actor.Instant // when that came
	cut      End
	hasCut   bool
	seenTerm uint64 // the pieces that the leader of this term writes are known to be visible here
}

// NewPointWriter returns a point writer. The archive is known to have all that was acknowledged before savedAt.
func NewPointWriter(o *Options, history uint64, now, savedAt actor.Instant) *PointWriter {
	w := &PointWriter{
		o: o, history: history, dir: Directory(o.Cluster, history), buckets: make([]heard, o.Buckets),
		nextAt: now, savedAt: savedAt, hasNews: true, format: segment.Format6,
	}
	for b := range w.buckets {
		w.buckets[b].at = now
	}
	return w
}

// Take takes the report of a node.
func (w *PointWriter) Take(r *Report, now actor.Instant) {
	w.wanted = max(w.wanted, r.Wanted)
	w.format = max(w.format, r.Format)
	if r.WantsListing && len(w.others) > 0 {
		w.listAt = min(w.listAt, now+w.o.Interval)
	}
	for i := range r.Buckets {
		p := &r.Buckets[i]
		h := &w.buckets[p.Bucket]
		if p.Term < h.Term || p.History != w.history {
			continue
		}
		// After ECLUSTER RECOVER, the new leader may lack the entry that the previous one has named.
		isOutdated := h.hasCut && p.Term > h.Term
		isAnswer := p.Tick == w.round.tick && !h.hasCut
		h.Progress, h.at = *p, now
		switch {
		case w.round.tick == 0:
		case isOutdated || isAnswer && p.TooLate:
			w.round = round{}
			w.nextAt = now + w.o.Interval/16
		case isAnswer:
			h.cut, h.hasCut = p.Cut, true
		}
	}
}

// IsForeign says whether the directory has objects that are not of these logs, so that another history has to begin.
func (w *PointWriter) IsForeign() bool {
	return slices.ContainsFunc(w.buckets, func(h heard) bool { return h.Foreign })
}

// Finish takes a job back.
func (w *PointWriter) Finish(job *Job, now actor.Instant) { job.end(w, now) }

// Step begins and ends rounds, and returns the next job, or nil. time is the time of day, or 0 if that is in doubt.
// isBusy says that a job is under way.
func (w *PointWriter) Step(env *actor.Env, time int64, isBusy bool) (job *Job) {
	if !isBusy {
		job = w.endRound(env)
	}
	isWanted := w.wanted > w.savedTick
	if w.isListed && w.round.tick == 0 && (env.Now >= w.nextAt || isWanted && w.writing.isDue(env.Now)) {
		w.beginRound(env, time)
	}
	switch {
	case job != nil || isBusy:
	case !w.isListed && w.writing.isDue(env.Now):
		job = w.listJob(env.Now, &w.writing)
	case !w.isListed || !w.upkeep.isDue(env.Now):
	case env.Now >= w.listAt:
		job = w.listJob(env.Now, &w.upkeep)
	default:
		job = w.thinJob()
	}
	if job != nil {
		job.owner = w
	}
	return job
}

func (w *PointWriter) beginRound(env *actor.Env, time int64) {
	w.round = round{tick: env.NextTick(), time: time, began: env.Now}
	// Rounds keep their rhythm, although the timer that begins them is coarse.
	w.nextAt = min(max(w.nextAt+w.o.Interval, env.Now+w.o.Interval/2), env.Now+w.o.Interval)
	for b := range w.buckets {
		w.buckets[b].hasCut = false
	}
	w.hasNews = true
}

// endRound returns the job that writes the point of the round, once all pieces are there.
func (w *PointWriter) endRound(env *actor.Env) *Job {
	isWaiting := func(h heard) bool { return !h.hasCut || h.Shipped < h.cut.Index || h.Foreign }
	if w.round.tick == 0 || slices.ContainsFunc(w.buckets, isWaiting) {
		return nil
	}
	p := &Point{PointName: PointName{Tick: w.round.tick, Time: w.round.time}, Format: w.format}
	for b := range w.buckets {
		h := &w.buckets[b]
		p.Ends = append(p.Ends, h.cut)
		p.Entries += h.cut.Index
		p.Term = max(p.Term, h.Term)
	}
	switch {
	case w.last != nil && slices.Equal(p.Ends, w.last.Ends):
		w.writing = attempts{}
		w.noteSaved(w.round)
	case slices.ContainsFunc(w.buckets, func(h heard) bool { return h.cut.Index < h.Least }):
		env.Hooks.Sometimes("archive: cut before a compaction")
		w.round = round{}
		w.nextAt = env.Now
	case w.writing.isDue(env.Now):
		p.Identity = w.o.Identity(p.Format)
		return w.writeJob(p)
	}
	return nil
}

func (w *PointWriter) noteSaved(r round) {
	w.savedAt, w.savedTick = r.began, r.tick
	w.round = round{}
	w.hasNews = true
}

// writeJob writes a point. After a change of a bucket's leader it first looks for that bucket's pieces, since the two
// nodes may not have the same store after all.
func (w *PointWriter) writeJob(p *Point) *Job {
	unseen := make([]uint64, len(w.buckets)) // by bucket: the term of its leader, or 0
	for b := range w.buckets {
		if h := &w.buckets[b]; h.seenTerm != h.Term {
			unseen[b] = h.Term
		}
	}
	dir, r := w.dir, w.round
	seen := 0 // buckets so far
	return &Job{
		run: func(store Store) error {
			for ; seen < len(unseen); seen++ {
				if unseen[seen] == 0 {
					continue
				}
				if err := findPieces(store, dir, event.BucketID(seen), p.Ends[seen].Index); err != nil {
					return err
				}
			}
			return store.Put(PointDirectory(dir)+p.String(), p.encode())
		},
		done: func(now actor.Instant, err error) {
			w.writing.note(now, err, w.o.Interval)
			for b, term := range unseen[:seen] {
				w.buckets[b].seenTerm = max(w.buckets[b].seenTerm, term)
			}
			if err != nil {
				w.round = round{} // by the next try, the pieces may reach a later cut
				return
			}
			w.points = append(w.points, p.PointName)
			slices.SortFunc(w.points, PointName.compare)
			w.last = p
			w.noteSaved(r)
		},
	}
}

// findPieces returns an error unless the store lists pieces with all entries of a bucket up to an index.
func findPieces(store Store, dir string, b event.BucketID, index uint64) error {
	listed, _, err := ListPieces(store, LogDirectory(dir, b))
	var found pieces
	found.replace(listed, 0)
	if last, _ := found.whole(); err == nil && last.Last < index {
		err = fmt.Errorf("bucket %d: its leader has stored entry %d, but the leader of bucket 0 does not find it: "+
			"backup.to must be the same place on all nodes, so a directory must be shared", b, last.Last+1)
	}
	return err
}

// listJob reads which directories and points there are, and the last point.
func (w *PointWriter) listJob(began actor.Instant, a *attempts) *Job {
	o, dir := w.o, w.dir
	var others, unfinished []string
	var points []PointName
	var last *Point
	return &Job{
		run: func(store Store) (err error) {
			if others, err = otherDirectories(store, o, dir); err != nil {
				return err
			}
			if points, unfinished, err = ListPoints(store, dir); err != nil {
				return err
			}
			for ; len(points) > 0; points = points[:len(points)-1] {
				name := points[len(points)-1]
				last, err = FetchPoint(store, dir, name)
				if IsCorrupt(err) || err == nil && len(last.Ends) != o.Buckets {
					last = nil
					err = cmp.Or(store.Delete(PointDirectory(dir)+name.String()), vfs.ErrNotExist)
				}
				if !errors.Is(err, vfs.ErrNotExist) {
					return err
				}
			}
			return nil
		},
		done: func(now actor.Instant, err error) {
			a.note(now, err, w.o.Interval)
			w.hasNews = true
			if err != nil {
				return
			}
			w.others = others
			w.points, w.unfinished = points, unfinished
			w.last = last
			if last != nil {
				w.format = max(w.format, last.Format)
			}
			w.isListed = true
			w.listAt = began + o.listEvery()
		},
	}
}

// otherDirectories returns the other archives of this store. It refuses a target that has only those of other stores.
// Once this store has one there, a stranger can't stop it.
func otherDirectories(store Store, o *Options, dir string) (others []string, err error) {
	names, err := store.List("")
	slices.Sort(names)
	hasOwn, stranger := false, ""
	for _, name := range names {
		switch cluster, isArchive := ParseDirectory(name); {
		case !isArchive:
		case event.ClusterOf(cluster) != event.ClusterOf(o.Cluster):
			stranger = name
		case name == dir:
			hasOwn = true
		default:
			others = append(others, strings.TrimSuffix(name, "/"))
		}
	}
	if err == nil && stranger != "" && !hasOwn && len(others) == 0 {
		err = fmt.Errorf("backup.to has the archive of another store, %s: restore that store from it, "+
			"or choose an empty prefix or directory", stranger)
	}
	return others[:min(len(others), othersMax)], err
}

const (
	othersMax = 8
	// keptEvery is how many ticks lie between the points that stay. A restore to a time needs one nearby, whose
	// name has a tick with its time of day.
	keptEvery = int64(60 * actor.Second)
	// keptLast is how many of the last points stay in any case.
	keptLast = 2
)

// thinJob deletes the points that are not needed any more. It returns nil if there are none. As many points stay as
// Options.Undo has minutes, so no clock decides what is deleted.
func (w *PointWriter) thinJob() *Job {
	older := w.points[:max(len(w.points)-keptLast, 0)]
	surplus := len(older) - int(int64(w.o.Undo)/keptEvery) - 1
	var dropped []PointName
	for i, kept := 1, 0; i < len(older) && len(dropped) < deletesMax; i++ {
		if older[i].Tick-older[kept].Tick < keptEvery {
			dropped = append(dropped, older[i])
		} else {
			kept = i
		}
	}
	if len(dropped) == 0 && surplus > 0 {
		dropped = slices.Clone(older[:min(surplus, deletesMax)])
	}
	names := slices.Clone(w.unfinished)
	for _, p := range dropped {
		names = append(names, p.String())
	}
	if len(names) == 0 {
		w.upkeep = attempts{}
		return nil
	}
	dir := PointDirectory(w.dir)
	return &Job{
		run: func(store Store) error { return deleteAll(store, dir, names) },
		done: func(now actor.Instant, err error) {
			w.upkeep.note(now, err, w.o.PutLimit())
			if err == nil {
				w.points = slices.DeleteFunc(w.points, func(p PointName) bool { return slices.Contains(dropped, p) })
				w.unfinished = nil
			}
		},
	}
}

// HasNews says whether the nodes should get an ask at once.
func (w *PointWriter) HasNews() bool { return w.hasNews }

// IsWaiting says whether a round is under way, so that a lost message delays it.
func (w *PointWriter) IsWaiting() bool { return w.round.tick != 0 }

// Ask returns what the nodes have to know now. The caller fills in Term and Serial.
func (w *PointWriter) Ask(now actor.Instant) *Ask {
	w.hasNews = false
	a := &Ask{History: w.history, Ready: w.isListed, SavedTick: w.savedTick, State: event.ArchiveState{
		Directory: strings.TrimSuffix(w.dir, "/"), Age: now - w.savedAt, Err: w.failure(now), Others: w.others,
	}}
	if w.last != nil {
		a.Saved = w.last.Ends
	}
	for b := range w.buckets {
		if w.isListed { // before that, the other directories are unknown
			a.State.Proofs = append(a.State.Proofs, w.buckets[b].Proof)
		}
		if !w.buckets[b].hasCut {
			a.Tick = w.round.tick
		}
	}
	return a
}

// SilenceMax is how much longer than an interval a node may be silent before that is an error. An election takes less.
const SilenceMax = 5 * actor.Second

// failure returns what keeps the archive from working, or "".
func (w *PointWriter) failure(now actor.Instant) string {
	if w.writing.err != nil || !w.isListed {
		return textOf(w.writing.err)
	}
	for b := range w.buckets {
		switch h := &w.buckets[b]; {
		case now-h.at > w.o.Interval+SilenceMax:
			return fmt.Sprintf("bucket %d has no leader that ships it: all nodes need backup.to, and the bucket needs "+
				"a quorum", b)
		case h.Err != "":
			return fmt.Sprintf("bucket %d: %s", b, h.Err)
		}
	}
	return textOf(w.upkeep.err)
}
