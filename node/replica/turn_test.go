package replica

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/flow"
)

func TestTurn_EvaluatesAndAppliesFewEvents(t *testing.T) {
	b := newBench(t, 1<<20)
	b.r.o.Scale = flow.TurnWork / 2
	var appends []actor.Event
	for range 7 {
		appends = append(appends, appending(appendTo("s", event.Expected{})))
	}
	b.turn(appends...)
	for _, want := range []int{5, 3, 1, 0} {
		if left := len(b.r.queue); left != want || b.r.resumePending != (want > 0) {
			t.Fatalf("%d appends are left, want %d; a further turn is asked for: %t", left, want, b.r.resumePending)
		}
		b.turn(actor.Event{Kind: resume})
	}
	b.syncAll()
	for _, want := range []uint64{3, 1, 0} {
		if left := b.r.lastIndex - b.log.Applied(); left != want {
			t.Fatalf("%d entries are not applied, want %d", left, want)
		}
		b.turn(actor.Event{Kind: resume})
	}
}
