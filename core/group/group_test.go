package group_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/sim/mutants"
)

// world is a log, the leader that serves a group in it, and the group's consumers.
type world struct {
	o     group.Options
	log   []event.Event
	g     *group.Group
	now   actor.Instant
	saved []byte         // the last progress; nil: there is none
	parks []group.Parked // the records
	holds bool           // parked events hold their streams

	processed map[event.Sequence]bool
	deals     map[event.Sequence]int
	parkable  map[event.Sequence]bool
	receipts  []*receipt // that consumers have not used
}

type receipt struct {
	event.Dealt
	holder  uint64
	until   actor.Instant // the end of its lease; 0: it has ended early
	earlier []*receipt    // of its stream in the same deal
}

func (w *world) stream(r *receipt) string { return w.log[r.Sequence].Stream }

func (w *world) event(s event.Sequence) group.Event {
	return group.Event{Event: &w.log[s], Place: event.Place{Segment: 1, Offset: 8 * int64(s+1), CRC: uint32(s)}, Size: 1}
}

// feed does what a coordinator does between two asks.
func (w *world) feed() {
	w.g.Expire(w.now)
	for _, h := range w.g.Releasing() {
		w.g.Release(h.Number, w.event(h.Sequence))
	}
	for want, ok := w.g.Hungry(); ok; want, ok = w.g.Hungry() {
		next, taken := want.From, true
		for s, ev := range w.log {
			if ev.Stream == want.Stream.ID && ev.Version >= want.From && taken {
				taken = ev.Version < want.From+event.Version(want.Limit) && w.g.Refill(w.event(event.Sequence(s)))
				next = ev.Version + 1
			}
		}
		if taken {
			w.g.Refilled(want.Stream, next)
		}
	}
	from, n := w.g.Replaying()
	for _, d := range w.parks[from:][:n] {
		w.g.Revive(w.event(d.Sequence))
	}
	for s := w.g.Head().Offset / 8; int(s) < len(w.log) && w.g.Room() > 0; s++ {
		w.g.Offer(w.event(event.Sequence(s)))
	}
}

func (w *world) deal(t *rapid.T, holder uint64, count int) (got []*receipt) {
	dealt, alone := w.g.Deal(group.Demand{Holder: holder, Count: count, Bytes: 100, First: true}, w.now)
	if len(dealt) > count || alone && len(dealt) != 1 {
		t.Fatalf("%d events for a count of %d, alone: %v", len(dealt), count, alone)
	}
	for _, d := range dealt {
		r := &receipt{Dealt: d, holder: holder, until: w.now + w.o.Timeout}
		r.earlier = slices.DeleteFunc(slices.Clone(got), func(o *receipt) bool { return w.stream(o) != w.stream(r) })
		if slices.ContainsFunc(w.receipts, func(o *receipt) bool { return w.stream(o) == w.stream(r) && o.until > w.now }) {
			t.Fatalf("event %d is handed out while a consumer has its stream", d.Sequence)
		}
		for _, ev := range w.log[:d.Sequence] {
			if s := ev.Sequence; ev.Stream == w.stream(r) && w.o.Filter.Wants(&ev) && !w.processed[s] && !w.mayOvertake(s) &&
				!slices.ContainsFunc(got, func(o *receipt) bool { return o.Sequence == s }) {
				t.Fatalf("event %d is handed out before %d of its stream", d.Sequence, s)
			}
		}
		w.deals[d.Sequence]++
		w.parkable[d.Sequence] = w.parkable[d.Sequence] || w.deals[d.Sequence] >= w.o.Tries
		got = append(got, r)
	}
	w.receipts = append(w.receipts, got...)
	return got
}

// mayOvertake says whether later events may come before an event that is not processed.
func (w *world) mayOvertake(s event.Sequence) bool {
	isDoneLater := func(ev event.Event) bool { return ev.Stream == w.log[s].Stream && w.processed[ev.Sequence] }
	return w.parkable[s] && (!w.holds || slices.ContainsFunc(w.log[s+1:], isDoneLater))
}

func (w *world) mayBeHeld(s event.Sequence) bool {
	mayHold := func(ev event.Event) bool { return ev.Stream == w.log[s].Stream && w.parkable[ev.Sequence] }
	return w.holds && slices.ContainsFunc(w.log[:s], mayHold)
}

func (w *world) take(t *rapid.T) *receipt {
	if len(w.receipts) == 0 {
		t.Skip("nobody has an event")
	}
	i := rapid.IntRange(0, len(w.receipts)-1).Draw(t, "receipt")
	r := w.receipts[i]
	w.receipts = slices.Delete(w.receipts, i, i+1)
	return r
}

func (w *world) ack(r *receipt) {
	for _, o := range w.receipts {
		if r.until > w.now && o.until > w.now && slices.Contains(o.earlier, r) {
			o.until = w.now + w.o.Timeout
		}
	}
	for _, o := range append(r.earlier, r) {
		if o == r || o.until > w.now && r.until > w.now {
			w.processed[o.Sequence], o.until = true, 0
		}
	}
	w.g.Ack(r.Receipt, w.now)
}

// giveBack ends the lease of the events that follow one in its deal.
func (w *world) giveBack(r *receipt) {
	for _, o := range w.receipts {
		if r.until > w.now && slices.Contains(o.earlier, r) {
			o.until = 0
		}
	}
	r.until = 0
}

func (w *world) save(t *rapid.T, record bool) {
	p := w.g.Progress(w.now, 0)
	if n := len(p.Open) + len(p.Parking); n > 2*w.o.Window {
		t.Fatalf("a progress of %d entries with a window of %d", n, w.o.Window)
	}
	w.saved = p.Encode()
	w.g.Stored(p)
	if record {
		first, list := w.g.Unrecorded()
		w.parks = append(w.parks[:first], list...)
		if !w.g.Recorded(uint64(len(w.parks))) {
			t.Fatal("the group does not know what it has parked")
		}
	}
}

func (w *world) changeLeader(t rapid.TB) {
	for _, r := range w.receipts {
		r.until = 0
	}
	w.o.Lease += 1 << 16
	w.g = group.New(w.o, event.Place{})
	w.g.SetHolding(w.holds)
	if w.saved == nil {
		return
	}
	p, err := group.DecodeProgress(w.saved)
	if err != nil {
		t.Fatal(err)
	}
	w.g = group.Resume(w.o, p)
	w.g.SetHolding(w.holds)
	if p.HoldsFrom > 0 {
		w.g.RestoreHolds(p, p.HoldsFrom-1, slices.Concat(w.parks[:p.Recorded], p.Parking)[p.HoldsFrom-1:])
	}
	for i := range p.Open {
		w.g.Restore(&p.Open[i], w.event(p.Open[i].Sequence), w.now, 0)
	}
}

// checkThrough demands that the position of the group passes no event that is open.
func (w *world) checkThrough(fail func(string, ...any)) {
	through := w.g.Through()
	for _, ev := range w.log {
		s := ev.Sequence
		isOpen := ev.Name == "wanted" && !w.processed[s] && !w.parkable[s] && !w.mayBeHeld(s)
		if isOpen && w.event(s).Place.Compare(through) <= 0 {
			fail("the position %v has passed event %d, which is open", through, s)
		}
	}
}

func (w *world) actions() map[string]func(*rapid.T) {
	versions := make(map[string]event.Version)
	return map[string]func(*rapid.T){
		"": func(t *rapid.T) {
			w.feed()
			w.checkThrough(t.Fatalf)
		},
		"append": func(t *rapid.T) {
			for _, n := range rapid.SliceOfN(rapid.IntRange(0, 11), 1, 8).Draw(t, "events") {
				ev := event.Event{Sequence: event.Sequence(len(w.log)), Stream: fmt.Sprint(n % 3), Name: "wanted"}
				ev.Version = versions[ev.Stream]
				if n > 9 {
					ev.Name = "other"
				}
				versions[ev.Stream]++
				w.log = append(w.log, ev)
			}
		},
		"deal": func(t *rapid.T) {
			w.deal(t, rapid.Uint64Range(0, 2).Draw(t, "holder"), rapid.IntRange(1, 6).Draw(t, "count"))
		},
		"ack": func(t *rapid.T) { w.ack(w.take(t)) },
		"fail": func(t *rapid.T) {
			r, again := w.take(t), rapid.SampledFrom([]actor.Instant{0, w.now + 3, w.now + 50, -1}).Draw(t, "again")
			w.parkable[r.Sequence] = w.parkable[r.Sequence] || again < 0
			w.giveBack(r)
			w.g.Fail(r.Receipt, max(again, 0), again < 0, "")
		},
		"return": func(t *rapid.T) {
			r := w.take(t)
			w.giveBack(r)
			w.g.Return(r.Receipt)
		},
		"leave": func(t *rapid.T) {
			holder := rapid.Uint64Range(0, 2).Draw(t, "holder")
			for _, r := range w.receipts {
				if r.holder == holder {
					r.until = 0
				}
			}
			w.g.Leave(holder)
		},
		"wait":   func(t *rapid.T) { w.now += actor.Instant(rapid.IntRange(1, 12).Draw(t, "time")) },
		"save":   func(t *rapid.T) { w.save(t, rapid.Bool().Draw(t, "record")) },
		"replay": func(*rapid.T) { w.g.Replay() },
		"unpark": w.unpark,
		"shed":   func(*rapid.T) { w.g.Shed() },
		"leader": func(t *rapid.T) { w.changeLeader(t) },
	}
}

// unpark replays or discards one parked event, or discards all.
func (w *world) unpark(t *rapid.T) {
	count, numbers, recorded := w.g.Parked()
	if count == 0 || !w.g.MayDiscard() {
		return
	}
	all := slices.Concat(w.parks[:recorded], w.g.ParkedFrom(recorded))
	n := w.g.NthParked(rapid.Uint64Max(count-1).Draw(t, "nth"))
	switch how := rapid.IntRange(0, 4).Draw(t, "how"); {
	case how == 0:
		for n := numbers.From; n < numbers.To; n++ {
			w.processed[all[n].Sequence] = w.processed[all[n].Sequence] || w.g.IsParked(n)
		}
		if got := w.g.Discard(); got != count {
			t.Fatalf("%d of %d parked events are discarded", got, count)
		}
	case how < 3 && w.g.DiscardSome(n):
		w.processed[all[n].Sequence] = true
	case how >= 3 && w.g.ReplayRoom() > 0 && w.g.Unpark(n):
		w.g.Reopen(n, w.event(all[n].Sequence))
	}
}

// TestGroup lets consumers work, fail, leave and be late, and leaders change. Streams must stay in order and with one
// consumer, and in the end each wanted event is processed, or parked once. A group that holds streams replays all.
func TestGroup(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		def := &event.Group{ID: 7, Timeout: 10, Tries: rapid.IntRange(1, 4).Draw(t, "tries")}
		def.Filter.Names = []string{"wanted"}
		w := &world{
			o: group.Options{Group: def, Window: rapid.IntRange(2, 12).Draw(t, "window")}, now: 1,
			processed: map[event.Sequence]bool{}, deals: map[event.Sequence]int{}, parkable: map[event.Sequence]bool{},
			holds: rapid.Bool().Draw(t, "holds"),
		}
		w.changeLeader(t)
		actions := w.actions()
		for range 3 { // histories with the default number of steps seldom fill a window
			t.Repeat(actions)
		}
		for range 2*len(w.log) + 2 {
			w.now += actor.Second
			if w.holds {
				w.g.Replay()
			}
			w.save(t, true)
			w.feed()
			for _, r := range w.deal(t, 0, 100) {
				w.ack(r)
			}
		}
		parked := make(map[event.Sequence]bool)
		for n, d := range w.parks {
			if !w.g.IsParked(uint64(n)) {
				continue
			}
			if nth := w.g.NthParked(uint64(len(parked))); nth != uint64(n) {
				t.Fatalf("parked event %d has the number %d, expected %d", len(parked), nth, n)
			}
			if parked[d.Sequence] || !w.parkable[d.Sequence] {
				t.Fatalf("event %d is parked twice, or before its tries", d.Sequence)
			}
			parked[d.Sequence] = true
		}
		for _, ev := range w.log {
			if ev.Name == "wanted" && !w.processed[ev.Sequence] && !parked[ev.Sequence] {
				t.Fatalf("event %d is lost", ev.Sequence)
			}
		}
		s := w.g.State(0, func(event.Place, int64) int64 { return 1 })
		if s.Lag+s.Pending+s.Held != 0 || int(s.Parked) != len(parked) || w.g.Room() != w.o.Window {
			t.Fatalf("in the end: %+v, room for %d events", s, w.g.Room())
		}
	})
}

// offered returns a world whose log has an event for each letter, which is its stream.
func offered(window, tries int, streams string) *world {
	w := &world{o: group.Options{Group: &event.Group{ID: 7, Timeout: 10, Tries: tries}, Window: window}}
	for i, s := range streams {
		w.log = append(w.log, event.Event{
			Sequence: event.Sequence(i), Stream: string(s), Version: event.Version(strings.Count(streams[:i], string(s))),
		})
	}
	w.g = group.New(w.o, event.Place{})
	return w
}

// next deals events, and wants them to have some sequences.
func (w *world) next(t *testing.T, count int, want ...event.Sequence) []event.Dealt {
	t.Helper()
	w.feed()
	dealt, _ := w.g.Deal(group.Demand{Count: count, Bytes: 100, First: true}, w.now)
	if !slices.EqualFunc(dealt, want, func(d event.Dealt, s event.Sequence) bool { return d.Sequence == s }) {
		t.Fatalf("dealt %+v, expected sequences %v", dealt, want)
	}
	return dealt
}

func TestGroup_DelayStopsNoOtherStream(t *testing.T) {
	w := offered(3, 5, "aaaaaaab")
	w.g.Fail(w.next(t, 9, 0, 1, 2)[0].Receipt, 1000, false, "")
	w.g.Ack(w.next(t, 9, 7)[0].Receipt, w.now)
	w.now = 999
	w.next(t, 9)
	if s := w.g.State(0, func(event.Place, int64) int64 { return 1 }); s.Lag != 7 || s.Delayed != 1 {
		t.Errorf("during the delay: %+v", s)
	}
	w.now = 1000
	w.g.Ack(w.next(t, 9, 0)[0].Receipt, w.now)
	w.next(t, 9, 1, 2)
}

func TestGroup_DelayShowsBug(t *testing.T) {
	mutants.Plant(t, "delay-fills-window")
	w := offered(3, 5, "aaaaaaab")
	w.g.Fail(w.next(t, 9, 0, 1, 2)[0].Receipt, 1000, false, "")
	w.next(t, 9) // without the bug, stream b has its turn
}

func TestGroup_DelayLastsBehindAnotherOne(t *testing.T) {
	w := offered(4, 5, "aaaab")
	dealt := w.next(t, 9, 0, 1, 2, 3)
	w.g.Fail(dealt[1].Receipt, 1000, false, "")
	w.g.Fail(dealt[0].Receipt, 5, false, "")
	w.g.Ack(w.next(t, 9, 4)[0].Receipt, w.now)
	w.now = 5
	w.g.Ack(w.next(t, 9, 0)[0].Receipt, w.now)
	w.now = 999
	w.next(t, 9)
}

func TestGroup_DelayOfReplayedStopsNoOtherStream(t *testing.T) {
	w := offered(4, 1, "aaaaab")
	later := w.log[5]
	w.log = w.log[:5]
	for s := range event.Sequence(5) {
		w.g.Fail(w.next(t, 1, s)[0].Receipt, 0, true, "")
		w.g.Stored(w.g.Progress(0, 0))
		_, list := w.g.Unrecorded()
		w.parks = append(w.parks, list...)
		w.g.Recorded(uint64(len(w.parks)))
	}
	w.o.Tries = 2
	w.g.Replay()
	w.g.Fail(w.next(t, 1, 0)[0].Receipt, 1000, false, "")
	w.log = append(w.log, later)
	w.next(t, 9, 5)
}

// TestGroup_LastTryAlone: an event that kills its consumers has no others parked.
// TestGroup_KillingEvent: the consumer acknowledges nothing of a reply that has the last event of the stream.
func TestGroup_KillingEvent(t *testing.T) {
	w := offered(10, 3, "aaaa")
	w.next(t, 9, 0, 1, 2, 3)
	w.g.Leave(0)
	for s := range event.Sequence(3) {
		w.g.Ack(w.next(t, 9, s)[0].Receipt, w.now)
	}
	for range 3 {
		w.next(t, 9, 3)
		w.g.Leave(0)
	}
	if parked := w.g.ParkedFrom(0); len(parked) != 1 || parked[0].Sequence != 3 || parked[0].Cause != event.Disconnected {
		t.Errorf("parked: %+v", parked)
	}
}

func TestGroup_LastTryAloneAfterFailure(t *testing.T) {
	w := offered(10, 2, "aa")
	w.g.Fail(w.next(t, 9, 0, 1)[0].Receipt, 0, false, "")
	w.next(t, 9, 0)
}

func TestGroup_LastTryAlone(t *testing.T) {
	w := offered(10, 2, "abc")
	w.next(t, 9, 0, 1, 2)
	w.g.Leave(0)
	w.g.Ack(w.next(t, 9, 0)[0].Receipt, w.now)
	w.next(t, 9, 1)
	w.g.Leave(0)
	w.g.Ack(w.next(t, 9, 2)[0].Receipt, w.now)
	if parked := w.g.ParkedFrom(0); len(parked) != 1 || parked[0].Sequence != 1 || parked[0].Tries != 2 {
		t.Errorf("parked: %+v", parked)
	}
}

func TestGroup_LateReceipt(t *testing.T) {
	w := offered(10, 5, "aa")
	late := w.next(t, 9, 0, 1)[1].Receipt
	w.now = 10
	w.feed()
	other := late
	other.CRC++
	if a, b, c := w.g.Ack(other, w.now), w.g.Ack(late, w.now), w.g.Ack(late, w.now); a != 0 || b != 1 || c != 0 {
		t.Errorf("the receipt of another event counts %d, a late one %d, and %d again", a, b, c)
	}
	w.next(t, 9, 0)
}

// TestProgress_Size: what is only read ahead costs nothing.
func TestGroup_SparedLeaseCostsNoTry(t *testing.T) {
	w := offered(8, 1, "ab")
	w.next(t, 9, 0, 1)
	w.g.Spare(0)
	w.next(t, 9) // the consumer may be at work
	w.now += w.o.Timeout
	if got := w.next(t, 9, 0, 1); got[0].Tries != 1 {
		t.Errorf("dealt %+v, want the first try again", got)
	}
	w.now += w.o.Timeout
	w.next(t, 9) // this time-out is a failure, and parks them
}

func TestGroup_SparesSeveralConnections(t *testing.T) {
	w := offered(8, 1, "ab")
	w.feed()
	for holder := range uint64(2) {
		w.g.Deal(group.Demand{Holder: holder, Count: 1, Bytes: 100, First: true}, w.now)
	}
	w.g.Spare(0)
	w.g.Spare(1)
	w.now += w.o.Timeout
	w.next(t, 9, 0, 1) // neither event has lost its only try
}

func TestGroup_LeaseEndsBesideAnExtendedOne(t *testing.T) {
	w := offered(8, 5, "ab")
	extended := w.next(t, 1, 0)[0].Receipt
	w.now++
	w.next(t, 1, 1)
	for range 5 {
		w.now += w.o.Timeout / 2
		w.g.Extend(extended, w.now)
	}
	w.next(t, 9, 1)
}

func TestGroup_PruneLeavesWhatConsumersHave(t *testing.T) {
	w := offered(8, 5, "aabb")
	w.next(t, 1, 0)
	w.g.Prune(func(ev *event.Event, _ event.Place) (event.Fate, error) {
		if ev.Stream == "b" && ev.Version == 1 {
			return event.Erased, nil
		}
		return event.Trimmed, nil
	})
	if s := w.g.State(0, func(event.Place, int64) int64 { return 1 }); s.Lag != 2 || s.Pending != 1 {
		t.Errorf("the state is %+v, want the event of the consumer and the erased one", s)
	}
	w.next(t, 9, 3)
}

func TestProgress_Size(t *testing.T) {
	w := offered(4096, 5, strings.Repeat("abcd", 1000))
	w.next(t, 1, 0)
	if b := w.g.Progress(0, 0).Encode(); len(b) > 16 {
		t.Errorf("%d bytes for one event that is out", len(b))
	}
}

func TestDecode(t *testing.T) {
	groups := []*event.Group{{
		Name: "billing", ID: 1 << 31, Filter: event.Filter{Prefix: "order-", Names: []string{"A", "B"}},
		Timeout: actor.Second, Tries: 5, Created: 17, Start: []event.Place{{}, {Segment: 2, Offset: 64, Item: 3, CRC: 9}},
	}, {
		Name: "tagged", Revision: 2, Filter: event.Filter{
			OtherPrefixes: []string{"b-"}, Tags: []string{"eu"},
			OtherItems: []event.FilterItem{{Names: []string{"A"}}, {Tags: []string{"x", "y"}}},
		},
	}}
	p := &group.Progress{
		Head: groups[0].Start[1], Saved: 17, Recorded: 2, Replayed: 1, ReplayTo: 3,
		Parking: []group.Parked{{Tries: 5, Cause: event.Failed, Reason: 300}},
		Removed: []group.Span{{From: 2, To: 3}}, Missed: 4, Revision: 2,
		Open: []group.Open{{Tries: 2, Delay: actor.Second, Replayed: true, Waits: true, Gap: true}, {Rest: true, From: 9}},
	}
	catalog, progress := group.EncodeCatalog(groups), p.Encode()
	for n := range len(catalog) + 1 {
		got, err := group.DecodeCatalog(catalog[:n])
		if (err == nil && reflect.DeepEqual(got, groups)) != (n == len(catalog)) {
			t.Errorf("%d of %d bytes of a catalog: %+v, %v", n, len(catalog), got, err)
		}
	}
	for n := range len(progress) + 1 {
		if got, err := group.DecodeProgress(progress[:n]); (err == nil && reflect.DeepEqual(got, p)) != (n == len(progress)) {
			t.Errorf("%d of %d bytes of a progress: %+v, %v", n, len(progress), got, err)
		}
	}
	unsorted := group.EncodeCatalog([]*event.Group{{Filter: event.Filter{Names: []string{"B", "A"}}}})
	if got, err := group.DecodeCatalog(unsorted); err != nil || !got[0].Filter.Matches("s", "A", "") {
		t.Errorf("a group whose names were stored out of order: %+v, %v", got, err)
	}
	// Older releases store no more than this of a parked event.
	if got, err := group.DecodeParked([]byte{1, 2, 3}); err != nil || got.Tries != 3 || got.Cause != 0 || got.Reason != 0 {
		t.Errorf("the record of an older release: %+v, %v", got, err)
	}
}

// Events of one transaction come with one read, so they count once against the bytes of a reply.
func TestDeal_CountsBytes(t *testing.T) {
	f := func(first event.Sequence, demand group.Demand, want int) {
		t.Helper()
		w := offered(9, 5, "aaaaaaaaaaaa")
		for s := first; s < first+6; s++ {
			w.g.Offer(group.Event{Event: &w.log[s], Place: placeOf(s), Size: 10})
		}
		demand.Count = 9
		if dealt, _ := w.g.Deal(demand, 0); len(dealt) != want {
			t.Errorf("from event %d on, %+v gets %d events, want %d", first, demand, len(dealt), want)
		}
	}
	f(0, group.Demand{Bytes: 9}, 0)
	f(0, group.Demand{Bytes: 9, First: true}, 1)
	f(0, group.Demand{Bytes: 10}, 2)
	f(0, group.Demand{Bytes: 29}, 4)
	f(5, group.Demand{Bytes: 29}, 3)
}

// The age of a stream counts from the end of a wait that its consumer has asked for.
func TestState_Age(t *testing.T) {
	w := offered(9, 5, "aa")
	w.log[0].Timestamp, w.log[1].Timestamp = 100, 200
	f := func(now actor.Instant, oldest, age int64) {
		t.Helper()
		w.g.Expire(now)
		s := w.g.State(now, func(_ event.Place, stored int64) int64 { return 1000 - stored })
		if s.Oldest != oldest || s.Age != age {
			t.Errorf("at %d, the oldest event is of %d and has the age %d, want %d and %d", now, s.Oldest, s.Age, oldest, age)
		}
	}
	first := w.next(t, 1, 0)[0].Receipt
	f(1, 100, 900)
	w.g.Postpone(first, 5*milli)
	f(4*milli, 0, 0)
	f(5*milli, 100, 1)
	f(12*milli, 100, 7)
}

// A stream leaves in the log only the events that it can read again without a loss.
func TestGroup_ShedKeepsWhatTheLogLacks(t *testing.T) {
	f := func(what string, change func(*world, []event.Dealt), kept int, later ...event.Sequence) {
		t.Helper()
		for _, resumes := range []bool{false, true} {
			w := offered(9, 9, "aaaaa")
			dealt := w.next(t, 4, 0, 1, 2, 3)
			w.g.Fail(dealt[0].Receipt, 5*milli, false, "")
			change(w, dealt)
			if resumes {
				w.saved = w.g.Progress(0, 0).Encode()
				w.changeLeader(t)
			}
			w.g.Shed()
			if w.g.Len() != kept || w.g.Room() != w.o.Window-kept-count(!resumes || kept < len(later)) {
				t.Errorf("%s: %d events stay, with room for %d; want %d", what, w.g.Len(), w.g.Room(), kept)
			}
			w.saved = w.g.Progress(0, 0).Encode()
			w.changeLeader(t)
			w.now = actor.Second
			for _, s := range later {
				w.g.Ack(w.next(t, 1, s)[0].Receipt, w.now)
			}
			w.next(t, 1, 4)
		}
	}
	f("nothing", func(*world, []event.Dealt) {}, 1, 0, 1, 2, 3)
	f("a gap", func(w *world, d []event.Dealt) { w.g.Ack(d[2].Receipt, 0) }, 2, 0, 1, 3)
	f("a delay", func(w *world, d []event.Dealt) { w.g.Fail(d[2].Receipt, 9*milli, false, "") }, 3, 0, 1, 2, 3)

	w := offered(9, 9, "aaaa")
	w.next(t, 2, 0, 1)
	w.g.Shed()
	if w.g.Len() != 2 {
		t.Errorf("%d events stay, want those that the consumer holds", w.g.Len())
	}
}

func TestGroup_CountsTrimmedEventsOfItsPrefixes(t *testing.T) {
	w := offered(9, 5, "abcab")
	w.g.Refilter(event.Filter{Prefix: "a", OtherPrefixes: []string{"b"}, Names: []string{"Wanted"}}, 3)
	for i := range 3 {
		w.log[i].Fate = event.Trimmed
	}
	w.log[4].Name = "Wanted"
	w.next(t, 9, 4)
	w.g.Skip(10)
	ahead := w.g.State(0, nil).Missed
	for range 2 {
		w.g.Advance(event.Place{Segment: 2})
	}
	if p := w.g.Progress(0, 0); ahead != 12 || p.Missed != 12 || p.Revision != 3 {
		t.Errorf("the state counts %d missed events, and the progress is %+v; want 12, and revision 3", ahead, p)
	}
}

// A progress names each run of removed events, so their number is limited.
func TestUnpark_LimitsTheRuns(t *testing.T) {
	w := offered(8, 1, "aaaaaaa")
	for s := range event.Sequence(7) {
		w.g.Fail(w.next(t, 1, s)[0].Receipt, 0, true, "")
	}
	w.g.Stored(w.g.Progress(0, 0))
	w.g.Recorded(7)
	for _, c := range []struct {
		number uint64
		want   bool
	}{{2, true}, {4, true}, {6, false}, {0, true}, {3, true}, {6, true}} {
		if got := w.g.Unpark(c.number); got != c.want || w.g.IsParked(c.number) == c.want {
			t.Errorf("Unpark(%d) = %t, and the event is parked: %t", c.number, got, w.g.IsParked(c.number))
		}
	}
}

func TestDecodeProgress_RefusesNumbersOutOfOrder(t *testing.T) {
	for _, p := range []group.Progress{
		{Recorded: 1, Replayed: 2, ReplayTo: 2, Parking: make([]group.Parked, 1)},
		{Recorded: 2, Replayed: 2, ReplayTo: 1},
		{Recorded: 2, ReplayTo: 3},
		{Recorded: 3, Replayed: 1, ReplayTo: 1, Removed: []group.Span{{From: 2, To: 4}}},
		{Recorded: 3, Replayed: 1, ReplayTo: 1, Removed: []group.Span{{From: 4, To: 4}}},
	} {
		if _, err := group.DecodeProgress(p.Encode()); err == nil {
			t.Errorf("%+v is decoded", p)
		}
	}
}

func TestCatalog_ExtensionsAndLostGroups(t *testing.T) {
	groups := []*event.Group{{ID: 1, Name: "a"}, {ID: 2, Name: "b", After: actor.Second}, {ID: 3, Name: "c", Revision: 1}}
	isLost := func(id uint32, stream string) bool { return id == 1 && stream == group.ProgressStream(groups[0]) }
	catalog, dropped, err := group.WithoutLost(group.EncodeCatalog(groups), isLost)
	kept, _ := group.DecodeCatalog(catalog)
	if err != nil || !slices.Equal(dropped, []string{"a"}) || !reflect.DeepEqual(kept, groups[1:]) {
		t.Errorf("the groups %+v are kept, and %v dropped: %v", kept, dropped, err)
	}
	if _, err := group.DecodeCatalog(append(group.EncodeCatalog(groups[:1]), 1, 0)); err == nil {
		t.Error("the extension of a group that does not exist is decoded")
	}
}
