package feed

import (
	"errors"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// partitionLog is a log whose partitions all have the same events, and maybe corruption behind them. Nobody asks it for
// streams.
type partitionLog struct {
	Log
	next         event.Sequence
	corruptRange error
	records      uint64
}

func (l *partitionLog) Stored() int64       { return 0 }
func (l *partitionLog) RecordCount() uint64 { return l.records }

func (l *partitionLog) IsWhole() bool                                 { return l.corruptRange == nil }
func (l *partitionLog) Behind(error, event.Place) (event.Place, bool) { return event.Place{}, false }
func (l *partitionLog) CorruptRange(event.PartitionID) (error, bool) {
	return l.corruptRange, l.corruptRange != nil
}
func (l *partitionLog) NextSequence(event.PartitionID) event.Sequence { return l.next }

var someSegment = segment.NewReader(nil, "", 1, 0)

func (l *partitionLog) PartitionPositions(
	dst []segment.Position, _ event.PartitionID, from, to uint64, limit int, _ bool,
) ([]segment.Position, error) {
	for n := from; n <= to && len(dst) < limit; n++ {
		dst = append(dst, segment.Position{Segment: someSegment, Offset: int64(n)})
	}
	return dst, nil
}

// subscribe returns a Feed of a log, with a subscriber to the first events of some partitions.
func subscribe(t *testing.T, log Log, env *actor.Env, partitions ...event.PartitionID) (*Feed, *Subscriber) {
	t.Helper()
	f := New(log, 0, func(*actor.Env, error) {})
	want := &Subscription{Next: make([]uint64, len(partitions))}
	for _, p := range partitions {
		want.Sources = append(want.Sources, event.Source{Partition: p})
	}
	sub, err := f.Subscribe(env, actor.ID{Role: actor.Session, N: 1}, want)
	if err != nil {
		t.Fatal(err)
	}
	return f, sub
}

// TestFetch_NothingWasLost: events may be lost behind the last one when somebody subscribes, and before he asks for
// more it turns out that there were none.
func TestFetch_NothingWasLost(t *testing.T) {
	log, env := &partitionLog{corruptRange: errors.New("damaged")}, &actor.Env{Hooks: actor.NoHooks{}}
	f, sub := subscribe(t, log, env, 1, 2)
	q := &Fetch{Subscriber: sub, Limit: 10}
	f.Fetch(env, q, nil)
	if len(env.Out.Tells) != 1 || q.Err == nil {
		t.Fatalf("with a hole: %+v", q)
	}
	log.corruptRange = nil
	f.Fetch(env, q, nil)
	if len(env.Out.Tells) != 1 {
		t.Errorf("with nothing to tell: %+v", q)
	}
	if n := len(sub.ready); n != 0 || f.Watches() != 2 {
		t.Errorf("%d of 2 sources seem to have events, and %d are watched", n, f.Watches())
	}
}

// TestFetch_BeforeALostEvent: whoever gets the events before one that is lost hears that they are not all.
func TestFetch_BeforeALostEvent(t *testing.T) {
	log, env := &partitionLog{corruptRange: errors.New("damaged"), next: 1}, &actor.Env{Hooks: actor.NoHooks{}}
	f, sub := subscribe(t, log, env, 1)
	q := &Fetch{Subscriber: sub, Limit: 10}
	f.Fetch(env, q, nil)
	if len(q.Events) != 1 || q.Err != nil || !q.Broken {
		t.Errorf("the first fetch: %+v", q)
	}
	f.Fetch(env, q, nil)
	if len(q.Events) != 0 || q.Err == nil || q.Broken {
		t.Errorf("the second fetch: %+v", q)
	}
}

// TestFeed_Ends: who waits for events is told why none will come, and so is who asks later.
func TestFeed_Ends(t *testing.T) {
	env, over := &actor.Env{Hooks: actor.NoHooks{}}, errors.New("over")
	f, sub := subscribe(t, &partitionLog{}, env, 1)
	q := &Fetch{Subscriber: sub, Limit: 10}
	f.Fetch(env, q, nil)
	f.End(env, over)
	if q.Err != over || len(env.Out.Tells) != 1 {
		t.Errorf("a fetch that waits: %+v", q)
	}
	f.End(env, over)
	if len(env.Out.Tells) != 1 {
		t.Error("a fetch is answered twice")
	}
	late := &Fetch{Subscriber: sub, Limit: 10}
	f.Fetch(env, late, over)
	if late.Err != over {
		t.Errorf("a late fetch: %+v", late)
	}
	f.CloseSession(actor.ID{Role: actor.Session, N: 1})
	if f.Watches() != 0 || len(f.subscribers) != 0 {
		t.Errorf("%d watches and %d sessions are left of one that is gone", f.Watches(), len(f.subscribers))
	}
	f.Fetch(env, late, nil)
	if len(env.Out.Tells) != 2 {
		t.Error("a subscriber that is gone gets an answer")
	}
}

// TestFetch_SubscribersShareTheMemory: many subscribers that are far behind each keep a large fetch.
func TestFetch_SubscribersShareTheMemory(t *testing.T) {
	const memory, subscribers = 1 << 20, 200
	env := &actor.Env{Hooks: actor.NoHooks{}}
	f := New(&partitionLog{next: 10000}, memory, nil)
	fetch := func() *Fetch {
		sub, _ := f.Subscribe(env, actor.ID{}, &Subscription{Sources: []event.Source{{}}, Next: []uint64{0}})
		q := &Fetch{Subscriber: sub, Limit: 512}
		f.Fetch(env, q, nil)
		if len(q.Events) < locatedMin || q.HasAll() {
			t.Fatalf("a fetch has %d events, and says that they are all: %v", len(q.Events), q.HasAll())
		}
		return q
	}
	held := 0
	for range subscribers {
		held += len(fetch().Events)
	}
	if most := memory/2/locatedBytes + subscribers*locatedMin; held > most {
		t.Errorf("%d events are held, want at most %d", held, most)
	}
	f.CloseSession(actor.ID{})
	if len(fetch().Events) != 512 {
		t.Error("subscribers that are gone still count")
	}
}

// TestRecent_CountsDecodedEvents: small events take far more memory decoded than in their entries.
func TestRecent_CountsDecodedEvents(t *testing.T) {
	q := recentEntries{limit: 1 << 20}
	for range 100 {
		q.add(segment.Entry{Data: make([]byte, 100*30)}, 100, segment.Position{}, 0)
	}
	if events := (len(q.entries) - q.first) * 100; events == 0 || events*recentEventBytes > q.limit {
		t.Errorf("%d events are kept in %d bytes", events, q.limit)
	}
}

// TestFetch_PagesOfOtherNodesShareTheMemory: a read server keeps what is located until the line has room for it.
func TestFetch_PagesOfOtherNodesShareTheMemory(t *testing.T) {
	const memory, pages = 1 << 20, 200
	env := &actor.Env{Hooks: actor.NoHooks{}}
	f := New(&partitionLog{next: 10000}, memory, nil)
	held := 0
	for range pages {
		want := &Subscription{Sources: []event.Source{{}}, Next: []uint64{0}, Fetch: &Fetch{Limit: 1}}
		sub, _ := f.Subscribe(env, actor.ID{Role: actor.ReadServer}, want)
		q := &Fetch{Subscriber: sub, Limit: 512, AtOnce: true}
		f.Fetch(env, q, nil)
		held += len(q.Events)
	}
	if most := memory/2/locatedBytes + pages*locatedMin; held > most {
		t.Errorf("%d events are held, want at most %d", held, most)
	}
}
