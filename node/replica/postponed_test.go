package replica

import (
	"errors"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/feed"
	"sierradb/vfs"
)

// coldLog needs a cold read to find the events of a partition.
type coldLog struct {
	*fakeLog
	attempt *vfs.Attempt
}

type coldFile struct{ vfs.File }

func (coldFile) ReadNow([]byte, int64) (int, error)    { return 0, vfs.ErrCold }
func (coldFile) ReadAt(p []byte, _ int64) (int, error) { return len(p), nil }

func (l *coldLog) UseAttempt(a *vfs.Attempt) { l.attempt = a }

func (l *coldLog) PartitionPositions(
	dst []segment.Position, _ event.PartitionID, from, _ uint64, _ int, _ bool,
) ([]segment.Position, error) {
	if _, err := l.attempt.ReadAt(coldFile{}, make([]byte, 1), 0); err != nil {
		return dst, err
	}
	return append(dst, segment.Position{Segment: fakeSegment, Offset: int64(from)}), nil
}

// newColdBench returns a replica with two events in partition 1.
func newColdBench(t *testing.T) *bench {
	b := newBench(t, 1<<20)
	b.r.o.Buckets = 1
	b.r.log = &coldLog{fakeLog: b.log}
	b.r.feed = feed.New(b.r.log, 0, b.r.noteCorruption)
	b.turn(appending(appendTo("s", event.Expected{})), appending(appendTo("s", event.Expected{})))
	b.syncAll()
	b.taken()
	return b
}

func coldScan(session uint32) actor.Event {
	l := &Lookup{Selection: event.Selection{Kind: event.ScanPartition, Partition: 1, Limit: 1}}
	return actor.Event{From: actor.ID{Role: actor.Session, N: session}, Kind: LookupRequest, Body: l}
}

// endLoads lets the disk answer until no read waits.
func (b *bench) endLoads() (loads int) {
	for w := &b.r.postponed; !w.isEmpty(); {
		events := []actor.Event{{Kind: resume}}
		for _, p := range w.loading {
			p.attempt.Load()
			events = append(events, actor.Event{Kind: actor.Loaded, Body: p})
			loads++
		}
		b.turn(events...)
	}
	return loads
}

// replies takes what the replica has sent to others.
func (b *bench) replies() (replies []actor.Event) {
	for _, ev := range b.taken() {
		if ev.Kind == LookupReply || ev.Kind == feed.FetchReply || ev.Kind == event.AppendReply {
			replies = append(replies, ev)
		}
	}
	return replies
}

func TestPostponed_AppendPassesColdLookups(t *testing.T) {
	b := newColdBench(t)
	for n := range uint32(2 * loadsMax) {
		b.turn(coldScan(n))
	}
	b.turn(appending(appendTo("s", event.Expected{})))
	b.syncAll()
	if got := b.replies(); len(got) != 1 || got[0].Kind != event.AppendReply || len(b.r.postponed.loading) != loadsMax {
		t.Fatalf("replies %v beside %d loads, want that of the append alone", got, len(b.r.postponed.loading))
	}
	b.endLoads()
	found := 0
	for _, ev := range b.replies() {
		found += len(ev.Body.(*Lookup).Positions)
	}
	if found != 2*loadsMax {
		t.Errorf("%d of %d lookups have found their event", found, 2*loadsMax)
	}
}

func TestPostponed_EndsWithItsSession(t *testing.T) {
	b := newColdBench(t)
	for n := range uint32(2 * loadsMax) {
		b.turn(coldScan(n))
		b.turn(actor.Event{From: coldScan(n).From, Kind: feed.SessionClosed})
	}
	if loads, got := b.endLoads(), b.replies(); loads != loadsMax || len(got) > 0 {
		t.Errorf("%d loads and %d replies, want only the %d loads that had begun", loads, len(got), loadsMax)
	}
}

func TestPostponed_IsRefusedOnce(t *testing.T) {
	f := func(why string, end func(*bench)) {
		t.Helper()
		b := newColdBench(t)
		b.turn(coldScan(1), coldScan(1))
		end(b)
		b.endLoads()
		if got := b.replies(); len(got) != 2 || !errors.Is(got[0].Body.(*Lookup).Err, event.ErrUnavailable) {
			t.Errorf("%s: replies %v, want two with ErrUnavailable", why, got)
		}
	}
	f("the replica moves away", func(b *bench) { b.r.Retire(b.env) })
	f("the disk hangs", func(b *bench) {
		for range loadTicks {
			b.turn(actor.Event{Kind: actor.Tick, Token: tickToken})
		}
		if b.r.State(b.env.Now).Hung == 0 {
			t.Error("the state does not say that the disk hangs")
		}
	})
}

func TestPostponed_CheckComesBehindFetch(t *testing.T) {
	b := newColdBench(t)
	want := &feed.Subscription{Sources: []event.Source{{Partition: 1}}, Next: []uint64{0}}
	sub, err := b.r.feed.Subscribe(b.env, asker, want)
	if err != nil {
		t.Fatal(err)
	}
	f := &feed.Fetch{Subscriber: sub, Limit: 8}
	fetch := actor.Event{From: asker, Kind: feed.FetchRequest, Body: f}
	b.turn(fetch)
	if len(b.replies()) != 1 || len(f.Events) != 1 || f.HasAll() {
		t.Fatalf("the first fetch has %d events, want the one before the cold read, and more to come", len(f.Events))
	}
	check := &Lookup{Selection: event.Selection{Kind: ReadIndex}}
	b.turn(fetch, actor.Event{From: asker, Kind: LookupRequest, Body: check})
	b.endLoads()
	if got := b.replies(); len(got) != 2 || got[0].Kind != feed.FetchReply || len(f.Events) != 1 || !f.HasAll() {
		t.Errorf("replies %v, want the fetch with the second event, and then the read index", got)
	}
}

func TestPostponed_PipelineKeepsItsOrder(t *testing.T) {
	b := newColdBench(t)
	cached := &Lookup{Selection: event.Selection{Kind: event.LastSequence, Partition: 1}}
	b.turn(coldScan(asker.N), actor.Event{From: asker, Kind: LookupRequest, Body: cached})
	b.endLoads()
	if got := b.replies(); len(got) != 2 || got[1].Body != cached {
		t.Errorf("replies %v, want that of the cached lookup last", got)
	}
}

func TestPostponed_SubscribesOnce(t *testing.T) {
	b := newColdBench(t)
	l := &Lookup{Selection: event.Selection{Kind: event.Subscribe}}
	l.Sources, l.Next = []event.Source{{Partition: 1}, {Partition: 2}}, []uint64{0, 0}
	b.turn(actor.Event{From: asker, Kind: LookupRequest, Body: l})
	if loads := b.endLoads(); loads != 1 || l.Err != nil || b.r.Watches() != 1 {
		t.Errorf("%d loads, %d watches and the error %v, want one of each and none", loads, b.r.Watches(), l.Err)
	}
}

func TestPostponed_TurnHasABudget(t *testing.T) {
	b := newColdBench(t)
	var scans []actor.Event
	for n := range uint32(loadsMax) {
		scans = append(scans, coldScan(n))
	}
	b.turn(scans...)
	if got, want := len(b.r.postponed.loading), TurnLookupReads/ColdReadWeight; got != want {
		t.Errorf("%d cold lookups were tried in one turn, want %d", got, want)
	}
}

func TestPostponed_AbandonedLookupsEndIfTheDiskIsBusy(t *testing.T) {
	f := func(sessions uint32, wantRefused int) {
		t.Helper()
		b := newColdBench(t)
		for n := range sessions {
			b.turn(coldScan(n))
		}
		b.turn(actor.Event{From: coldScan(sessions - 1).From, Kind: Abandon})
		refused, loads := len(b.replies()), b.endLoads()
		if served := len(b.replies()); refused != wantRefused || loads != served || served+refused != int(sessions) {
			t.Errorf("of %d lookups, %d are refused and %d served, with %d loads", sessions, refused, served, loads)
		}
	}
	f(loadsMax, 0)
	f(loadsMax+1, 1)
}
