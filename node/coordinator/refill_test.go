package coordinator

import (
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// rarePath lets the coordinator always take the rare path of one site.
type rarePath struct {
	actor.NoHooks
	site string
}

func (p rarePath) Buggify(site string) bool { return site == p.site }

func (p rarePath) BuggifyFor(site string, _ uint64) bool { return site == p.site }

const smallWindow = 4

// TestRefill enumerates how many events a delayed stream has left in the log, and how many of these are then trimmed.
// The group delivers the others once and in order, counts the trimmed ones as missed, and needs no lookup in vain.
func TestRefill(t *testing.T) {
	for left := 1; left <= 2*smallWindow+1; left++ {
		for trimmed := range left + 1 {
			checkRefill(t, left, trimmed)
		}
	}
}

func checkRefill(t *testing.T, left, trimmed int) {
	r := newRig(t)
	r.env.Hooks = rarePath{site: "dealer/small-window"}
	first := r.deal(0, 1, 2)
	r.ask(about(wire.OpAck, first[1]))
	fail := about(wire.OpFail, first[2])
	fail.Time = idleMax
	r.ask(fail)
	var want []event.Sequence
	for i := range left {
		r.appendTo("s")
		if i >= trimmed {
			want = append(want, event.Sequence(3+i))
		}
	}
	if trimmed > 0 {
		r.trim("s", event.Version(3+trimmed))
	}
	lookups := 0
	r.intercept = func(m actor.Tell) bool {
		if l, ok := m.Ev.Body.(*replica.Lookup); ok && m.To == ID(0) && isRefill(l) {
			lookups++
			if lookups > max(len(want), 1) {
				t.Fatalf("%d left, %d trimmed: the group keeps looking up the stream", left, trimmed)
			}
		}
		return false
	}
	r.ask(wire.GroupAsk{Op: wire.OpAck, Receipts: fail.Receipts})
	var got []event.Sequence
	pages := 0
	for dealt := r.ask(dealing(10)).Answer.Dealt; len(dealt) > 0; dealt = r.ask(dealing(10)).Answer.Dealt {
		pages++
		for _, d := range dealt {
			got = append(got, d.Sequence)
		}
		r.ask(about(wire.OpAck, dealt[len(dealt)-1]))
	}
	s := r.state()
	if !slices.Equal(got, want) || s.Missed != uint64(trimmed) || s.Lag != 0 {
		t.Errorf("%d left, %d trimmed: the group delivers %v, and has the state %+v", left, trimmed, got, s)
	}
	if lookups != max(pages, 1) || pages*smallWindow < len(want) {
		t.Errorf("%d left, %d trimmed: %d lookups for %d replies", left, trimmed, lookups, pages)
	}
	r.appendTo("s")
	r.deal(event.Sequence(3 + left))
}

// TestRefill_NextLeaderKnowsTheLag: a progress does not say how many events a stream has left in the log.
func TestRefill_NextLeaderKnowsTheLag(t *testing.T) {
	const left = 5
	r := newEmptyRig(t, 60<<10)
	r.failAll(1, false, func(int) string { return "" })
	for range left {
		r.appendTo("t3")
	}
	r.appendTo("other")
	r.ask(about(wire.OpAck, r.deal(4 + left)[0]))
	r.pass(2 * saveEvery)
	r.startCoordinator(ID(0))
	r.intercept = func(m actor.Tell) bool {
		if s, ok := m.Ev.Body.(*replica.Survey); ok && m.To == ID(0) {
			for _, source := range s.Sources {
				next := uint64(r.log.NextSequence(source.Partition))
				if source.Stream != nil {
					next = 1 + left
				}
				s.Next = append(s.Next, next)
			}
		}
		return false
	}
	if s := r.state(); s.Lag != 1+left {
		t.Errorf("the state is %+v", s)
	}
}
