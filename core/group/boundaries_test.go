package group_test

import (
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"sierradb/core/event"
	"sierradb/core/group"
)

// The boundaries that the drawn histories of TestGroup and TestGroup_Ledger don't reach.

func wantEqual[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}

func (w *world) state() event.GroupState {
	return w.g.State(w.now, func(event.Place, int64) int64 { return math.MaxInt32 })
}

// isChangedBy reports whether a change makes the group ask for a new progress.
func (w *world) isChangedBy(change func()) bool {
	w.g.Progress(w.now, 0)
	change()
	isChanged, _, _ := w.g.Unsaved()
	return isChanged
}

// withRest returns a group that has finished event 0 of "aaaa", and has left the others in the log.
func withRest(t *testing.T, window int) (*world, event.StreamKey) {
	w := offered(window, 5, "aaaa")
	first := w.next(t, 1, 0)[0].Receipt
	w.g.Shed()
	w.feed()
	wantEqual(t, "the lag", w.state().Lag, 4)
	w.g.Ack(first, 0)
	return w, event.StreamKey{ID: "a"}
}

// withParked returns a group that has parked and recorded so many events.
func withParked(t *testing.T, n int) *world {
	w := offered(16, 1, strings.Repeat("a", n))
	for s := range event.Sequence(n) {
		w.g.Fail(w.next(t, 1, s)[0].Receipt, 0, true, "")
		w.g.Stored(w.g.Progress(0, 0))
		w.g.Recorded(uint64(s + 1))
	}
	return w
}

func TestEvent_BareKeepsWhatAGroupNeeds(t *testing.T) {
	needed := event.Event{
		Partition: 1, Sequence: 2, Key: [16]byte{3}, Stream: "s", Version: 4, Timestamp: 5, Fate: event.Erased,
	}
	full := needed
	full.Name, full.Payload, full.Metadata = "Made", []byte("p"), []byte("m")
	got := group.Event{Event: &full, Place: placeOf(2), Size: 6, Stored: 7}.Bare()
	wantEqual(t, "the event", got, group.Event{Event: &needed, Place: placeOf(2), Size: 6, Stored: 7})
}

func TestDeal_CountsEachTransaction(t *testing.T) {
	for _, second := range []event.Place{
		{Segment: 2, Offset: 8, Item: 1}, {Segment: 1, Offset: 16, Item: 1}, {Segment: 1, Offset: 8, Item: 2},
	} {
		w := offered(9, 5, "aa")
		w.g.Offer(group.Event{Event: &w.log[0], Place: event.Place{Segment: 1, Offset: 8}, Size: 10})
		w.g.Offer(group.Event{Event: &w.log[1], Place: second, Size: 10})
		if dealt, _ := w.g.Deal(group.Demand{Count: 9, Bytes: 19}, 0); len(dealt) != 1 {
			t.Errorf("the event at %+v needs a read of its own, and its bytes have not counted", second)
		}
	}
}

func TestRetry_EndsOnlyADelayThatLasts(t *testing.T) {
	for _, isPostponed := range []bool{false, true} {
		w := offered(9, 5, "a")
		w.log[0].Timestamp = 1
		r, wantAge := w.next(t, 1, 0)[0].Receipt, int64(math.MaxInt32)
		if isPostponed {
			w.g.Postpone(r, 50*milli)
			wantAge = 7 // since the retry
		} else {
			w.g.Fail(r, 50*milli, false, "")
		}
		wantEqual(t, "the progress at the end of the delay", w.g.Progress(50*milli, 0).Open,
			[]group.Open{{Tries: count(!isPostponed)}})
		wantEqual(t, "a retry at its end", w.g.Retry(r, 50*milli), false)
		wantEqual(t, "an earlier one", w.g.Retry(r, 3*milli), true)
		w.now = 10 * milli
		wantEqual(t, "the age", w.state().Age, wantAge)
	}
}

func TestRestore_KeepsWhatMayGetAnAnswer(t *testing.T) {
	w := offered(9, 5, "aaa")
	dealt := w.next(t, 2, 0, 1)
	w.g.Fail(dealt[0].Receipt, 5*milli, false, "")
	p := w.g.Progress(0, 0)
	w.g = group.Resume(w.o, p)
	for i := range p.Open {
		w.g.Restore(&p.Open[i], w.event(p.Open[i].Sequence), 9*milli, 5*milli)
	}
	wantEqual(t, "a delay that has just ended lasts", w.g.HasDelays(), false)
	w.next(t, 1, 0)
	w.g.Shed()
	wantEqual(t, "the events that a receipt of the last leader acknowledges", w.g.Ack(dealt[1].Receipt, 0), 1)
}

func TestRest_TakesTheLaterEventsOfADelayedStream(t *testing.T) {
	w := offered(9, 5, "aaa")
	w.g.Offer(w.event(0))
	w.g.Offer(w.event(1))
	dealt, _ := w.g.Deal(group.Demand{Count: 2, Bytes: 9}, 0)
	w.g.Fail(dealt[1].Receipt, 0, false, "why")
	w.g.Explain(dealt[1].Ref, "why")
	w.g.Fail(dealt[0].Receipt, milli, false, "")
	w.g.Offer(w.event(2))
	wantEqual(t, "the events in memory, and the bytes of reasons", []int{w.g.Len(), w.g.ReasonBytes()}, []int{2, 3})
	w.g.Shed()
	wantEqual(t, "the same after Shed", []int{w.g.Len(), w.g.ReasonBytes()}, []int{1, 0})
}

// The position stops right before a rest, and a progress lets the rest begin with the events that were read ahead.
func TestRest_KeepsItsBeginning(t *testing.T) {
	w, _ := withRest(t, 9)
	wantPosition := func() {
		t.Helper()
		if at := w.g.Through(); at.Compare(w.event(0).Place) < 0 || at.Compare(w.event(1).Place) >= 0 {
			t.Errorf("the position is %+v", at)
		}
	}
	wantPosition()
	w.g.Refill(w.event(1))
	w.g.Refill(w.event(2))
	p := w.g.Progress(0, 0)
	wantEqual(t, "the progress", p.Open, []group.Open{{Ref: event.Ref{Sequence: 1}, Rest: true, From: 1}})
	w.saved = p.Encode()
	w.changeLeader(t)
	wantPosition()
}

// An anchor that is later than the beginning would leave the next leader without a position.
func TestProgress_NamesTheFirstEventOfARest(t *testing.T) {
	w := offered(9, 5, "aaa")
	w.g.Offer(w.event(0))
	w.g.Offer(w.event(1))
	dealt, _ := w.g.Deal(group.Demand{Count: 1, Bytes: 9}, 0)
	w.g.Fail(dealt[0].Receipt, milli, false, "")
	w.g.Offer(w.event(2))
	wantEqual(t, "the rest", w.g.Progress(0, 0).Open[1], group.Open{Ref: event.Ref{Sequence: 1}, Rest: true, From: 1})
}

func TestRefill_IsQueuedOnce(t *testing.T) {
	w, _ := withRest(t, 9)
	w.g.Refill(w.event(1))
	dealt, _ := w.g.Deal(group.Demand{Count: 1, Bytes: 9}, 0)
	w.g.Ack(dealt[0].Receipt, 0)
	wantEqual(t, "the refills", w.g.Refills(), 1)
	w.g.Refill(w.event(2))
	_, isHungry := w.g.Hungry()
	dealt, _ = w.g.Deal(group.Demand{Count: 1, Bytes: 9}, 0)
	w.g.Ack(dealt[0].Receipt, 0)
	next, _ := w.g.Hungry()
	wantEqual(t, "with an event in memory, and after it", []any{isHungry, next.From}, []any{false, event.Version(3)})
}

func TestRefill_StopsAtAFullWindow(t *testing.T) {
	w, _ := withRest(t, 3)
	taken := []bool{w.g.Refill(w.event(1)), w.g.Refill(w.event(2)), w.g.Refill(w.event(3))}
	wantEqual(t, "the events that are taken", taken, []bool{true, true, false})

	w, _ = withRest(t, 3)
	w.log = append(w.log, event.Event{Sequence: 4, Stream: "b"}, event.Event{Sequence: 5, Stream: "b", Version: 1})
	w.g.Offer(w.event(4))
	w.g.Offer(w.event(5))
	wantEqual(t, "the first event of a stream is taken without room", w.g.Refill(w.event(1)), true)
}

// The answer to a read may come when its stream has no rest any more, or no open events.
func TestRefill_IgnoresALateAnswer(t *testing.T) {
	w := offered(9, 5, "ab")
	w.g.Offer(w.event(0))
	for s := range event.Sequence(2) {
		key := event.StreamKey{ID: w.log[s].Stream}
		wantEqual(t, "the event is taken", w.g.Refill(w.event(s)), false)
		w.g.Refilled(key, 9)
		w.g.Measured(key, 9)
	}
	wantEqual(t, "the state", w.state(), event.GroupState{Lag: 1})
}

func TestRefilled_CountsWhatTheLogHasLost(t *testing.T) {
	w, key := withRest(t, 9)
	w.g.Refilled(key, 3)
	refill, _ := w.g.Hungry()
	wantEqual(t, "the next version", refill.From, 3)
	wantEqual(t, "the state", w.state(), event.GroupState{Lag: 1, Missed: 2})

	w, key = withRest(t, 9)
	w.g.Refilled(key, 9) // the later events have not been offered yet
	wantEqual(t, "the state", w.state(), event.GroupState{Missed: 3})
	wantEqual(t, "the streams in memory", w.g.Streams(), 0)
}

// The last leader had read the whole rest, and had not heard yet that the stream ends there.
func TestRefilled_EndsAnEmptyRest(t *testing.T) {
	w := offered(9, 5, "aa")
	rest := group.Open{Rest: true, From: 2}
	w.g = group.Resume(w.o, &group.Progress{Head: w.event(1).Place})
	w.g.Restore(&rest, w.event(0), 0, 0)
	wantEqual(t, "the end is unsaved", w.isChangedBy(func() { w.g.Refilled(event.StreamKey{ID: "a"}, 2) }), true)
	wantEqual(t, "the room", w.g.Room(), 9)
}

func TestParking_CountsInTheWindowUntilItIsRecorded(t *testing.T) {
	w := offered(9, 5, "aa")
	w.g.Fail(w.next(t, 1, 0)[0].Receipt, 0, true, "why")
	wantEqual(t, "the room", w.g.Room(), 7)
	w.g.Stored(w.g.Progress(0, 0))
	w.g.Recorded(1) // by an earlier leader, without the reason
	wantEqual(t, "the room, and the reasons to store", []int{w.g.Room(), len(w.g.Reasons())}, []int{8, 0})
}

func TestParking_FindsTheRecentEvents(t *testing.T) {
	w := withParked(t, group.RecentMax+1)
	_, hasFirst := w.g.FindRecent(event.Ref{Sequence: 0})
	second, hasSecond := w.g.FindRecent(event.Ref{Sequence: 1})
	wantEqual(t, "the first two", []any{hasFirst, hasSecond, second}, []any{false, true, uint64(1)})
	w.g.Reopen(0, w.event(0))
	wantEqual(t, "the size", w.g.Size(), 1+group.RecentMax/16)
}

func TestReplay_PassesOverRemovedEvents(t *testing.T) {
	w := withParked(t, 3)
	w.g.Unpark(1)
	w.g.Replay()
	for _, want := range []uint64{0, 2} {
		from, n := w.g.Replaying()
		wantEqual(t, "the next events", []uint64{from, uint64(n)}, []uint64{want, 1})
		wantEqual(t, "the replay is unsaved", w.isChangedBy(func() { w.g.Revive(w.event(event.Sequence(from))) }), true)
	}
}

func TestDiscard_LeavesNoRun(t *testing.T) {
	w := withParked(t, 3)
	for _, want := range []bool{true, false} {
		wantEqual(t, "it is unsaved", w.isChangedBy(func() { w.g.Discard() }), want)
		wantEqual(t, "the runs", len(w.g.Progress(0, 0).Removed), 0)
	}
}

func TestUnpark_RemovesAllOrNone(t *testing.T) {
	w := withParked(t, 14)
	w.g.Unpark(1, 4, 7, 9)
	before := w.g.Progress(0, 0).Removed
	wantEqual(t, "a fifth run is taken", w.g.Unpark(2, 12), false)
	wantEqual(t, "the runs", w.g.Progress(0, 0).Removed, before)
}

// A finished event may be the only reference to its stream, and the memory limit counts neither.
func TestGroup_ReleasesWhatIsFinished(t *testing.T) {
	w := offered(99, 5, "aaaaaabbcd")
	w.feed()
	retained := w.g.Watch()
	dealt := w.next(t, 2, 0, 1)
	w.g.Ack(dealt[0].Receipt, 0)
	w.g.Shed()
	wantEqual(t, "behind a lease", retained(), 0)
	w.g.Ack(dealt[1].Receipt, 0)
	for range 2 {
		w.feed()
		last, _ := w.g.Deal(group.Demand{Count: 99, Bytes: 99}, 0)
		for _, d := range last {
			w.g.Ack(d.Receipt, 0)
		}
	}
	wantEqual(t, "in the end", []int{retained(), w.g.Streams()}, []int{0, 0})
}

func TestWindowFor_LetsTheLargestProgressFit(t *testing.T) {
	largest := group.Open{
		Ref: event.Ref{Partition: math.MaxUint16, Sequence: 1 << 62}, Tries: event.TriesMax, Rest: true, From: 1 << 62,
	}
	for _, dataMax := range []int{1024, 4096, 1 << 16, 1 << 30} {
		p := group.Progress{Open: slices.Repeat([]group.Open{largest}, 2*group.WindowFor(dataMax))}
		if size := len(p.Encode()); size+400 > dataMax || size < min(dataMax/4, 1<<17) {
			t.Errorf("%d entries take %d of %d bytes", len(p.Open), size, dataMax)
		}
	}
}

// Older releases must find no field that they would drop, and their own bytes stay readable.
func TestEncode_AddsOnlyTheFieldsThatAreUsed(t *testing.T) {
	const plain = "\x01\x01a\x00\x07\x02\x03\x04\x00\x00"
	g := event.Group{Name: "a", ID: 7, Timeout: 2 * milli, Tries: 3, Created: 4}
	wantEqual(t, "a plain group", string(group.EncodeCatalog([]*event.Group{&g})), plain)
	g.Revision = 5
	wantEqual(t, "with a revision", string(group.EncodeCatalog([]*event.Group{&g})), plain+"\x00\x04\x05\x00\x00\x00")
	_, err := group.DecodeCatalog([]byte(plain + "\x00\x01\x05"))
	wantEqual(t, "an extension that is cut off", err, group.ErrMalformed)

	const first = "\x00\x00\x00\x00\x09\x00\x00\x00\x00\x00"
	p := &group.Progress{Saved: 9}
	wantEqual(t, "a progress", string(p.Encode()), first+"\x00\x00")
	got, err := group.DecodeProgress([]byte(first))
	wantEqual(t, "a progress of the first release", []any{got, err}, []any{p, nil})
}
