// Package coordinator is the group coordinator: the actor that serves consumer groups. Each node has one coordinator
// for each bucket. The coordinator uses the bucket's gateway as a session does, by appends, lookups and fetches.
//
// # The path of an ask
//
// An ask is one operation on a group, such as a read or an acknowledgement. A session sends the ask, in a [Request], to
// the coordinator of its own node. If another node leads the bucket, the coordinator forwards the ask to the
// coordinator of that node (channel.go).
//
// The leader's coordinator keeps a table for each group that is in use. A table has the state of the group (core/group)
// and the asks that wait for the group. The table loads the group's settings from the catalog, and the group's last
// progress from the bucket (loading.go). It then subscribes to the bucket's events (reading.go), and carries out the
// asks in order (asks.go, dealing.go). A table that gets no asks for a minute is closed. A coordinator without tables
// and asks does nothing, and has no timer. One whose consumers only wait takes few ticks (resting.go). A group
// without work takes no part in appends or in the asks of other groups (activity.go, and passed.go in node/feed).
//
// # Changes of leader
//
// Once a second, the tables append the progress of the groups that have changed to the bucket's own partition
// (saving.go, batches.go). These appends have an expected version. So if two coordinators both believe that their nodes
// lead, only one can store progress, and the other closes its tables. A new leader knows no leases: it hands out all
// events again that are open in the last progress. Before a planned change of leader, the progress is stored at once
// (handover.go).
//
// # Tasks
//
// Work that waits for the gateway runs as a task, and a function that may wait takes an *await.Task (gateway.go). A
// task of a table ends at its next answer if the table has been closed. Fetching and dealing events, acknowledging open
// ones, and the survey of each tick are frequent, and use no task.
//
// # Words
//
// The catalog is the list of all groups with their settings, which is stored in bucket 0. A survey asks the gateway for
// the bucket's leader, time and format. A watch is a consumer's wait for events. The package comment of core/group has
// the words for the events of a group.
package coordinator

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/core/status"
	"sierradb/internal/base/shares"
	"sierradb/node/feed"
	"sierradb/node/internal/await"
	"sierradb/node/internal/idle"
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

// ID returns the actor id of a bucket's coordinator.
func ID(b event.BucketID) actor.ID { return actor.ID{Role: actor.Coordinator, N: uint32(b)} }

// Options are the settings of a coordinator.
type Options struct {
	Bucket              event.BucketID
	Buckets, Partitions int // of the whole store
	Node                int
	DataMax             int           // the largest transaction, in bytes
	Memory              int64         // bytes for the events that groups read ahead; 0: no limit
	Part                *shares.Part  // the coordinator's part of the node's memory, which may be less; nil: none
	ReadAhead           int64         // with a Part: the most bytes that groups take without need
	Timeout             actor.Instant // an ask that has waited this long is answered with an error
	Table               *idle.Table   // shows whether the bucket's replica is asleep; nil: the coordinator never rests

	Format func() event.StoreFormat // of the node's store; nil: it has format 7
}

// Coordinator is the actor that serves the consumer groups of one bucket on one node.
type Coordinator struct {
	opts Options
	// nonce is drawn at the start. It distinguishes this node's sessions from those of other nodes and of earlier starts.
	nonce     uint64
	startWall int64 // the wall clock at the start
	hasTimer  bool  // for the next tick

	rests      uint64        // counts the timers of rests; only the last one has an effect
	restsUntil actor.Instant // when that one fires; 0: it has fired

	// What the last survey has said.
	lead        status.Leadership
	time        replica.Time
	lastTrusted replica.Time      // the last time that was not in doubt
	deletions   *deletion.Current // nil if the node has no replica
	surveys     uint64            // how many surveys the gateway has answered
	knowsLead   bool              // lead was right one tick ago at the most
	isSurveying bool              // the gateway has not answered the last survey yet

	unrouted []*Request // the asks that are neither served nor forwarded yet, in order
	outbound *outbound  // the channel to the coordinator of the leader; nil: there is none
	inbounds []*inbound // the channels from other coordinators
	tables   []*table
	batches  *batches // nil until a table needs the batches

	openTables map[uint32]*table // those of tables that are not closed, by the ID of the group
	active     []*table          // those of tables that the next Flush visits

	awaitingTime []*table // the next survey activates these, because it brings the time of the last tick

	unstarted []func(*await.Task) // see startInTurn
	started   int                 // how many such tasks have begun and not ended

	isStopping   bool       // the node is about to stop, so progress is saved at once
	saveRequests []*Request // these wait until all progress is saved
	handOver     handOver

	memoryUse                // of all tables; each Flush counts it anew
	inactiveMemory memoryUse // of the inactive tables

	catalogCheckedAt actor.Instant // when checkCatalog last read the catalog
	roundAt          actor.Instant // when the groups that had changed were last asked for their progress
	passRoundAt      actor.Instant // the same for the groups that had only passed over unwanted events

	cursor  segment.Cursor
	appends map[*event.Append]*await.Task // who waits for the appends that are under way
}

// The tokens of the coordinator's timers.
const (
	tickToken  = 1       // the timer of a rest has this token plus its number
	tableToken = 1 << 63 // the timer of a table has this token plus the ID of the group
)

// New returns the coordinator of a bucket.
func New(o Options) *Coordinator {
	return &Coordinator{opts: o, openTables: make(map[uint32]*table), appends: make(map[*event.Append]*await.Task)}
}

// Step takes one event.
func (c *Coordinator) Step(env *actor.Env, ev *actor.Event) {
	c.cursor.BeforeLarge, c.cursor.Turn = env.BeforeLarge, env.Turn
	switch ev.Kind {
	case actor.Start:
		c.nonce = env.Rand.Uint64()
		c.startWall = env.Wall
	case actor.Tick:
		switch ev.Token {
		case tickToken:
			c.tick(env)
		case tickToken + c.rests:
			c.endRest(env)
		default:
			if t := c.tableOf(uint32(ev.Token)); t != nil && ev.Token >= tableToken {
				t.activate()
			}
		}
	case idle.Nudge: // the replica has woken, and Flush sets the timer
	case actor.Received:
		body, _ := ev.Body.([]byte)
		if talk, err := wire.Decode[wire.Talk](body); err == nil {
			c.receive(env, uint32(ev.Token), &talk)
		}
	case AskRequest:
		c.enqueue(env, ev.From, ev.Body.(*Request))
	case feed.SessionClosed:
		c.enqueue(env, ev.From, &Request{GroupAsk: wire.GroupAsk{Op: wire.OpLeave, Orderly: ev.Token == Orderly}})
	case SaveRequest:
		c.prepareStop(env, ev.From, ev.Body.(*Request))
	case replica.SaveProgress:
		c.prepareHandOver(ev.Token)
	case CatalogRequest:
		from, req := ev.From, ev.Body.(*Catalog)
		deadline := env.Now + c.opts.Timeout
		c.startInTurn(env, func(k *await.Task) {
			req.Err = c.editCatalog(k, req, deadline)
			k.Tell(from, actor.Event{Kind: CatalogReply, Body: req})
		})
	default:
		c.takeGatewayAnswer(env, ev)
	}
}

// Flush ends a batch of events: it routes the new asks, lets the tables work and save, and sends the messages.
func (c *Coordinator) Flush(env *actor.Env) {
	c.startTasks(env)
	if c.knowsLead {
		c.route(env)
	}
	c.countMemory()
	for _, t := range c.active {
		t.work(env)
	}
	c.beginRound(env)
	for _, t := range c.active {
		t.save(env)
	}
	c.saveBatch(env)
	c.deactivate(env)
	if len(c.tables) == 0 {
		c.releaseBatches()
	}
	c.opts.Part.Set(c.EventMemory())
	c.sendMessages(env)
	c.answerSaveRequests(env)
	c.answerHandOver(env)
	c.setTimer(env)
}

func (c *Coordinator) setTimer(env *actor.Env) {
	switch {
	case c.hasTimer:
	case !c.isBusy():
		c.knowsLead = false // no tick would notice that lead is old
	case !c.rest(env):
		c.hasTimer = true
		env.After(replica.UntilTick(env.Now), tickToken)
		if !c.knowsLead {
			c.survey(env)
		}
	}
}

func (c *Coordinator) isBusy() bool {
	return len(c.unrouted)+len(c.inbounds)+len(c.tables) > 0 || c.outbound != nil
}

func (c *Coordinator) leads() bool { return c.knowsLead && c.lead.Leader == c.opts.Node }

// route serves the waiting asks if this node leads, and otherwise forwards them to the leader, if a leader is known.
func (c *Coordinator) route(env *actor.Env) {
	requests := c.unrouted
	c.unrouted = nil
	tablesBefore := len(c.tables)
	for _, req := range requests {
		switch {
		case req.inbound != nil && !c.serves(req.inbound): // the sender will find out who leads
		case c.leads():
			c.serve(env, req)
		case c.lead.Leader >= 0:
			c.forward(env, req)
		case c.lead.For >= leaderlessMax:
			c.refuse(env, req, replica.LeaderlessError(c.opts.Bucket))
		default:
			c.unrouted = append(c.unrouted, req)
		}
	}
	if len(c.tables) > tablesBefore {
		await.Go(env, func(k *await.Task) { c.loadTables(k, slices.Clone(c.tables[tablesBefore:])) })
	}
	c.inbounds = slices.DeleteFunc(c.inbounds, func(in *inbound) bool { return !c.serves(in) })
}

// serve puts a request into the queue of its group's table, and opens the table if necessary.
func (c *Coordinator) serve(env *actor.Env, req *Request) {
	if req.Op == wire.OpLeave { // a closed connection concerns all groups
		for _, t := range c.tables {
			t.queue = append(t.queue, &Request{GroupAsk: req.GroupAsk, arrivedAt: req.arrivedAt})
			t.activate()
		}
		c.answer(env, req, nil)
		return
	}
	if req.Op == wire.OpTime {
		c.startInTurn(env, func(k *await.Task) { c.tellTime(k, req) })
		return
	}
	t := c.tableOf(req.Group)
	if req.Op == wire.OpDropped || t == nil && req.Op == wire.OpUnwatch {
		if t != nil {
			t.fail(env, wire.GroupAnswer{Gone: true})
		}
		c.answer(env, req, nil)
		return
	}
	if t == nil {
		t = c.openTable(env, req.Group)
	}
	t.queue = append(t.queue, req)
	t.usedAt = env.Now
	t.activate()
	if req.Op == wire.OpDeal || req.Op == wire.OpPeek || req.Op == wire.OpWatch {
		t.hasConsumers = true
	}
}

func (c *Coordinator) tick(env *actor.Env) {
	c.hasTimer = false
	c.unrouted = c.refuseOverdue(env, c.unrouted)
	c.tickChannels(env)
	c.tickTables(env)
	if len(c.tables) > 0 && env.Now-c.catalogCheckedAt >= checkEvery {
		await.Go(env, c.checkCatalog)
	}
	c.knowsLead = c.knowsLead && c.isBusy()
	if c.knowsLead {
		c.survey(env)
	} else {
		c.cursor = segment.Cursor{}
	}
}

// survey asks the gateway for the leader and the time of the bucket, unless a survey is under way.
func (c *Coordinator) survey(env *actor.Env) {
	if !c.isSurveying {
		c.isSurveying = true
		c.sendSurvey(env, &replica.Survey{Owner: c, ForGroups: true})
	}
}

func (c *Coordinator) takeSurvey(env *actor.Env, s *replica.Survey) {
	previous := c.lead
	c.isSurveying = false
	c.surveys++
	c.lead = s.State.Leadership
	c.knowsLead = c.hasTimer || c.isBusy() // without a timer, no tick would notice that lead is old
	c.time = s.Time
	c.deletions = s.Deletions
	c.noteHandOver(s.IsHandingOver)
	if s.Time.Doubt == status.ClockTrusted {
		c.lastTrusted = s.Time
	}
	for _, t := range c.awaitingTime {
		t.activate()
	}
	c.awaitingTime = nil
	if previous.Leader != c.lead.Leader || previous.Term != c.lead.Term {
		c.leaderChanged(env)
	}
}

// leaderChanged drops what was known under the previous leader. The asks without an answer are routed again.
func (c *Coordinator) leaderChanged(env *actor.Env) {
	c.closeOutbound()
	if len(c.tables) > 0 {
		env.Hooks.Sometimes("coordinator: group given up with the lead")
	}
	c.dropBatches(env)
}
