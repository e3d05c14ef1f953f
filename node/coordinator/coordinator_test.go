package coordinator

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/core/segment"
	"sierradb/core/status"
	"sierradb/internal/base/progress"
	"sierradb/node/feed"
	"sierradb/node/replica"
	"sierradb/node/wire"
	"sierradb/vfs"
)

// tickEvery is the period of the coordinator's timer.
const tickEvery = 100 * actor.Millisecond

// rig is a node with one bucket, whose only partition has three events of one stream, and a group. Its actors take
// their events at once, and so does its disk unless that is slow.
type rig struct {
	*testing.T
	env      actor.Env
	actors   map[actor.ID]actor.Actor
	mail     []actor.Tell
	timers   []timer
	slow     bool
	unsynced []actor.Tell // the ends of the syncs of a slow disk
	sent     []wire.Talk  // to other nodes
	gateway  gateway
	log      *bucket.Bucket
	group    *event.Group

	intercept   func(actor.Tell) (isTaken bool)   // sees each event between two actors; may be nil
	network     func(from actor.ID, s actor.Send) // takes the messages to other nodes; may be nil
	subscribers map[*feed.Subscriber]actor.ID     // the subscriptions that have not ended, with their coordinators
	answers     map[*Request]int                  // how often each ask was answered
	senders     map[*Request]actor.ID             // who has sent each ask
	fetches     map[*table]*feed.Fetch            // the last fetch of each table that was answered
}

// gateway answers surveys with a leadership, and leaves all else to a replica.
type gateway struct {
	*replica.Replica
	status.Leadership
	lostPlaces bool   // frames stand in wrong places
	lostFrom   uint64 // corruption hides the versions of client streams from this one on; 0: none
	lostBatch  uint64 // the version of a corrupt batch; 0: none
	givenUp    bool   // its loss is accepted
	stalls     bool   // a survey about it gets no answer
	refusal    error  // for the next transaction and all its repeats
	refusedID  uuid.UUID
	editTime   func(*replica.Time) // changes the time in each survey, which then also has the numbers of log
	log        *bucket.Bucket

	isHandingOver bool // by plan
}

func (g *gateway) Step(env *actor.Env, ev *actor.Event) {
	if a, ok := ev.Body.(*event.Append); ok && g.refusal != nil {
		g.refusedID = cmp.Or(g.refusedID, a.Transaction.ID)
		if a.Transaction.ID == g.refusedID {
			a.Err = g.refusal
			env.Tell(ev.From, actor.Event{Kind: event.AppendReply, Body: a})
			return
		}
	}
	if s, ok := ev.Body.(*replica.Survey); ok {
		if g.stalls && s.Batch != nil {
			return
		}
		s.State.Leadership, s.Time = g.Leadership, g.Replica.Time(env)
		if g.editTime != nil {
			g.editTime(&s.Time)
			for _, source := range s.Sources {
				s.Next = append(s.Next, uint64(g.log.NextSequence(source.Partition)))
			}
		}
		s.Deletions = g.Replica.Deletions()
		g.SurveyProgress(s)
		s.BatchIsGivenUp = g.givenUp
		s.IsHandingOver = g.isHandingOver
		env.Tell(ev.From, actor.Event{Kind: replica.SurveyReply, Body: s})
	} else {
		g.Replica.Step(env, ev)
	}
}

// hide makes the answer to a lookup that of a log with a corrupt range.
func (g *gateway) hide(l *replica.Lookup) {
	if g.lostPlaces && l.Kind == event.Subscribe {
		l.Err = event.ErrWrongPosition
	}
	if last := min(l.To, l.Last); g.lostBatch > 0 && l.Kind == event.ScanStream && l.Stream == progress.Key &&
		last >= g.lostBatch {
		l.Positions = l.Positions[:min(uint64(len(l.Positions)), last-g.lostBatch)]
		if last == g.lostBatch {
			l.Err = event.ErrCorrupt
		}
	}
	if g.lostFrom > 0 && l.Kind == event.ScanStream && l.Partition == 0 {
		l.Last, l.EndLost = g.lostFrom-1, event.ErrCorrupt
		l.Positions = l.Positions[:g.lostFrom-min(l.From, g.lostFrom)]
	}
}

type timer struct {
	at actor.Instant
	actor.Tell
}

var session = actor.ID{Role: actor.Session, N: 1}

const timeout = 2 * actor.Second

func newRig(t *testing.T) *rig { return newForkedRig(t, 0) }

// newForkedRig returns a rig whose log has differed from another one at an entry, unless that is 0.
func newForkedRig(t *testing.T, fork uint64) *rig {
	r := &rig{T: t, env: actor.Env{Rand: actor.NewRand(1), Hooks: actor.NoHooks{}}, actors: map[actor.ID]actor.Actor{}}
	r.subscribers = make(map[*feed.Subscriber]actor.ID)
	r.answers = make(map[*Request]int)
	r.senders = make(map[*Request]actor.ID)
	r.fetches = make(map[*table]*feed.Fetch)
	store, err := core.Open(vfs.NewMem(vfs.MemOptions{}), core.Options{
		Buckets: 1, Partitions: 1, SegmentSize: 64 << 10, Rand: r.env.Rand,
	})
	if err != nil {
		t.Fatal(err)
	}
	log, _ := store.Bucket(0)
	r.log = log
	r.gateway.log = log
	if err := log.SaveDivergence(segment.Divergence{Fork: fork}); err != nil {
		t.Fatal(err)
	}
	r.gateway.Replica, err = replica.New(log, replica.Options{
		Buckets: 1, Partitions: 1, QueueBytes: 1 << 20, Timeout: timeout, Names: store.Names(), KeepEvery: actor.Second,
	})
	if err != nil {
		t.Fatal(err)
	}
	r.start(replica.ID(0), &r.gateway)
	r.startCoordinator(ID(0))
	// As imported events, these have no commit time of their own.
	a := &event.Append{Transaction: event.Transaction{ID: event.NewTransactionID(r.env.Rand), Imported: true}}
	for range 3 {
		a.Transaction.Events = append(a.Transaction.Events, event.NewEvent{
			ID: event.NewTransactionID(r.env.Rand), Stream: "s", Name: "e",
		})
	}
	r.tell(replica.ID(0), event.AppendRequest, a)
	c := r.create("g", 5)
	if err := errors.Join(a.Err, c.Err); err != nil {
		t.Fatal(err)
	}
	r.group = c.Groups[0]
	return r
}

func (r *rig) start(id actor.ID, a actor.Actor) {
	r.actors[id] = a
	maps.DeleteFunc(r.subscribers, func(_ *feed.Subscriber, owner actor.ID) bool { return owner == id })
	r.timers = slices.DeleteFunc(r.timers, func(t timer) bool { return t.To == id })
	r.tell(id, actor.Start, nil)
}

// startCoordinator starts a coordinator that knows nothing but the log.
func (r *rig) startCoordinator(id actor.ID) {
	r.start(id, New(Options{Buckets: 1, Partitions: 1, DataMax: 60 << 10, Timeout: timeout}))
}

func (r *rig) tell(to actor.ID, kind actor.Kind, body any) {
	r.run(actor.Tell{To: to, Ev: actor.Event{From: session, Kind: kind, Body: body}})
}

// run delivers events, and all that follow from them.
func (r *rig) run(mail ...actor.Tell) {
	for r.mail = mail; len(r.mail) > 0; r.mail = r.mail[1:] {
		if m := r.mail[0]; r.actors[m.To] != nil {
			if req, ok := m.Ev.Body.(*Request); ok {
				r.senders[req] = m.Ev.From
			}
			r.env.Self, r.env.Out = m.To, actor.Effects{}
			r.actors[m.To].Step(&r.env, &m.Ev)
			r.actors[m.To].Flush(&r.env)
			r.carryOut(m.To, &r.env.Out)
		}
	}
}

func (r *rig) carryOut(id actor.ID, out *actor.Effects) {
	for _, t := range out.Tells {
		if l, ok := t.Ev.Body.(*replica.Lookup); ok && t.Ev.Kind == replica.LookupReply {
			r.gateway.hide(l)
		}
		t.Ev.From = id
		r.account(t)
		if r.intercept == nil || !r.intercept(t) {
			r.mail = append(r.mail, t)
		}
	}
	for _, b := range out.Barriers {
		done := actor.Tell{To: id, Ev: actor.Event{Kind: actor.BarrierDone, Token: b.Token}}
		if b.Work != nil {
			done.Ev.Err = b.Work()
		}
		if r.slow {
			r.unsynced = append(r.unsynced, done)
		} else {
			r.mail = append(r.mail, done)
		}
	}
	for _, t := range out.Timers {
		r.timers = append(r.timers, timer{r.env.Now + t.After, actor.Tell{
			To: id, Ev: actor.Event{Kind: actor.Tick, Token: t.Token},
		}})
	}
	for _, s := range out.Sends {
		talk, _ := wire.Decode[wire.Talk](s.Body)
		r.sent = append(r.sent, talk)
		if r.network != nil {
			r.network(id, s)
		}
	}
}

func (r *rig) pass(d actor.Instant) {
	for end := r.env.Now + d; r.env.Now < end; {
		r.env.Now, r.env.Wall = r.env.Now+tickEvery, r.env.Wall+int64(tickEvery/actor.Millisecond)
		var due []actor.Tell
		r.timers = slices.DeleteFunc(r.timers, func(t timer) bool {
			if t.at <= r.env.Now {
				due = append(due, t.Tell)
			}
			return t.at <= r.env.Now
		})
		r.run(due...)
	}
}

// hold keeps back the events between actors that match, until release is called.
func (r *rig) hold(matches func(actor.Tell) bool) (release func()) {
	var held []actor.Tell
	r.intercept = func(m actor.Tell) bool {
		isHeld := matches(m)
		if isHeld {
			held = append(held, m)
		}
		return isHeld
	}
	return func() {
		r.intercept = nil
		r.run(held...)
	}
}

// appendedName returns the name of the first event that a coordinator asks to append, or "" for any other message.
func appendedName(m actor.Tell) string {
	if a, ok := m.Ev.Body.(*event.Append); ok && m.Ev.From.Role == actor.Coordinator {
		return a.Transaction.Events[0].Name
	}
	return ""
}

func (r *rig) create(name string, tries int) *Catalog {
	c := &Catalog{Create: &event.Group{Name: name, Timeout: 60 * actor.Second, Tries: tries, Start: []event.Place{{}}}}
	r.tell(ID(0), CatalogRequest, c)
	return c
}

func (r *rig) askAt(coordinator actor.ID, a wire.GroupAsk) *Request {
	a.Group = r.group.ID
	e := &Request{Owner: r, GroupAsk: a}
	r.tell(coordinator, AskRequest, e)
	return e
}

func (r *rig) ask(a wire.GroupAsk) *Request { return r.askAt(ID(0), a) }

func dealing(count int) wire.GroupAsk {
	return wire.GroupAsk{Op: wire.OpDeal, Count: count, Bytes: 1 << 20, First: true}
}

func about(op wire.GroupOp, d event.Dealt) wire.GroupAsk {
	return wire.GroupAsk{Op: op, Receipts: []event.Receipt{d.Receipt}}
}

// deal asks for all events, and wants them to have some sequences.
func (r *rig) deal(want ...event.Sequence) []event.Dealt {
	r.Helper()
	a := r.ask(dealing(10)).Answer
	same := func(d event.Dealt, s event.Sequence) bool { return d.Sequence == s }
	if a.Err != nil || !slices.EqualFunc(a.Dealt, want, same) {
		r.Fatalf("dealt %+v, %v; want the sequences %v", a.Dealt, a.Err, want)
	}
	return a.Dealt
}

func TestCatalog(t *testing.T) {
	r := newRig(t)
	if c := r.create("g", 5); c.Err != nil || len(c.Groups) != 1 || c.Groups[0].ID != r.group.ID {
		t.Errorf("the same group again: %v, %+v", c.Err, c.Groups)
	}
	if c := r.create("g", 6); !errors.Is(c.Err, event.ErrInvalid) {
		t.Errorf("its name with other settings: %v", c.Err)
	}
	full := &Catalog{Create: &event.Group{Name: "last"}}
	for i := range event.StoreGroupsMax - 1 {
		full.Groups = append(full.Groups, &event.Group{Name: strconv.Itoa(1000 + i)})
	}
	if _, err := full.edit(&r.env); err != nil {
		t.Errorf("the last group: %v", err)
	}
	full.Create.Name = "more"
	if _, err := full.edit(&r.env); !errors.Is(err, event.ErrTooLarge) {
		t.Errorf("one group too many: %v", err)
	}
}

func TestCatalog_FullOfBytes(t *testing.T) {
	r := newRig(t)
	size := len(group.EncodeCatalog([]*event.Group{r.group}))
	r.actors[ID(0)].(*Coordinator).opts.DataMax = size + catalogOverhead
	if c := r.create("other", 5); !errors.Is(c.Err, event.ErrTooLarge) || !strings.Contains(c.Err.Error(), "2 groups") {
		t.Errorf("another group: %v", c.Err)
	}
	update := &Catalog{Update: &event.Group{ID: r.group.ID, Tries: event.TriesMax}}
	r.tell(ID(0), CatalogRequest, update)
	if again := r.create("g", event.TriesMax); update.Err != nil || again.Err != nil {
		t.Errorf("the existing group: %v, %v", update.Err, again.Err)
	}
}

func TestTable_FindsOutThatItsGroupIsDropped(t *testing.T) {
	r := newRig(t)
	r.deal(0, 1, 2)
	r.tell(ID(0), CatalogRequest, &Catalog{Drop: r.group.ID})
	r.pass(checkEvery)
	if !r.ask(dealing(1)).Answer.Gone {
		t.Error("the group is still served")
	}
}

func TestSave_BeforeAStop(t *testing.T) {
	r := newRig(t)
	r.ask(about(wire.OpAck, r.deal(0, 1, 2)[1]))
	stop := &Request{Owner: r}
	r.slow = true
	r.tell(ID(0), SaveRequest, stop)
	if stop.answered {
		t.Fatal("the node may stop before the progress is stored")
	}
	r.slow = false
	r.run(r.unsynced...)
	if !stop.answered {
		t.Fatal("the node has to wait though the progress is stored")
	}
	r.startCoordinator(ID(0))
	r.deal(2)
}

func TestResume_KeepsDelayAndTries(t *testing.T) {
	r := newRig(t)
	fail := about(wire.OpFail, r.deal(0, 1, 2)[0])
	fail.Time = 5 * actor.Second
	r.ask(fail)
	r.pass(2 * saveEvery)
	r.startCoordinator(ID(0))
	r.pass(fail.Time - 2*saveEvery - tickEvery)
	r.deal()
	r.pass(tickEvery)
	if got := r.deal(0, 1, 2); got[0].Tries != 2 || got[1].Tries != 1 {
		t.Errorf("dealt %+v, want the second try of the event that has failed, and the first of the next", got)
	}
}

func TestSave_OnlyOneOfTwoCoordinatorsGoesOn(t *testing.T) {
	r, other := newRig(t), ID(1)
	r.deal(0, 1, 2)
	r.pass(2 * saveEvery)
	r.startCoordinator(other)
	dealt := r.askAt(other, dealing(10)).Answer.Dealt
	r.askAt(other, about(wire.OpAck, dealt[2]))
	r.pass(2 * saveEvery)
	r.ask(wire.GroupAsk{Op: wire.OpLeave}) // the events go back, which the first coordinator has to store
	r.pass(2 * saveEvery)
	r.deal()
}

func TestInbound_EachAskOnceAndInOrder(t *testing.T) {
	r := newRig(t)
	dealt := r.deal(0, 1, 2)
	asks := []wire.GroupAsk{about(wire.OpFail, dealt[0]), about(wire.OpAck, dealt[1]), dealing(10)}
	for _, n := range []uint64{2, 3, 1, 3} {
		asks[n-1].Group = r.group.ID
		talk := wire.Talk{Conversation: 7, Floor: 1, Numbers: []uint64{n}, Asks: asks[n-1 : n]}
		r.tell(ID(0), actor.Received, wire.Encode(talk))
	}
	if len(r.sent) != 2 || !slices.Equal(r.sent[0].Numbers, []uint64{1, 2, 3}) {
		t.Fatalf("answered %+v, want all three and the third again", r.sent)
	}
	first, again := r.sent[0].Answers[2].Dealt, r.sent[1].Answers[0].Dealt
	if len(first) != 2 || first[0].Sequence != 0 || !slices.Equal(first, again) {
		t.Errorf("dealt %+v and then %+v, want twice the event that has failed and the last one", first, again)
	}
}

func TestInbound_AskIsNotRepeatedInALaterTerm(t *testing.T) {
	r := newRig(t)
	r.gateway.Leadership.Term = 4
	fail := about(wire.OpFail, r.deal(0, 1, 2)[0])
	fail.Group = r.group.ID
	talk := wire.Talk{Conversation: 7, Floor: 1, Numbers: []uint64{1}, Asks: []wire.GroupAsk{fail}, Term: 4}
	r.tell(ID(0), actor.Received, wire.Encode(talk))
	if len(r.sent) != 1 {
		t.Fatalf("answered %+v, want one answer", r.sent)
	}
	r.pass(2 * saveEvery)
	r.gateway.Leadership.Term = 5
	r.startCoordinator(ID(0))
	fail.Time = 60 * actor.Second
	r.ask(fail)
	r.tell(ID(0), actor.Received, wire.Encode(talk))
	r.deal() // the first failure had no delay, and must not end that of the second
}

func TestOutbound_ToALeaderThatIsSilent(t *testing.T) {
	r := newRig(t)
	r.gateway.Leadership = status.Leadership{Leader: 1, Term: 4}
	deal, ack := r.ask(dealing(1)), r.ask(about(wire.OpAck, event.Dealt{}))
	r.pass(resendEvery + tickEvery)
	if len(r.sent) != 3 || !slices.Equal(r.sent[2].Numbers, []uint64{1, 2}) {
		t.Errorf("sent %+v, want each ask, and then both again", r.sent)
	}
	if r.sent[0].Term != 4 {
		t.Errorf("sent %+v, want it to name the term", r.sent[0])
	}
	r.pass(timeout)
	if !errors.Is(deal.Answer.Err, event.ErrUnavailable) || !errors.Is(ack.Answer.Err, event.ErrTimeout) {
		t.Errorf("answered %v and %v, want the outcome of the acknowledgement unknown", deal.Answer.Err, ack.Answer.Err)
	}
}

func TestOutbound_ExtensionWaitsBriefly(t *testing.T) {
	r := newRig(t)
	r.gateway.Leader, r.actors[ID(0)].(*Coordinator).opts.Timeout = 1, 10*extendMax
	extend := r.ask(about(wire.OpExtend, event.Dealt{}))
	r.pass(extendMax + tickEvery)
	if !errors.Is(extend.Answer.Err, event.ErrTimeout) {
		t.Errorf("answered %v, want a time-out", extend.Answer.Err)
	}
}

func TestRoute_WithoutALeader(t *testing.T) {
	r := newRig(t)
	r.gateway.Leader = -1
	ack := r.ask(about(wire.OpAck, event.Dealt{}))
	r.pass(tickEvery)
	if ack.answered {
		t.Fatalf("it does not wait for an election: %v", ack.Answer.Err)
	}
	r.gateway.For = leaderlessMax
	r.pass(tickEvery)
	if !errors.Is(ack.Answer.Err, event.ErrUnavailable) || len(r.sent) > 0 {
		t.Errorf("answered %v, want it refused as not done", ack.Answer.Err)
	}
}
