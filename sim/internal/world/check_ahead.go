package world

import (
	"fmt"
	"slices"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
	"sierradb/sim/internal/model"
)

// Commit times that are ahead of the corrected clocks delay groups with AFTER, so the operator must be told of them.

// demandAheadShown demands that the log and ECLUSTER STATE show all commit times that are ahead of the true time. All
// clocks must be right. It returns false when the run is over.
func (w *World) demandAheadShown(c *Client) bool {
	for end := w.Sched.Now() + ServedWithin; !w.Over() && !w.Model.SkipsAfterLoss(); w.Pass(actor.Second) {
		state := c.Gen.Understood("ECLUSTER", "STATE")
		if !w.Insist(c, state) {
			return false
		}
		hidden := w.hiddenAhead(&state.Reply)
		if hidden == "" {
			break
		}
		if w.Sched.Now() > end {
			w.Violate(model.Violated("D12 late", "%s", hidden))
		}
	}
	return !w.Over()
}

// hiddenAhead describes a bucket whose commit times are ahead without a report, or returns "".
func (w *World) hiddenAhead(state *resp3.Value) string {
	const offMax = int64(status.ClockOffMax / actor.Millisecond)
	for i, b := range FieldList(state, "buckets") {
		ahead := w.Model.Buckets[i].LastStored() - w.TrueTime(w.Sched.Now())
		clock, _ := b.Get("clock")
		if ahead <= offMax || clock.Text() != status.ClockTrusted.String() {
			continue
		}
		w.Checked("D12 late")
		shown, _ := b.Get("commit_time_ahead_ms")
		isLogged := slices.Contains(w.warnedAhead, event.BucketID(i))
		if !isLogged || !shown.IsNull() && shown.Int <= offMax {
			return fmt.Sprintf("the commit times of bucket %d are %d ms ahead; ECLUSTER STATE says %s, and logged is %t", i,
				ahead, &shown, isLogged)
		}
	}
	return ""
}
