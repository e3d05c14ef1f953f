// Package coordinator is the group coordinator: the actor that serves consumer groups. There is one beside the home of
// each bucket, which it uses as a session does, by appends, lookups and fetches.
//
// Sessions ask the coordinator of their own node. If that node leads the bucket, the coordinator keeps a table for each
// group that is in use, with its state (node/group). Else it passes the asks on to the coordinator there (channel.go).
// What a table stores is appended with an expected version, so two coordinators that both believe to lead can't both go
// on.
//
// A coordinator that nobody asks does nothing, and has no timer.
package coordinator

import (
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/feed"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// The kinds of events between a coordinator and the sessions of its node.
const (
	AskRequest     actor.Kind = iota + 112 // Body *Errand, to the coordinator
	AskReply                               // the same block, answered
	CatalogRequest                         // Body *Catalog, to any coordinator
	CatalogReply                           // the same block, answered
	SaveRequest                            // Body *Errand without an ask: the node is about to stop
)

// Orderly is the Token of a feed.SessionClosed whose session has ended because the node stops.
const Orderly = 1

// ID is the actor id of a bucket's coordinator.
func ID(b event.BucketID) actor.ID { return actor.ID{Role: actor.Coordinator, N: uint32(b)} }

// Options are the settings of a coordinator.
type Options struct {
	Bucket              event.BucketID
	Buckets, Partitions int // of the whole store
	Node                int
	DataMax             int           // bytes of a transaction
	Memory              int64         // bytes for the events that groups read ahead; 0: no limit
	Timeout             actor.Instant // after which an ask that still waits is answered with an error
}

// Request is an ask on its way. The block goes to the coordinator and comes back.
type Request struct {
	Owner  any // the session's own, untouched; nil: it wants no answer
	Bucket int // the same
	wire.GroupAsk
	Answer wire.GroupAnswer

	session  actor.ID // that has asked, or else
	inbound  *inbound // with number
	number   uint64
	came     actor.Instant
	sentAt   actor.Instant // to another node; 0: never
	answered bool
}

// Coordinator is the actor.
type Coordinator struct {
	o     Options
	nonce uint64 // tells the sessions of this life of the node from all others

	lead     event.Leadership
	time     replica.Time // of the bucket, as old as lead
	upgraded bool         // its store is of format 5, as far as the home has said
	known    bool         // lead is at most a tick old
	surveyed bool         // the home is asked for it
	timed    bool         // the timer is set

	waiting  []*Request // for a leader, in order
	call     *call      // to the coordinator of the leader; nil: there is none
	inbounds []*inbound // of other coordinators
	tables   []*table
	stops    []*Request // that wait until all is saved
	hurried  bool       // the node is about to stop: progress is saved at once

	queued    int           // events that all tables have in memory, as of this batch
	unstored  int           // bytes of the reasons that they have there
	checkedAt actor.Instant // when the catalog was last asked whether their groups are still there

	cursor  segment.Cursor
	appends map[*event.Append]afterAppend // that are under way
}

const (
	tickEvery = 100 * actor.Millisecond
	tickToken = 1
	// leaderlessMax is how long asks wait for a leader that nobody knows, as appends do.
	leaderlessMax = 3 * replica.RoundTripMax
	// extendMax is how long an extension waits. Its consumer has to get on, or its leases in other buckets would end.
	extendMax = 2 * replica.RoundTripMax
	// WatchMax is the longest time that a watch lasts, so that nothing stays of one whose node is gone.
	WatchMax = 2 * actor.Second
)

// New returns the coordinator of a bucket.
func New(o Options) *Coordinator {
	return &Coordinator{o: o, appends: make(map[*event.Append]afterAppend)}
}

// Step takes one event.
func (d *Coordinator) Step(env *actor.Env, ev *actor.Event) {
	d.cursor.BeforeLarge = env.BeforeLarge
	switch ev.Kind {
	case actor.Start:
		d.nonce = env.Rand.Uint64()
	case actor.Tick:
		if ev.Token == tickToken {
			d.tick(env)
		}
	case actor.Received:
		body, _ := ev.Body.([]byte)
		if t, err := wire.DecodeTalk(body); err == nil {
			d.receive(env, uint32(ev.Token), &t)
		}
	case AskRequest:
		d.take(env, ev.From, ev.Body.(*Request))
	case feed.SessionClosed:
		d.take(env, ev.From, &Request{GroupAsk: wire.GroupAsk{Op: wire.OpLeave, Orderly: ev.Token == Orderly}})
	case SaveRequest:
		e := ev.Body.(*Request)
		e.session, e.came, d.stops, d.hurried = ev.From, env.Now, append(d.stops, e), true
	case CatalogRequest:
		d.editCatalog(env, ev.From, ev.Body.(*Catalog), env.Now+d.o.Timeout)
	default:
		d.takeAnswer(env, ev)
	}
}

// take takes an ask of a session.
func (d *Coordinator) take(env *actor.Env, from actor.ID, e *Request) {
	e.session, e.came, e.Holder = from, env.Now, d.nonce+uint64(from.N)
	d.waiting = append(d.waiting, e)
}

// answer sends a request back to who has asked.
func (d *Coordinator) answer(env *actor.Env, e *Request, err error) {
	e.answered = true
	if err != nil {
		e.Answer = wire.GroupAnswer{Err: err}
	}
	if e.inbound != nil {
		e.inbound.say(e)
	} else if e.Owner != nil {
		env.Tell(e.session, actor.Event{Kind: AskReply, Body: e})
	}
}

// giveUp answers a request if it has waited too long, and says whether it has.
func (d *Coordinator) giveUp(env *actor.Env, e *Request) bool {
	late := env.Now-e.came >= d.o.Timeout+WatchMax || e.Op != wire.OpWatch && env.Now-e.came >= d.o.Timeout ||
		e.Op == wire.OpExtend && env.Now-e.came >= extendMax
	if late {
		d.refuse(env, e, fmt.Errorf("bucket %d: %w: its leader did not answer in time", d.o.Bucket, event.ErrUnavailable))
	}
	return late
}

// changingOps are those whose caller must not take a missing answer for a refusal.
var changingOps = []wire.GroupOp{
	wire.OpAck, wire.OpFail, wire.OpReplay, wire.OpReturn, wire.OpExtend, wire.OpRevive, wire.OpDiscard,
}

// refuse answers a request that no leader has answered.
func (d *Coordinator) refuse(env *actor.Env, e *Request, why error) {
	if e.sentAt != 0 && slices.Contains(changingOps, e.Op) {
		why = fmt.Errorf("bucket %d: %w: its leader did not confirm it", d.o.Bucket, event.ErrTimeout)
	}
	d.answer(env, e, why)
}

func (d *Coordinator) isBusy() bool {
	return len(d.waiting)+len(d.inbounds)+len(d.tables) > 0 || d.call != nil
}

func (d *Coordinator) leads() bool { return d.known && d.lead.Leader == d.o.Node }

// Flush ends a batch of events.
func (d *Coordinator) Flush(env *actor.Env) {
	if d.known {
		d.route(env)
	}
	d.countQueued()
	for _, t := range d.tables {
		t.work(env)
	}
	d.tables = slices.DeleteFunc(d.tables, func(t *table) bool { return t.closed })
	d.speak(env)
	if len(d.stops) > 0 && !slices.ContainsFunc(d.tables, func(t *table) bool { return t.isUnsaved() }) {
		for _, e := range d.stops {
			d.answer(env, e, nil)
		}
		d.stops = nil
	}
	if d.timed || !d.isBusy() {
		return
	}
	d.timed = true
	env.After(tickEvery, tickToken)
	if !d.known {
		d.survey(env)
	}
}

// route passes on what waits, if it is known where to.
func (d *Coordinator) route(env *actor.Env) {
	waiting := d.waiting
	d.waiting = nil
	for _, e := range waiting {
		switch {
		case e.inbound != nil && !d.serves(e.inbound): // its coordinator will find out who leads
		case d.leads():
			d.serve(env, e)
		case d.lead.Leader >= 0:
			d.forward(env, e)
		case d.lead.For >= leaderlessMax:
			d.refuse(env, e, replica.LeaderlessError(d.o.Bucket))
		default:
			d.waiting = append(d.waiting, e)
		}
	}
	d.inbounds = slices.DeleteFunc(d.inbounds, func(in *inbound) bool { return !d.serves(in) })
}

// serve takes a request to its table.
func (d *Coordinator) serve(env *actor.Env, e *Request) {
	if e.Op == wire.OpLeave {
		for _, t := range d.tables {
			t.queue = append(t.queue, &Request{GroupAsk: e.GroupAsk, came: e.came})
		}
		d.answer(env, e, nil)
		return
	}
	i := slices.IndexFunc(d.tables, func(t *table) bool { return t.id == e.Group && !t.closed })
	if e.Op == wire.OpDropped || i < 0 && e.Op == wire.OpUnwatch {
		if i >= 0 {
			d.tables[i].fail(env, wire.GroupAnswer{Gone: true})
		}
		d.answer(env, e, nil)
		return
	}
	if i < 0 {
		i, d.tables = len(d.tables), append(d.tables, d.openTable(env, e.Group))
	}
	t := d.tables[i]
	t.queue, t.used, t.consumed = append(t.queue, e), env.Now, t.consumed || e.Op == wire.OpDeal || e.Op == wire.OpWatch
}

func (d *Coordinator) tick(env *actor.Env) {
	d.timed = false
	d.waiting = slices.DeleteFunc(d.waiting, func(e *Request) bool { return d.giveUp(env, e) })
	d.tickChannels(env)
	for _, t := range d.tables {
		t.tick(env)
	}
	d.checkCatalog(env)
	d.known = d.known && d.isBusy()
	if d.known {
		d.survey(env)
	} else {
		d.cursor = segment.Cursor{}
	}
}

// survey asks the home who leads.
func (d *Coordinator) survey(env *actor.Env) {
	if d.surveyed {
		return
	}
	d.surveyed = true
	d.askGateway(env, nil, func(env *actor.Env, s *replica.Survey) {
		was := d.lead
		d.time, d.upgraded = s.Time, s.Upgraded
		d.surveyed, d.lead, d.known = false, s.State.Leadership, d.timed || d.isBusy()
		if was.Leader != d.lead.Leader || was.Term != d.lead.Term {
			d.beginAnew(env)
		}
	})
}

// beginAnew gives up what was known under an earlier leader. The asks that have no answer go to the next one.
func (d *Coordinator) beginAnew(env *actor.Env) {
	d.hangUp()
	for _, t := range d.tables {
		env.Hooks.Sometimes("dealer: group given up with the lead")
		t.reopen(env)
	}
}
