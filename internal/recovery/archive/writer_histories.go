package archive

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
)

// histories is what the point writer knows of the other directories of its store. Another directory is replaced if the
// own origin names it, and it has not been written since. Any other one is that of a rival while its server runs, and
// is worth a warning after that.
type histories struct {
	since      actor.Instant // when the point writer began
	isSurveyed bool
	surveyedAt actor.Instant // the end of the last survey that has read all
	surveyAt   actor.Instant
	isBlind    bool // surveys have failed for so long that a rival would have been missed
	wantsFull  bool // see survey.isFull
	surveying  attempts
	deleteErr  error // of the last survey

	origin     *Origin
	isOriginOK bool
	beat       int64 // the last one of the own directory that this writer has found or written

	neighbors   []neighbor
	rival, side string // the texts for the nodes; "" if there is none
	// undecided is the text about the directories that may be replaced, while the own origin can't be read.
	undecided    string
	mayHaveRival bool // one of those was written a short time ago
}

// isReady says whether pieces may be written. A new directory gets its origin first.
func (w *PointWriter) isReady() bool { return w.isListed && (w.last != nil || w.histories.isOriginOK) }

func (w *PointWriter) isSurveyDue(now actor.Instant) bool {
	return now >= w.histories.surveyAt && w.histories.surveying.isDue(now)
}

func (w *PointWriter) surveyJob(env *actor.Env) *Job {
	h := &w.histories
	s := &survey{
		o: w.o, dir: w.dir, time: min(max(env.Wall, 0), event.TimestampMax), began: env.Now, before: h.neighbors,
		isFull: h.wantsFull, last: w.last, ownBeat: h.beat, origin: h.origin, isOriginOK: h.isOriginOK,
		// A server that is about to find the directory foreign must not beat there: it would be its own rival.
		mayBeat:   !w.IsForeign() && (w.last == nil || w.savedTick != 0 || env.Now >= h.since+w.o.checkEvery()),
		mayDelete: w.isReady(), wasFenced: w.WasFenced,
	}
	pauseMax := w.o.Interval
	if w.isReady() {
		pauseMax = w.o.checkEvery()
	}
	return &Job{
		run: s.run,
		done: func(now actor.Instant, err error) {
			w.hasNews = w.hasNews || !w.isReady() || !h.isSurveyed || err != nil || h.surveying.err != nil
			h.surveying.note(now, err, pauseMax)
			if s.isRead {
				w.takeSurvey(s, now)
			}
			h.isBlind = !s.isRead && h.isSurveyed && now > h.surveyedAt+w.o.liveFor()
			if err == nil {
				h.surveyAt, h.wantsFull = now+w.o.checkEvery(), false
				h.deleteErr = s.deleteErr
			}
		},
	}
}

func (w *PointWriter) takeSurvey(s *survey, now actor.Instant) {
	h := &w.histories
	h.beat = max(h.beat, s.foundBeat, s.beat)
	h.origin, h.isOriginOK = s.origin, s.isOriginOK
	var others, rivals, sides, undecided []string
	mayHaveRival := false
	for i := range s.neighbors {
		n := &s.neighbors[i]
		w.noteActivity(n, s.time, now)
		others = append(others, strings.TrimSuffix(n.dir, "/"))
		switch {
		case h.origin.Replaces(n.dir, n.Activity):
		case h.origin == nil && !n.hasChanged:
			undecided = append(undecided, n.String())
			mayHaveRival = mayHaveRival || now < n.liveUntil
		case now < n.liveUntil:
			rivals = append(rivals, n.String())
		default:
			sides = append(sides, n.String())
		}
	}
	rival := w.textAbout(rivals, "another running server writes an archive of this store, in %s. Both take appends "+
		"that the other lacks: stop the one that clients must not use, or start it without backup.to if it is a drill")
	side := w.textAbout(sides, "another server has run a copy of this store, whose archive may have events that this "+
		"one lacks: %s")
	w.hasNews = w.hasNews || rival != h.rival || side != h.side || !slices.Equal(others, w.others)
	h.rival, h.side = rival, side
	doubt := w.textAbout(undecided, "the target refuses to return the object "+OriginName+", so it is not known "+
		"whether this archive has replaced %s: check the permissions and the storage class")
	w.hasNews = w.hasNews || doubt != h.undecided || mayHaveRival != h.mayHaveRival
	h.undecided, h.mayHaveRival = doubt, mayHaveRival
	h.neighbors, h.isSurveyed = s.neighbors, true
	h.surveyedAt = now
	w.setOthers(others)
}

// oldestOthers returns up to othersMax of the other directories, the oldest first. The status proposes to prune the
// first one, and a restore of an older one would need its erasures.
func (w *PointWriter) oldestOthers() []string {
	times := make(map[string]int64)
	for _, n := range w.histories.neighbors {
		times[strings.TrimSuffix(n.dir, "/")] = n.Time()
	}
	others := slices.Clone(w.others)
	slices.SortStableFunc(others, func(a, b string) int { return cmp.Compare(times[a], times[b]) })
	return others[:min(len(others), othersMax)]
}

// noteActivity notes until when the server of another directory counts as running. The clocks of two sites may differ,
// so the times in names count only in the first survey, which has nothing to compare.
func (w *PointWriter) noteActivity(n *neighbor, time int64, now actor.Instant) {
	h := &w.histories
	var before Activity
	if i := slices.IndexFunc(h.neighbors, func(b neighbor) bool { return b.dir == n.dir }); i >= 0 {
		before = h.neighbors[i].Activity
	}
	if !n.IsAfter(before) {
		return
	}
	n.changedAt, n.liveUntil = now, now+w.o.liveFor()
	n.hasChanged = h.isSurveyed
	if !h.isSurveyed {
		silent := min(max(time-n.Time(), 0), int64(w.o.liveFor()/actor.Millisecond))
		n.liveUntil -= actor.Instant(silent) * actor.Millisecond
		if w.inherited.Condition == status.ArchiveRival { // its clock may be behind, so the rival gets time for a beat
			n.liveUntil = max(n.liveUntil, now+2*w.o.checkEvery())
		}
	}
}

func (n *neighbor) String() string {
	name := strings.TrimSuffix(n.dir, "/")
	switch {
	case n.isRefused:
		return name + " (which can't be listed)"
	case n.host != "":
		return name + " (begun on the host " + n.host + ")"
	}
	return name
}

// textAbout puts the names of some directories into a text. It returns "" if there are none.
func (w *PointWriter) textAbout(names []string, format string) string {
	const namesMax = 3
	if len(names) == 0 {
		return ""
	}
	list := strings.Join(names[:min(len(names), namesMax)], " and ")
	if len(names) > namesMax {
		list += fmt.Sprintf(" and %d more", len(names)-namesMax)
	}
	return w.o.TextOf(fmt.Errorf(format, list))
}

func (w *PointWriter) judgeHistories() Verdict {
	switch h := &w.histories; {
	case h.rival != "":
		return Verdict{Condition: status.ArchiveRival, Flaw: h.rival}
	case h.isBlind || h.mayHaveRival:
		return unknown
	case h.isSurveyed || len(w.others) == 0:
		return Verdict{Condition: status.ArchiveOK}
	case h.surveying.err != nil:
		return unknown
	}
	return w.inherited
}

func (w *PointWriter) warnOfHistories(ws *warnings) {
	h := &w.histories
	ws.add(status.ArchiveSide, h.side)
	if w.isReady() {
		ws.add(status.ArchiveUpkeep, w.o.TextOf(h.surveying.err))
	}
	if errors.Is(h.deleteErr, ErrRefused) {
		ws.add(status.ArchiveLocked, w.o.TextOf(h.deleteErr))
	} else {
		ws.add(status.ArchiveUpkeep, w.o.TextOf(h.deleteErr))
	}
	ws.add(status.ArchiveUpkeep, h.undecided) // it may last for good, and only the first cause of a kind is shown
}
