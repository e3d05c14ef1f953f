package console

import (
	"cmp"
	"context"
	"slices"
	"time"

	"sierradb/client"
	"sierradb/core/event"
)

// No command names the oldest event that a group has not finished. It is usually the first one behind the group's
// position. But a replayed event lies before that position, and only its age tells where.

const (
	// ageSlack is by how much the age of an event may differ from the one that its group reports.
	ageSlack = 100 * time.Millisecond
	// The search for a replayed event reads so many events of its age, and asks the group about so many of them.
	replayedRead, replayedAsked = 200, 16
)

// findOldest returns the oldest event that the group has not finished, or nil if that is not known.
func (g *group) findOldest(ctx context.Context, v *visit) *row {
	if g.IsByDueTime || g.Lag == 0 && g.FullBuckets == 0 { // with due times, the position says nothing of the next event
		return nil
	}
	o := v.options
	o.Name += ":probe" // or the node would take the console for a reader that is stuck at this event
	probe, err := client.New(o)
	if err != nil {
		return nil
	}
	defer probe.Close()
	committed := g.readAt.Add(-g.Behind - g.Delay)
	next := g.selected(ctx, v, probe, 1, g.position)
	if len(next) > 0 && next[0].CommitTime.Before(committed.Add(ageSlack)) {
		return new(rowOf(&next[0]))
	}
	near := g.selected(ctx, v, probe, replayedRead, "TIME", committed.Add(-ageSlack).UnixMilli())
	slices.SortStableFunc(near, func(a, b client.Event) int {
		return cmp.Compare(a.CommitTime.Sub(committed).Abs(), b.CommitTime.Sub(committed).Abs())
	})
	for _, e := range near[:min(len(near), replayedAsked)] {
		if e.CommitTime.Sub(committed) > ageSlack {
			break
		}
		if state, _ := v.db.JobState(ctx, g.Name, e.ID); state.State == "leased" || countsAsLag(state) {
			return new(rowOf(&e))
		}
	}
	// The clocks of the nodes may differ. An event that has waited for too long itself is still worth a look.
	if len(next) > 0 && time.Since(next[0].CommitTime)-g.Delay >= groupWaitMax {
		return new(rowOf(&next[0]))
	}
	return nil
}

func countsAsLag(job client.JobState) bool { return job.State == "waiting" && job.Why != "parked" }

// selected returns the first events that the group's filter selects from some point on, or none after an error.
func (g *group) selected(
	ctx context.Context, v *visit, probe *client.Client, limit int, from ...any,
) (events []client.Event) {
	words := slices.Concat([]any{"EPREAD", "*", "FROM"}, from, []any{"COUNT", limit})
	for _, word := range g.filterWords() {
		words = append(words, word)
	}
	reply, _ := probe.Do(ctx, words...)
	for _, item := range field(reply, "events").Elems {
		if e, err := listedEvent(item); err == nil {
			v.count(&e)
			events = append(events, e)
		}
	}
	return events
}

// filterWords returns the filter of a group as commands take it.
func (g group) filterWords() (words []string) {
	if g.Filter != nil {
		return g.Filter
	}
	if g.Prefix != "" {
		words = append(words, "PREFIX", g.Prefix)
	}
	if g.Events != nil {
		words = append(words, "EVENTS", event.JoinNames(g.Events))
	}
	return words
}
