package world

import (
	"fmt"
	"math"
	"slices"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
)

// CommitTimeChecker compares commit times and the ages of events with the true time ("S29 true time"). The model does
// not use deletion.Timeline for that.
//
// Commit times that are ahead of the corrected clocks delay groups with AFTER, so the operator must be told of them
// ("D12 late").
type CommitTimeChecker struct {
	*checker.Run
	w *World

	warnedAhead []event.BucketID // the buckets whose leaders have reported commit times that are ahead
}

// noteWarning notes that the leader of a bucket has reported commit times that are ahead.
func (ck *CommitTimeChecker) noteWarning(bucket event.BucketID) {
	ck.warnedAhead = append(ck.warnedAhead, bucket)
}

// demandAheadShown demands that the log and ECLUSTER STATE show all commit times that are ahead of the true time. All
// clocks must be right. It returns false when the run is over.
func (ck *CommitTimeChecker) demandAheadShown(c *Client) bool {
	w := ck.w
	for end := ck.Sched.Now() + ServedWithin; !w.Over() && !ck.Model.SkipsAfterLoss(); w.Pass(actor.Second) {
		state := c.Gen.Understood("ECLUSTER", "STATE")
		if !w.Insist(c, state) {
			return false
		}
		hidden := ck.hiddenAhead(&state.Reply)
		if hidden == "" {
			break
		}
		if ck.Sched.Now() > end {
			w.Violate(model.Violated("D12 late", "%s", hidden))
		}
	}
	return !w.Over()
}

// hiddenAhead describes a bucket whose commit times are ahead without a report, or returns "".
func (ck *CommitTimeChecker) hiddenAhead(state *resp3.Value) string {
	const offMax = int64(status.ClockOffMax / actor.Millisecond)
	for i, b := range FieldList(state, "buckets") {
		ahead := ck.Model.Buckets[i].LastStored() - ck.w.Time.TrueTime(ck.Sched.Now())
		clock, _ := b.Get("clock")
		if ahead <= offMax || clock.Text() != status.ClockTrusted.String() {
			continue
		}
		ck.Checked("D12 late")
		shown, _ := b.Get("commit_time_ahead_ms")
		isLogged := slices.Contains(ck.warnedAhead, event.BucketID(i))
		if !isLogged || !shown.IsNull() && shown.Int <= offMax {
			return fmt.Sprintf("the commit times of bucket %d are %d ms ahead; ECLUSTER STATE says %s, and logged is %t", i,
				ahead, &shown, isLogged)
		}
	}
	return ""
}

// checkTrueCommitTime checks that no wrong clock has put a commit time ahead.
func (ck *CommitTimeChecker) checkTrueCommitTime(r *model.Record) *model.Violation {
	now := ck.w.Time.LatestTime()
	if r.Stored <= now || ck.mayHaveLostRule() {
		return nil
	}
	return model.Violated("S29 true time", "entry %d has a stamp that is %d ms ahead", r.Index, r.Stored-now)
}

// checkTrueAge checks that an event which expires by a retention policy is as old as that says.
func (ck *CommitTimeChecker) checkTrueAge(r *model.Record, maxAge int64) *model.Violation {
	if ck.w.Time.clocksAreWild() {
		return nil
	}
	ck.Checked("S29 true time")
	if age, isTooYoung := ck.IsYoungerThan(r, maxAge); isTooYoung {
		return model.Violated("S29 true time", "%s expires by a rule of %d ms, and was sent %d ms ago", r, maxAge, age)
	}
	return nil
}

// IsYoungerThan returns the milliseconds since an event was sent, and whether no node may take it for so old yet.
func (ck *CommitTimeChecker) IsYoungerThan(r *model.Record, millis int64) (age int64, isYounger bool) {
	// A node may take a clock for behind by as long as its report was on the way.
	late := int64(0)
	if len(ck.w.Machines) > 1 && ck.Plan.Mode != "calm" {
		late = int64(plan.WorkPhase / actor.Millisecond)
	}
	age = ck.w.Time.TrueTime(ck.Sched.Now()) - ck.w.Time.TrueTime(r.Append.FirstSentAt()-1)
	return age, age+late < millis && !ck.mayHaveLostRule()
}

// mayHaveLostRule says whether corruption may have taken the retention policy with MAXAGE from the only replica, which
// then follows its clock.
func (ck *CommitTimeChecker) mayHaveLostRule() bool {
	return ck.Model.SkipsAfterLoss() && ck.Excuse("last batches lost")
}

// asksForCommitTimes says whether the events in the reply to a request must show their commit times.
func (req *Request) asksForCommitTimes() bool { return req.commitTimes || req.Form() != listOfMaps }

// checkCommitTimeShown checks that an event in a reply shows the commit time of the model. That is the time by which
// [PositionChecker.timeRange] judges FROM TIME.
func checkCommitTimeShown(req *Request, got *resp3.Value, r *model.Record) *model.Violation {
	if !req.asksForCommitTimes() {
		return nil
	}
	w := req.Conn.w
	w.Checked("D11 stamps")
	shown, want := int64(Field64(got, "commit_time")), r.Commit
	if want == math.MaxInt64 { // it is open
		want = 0
	}
	wasCorrectedMeanwhile := r.CorrectedAt > req.Call && (shown == 0 || shown > want)
	if shown == want || wasCorrectedMeanwhile {
		return nil
	}
	bucket := w.Model.BucketOf(r.Partition)
	if req.Conn.Machine.Checkers.Ranges.hadCorruptRange[bucket] && w.Excuse("pause in a corrupt range") {
		return nil
	}
	return model.Violated("D11 stamps", "%s shows %s with the commit time %d, expected %d; its stored time is %d",
		req, r, shown, want, r.Stored)
}
