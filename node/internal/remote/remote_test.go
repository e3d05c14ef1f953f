package remote

import (
	"errors"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/segment"
	"sierradb/internal/base/logpoint"
	"sierradb/node/feed"
	"sierradb/node/replica"
	"sierradb/node/wire"
	"sierradb/sim/mutants"
)

// rig is a reader on node 0 and a read server, whose bucket is assigned to nodes 1 and 2. The test is their network,
// the reader's session and the read server's replica.
type rig struct {
	reader      *Reader
	readServer  *ReadServer
	here, there actor.Env
	host        uint32 // that the reader has spoken to last
}

const salt = 5

var session = actor.ID{Role: actor.Session, N: 1}

// smallReplies makes a read server send one frame at a time.
type smallReplies struct{ actor.NoHooks }

func (smallReplies) Buggify(site string) bool { return site == "guest/small-replies" }

func newRig() *rig {
	r := &rig{readServer: &ReadServer{Partitions: 1}}
	r.here = actor.Env{Rand: actor.NewRand(1), Hooks: actor.NoHooks{}}
	r.there = actor.Env{Rand: actor.NewRand(2), Hooks: actor.NoHooks{}}
	o := &replica.Options{Buckets: 1, Partitions: 1, Timeout: 10 * actor.Second, Map: placement.Everywhere(3, 1, 3).Next()}
	r.reader = NewReader(o, replica.NewRelay(&r.here, o), salt)
	r.here.Out.Reset()
	return r
}

// take returns the elements of a list, and empties it.
func take[T any](list *[]T) []T {
	taken := *list
	*list = nil
	return taken
}

func (r *rig) stepReadServer(kind actor.Kind, body any) {
	r.readServer.Step(&r.there, &actor.Event{Kind: kind, Body: body})
	r.readServer.Flush(&r.there)
}

// toReadServer delivers what the reader has sent.
func (r *rig) toReadServer() {
	r.reader.Flush(&r.here)
	for _, s := range take(&r.here.Out.Sends) {
		r.host = s.Node
		r.stepReadServer(actor.Received, s.Body)
	}
}

// toReader delivers what the read server has sent.
func (r *rig) toReader() {
	for _, s := range take(&r.there.Out.Sends) {
		r.reader.Receive(&r.here, r.host, s.Body[1:])
	}
}

// answer lets the replica answer what the read server has asked, with some events or an error. It returns how many asks
// there were.
func (r *rig) answer(err error, events ...feed.FetchedEvent) (asks int) {
	for _, t := range take(&r.there.Out.Tells) {
		switch body := t.Ev.Body.(type) {
		case *replica.Lookup:
			if t.Ev.Kind == replica.Abandon {
				continue
			}
			body.Err = err
			if body.Fetch != nil {
				body.Subscriber, body.Fetch.Events = new(feed.Subscriber), events
			}
			r.stepReadServer(replica.LookupReply, body)
		case *feed.Fetch:
			body.Events = events
			r.stepReadServer(feed.FetchReply, body)
		default:
			continue
		}
		asks++
	}
	return asks
}

// roundTrip passes the reader's asks to the replica, and its answer back.
func (r *rig) roundTrip(err error, events ...feed.FetchedEvent) (asks int) {
	r.toReadServer()
	asks = r.answer(err, events...)
	r.toReader()
	return asks
}

// eventsAt returns events whose frames stand at some offsets. That at offset 0 is corrupt.
func eventsAt(offsets ...int64) (events []feed.FetchedEvent) {
	seed := segment.Seed(salt, 0, 1)
	for _, at := range offsets {
		frame, _ := segment.AppendFrame(nil, seed, 0, segment.Entry{Kind: segment.Empty, Term: 1, Index: 1})
		if at == 0 {
			frame[0]++
		}
		file := segment.NewExcerpts([]segment.Excerpt{{Offset: at, Frame: frame}}, "1.seg", 1, seed)
		events = append(events, feed.FetchedEvent{Position: segment.Position{Segment: file, Offset: at}})
	}
	return events
}

func offsetsOf(f *feed.Fetch) (offsets []int64) {
	for _, e := range f.Events {
		offsets = append(offsets, e.Position.Offset)
	}
	return offsets
}

func (r *rig) lookUp() *replica.Lookup {
	l := &replica.Lookup{Selection: event.Selection{Kind: event.LastSequence}}
	r.reader.Lookup(&r.here, session, l)
	return l
}

func (r *rig) subscribe() *replica.Lookup {
	l := &replica.Lookup{Selection: event.Selection{Kind: event.Subscribe}}
	l.Sources, l.Next, l.Fetch = make([]event.Source, 1), make([]uint64, 1), &feed.Fetch{Limit: 10}
	r.reader.Lookup(&r.here, session, l)
	return l
}

func TestLine_RepeatsWhatIsLostAndTakesItOnce(t *testing.T) {
	r := newRig()
	r.lookUp()
	r.reader.Flush(&r.here)
	first := take(&r.here.Out.Sends)
	r.lookUp()
	if asks := r.roundTrip(nil); asks != 0 {
		t.Fatal("a packet overtakes one that is lost")
	}
	r.here.Out.Sends = append(r.here.Out.Sends, first...) // it was only late
	if asks := r.roundTrip(nil); asks != 2 || len(r.here.Out.Tells) != 2 {
		t.Errorf("the replica is asked %d times, and the session gets %d answers; want 2", asks, len(r.here.Out.Tells))
	}
}

func TestReader_AsksEachHostBeforeItGivesUp(t *testing.T) {
	r := newRig()
	l, hosts := r.lookUp(), []uint32{}
	for len(r.here.Out.Tells) == 0 && len(hosts) < 5 {
		r.roundTrip(event.ErrCorrupt)
		hosts = append(hosts, r.host)
	}
	if !slices.Equal(hosts, []uint32{1, 2}) || !errors.Is(l.Err, event.ErrCorrupt) {
		t.Errorf("it has asked the nodes %v, and answers %v", hosts, l.Err)
	}
}

func TestReader_AbandonsALookupAtItsHost(t *testing.T) {
	r := newRig()
	l := r.lookUp()
	r.toReadServer()
	r.reader.Abandon(&r.here, session)
	r.toReadServer()
	if got := r.there.Out.Tells; len(got) != 2 || got[1].Ev.Kind != replica.Abandon || got[1].Ev.Body != got[0].Ev.Body {
		t.Fatalf("the replica is told %v, want a lookup and its end", got)
	}
	r.roundTrip(event.ErrUnavailable)
	if !errors.Is(l.Err, event.ErrUnavailable) || r.reader.line == nil {
		t.Errorf("the lookup has the error %v, want the refusal, and that the reader stays with its host", l.Err)
	}
}

func TestReader_LeavesAHost(t *testing.T) {
	for name, cause := range map[string]func(*rig){
		"whose frames are wrong": func(r *rig) { r.reader.Distrust(&r.here) },
		"that is lost":           func(r *rig) { r.reader.Lost(&r.here, 1) },
		"that is silent": func(r *rig) {
			for range silentTicks {
				r.reader.Tick(&r.here)
			}
		},
	} {
		r := newRig()
		l := r.subscribe()
		r.roundTrip(nil)
		waiting := &feed.Fetch{Subscriber: l.Subscriber, Limit: 1}
		r.reader.Fetch(&r.here, waiting)
		cause(r)
		r.lookUp()
		r.toReadServer()
		if r.host != 2 || !errors.Is(waiting.Err, event.ErrUnavailable) || r.reader.Subscribers() != 0 {
			t.Errorf("a host %s: the next is node %d, and the fetch that waited is answered %v", name, r.host, waiting.Err)
		}
	}
}

// The read server speaks, and its replica never answers. A host that gets the lookup late is not to blame.
func TestReader_LeavesAHostThatLetsALookupTimeOut(t *testing.T) {
	for firstLostAt, want := range map[actor.Instant][]uint32{-1: {1}, actor.Second: {1, 2}, 9 * actor.Second: {1}} {
		r := newRig()
		for l := r.lookUp(); l.Err == nil; r.here.Now += 100 * actor.Millisecond {
			if r.here.Now == firstLostAt {
				r.reader.Lost(&r.here, 1)
			}
			r.toReadServer()
			r.toReader()
			r.reader.Tick(&r.here)
		}
		if !slices.Equal(r.reader.failed, want) {
			t.Errorf("node 1 lost at %d: the nodes %v are left, want %v", firstLostAt, r.reader.failed, want)
		}
	}
}

func TestReader_RefusesAReplyThatDoesNotFit(t *testing.T) {
	r := newRig()
	r.subscribe()
	events := eventsAt(8)
	events[0].Source = 1 // the session has one source
	r.roundTrip(nil, events...)
	if len(r.here.Out.Tells) > 0 || r.reader.line != nil {
		t.Errorf("the session gets %+v", r.here.Out.Tells)
	}
}

func TestReader_PassesResumeOn(t *testing.T) {
	r := newRig()
	l := r.subscribe()
	l.Resume = true
	l.BeforeRestore = true
	r.toReadServer()
	asked := r.there.Out.Tells[0].Ev.Body.(*replica.Lookup)
	asked.Lost = []uint64{7}
	r.answer(nil)
	r.toReader()
	if !asked.Resume || !asked.BeforeRestore || !slices.Equal(l.Lost, asked.Lost) {
		t.Errorf("the replica gets Resume %v, and the session gets Lost %v", asked.Resume, l.Lost)
	}
}

// offsetsAfterRestart returns the events that a subscriber gets when two lives of a read server have answered its first
// packet, and the second has found more events.
func offsetsAfterRestart() []int64 {
	r := newRig()
	l := r.subscribe()
	r.reader.Flush(&r.here)
	first := slices.Clone(r.here.Out.Sends)
	r.roundTrip(nil, eventsAt(8)...)
	r.readServer, r.here.Out.Sends = &ReadServer{Partitions: 1}, first
	r.roundTrip(nil, eventsAt(8, 16)...)
	next := &feed.Fetch{Subscriber: l.Subscriber, Limit: 10}
	r.reader.Fetch(&r.here, next)
	r.roundTrip(nil, eventsAt(24)...)
	return append(offsetsOf(l.Fetch), offsetsOf(next)...)
}

func TestReader_NoticesARestartedReadServer(t *testing.T) {
	if got := offsetsAfterRestart(); !slices.Equal(got, []int64{8}) {
		t.Errorf("the subscriber gets the events at %v, want it to end after 8", got)
	}
}

// offsetsInSmallReplies returns the events that a subscriber gets which fetches two at a time, while a reply has one.
func offsetsInSmallReplies() []int64 {
	r := newRig()
	r.there.Hooks = smallReplies{}
	l := r.subscribe()
	r.roundTrip(nil, eventsAt(8, 16, 24, 32)...)
	got := offsetsOf(l.Fetch)
	for range 3 {
		f := &feed.Fetch{Subscriber: l.Subscriber, Limit: 2}
		r.reader.Fetch(&r.here, f)
		r.roundTrip(nil)
		got = append(got, offsetsOf(f)...)
	}
	return got
}

func TestReadServer_KeepsWhatDoesNotFitInOrder(t *testing.T) {
	if got := offsetsInSmallReplies(); !slices.Equal(got, []int64{8, 16, 24, 32}) {
		t.Errorf("the subscriber gets the events at %v", got)
	}
}

func TestReadServer_KeepsTheEventOfAPreview(t *testing.T) {
	txn := &event.Transaction{Events: []event.NewEvent{{Stream: "s", Name: "n", Payload: make([]byte, 5000)}}}
	body := segment.AppendBody(nil, txn, 0, make([]event.Assigned, 1), 1, 0)
	seed := segment.Seed(salt, 0, 1)
	frame, _ := segment.AppendFrame(nil, seed, 0, segment.Entry{Kind: segment.Transaction, Term: 1, Index: 1, Data: body})
	file := segment.NewExcerpts([]segment.Excerpt{{Offset: 8, Frame: frame}}, "1.seg", 1, seed)

	r := newRig()
	l := r.subscribe()
	r.roundTrip(nil)
	first := &feed.Fetch{Subscriber: l.Subscriber, Limit: 10, BytesMax: 256, PreviewAbove: 512}
	r.reader.Fetch(&r.here, first)
	r.roundTrip(nil, feed.FetchedEvent{Position: segment.Position{Segment: file, Offset: 8}})
	if first.Preview == nil || len(first.Events) > 0 {
		t.Fatalf("a fetch that asks for a preview gets %+v", first)
	}
	second := &feed.Fetch{Subscriber: l.Subscriber, Limit: 10}
	r.reader.Fetch(&r.here, second)
	r.roundTrip(nil)
	if got := offsetsOf(second); !slices.Equal(got, []int64{8}) {
		t.Errorf("after the preview, the subscriber gets the events at %v", got)
	}
}

// TestReader_OpensTheWindowAfterAGap: the packet that says that the window is full overtakes the reply that fills it.
func TestReader_OpensTheWindowAfterAGap(t *testing.T) {
	r := newRig()
	r.there.Hooks = smallReplies{}
	r.lookUp()
	r.lookUp()
	r.toReadServer()
	r.answer(nil)
	for _, s := range slices.Backward(take(&r.there.Out.Sends)) {
		r.here.Out.Sends = nil // what the reader says during the gap is lost
		r.reader.Receive(&r.here, r.host, s.Body[1:])
	}
	r.roundTrip(nil)
	if open := r.reader.open(); len(open) > 0 {
		t.Errorf("the lookups %v wait for the reader's next tick", open)
	}
}

func TestReadServer_LookupsDoNotWaitForAllFetches(t *testing.T) {
	r := newRig()
	var subscribed []*replica.Lookup
	for range 3 {
		subscribed = append(subscribed, r.subscribe())
	}
	r.roundTrip(nil)
	r.here.Out.Tells, r.there.Hooks = nil, smallReplies{}
	for _, l := range subscribed {
		r.reader.Fetch(&r.here, &feed.Fetch{Subscriber: l.Subscriber, Limit: 1})
	}
	check := &replica.Lookup{Selection: event.Selection{Kind: replica.ReadIndex}}
	r.reader.Lookup(&r.here, session, check)
	lookup := r.lookUp()
	for range 5 {
		r.roundTrip(nil, eventsAt(8)...)
	}
	if got := r.here.Out.Tells; len(got) != 5 || got[1].Ev.Body != lookup || got[4].Ev.Body != check {
		t.Errorf("the session gets %+v, want the lookup second and the read index last", got)
	}
}

func TestReadServer_ReportsACorruptFrame(t *testing.T) {
	r := newRig()
	l := r.subscribe()
	r.roundTrip(nil, eventsAt(8, 0)...)
	if !slices.Equal(offsetsOf(l.Fetch), []int64{8}) || !l.Fetch.Broken {
		t.Fatalf("before the damage the subscriber gets %+v", l.Fetch)
	}
	f := &feed.Fetch{Subscriber: l.Subscriber, Limit: 10}
	r.reader.Fetch(&r.here, f)
	r.toReadServer()
	told := slices.ContainsFunc(r.there.Out.Tells, func(t actor.Tell) bool { return t.Ev.Kind == replica.CorruptionFound })
	r.toReader()
	if !told || !errors.Is(f.Err, event.ErrCorrupt) || r.reader.line != nil {
		t.Errorf("the replica is told: %t; the fetch is answered %v; the host is left: %t", told, f.Err, r.reader.line == nil)
	}
}

func TestReadServer_DropsASilentReader(t *testing.T) {
	r := newRig()
	r.subscribe()
	r.roundTrip(nil)
	r.there.Now += inboundIdleMax
	r.stepReadServer(actor.Tick, nil)
	if len(r.there.Out.Tells) != 1 || r.there.Out.Tells[0].Ev.Kind != feed.Unsubscribe {
		t.Fatalf("the replica is told %+v", r.there.Out.Tells)
	}
	r.lookUp()
	if asks := r.roundTrip(nil); asks != 0 || r.reader.Subscribers() != 0 {
		t.Error("the conversation goes on, though the guest has forgotten its subscriber")
	}
}

// A coordinator has to count the expired events that its group wants, also if it reads through another node.
func TestReadServer_SubscriberMayCountMissedEvents(t *testing.T) {
	r := newRig()
	r.subscribe()
	r.toReadServer()
	if l := r.there.Out.Tells[0].Ev.Body.(*replica.Lookup); !l.CountsMissed {
		t.Error("the replica may skip expired events without counting them")
	}
}

func TestReadServer_RefusesUnknownPartitions(t *testing.T) {
	r := newRig()
	l := r.lookUp()
	l.Partition = 2 // 1 is the bucket's own
	if asks := r.roundTrip(nil); asks != 0 || !errors.Is(l.Err, event.ErrInvalid) {
		t.Errorf("the replica is asked %d times, and the answer is %v", asks, l.Err)
	}
}

// mailOfHungReplica returns how many lookups a read server passes on to a replica that answers none, when it is sent
// more than askedMax.
func mailOfHungReplica(r *rig) int {
	var body []byte
	for range 1024 {
		body = wire.AppendItem(body, wire.AppendAsk(nil, &wire.Ask{
			Kind: wire.AskLookup, Selection: event.Selection{Kind: event.LastSequence},
		}))
	}
	for n := range uint64(askedMax/1024 + 1) {
		r.stepReadServer(actor.Received, wire.AppendPacket(nil, &wire.Packet{Conversation: n, Number: 1, Body: body}))
	}
	return len(r.there.Out.Tells)
}

func TestReadServer_BoundsTheMailOfItsReplica(t *testing.T) {
	r := newRig()
	if got := mailOfHungReplica(r); got != askedMax {
		t.Errorf("%d lookups wait for the replica, want %d", got, askedMax)
	}
	r.lookUp()
	r.toReadServer()
	r.there.Out.Tells = r.there.Out.Tells[:1]
	r.answer(nil)
	r.toReader()
	if r.roundTrip(nil) != 1 || len(r.here.Out.Tells) != 1 {
		t.Error("a lookup that came meanwhile is not answered when the replica goes on")
	}
}

func TestRemote_FindsBugs(t *testing.T) {
	for bug, shows := range map[string]func() bool{
		"restarted-guest-unnoticed": func() bool { return slices.Equal(offsetsAfterRestart(), []int64{8, 24}) },
		"kept-in-wrong-order":       func() bool { return !slices.IsSorted(offsetsInSmallReplies()) },
		"guest-asks-without-limit":  func() bool { return mailOfHungReplica(newRig()) > askedMax },
	} {
		t.Run(bug, func(t *testing.T) {
			mutants.Plant(t, bug)
			if !shows() {
				t.Error("nothing shows it")
			}
		})
	}
}

func TestReader_EndsASubscriberWithTheNextPacketOrTick(t *testing.T) {
	for name, next := range map[string]func(*rig){
		"lookup": func(r *rig) { r.lookUp() },
		"tick":   func(r *rig) { r.reader.Tick(&r.here) },
	} {
		r := newRig()
		l := r.subscribe()
		r.roundTrip(nil)
		r.reader.Unsubscribe(&r.here, l.Subscriber)
		r.toReadServer()
		if len(r.there.Out.Tells) > 0 {
			t.Fatal("the end of a subscriber takes a packet of its own")
		}
		next(r)
		r.toReadServer()
		if got := r.there.Out.Tells; len(got) == 0 || got[0].Ev.Kind != feed.Unsubscribe {
			t.Errorf("after a %s the replica is told %v, want the end of the subscriber", name, got)
		}
	}
}

func TestReader_PassesAReadIndexOn(t *testing.T) {
	point := logpoint.Point{Term: 2, Leader: 11, Index: 7}
	r := newRig()
	r.lookUp().SetReadIndex(logpoint.ReadIndex{Point: point, Tick: 100})
	r.toReadServer()
	if got := r.there.Out.Tells[0].Ev.Body.(*replica.Lookup).ReadIndex(); got != (logpoint.ReadIndex{Point: point}) {
		t.Errorf("the replica gets %v, want %v", got, point)
	}
}
