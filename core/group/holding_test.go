package group_test

import (
	"strings"
	"testing"

	"sierradb/core/event"
	"sierradb/core/group"
)

func holding(window int, streams string) *world {
	w := offered(window, 5, streams)
	w.holds = true
	w.g.SetHolding(true)
	return w
}

func (w *world) park(d event.Dealt) { w.g.Fail(d.Receipt, 0, true, "") }

// record stores a progress, and the records of its parked events.
func (w *world) record() {
	p := w.g.Progress(w.now, 0)
	w.saved = p.Encode()
	w.g.Stored(p)
	_, list := w.g.Unrecorded()
	w.parks = append(w.parks, list...)
	w.g.Recorded(uint64(len(w.parks)))
}

func TestHold_TakesNoRoom(t *testing.T) {
	w := holding(2, "aaaaaab")
	w.park(w.next(t, 9, 0, 1)[0])
	w.record()
	w.g.Ack(w.next(t, 9, 6)[0].Receipt, w.now)
	wantEqual(t, "the state", w.state(), event.GroupState{Parked: 1, Held: 1})
	wantEqual(t, "the room", w.g.Room(), 2)
	wantEqual(t, "the position", w.g.Through(), w.event(6).Place)
}

func TestHold_BeginsWhenTheEarlierEventsAreFinished(t *testing.T) {
	w := holding(9, "aaa")
	dealt := w.next(t, 9, 0, 1, 2)
	w.g.Fail(dealt[1].Receipt, 0, true, "no")
	w.g.Explain(dealt[1].Ref, "no")
	w.g.Return(dealt[0].Receipt)
	w.g.Ack(w.next(t, 9, 0)[0].Receipt, w.now)
	w.next(t, 9)
	wantEqual(t, "the parked event", []any{w.g.ParkedFrom(0)[0].Ref, w.g.ReasonOf(0)}, []any{dealt[1].Ref, "no"})
}

func TestHold_OfTheEarliestEventWins(t *testing.T) {
	w := holding(9, "aaa")
	dealt := w.next(t, 9, 0, 1, 2)
	w.park(dealt[1])
	w.park(dealt[0])
	w.record()
	wantEqual(t, "the replayed events", w.g.Replay(), uint64(1))
	w.g.Ack(w.next(t, 9, 0)[0].Receipt, w.now)
	w.next(t, 9, 1, 2)
}

// The later events are finished, and a hold would bring them back.
func TestHold_NotByAnEventThatWasOvertaken(t *testing.T) {
	w := offered(9, 5, "aa")
	w.park(w.next(t, 1, 0)[0])
	w.g.Ack(w.next(t, 1, 1)[0].Receipt, w.now)
	w.record()
	w.g.SetHolding(true)
	for range 2 {
		w.g.Replay()
		w.park(w.next(t, 9, 0)[0])
		w.record()
	}
	w.g.Discard()
	w.next(t, 9)
	wantEqual(t, "the state", w.state(), event.GroupState{})
}

func TestHold_DiscardOfAllGoesInStepsAndOutlastsItsLeader(t *testing.T) {
	const streams = "abcdefgh"
	w := holding(2, strings.Repeat(streams, 2))
	for s := range event.Sequence(len(streams)) {
		w.park(w.next(t, 1, s)[0])
		w.record()
	}
	w.next(t, 9)
	w.g.Discard()
	wantEqual(t, "the state", w.state(), event.GroupState{Lag: uint64(len(streams))})
	for s := range event.Sequence(len(streams)) {
		w.record()
		w.changeLeader(t)
		w.g.Ack(w.next(t, 1, event.Sequence(len(streams))+s)[0].Receipt, w.now)
	}
	w.next(t, 9)
	wantEqual(t, "the end", []any{w.state(), w.g.Progress(0, 0).HoldsFrom}, []any{event.GroupState{}, uint64(0)})
}

func TestHold_OfALostEventIsDropped(t *testing.T) {
	w := holding(9, "ab")
	for _, d := range w.next(t, 9, 0, 1) {
		w.park(d)
	}
	w.g.DropHolds(func(ref event.Ref) bool { return ref.Sequence == 1 })
	wantEqual(t, "the state", w.state(), event.GroupState{Parked: 1, Held: 1})
	wantEqual(t, "the gaps", w.g.Progress(0, 0).Removed, []group.Span{{From: 1, To: 2}})
}
