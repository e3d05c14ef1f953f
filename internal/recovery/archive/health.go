package archive

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/segment"
	"sierradb/core/status"
)

// Whether the archive can be restored now. Each shipper judges the pieces of its bucket. The point writer judges the
// points, and takes the worst of all.

// A Verdict says whether some objects are fit for a restore.
type Verdict struct {
	Condition status.ArchiveCondition
	Flaw      string // why they are broken, or who the rival is
}

// worse returns the worse of two verdicts, or the first of two equal ones.
func (v Verdict) worse(o Verdict) Verdict {
	order := status.ArchiveConditions()
	if slices.Index(order, o.Condition) > slices.Index(order, v.Condition) {
		return o
	}
	return v
}

var unknown = Verdict{Condition: status.ArchiveUnknown}

func (o *Options) broken(flaw error) Verdict {
	return Verdict{Condition: status.ArchiveBroken, Flaw: o.TextOf(flaw)}
}

// A flawError is a failure to read an object that would end a restore, too.
type flawError struct{ error }

func (e flawError) Unwrap() error { return e.error }

// asFlaw marks the error of a read if that will last.
func asFlaw(err error) error {
	if errors.Is(err, ErrRefused) || IsCorrupt(err) {
		return flawError{err}
	}
	return err
}

func isFlaw(err error) bool {
	_, is := errors.AsType[flawError](err)
	return is
}

// Lost reports that a restore needed an object that was missing or corrupt.
type Lost struct{}

// Unfinished reports that a node stops without knowing that its last events can be restored from the archive.
type Unfinished struct {
	Condition status.ArchiveCondition
	Age       actor.Instant // of the archive
	Err       string        // why it does not work, if that is known
}

// lostFor is how long the warning about a lost object stays. A lifecycle rule strikes once a day.
const lostFor = 24 * 3600 * actor.Second

var (
	errLost = errors.New("objects were missing or corrupt, and had to be shipped again: make sure that no lifecycle " +
		"rule or other program deletes them. The new objects lack the content of deleted events, so an undo may " +
		"fail: if the S3 bucket has versioning, rescue the old versions now")
	errPointLost = errors.New("the last point is missing or corrupt, and is being written again")
)

// The warnings about a store with versioning, before format 8 and from it on.
const (
	uncheckedVersionsText = "the S3 bucket keeps old versions of deleted objects, which may have erased events. After " +
		"ECLUSTER UPGRADE, an erasure is done only when those are gone: allow the keys s3:ListBucketVersions before, " +
		"and s3:DeleteObjectVersion if erasures must not wait for a lifecycle rule"
	versionsText = "the S3 bucket keeps old versions of deleted objects, and a deletion is done only when none of " +
		"them may have its content"
)

// warnings have the first cause of each kind.
type warnings map[status.ArchiveWarning]string

func (ws *warnings) add(kind status.ArchiveWarning, cause string) {
	if cause == "" || (*ws)[kind] != "" {
		return
	}
	if *ws == nil {
		*ws = make(warnings)
	}
	(*ws)[kind] = cause
}

// warningsOf returns the warnings for the last errors of deletions and of other upkeep.
func (o *Options) warningsOf(deleting, other error, hasLost bool) (ws warnings) {
	if !isFlaw(other) {
		ws.add(status.ArchiveUpkeep, o.TextOf(other))
	}
	if errors.Is(deleting, ErrRefused) {
		ws.add(status.ArchiveLocked, o.TextOf(deleting))
	} else {
		ws.add(status.ArchiveUpkeep, o.TextOf(deleting))
	}
	if hasLost {
		ws.add(status.ArchiveLost, o.TextOf(errLost))
	}
	return ws
}

// judge says whether the pieces up to the last point are there, and can be read.
func (s *Shipper) judge() Verdict {
	last, _ := s.pieces.whole()
	isMissing := last.Last < s.saved.Index
	switch {
	case !s.isListed || isMissing && s.mayAppear():
		return unknown
	case isMissing:
		return s.o.broken(fmt.Errorf("the object with entry %d is missing, and is being shipped again", last.Last+1))
	case isFlaw(s.probeErr):
		return s.o.broken(s.probeErr)
	case s.flawed.err != nil:
		return s.o.broken(s.flawed.err)
	}
	return Verdict{Condition: status.ArchiveOK}
}

// judge returns the verdict on the whole archive.
func (w *PointWriter) judge() Verdict {
	worst, isReported := w.judgePoints().worse(w.judgeHistories()), true
	for b := range w.buckets {
		h := &w.buckets[b]
		v := h.Verdict
		switch {
		case v.Condition == "":
			isReported = false
		case v.Condition == status.ArchiveBroken:
			v.Flaw = ofBucket(b, v.Flaw)
		case h.Foreign || w.isSuspect || w.doubt != 0 && h.Doubt != w.doubt:
			v = unknown
		case v == unknown:
			v = w.inherited
		}
		worst = worst.worse(v)
	}
	if worst == unknown && w.judgePoints().Condition == status.ArchiveFilling { // no listing can change that
		worst.Condition = status.ArchiveFilling
	}
	if !isReported {
		worst.Condition = ""
	}
	return worst
}

func (w *PointWriter) judgePoints() Verdict {
	switch {
	case isFlaw(w.checking.err):
		return w.o.broken(w.checking.err)
	case w.isPointLost:
		return w.o.broken(errPointLost)
	case w.checking.err != nil:
		return unknown
	case !w.isListed:
		return w.inherited
	case w.last == nil:
		return Verdict{Condition: status.ArchiveFilling}
	}
	return Verdict{Condition: status.ArchiveOK}
}

// describe fills in how the archive is doing.
func (w *PointWriter) describe(a *Ask, now actor.Instant) {
	s := &a.State
	verdict := w.judge()
	failure := w.failure(now)
	a.Flaw, a.Ships = verdict.Flaw, failure == ""
	s.Condition = verdict.Condition
	s.Err = cmp.Or(failure, verdict.Flaw)
	if verdict.Flaw != "" && verdict.Flaw != s.Err {
		s.Err = verdict.Flaw + "; " + failure
	}
	var ws warnings
	if w.isListed {
		ws = w.o.warningsOf(w.deleting.err, w.checking.err, now < w.lostUntil)
	}
	w.warnOfHistories(&ws)
	ws.add(status.ArchiveExpiry, w.expiry)
	w.o.warnOfVersions(&ws, w.pruned.err)
	for b := range w.buckets {
		h := &w.buckets[b]
		s.Shipped += h.Shipped
		s.Entries += max(h.Entries, h.Shipped)
		for _, kind := range status.ArchiveWarnings() {
			ws.add(kind, ofBucket(b, h.Warnings[kind]))
		}
	}
	if w.hasVersions && w.format < segment.Format8 {
		ws.add(status.ArchiveVersions, uncheckedVersionsText)
	} else if w.hasVersions {
		ws.add(status.ArchiveVersions, versionsText)
	}
	s.Warnings = ws
}

// ofBucket names the bucket before a text, unless that is empty.
func ofBucket(b int, text string) string {
	if text == "" {
		return ""
	}
	return fmt.Sprintf("bucket %d: %s", b, text)
}

// SilenceMax is how much longer than an interval a node may be silent before that is an error. An election takes less.
const SilenceMax = 5 * actor.Second

// failure returns what keeps new events from the archive, or "".
func (w *PointWriter) failure(now actor.Instant) string {
	if w.writing.err != nil || !w.isListed {
		return w.o.TextOf(cmp.Or(w.writing.err, w.checking.err))
	}
	if err := w.histories.surveying.err; err != nil && !w.isReady() {
		return w.o.TextOf(err)
	}
	for b := range w.buckets {
		switch h := &w.buckets[b]; {
		case now-h.at > w.o.Interval+SilenceMax:
			return fmt.Sprintf("bucket %d has no leader that ships it: the bucket has no quorum, or its leader is "+
				"overloaded or has no backup.to", b)
		case h.Err != "":
			return ofBucket(b, h.Err)
		}
	}
	return ""
}
