// Package coordinator is the group coordinator: the actor that serves consumer groups. Each node has one coordinator
// for each bucket. The coordinator uses the bucket's gateway as a session does, by appends, lookups and fetches.
//
// A session sends an ask, one operation on a group, to the coordinator of its own node. If that node leads the bucket,
// the coordinator keeps a table for each group that is in use: the state of the group (node/group) and the asks that
// wait for it. Otherwise the coordinator passes the asks on to the coordinator of the leader (channel.go). Progress is
// stored by appends with an expected version (saving.go, batches.go), so of two coordinators that both believe that
// they lead, only one can go on.
//
// A coordinator that nobody asks does nothing, and has no timer.
package coordinator

import (
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/shares"
	"sierradb/node/feed"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// The kinds of events between a coordinator and the sessions of its node.
const (
	AskRequest     actor.Kind = iota + 112 // Body is a *Request, to the coordinator
	AskReply                               // the same *Request, answered
	CatalogRequest                         // Body is a *Catalog, to any coordinator
	CatalogReply                           // the same *Catalog, answered
	SaveRequest                            // Body is a *Request without an ask: the node is about to stop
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
	Part                *shares.Part  // their account with the node's memory, which may leave less; nil: none
	ReadAhead           int64         // with a Part: the most bytes that groups take without need
	Timeout             actor.Instant // after which an ask that still waits is answered with an error
}

// Request carries one ask from a session to the coordinator, which fills in Answer and sends the same value back.
type Request struct {
	Owner  any // for the session, untouched by the coordinator; nil: the session wants no answer
	Bucket int // for the session, too
	wire.GroupAsk
	Answer wire.GroupAnswer

	session  actor.ID // the session that has asked, if it is on this node
	inbound  *inbound // otherwise the channel on which the ask came, under number
	number   uint64
	came     actor.Instant
	sentAt   actor.Instant // when the ask was sent to another node; 0: never
	survey   uint64        // the number of the table's survey that the ask waits for; 0: none
	answered bool
}

// Coordinator is the actor that serves the consumer groups of one bucket on one node.
type Coordinator struct {
	o       Options
	nonce   uint64 // drawn at the start: tells this node's sessions from those of other nodes and earlier starts
	started int64  // the wall clock at the start

	lead     event.Leadership
	time     replica.Time // of the bucket, as old as lead
	surveys  uint64       // how often the gateway has told the time
	upgraded bool         // the store has format 5, as far as the gateway has said
	known    bool         // lead is at most a tick old
	surveyed bool         // the gateway has been asked for lead, and has not answered yet
	timed    bool         // the timer is set

	waiting  []*Request // asks that wait for a leader, in order
	call     *call      // the channel to the coordinator of the leader; nil: there is none
	inbounds []*inbound // the channels from other coordinators
	tables   []*table
	stops    []*Request // SaveRequests that wait until all progress is saved
	hurried  bool       // the node is about to stop: progress is saved at once

	usesBatches bool     // the store has format 7, as far as the gateway has said
	batches     *batches // nil until a table needs them

	queued    int           // events that all tables have in memory, as of this batch
	unstored  int           // bytes of the reasons of parked events that the tables have in memory
	explained int           // and of the reasons of open events
	checkedAt actor.Instant // when the catalog was last asked whether the groups of the tables still exist
	roundAt   actor.Instant // when the groups that had changed were last asked for their progress
	passedAt  actor.Instant // and those that had only passed over events

	cursor  segment.Cursor
	appends map[*event.Append]afterAppend // that are under way
}

const (
	tickToken = 1
	// leaderlessMax is how long asks wait for a leader that nobody knows, as appends do.
	leaderlessMax = 3 * replica.RoundTripMax
	// extendMax is how long an ask to extend leases waits. The consumer has to get on, or its leases in other buckets
	// would end.
	extendMax = 2 * replica.RoundTripMax
	// WatchMax is the longest time that a watch, a consumer's wait for events, lasts. So nothing stays of a watch whose
	// node is gone.
	WatchMax = 2 * actor.Second
)

// New returns the coordinator of a bucket.
func New(o Options) *Coordinator {
	return &Coordinator{o: o, appends: make(map[*event.Append]afterAppend)}
}

// Step takes one event.
func (c *Coordinator) Step(env *actor.Env, ev *actor.Event) {
	c.cursor.BeforeLarge = env.BeforeLarge
	switch ev.Kind {
	case actor.Start:
		c.nonce, c.started = env.Rand.Uint64(), env.Wall
	case actor.Tick:
		if ev.Token == tickToken {
			c.tick(env)
		}
	case actor.Received:
		body, _ := ev.Body.([]byte)
		if t, err := wire.DecodeTalk(body); err == nil {
			c.receive(env, uint32(ev.Token), &t)
		}
	case AskRequest:
		c.take(env, ev.From, ev.Body.(*Request))
	case feed.SessionClosed:
		c.take(env, ev.From, &Request{GroupAsk: wire.GroupAsk{Op: wire.OpLeave, Orderly: ev.Token == Orderly}})
	case SaveRequest:
		e := ev.Body.(*Request)
		e.session, e.came, c.stops = ev.From, env.Now, append(c.stops, e)
		c.hurry()
	case CatalogRequest:
		c.editCatalog(env, ev.From, ev.Body.(*Catalog), env.Now+c.o.Timeout)
	default:
		c.takeAnswer(env, ev)
	}
}

// take queues an ask of a session on this node.
func (c *Coordinator) take(env *actor.Env, from actor.ID, e *Request) {
	e.session, e.came, e.Holder = from, env.Now, c.nonce+uint64(from.N)
	c.waiting = append(c.waiting, e)
}

// answer sends a request back to the session or the coordinator that has asked.
func (c *Coordinator) answer(env *actor.Env, e *Request, err error) {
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

// giveUp refuses a request that has waited too long, and reports whether it has done so.
func (c *Coordinator) giveUp(env *actor.Env, e *Request) bool {
	late := env.Now-e.came >= c.o.Timeout+WatchMax || e.Op != wire.OpWatch && env.Now-e.came >= c.o.Timeout ||
		e.Op == wire.OpExtend && env.Now-e.came >= extendMax
	if late {
		c.refuse(env, e, fmt.Errorf("bucket %d: %w: its leader did not answer in time", c.o.Bucket, event.ErrUnavailable))
	}
	return late
}

// changingOps are the operations that change a group. Their caller must not take a missing answer for a refusal.
var changingOps = []wire.GroupOp{
	wire.OpAck, wire.OpFail, wire.OpReplay, wire.OpReturn, wire.OpExtend, wire.OpRevive, wire.OpDiscard, wire.OpRetry,
	wire.OpPostpone,
}

// refuse answers a request that no leader has answered.
func (c *Coordinator) refuse(env *actor.Env, e *Request, why error) {
	if e.sentAt != 0 && slices.Contains(changingOps, e.Op) {
		why = fmt.Errorf("bucket %d: %w: its leader did not confirm it", c.o.Bucket, event.ErrTimeout)
	}
	c.answer(env, e, why)
}

func (c *Coordinator) isBusy() bool {
	return len(c.waiting)+len(c.inbounds)+len(c.tables) > 0 || c.call != nil
}

func (c *Coordinator) leads() bool { return c.known && c.lead.Leader == c.o.Node }

// Flush ends a batch of events.
func (c *Coordinator) Flush(env *actor.Env) {
	if c.known {
		c.route(env)
	}
	c.countQueued()
	for _, t := range c.tables {
		t.work(env)
	}
	c.beginRound(env)
	for _, t := range c.tables {
		t.save(env)
	}
	c.saveBatch(env)
	c.tables = slices.DeleteFunc(c.tables, func(t *table) bool { return t.closed })
	if len(c.tables) == 0 {
		c.batches = nil
	}
	c.o.Part.Set(c.EventMemory())
	c.speak(env)
	if len(c.stops) > 0 && !slices.ContainsFunc(c.tables, func(t *table) bool { return t.isUnsaved() }) {
		for _, e := range c.stops {
			c.answer(env, e, nil)
		}
		c.stops = nil
	}
	if c.timed || !c.isBusy() {
		return
	}
	c.timed = true
	env.After(replica.UntilTick(env.Now), tickToken)
	if !c.known {
		c.survey(env)
	}
}

// route serves the waiting asks if this node leads, and otherwise forwards them to the leader, if a leader is known.
func (c *Coordinator) route(env *actor.Env) {
	waiting := c.waiting
	c.waiting = nil
	opened := len(c.tables)
	for _, e := range waiting {
		switch {
		case e.inbound != nil && !c.serves(e.inbound): // its coordinator will find out who leads
		case c.leads():
			c.serve(env, e)
		case c.lead.Leader >= 0:
			c.forward(env, e)
		case c.lead.For >= leaderlessMax:
			c.refuse(env, e, replica.LeaderlessError(c.o.Bucket))
		default:
			c.waiting = append(c.waiting, e)
		}
	}
	if len(c.tables) > opened {
		c.loadTables(env, slices.Clone(c.tables[opened:]))
	}
	c.inbounds = slices.DeleteFunc(c.inbounds, func(in *inbound) bool { return !c.serves(in) })
}

// serve puts a request into the queue of its group's table, and opens the table if necessary.
func (c *Coordinator) serve(env *actor.Env, e *Request) {
	if e.Op == wire.OpLeave {
		for _, t := range c.tables {
			t.queue = append(t.queue, &Request{GroupAsk: e.GroupAsk, came: e.came})
		}
		c.answer(env, e, nil)
		return
	}
	t := c.tableOf(e.Group)
	if e.Op == wire.OpDropped || t == nil && e.Op == wire.OpUnwatch {
		if t != nil {
			t.fail(env, wire.GroupAnswer{Gone: true})
		}
		c.answer(env, e, nil)
		return
	}
	if t == nil {
		t = c.openTable(env, e.Group)
		c.tables = append(c.tables, t)
	}
	t.queue, t.used, t.consumed = append(t.queue, e), env.Now, t.consumed || e.Op == wire.OpDeal || e.Op == wire.OpWatch
}

func (c *Coordinator) tick(env *actor.Env) {
	c.timed = false
	c.waiting = slices.DeleteFunc(c.waiting, func(e *Request) bool { return c.giveUp(env, e) })
	c.tickChannels(env)
	for _, t := range c.tables {
		t.tick(env)
	}
	c.checkCatalog(env)
	c.known = c.known && c.isBusy()
	if c.known {
		c.survey(env)
	} else {
		c.cursor = segment.Cursor{}
	}
}

// survey asks the gateway which node leads the bucket.
func (c *Coordinator) survey(env *actor.Env) {
	if c.surveyed {
		return
	}
	c.surveyed = true
	c.askGateway(env, nil, func(env *actor.Env, s *replica.Survey) {
		was := c.lead
		c.time, c.upgraded = s.Time, s.Upgraded
		c.surveys++
		c.usesBatches = c.usesBatches || s.Format >= segment.Format7
		c.surveyed, c.lead, c.known = false, s.State.Leadership, c.timed || c.isBusy()
		if was.Leader != c.lead.Leader || was.Term != c.lead.Term {
			c.beginAnew(env)
		}
	})
}

// beginAnew drops what was known under an earlier leader. The asks that have no answer go to the next leader.
func (c *Coordinator) beginAnew(env *actor.Env) {
	c.hangUp()
	if len(c.tables) > 0 {
		env.Hooks.Sometimes("coordinator: group given up with the lead")
	}
	c.dropBatches(env)
}
