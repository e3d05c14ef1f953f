package sim

import (
	"math"

	"sierradb/core/actor"
	"sierradb/core/forget"
	"sierradb/sim/plan"
)

// Commit times, and what the true time says of them (rule S29). The model does not use forget.Timeline.

// landTime gives the events of a new entry their commit time, and corrects those before it if it is a record of time.
func (b *bucketLog) landTime(records []*Record) {
	first, kind := records[0], kindOf(records[0])
	if kind == forget.Rewind || b.held && kind.SetsTime() {
		for r := range b.events {
			if r.commit > first.Stored {
				r.commit, r.correctedAt = first.Stored, first.Step
			}
		}
	}
	b.held = kind == forget.Hold || b.held && !kind.SetsTime()
	for _, r := range records {
		if r.commit = r.Stored; b.held {
			r.commit = math.MaxInt64
		}
	}
}

// kindOf returns the kind of the record that an event is, "" if it is none.
func kindOf(r *Record) forget.Kind {
	if r.Append != nil || !forget.IsRecord(&r.Event) {
		return ""
	}
	return forget.Kind(r.Name)
}

// checkTrueStamp checks that no wrong clock has put a stamp ahead.
func (w *World) checkTrueStamp(r *Record) *Violation {
	now := w.latestTime()
	if r.Stored <= now || w.mayHaveLostRule() {
		return nil
	}
	return violated("S29 true time", "entry %d has a stamp that is %d ms ahead", r.Index, r.Stored-now)
}

// checkTrueAge checks that an event which expires by a rule is as old as that says.
func (w *World) checkTrueAge(r *Record, maxAge int64) *Violation {
	if w.clocksAreWild() {
		return nil
	}
	w.checked("S29 true time")
	// A node may take a clock for behind by as long as its report was on the way.
	late := int64(0)
	if len(w.machines) > 1 && w.plan.Mode != "calm" {
		late = int64(plan.WorkPhase / actor.Millisecond)
	}
	if age := w.trueTime(w.sched.Now()) - w.trueTime(r.Append.firstSentAt()-1); age+late < maxAge &&
		!w.mayHaveLostRule() {
		return violated("S29 true time", "%s expires by a rule of %d ms, and was sent %d ms ago", r, maxAge, age)
	}
	return nil
}

// mayHaveLostRule says whether damage may have taken the rule of age from the only copy, which then follows its clock.
func (w *World) mayHaveLostRule() bool { return w.model.lostAny() && w.excuse("last batches lost") }
