package archive

import (
	"fmt"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/core/status"
)

// A PointWriter writes the points of one history, for one term of the leader of bucket 0. It has one round at a time.
// A round lasts until the pieces have reached its cut, however long that takes.
type PointWriter struct {
	WasFenced bool // the store was fenced before this history, which the origin has to say
	HasPeers  bool // other nodes give ticks, too

	o       *Options
	history uint64
	dir     string

	isListed   bool
	listAt     actor.Instant
	points     []PointName
	abandoned  []PointName // see abandon
	unfinished []string
	sending    PointName // of the point that is under way, if any
	last       *Point    // nil if there is none
	others     []string  // see status.ArchiveState

	// format is the newest of the last point and of all reports. The store of this node is no guide: an upgrade may have
	// reached only buckets of which it has no replica.
	format segment.StoreFormat

	round     round
	nextAt    actor.Instant // of the next round
	savedAt   actor.Instant // when the last round began that has ended well
	savedTick int64         // of that round
	wanted    int64         // see Report.Wanted
	buckets   []heard
	hasNews   bool                    // for the nodes
	told      status.ArchiveCondition // in the last ask

	inherited   Verdict // of the previous writer; it stands for whatever has not been judged since
	checkAt     actor.Instant
	doubt       uint64        // see Ask.Doubt
	isSuspect   bool          // there is a flaw or an unexpected point, and no doubt has followed yet
	doubtAt     actor.Instant // no such flaw raises a doubt before
	isPointLost bool          // the last one, and no round has ended since
	lostUntil   actor.Instant // the end of the warning about that
	hasVersions bool
	expiry      string // see [Inspector]

	histories histories
	pruned    pruned

	unconfirmedAt actor.Instant // when a listing has last found points of another writer; see mayThin

	writing, checking, deleting attempts
}

// round is a cut that is being taken, or shipped. Its tick is 0 between rounds.
type round struct {
	tick      int64
	time      int64
	began     actor.Instant
	ends      []End // that the buckets have named for the tick before; see confirmCut
	isLastAsk bool  // the buckets were asked for this tick after confirmMax
}

// heard is what the point writer knows of a bucket.
type heard struct {
	Progress
	at       actor.Instant // when that came
	sentAt   int64         // see Report.SentAt
	cut      End
	hasCut   bool
	seenTerm uint64 // the pieces that the leader of this term writes are known to be visible here
}

// NewPointWriter returns a point writer. The archive is known to have all that was acknowledged before savedAt.
func NewPointWriter(o *Options, history uint64, now, savedAt actor.Instant) *PointWriter {
	w := &PointWriter{
		o: o, history: history, dir: Directory(o.Cluster, history), buckets: make([]heard, o.Buckets),
		nextAt: now, savedAt: savedAt, hasNews: true, format: segment.FormatMin, inherited: unknown,
		histories: histories{since: now},
	}
	for b := range w.buckets {
		w.buckets[b].at = now
		w.buckets[b].Verdict = unknown
	}
	return w
}

// Inherit takes the last ask of the previous writer, so that a change of leader does not change the condition.
func (w *PointWriter) Inherit(a *Ask) {
	if a.History == w.history && a.State.Condition != "" && !a.IsPaused {
		w.inherited = Verdict{Condition: a.State.Condition, Flaw: a.Flaw}
	}
}

// Take takes the report of a node.
func (w *PointWriter) Take(r *Report, now actor.Instant) {
	w.wanted = max(w.wanted, r.Wanted)
	w.format = max(w.format, r.Format)
	if r.WantsListing && len(w.others) > 0 {
		w.listAt = min(w.listAt, now+w.o.Interval)
	}
	isJudged := false
	for i := range r.Buckets {
		p := &r.Buckets[i]
		h := &w.buckets[p.Bucket]
		if p.Term < h.Term || p.History != w.history {
			continue
		}
		if p.Term == h.Term && r.SentAt < h.sentAt { // a late report would bring back a flaw that is over
			continue
		}
		h.sentAt = r.SentAt
		// After ECLUSTER RECOVER, the new leader may lack the entry that the previous one has named.
		isOutdated := h.hasCut && p.Term > h.Term
		isAnswer := p.Tick == w.round.tick && !h.hasCut
		before := h.Progress
		h.Progress, h.at = *p, now
		if p.Verdict == unknown { // the last verdict stands until a new leader has listed the pieces
			h.Verdict, h.Doubt = before.Verdict, before.Doubt
		}
		w.isSuspect = w.isSuspect || w.isNewFlaw(&before, &h.Progress)
		isJudged = isJudged || w.isSuspect || h.Condition != before.Condition || h.Doubt != before.Doubt
		switch {
		case w.round.tick == 0:
		case isOutdated || isAnswer && p.TooLate:
			w.round = round{}
			w.nextAt = now + w.o.Interval/16
		case isAnswer:
			h.cut, h.hasCut = p.Cut, true
		}
	}
	w.hasNews = w.hasNews || isJudged && w.judge().Condition != w.told
}

// IsForeign says whether the directory has objects that are not of these logs, so that another history has to begin.
func (w *PointWriter) IsForeign() bool {
	return slices.ContainsFunc(w.buckets, func(h heard) bool { return h.Foreign })
}

// Finish takes a job back.
func (w *PointWriter) Finish(job *Job, now actor.Instant) {
	w.hasVersions = w.hasVersions || job.hasVersions
	if job.ran {
		w.expiry = job.expiry
	}
	job.end(w, now)
}

// Step begins and ends rounds, and returns the next jobs. time is the time of day, or 0 if that is in doubt.
// isBusy says in which lanes a job is under way.
func (w *PointWriter) Step(env *actor.Env, time int64, isBusy [Lanes]bool) (jobs Jobs) {
	w.confirmCut(env)
	if !isBusy[Shipping] {
		jobs[Shipping] = w.endRound(env)
	}
	isWanted := w.wanted > w.savedTick
	if w.isListed && w.round.tick == 0 && (env.Now >= w.nextAt || isWanted && w.writing.isDue(env.Now)) {
		w.beginRound(env, time)
	}
	switch {
	case !w.isListed:
		if !isBusy[Shipping] && w.checking.isDue(env.Now) {
			jobs[Shipping] = w.checkJob(env)
		}
	case !w.isReady():
		// The writer of the previous history may be sending a beat, which the origin has to name.
		mayStart := !isBusy[Upkeep] || env.Now >= w.histories.since+w.o.Interval
		if mayStart && !isBusy[Shipping] && jobs[Shipping] == nil && w.histories.surveying.isDue(env.Now) {
			jobs[Shipping] = w.surveyJob(env)
		}
	case isBusy[Upkeep]:
	case w.isSurveyDue(env.Now):
		jobs[Upkeep] = w.surveyJob(env)
	case env.Now >= min(w.listAt, w.checkAt) || w.isDoubtDue(env.Now):
		if w.checking.isDue(env.Now) {
			jobs[Upkeep] = w.checkJob(env)
		}
	case w.doubtsPruned() && w.pruned.isDue(env.Now):
		jobs[Upkeep] = w.prunedJob()
	case w.deleting.isDue(env.Now) && w.mayThin():
		jobs[Upkeep] = w.thinJob()
	}
	return jobs.of(w)
}

func (w *PointWriter) beginRound(env *actor.Env, time int64) {
	w.round = round{tick: env.NextTick(), time: time, began: env.Now}
	w.askForCut()
	// Rounds keep their rhythm, although the timer that begins them is coarse.
	w.nextAt = min(max(w.nextAt+w.o.Interval, env.Now+w.o.Interval/2), env.Now+w.o.Interval)
}

func (w *PointWriter) askForCut() {
	for b := range w.buckets {
		w.buckets[b].hasCut = false
	}
	w.hasNews = true
}

// confirmMax is for how long a round asks again. A long queue of appends must not keep it from ending, and only a clock
// that lags by more than that can then give a tick below the cut.
const confirmMax = 2 * actor.Second

// confirmCut asks for the cut again until all buckets name the same ends twice. A cause with a tick below the cut may
// be committed after its bucket has answered. If a routed read shows it, the clock of the client's usual node may still
// be below the cut, and so the effect gets into a bucket that answers later. The next answers have the cause, too.
func (w *PointWriter) confirmCut(env *actor.Env) {
	r := &w.round
	if !w.HasPeers || len(w.buckets) == 1 || r.tick == 0 || r.isLastAsk ||
		slices.ContainsFunc(w.buckets, func(h heard) bool { return !h.hasCut }) {
		return
	}
	isNamed := func(ends []End) bool {
		return slices.EqualFunc(w.buckets, ends, func(h heard, end End) bool { return h.cut == end })
	}
	if isNamed(r.ends) || w.last != nil && isNamed(w.last.Ends) {
		return
	}
	r.ends = nil
	for b := range w.buckets {
		r.ends = append(r.ends, w.buckets[b].cut)
	}
	r.isLastAsk = env.Now-r.began >= confirmMax
	r.tick++ // because a leader repeats its answer for the same tick
	env.PassTick(r.tick)
	w.askForCut()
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
	w.isPointLost = false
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
	w.sending = p.PointName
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
			w.sending = PointName{}
			w.writing.note(now, err, w.o.Interval)
			for b, term := range unseen[:seen] {
				w.buckets[b].seenTerm = max(w.buckets[b].seenTerm, term)
			}
			if err != nil {
				w.abandon(p.PointName)
				w.round = round{} // by the next try, the pieces may reach a later cut
				return
			}
			w.addPoint(p.PointName)
			w.last = p
			w.noteSaved(r)
		},
	}
}

// addPoint notes a point that was written, and that a listing may have shown already.
func (w *PointWriter) addPoint(name PointName) {
	if at, isKnown := slices.BinarySearchFunc(w.points, name, PointName.compare); !isKnown {
		w.points = slices.Insert(w.points, at, name)
	}
}

// findPieces returns an error unless the store lists pieces with all entries of a bucket up to an index.
func findPieces(store Store, dir string, b event.BucketID, index uint64) error {
	listed, _, err := ListPieces(store, LogDirectory(dir, b))
	found := newPieces(listed, Limits{})
	if last, _ := found.whole(); err == nil && last.Last < index {
		err = fmt.Errorf("bucket %d: its leader has stored entry %d, but the leader of bucket 0 does not find it: "+
			"backup.to must be the same place on all nodes, so a directory must be shared", b, last.Last+1)
	}
	return err
}

const (
	// keptEvery is how many ticks lie between the points that stay. A restore to a time needs one nearby, whose
	// name has a tick with its time of day.
	keptEvery = int64(60 * actor.Second)
	// keptLast is how many of the last points stay in any case.
	keptLast = 2
)

// thinJob deletes the points that are not needed any more. It returns nil if there are none. Besides the last ones,
// one point more stays than Options.Undo has minutes, so they span that time, and no clock decides what is deleted.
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
		w.deleting = attempts{}
		return nil
	}
	dir := PointDirectory(w.dir)
	return &Job{
		run: func(store Store) error { return deleteAll(store, dir, names) },
		done: func(now actor.Instant, err error) {
			w.deleting.note(now, err, w.o.PutLimit())
			if err == nil {
				w.points = slices.DeleteFunc(w.points, func(p PointName) bool { return slices.Contains(dropped, p) })
				w.abandon(dropped...)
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
	a := &Ask{History: w.history, Ready: w.isReady(), SavedTick: w.savedTick, Doubt: w.doubt, State: status.ArchiveState{
		Directory: strings.TrimSuffix(w.dir, "/"), Age: now - w.savedAt, Others: w.oldestOthers(),
	}}
	w.describe(a, now)
	w.told = a.State.Condition
	if w.last != nil {
		a.Saved = w.last.Ends
	}
	for b := range w.buckets {
		if w.isListed { // before that, the other directories are unknown
			a.State.Proofs = append(a.State.Proofs, w.withPruned(w.buckets[b].Proof))
		}
		if !w.buckets[b].hasCut {
			a.Tick = w.round.tick
		}
	}
	return a
}
