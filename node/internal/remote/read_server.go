package remote

import (
	"fmt"
	"maps"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/logpoint"
	"sierradb/node/feed"
	"sierradb/node/replica"
	"sierradb/node/wire"
	"sierradb/vfs"
)

// ReadServer is the actor that reads a bucket for other nodes. It runs beside the replica, which would hold up appends
// if it read the frames itself.
type ReadServer struct {
	Bucket     event.BucketID
	Partitions int // of the whole store
	// Share is the bucket's share of memory. A merge asks all buckets at once, and what is sent is kept until it arrives.
	Share int64

	inbounds []*inbound // oldest first
	timed    bool       // the timer is set
	asked    int        // lookups and surveys that the replica has not answered
	cursor   segment.Cursor
	attempt  vfs.Attempt        // of readEvents
	plan     []segment.Position // scratch of appendEvents, with events
	events   []byte
}

// ReadServerID is the actor id of a bucket's read server.
func ReadServerID(b event.BucketID) actor.ID { return actor.ID{Role: actor.ReadServer, N: uint32(b)} }

// inbound is the read server's side of a conversation.
type inbound struct {
	line
	subscribers map[uint64]*subscriber     // by the id of the ask that made them
	open        map[uint64]*replica.Lookup // those that the replica has, by the id of their asks
	// The requests that the replica has answered; their frames are read when the line has room. Lookups take turns with
	// the rest, so that they don't wait for the frames of hundreds of subscribers. A read index stays behind the fetches.
	lookups, answered []*request
	lookupsTurn       bool
	coldFetches       int // that have left answered, and return to it when their loads end
	heard             actor.Instant
	owesWord          bool   // the reader wants to hear how far this side is
	nudged            uint64 // the last packet after which it was told that the window is full
	over              bool
}

// subscriber is one of the replica's, for a session of another node.
type subscriber struct {
	*feed.Subscriber                     // nil until the replica has answered
	rest             []feed.FetchedEvent // fetched, and too many for one reply
	gone             bool
	withTrimmed      bool // it has asked for wire.Reply.OnlyTrimmed
}

// request is an ask on its way.
type request struct {
	inbound      *inbound
	subscriber   *subscriber
	reply        wire.Reply
	events       []feed.FetchedEvent
	fetch        bool // the ask is one
	overtakes    bool // see inbound.lookups
	hasWaited    bool // for a load
	bytesMax     int  // see wire.Ask.FetchBytes
	previewAbove int  // see wire.Ask.PreviewAbove
}

// inboundIdleMax is how long a reader may be silent. It speaks each second as long as it wants anything.
const inboundIdleMax = 4 * replica.RoundTripMax

// askedMax is how many lookups and surveys a read server leaves with its replica before it takes no further packets.
// Readers give up and ask again, so nothing else would bound the mailbox of a replica whose disk hangs (rule S21).
const askedMax = 1 << 16

// Step takes one event.
func (rs *ReadServer) Step(env *actor.Env, ev *actor.Event) {
	switch ev.Kind {
	case actor.Received:
		body, _ := ev.Body.([]byte)
		if p, err := wire.DecodePacket(body); err == nil {
			rs.receive(env, uint32(ev.Token), &p)
		}
	case actor.Tick:
		rs.timed = false
		for _, in := range rs.inbounds {
			if env.Now-in.heard >= inboundIdleMax {
				rs.end(env, in)
			}
		}
	case replica.LookupReply:
		rs.asked--
		rs.lookedUp(env, ev.Body.(*replica.Lookup))
	case feed.FetchReply:
		f := ev.Body.(*feed.Fetch)
		f.Owner.(*request).takeFetch(f).done()
	case actor.Loaded:
		ev.Body.(*request).loaded()
	case replica.SurveyReply:
		rs.asked--
		s := ev.Body.(*replica.Survey)
		req := s.Owner.(*request)
		req.reply.Next = s.Next
		req.done()
	}
}

// receive takes a packet. A conversation that this read server does not know begins only if nothing of it has been
// answered: else an earlier life of the node had it, or it was given up.
func (rs *ReadServer) receive(env *actor.Env, node uint32, p *wire.Packet) {
	i := slices.IndexFunc(rs.inbounds, func(in *inbound) bool {
		return in.head.Conversation == p.Conversation &&
			!in.over
	})
	if i < 0 {
		i = len(rs.inbounds)
		rs.inbounds = append(rs.inbounds, &inbound{subscribers: make(map[uint64]*subscriber), line: line{
			node: node, to: replica.ID(rs.Bucket), kind: []byte{wire.KindReplies},
			head: wire.Packet{Conversation: p.Conversation, ReadServer: 1 + env.Rand.Uint64n(1<<62)},
		}, open: make(map[uint64]*replica.Lookup)})
	}
	in := rs.inbounds[i]
	if p.Over || p.Acked > in.sent {
		rs.end(env, in)
		if !p.Over {
			in.end(env)
		}
		return
	}
	in.heard = env.Now
	if rs.asked >= askedMax {
		p.Body = nil // as if it were lost: the reader sends it again, or goes to another node
	}
	for _, body := range in.take(env, p) {
		items, _ := wire.Items(body)
		for _, item := range items {
			if a, err := wire.DecodeAsk(item); err == nil {
				rs.ask(env, in, &a)
			}
		}
	}
	in.owesWord = in.owesWord || len(p.Body) == 0 || in.lacks()
}

// end gives up a conversation, and what the replica holds for it.
func (rs *ReadServer) end(env *actor.Env, in *inbound) {
	for _, id := range slices.Sorted(maps.Keys(in.subscribers)) {
		rs.dropSubscriber(env, in, id)
	}
	in.over = true
	in.answered = nil
	in.lookups = nil
}

func (rs *ReadServer) dropSubscriber(env *actor.Env, in *inbound, id uint64) {
	if s := in.subscribers[id]; s != nil {
		delete(in.subscribers, id)
		s.gone = true
		if s.Subscriber != nil {
			env.Tell(replica.ID(rs.Bucket), actor.Event{Kind: feed.Unsubscribe, Body: s.Subscriber})
		}
	}
}

// ask passes an ask on to the replica.
func (rs *ReadServer) ask(env *actor.Env, in *inbound, a *wire.Ask) {
	req := &request{inbound: in, reply: wire.Reply{ID: a.ID}, bytesMax: a.FetchBytes, previewAbove: a.PreviewAbove}
	req.overtakes = a.Kind != wire.AskFetch && a.Selection.Kind != replica.ReadIndex
	to := replica.ID(rs.Bucket)
	outside := func(s event.Source) bool { return int(s.Partition) >= event.WithOwn(rs.Partitions) }
	switch {
	case outside(event.Source{Partition: a.Selection.Partition}) || slices.ContainsFunc(a.Sources, outside):
		req.reply.Err = fmt.Errorf("%w: partitions are 0 to %d", event.ErrInvalid, rs.Partitions-1)
		req.done()
	case a.Kind == wire.AskDrop:
		rs.dropSubscriber(env, in, a.Subscriber)
		if l := in.open[a.ID]; l != nil {
			env.Tell(to, actor.Event{Kind: replica.Abandon, Body: l})
		}
	case a.Kind == wire.AskNumbers:
		rs.asked++
		env.Tell(to, actor.Event{Kind: replica.SurveyRequest, Body: &replica.Survey{Owner: req, Sources: a.Sources}})
	case a.Kind == wire.AskFetch:
		rs.fetch(env, req, a)
	case a.Kind == wire.AskLookup:
		l := &replica.Lookup{
			Owner: req, Selection: a.Selection, AllPartitions: a.AllPartitions,
			Resume: a.Resume, BeforeRestore: a.BeforeRestore,
			Subscription: feed.Subscription{
				Sources: a.Sources, Next: a.Next, Behind: a.Behind, Known: a.Known, AtEnd: a.AtEnd, Since: a.Since,
				Filter: a.Filter, WithTrimmed: a.WithTrimmed,
				CountsMissed: true, // an ask does not say whether its subscriber counts them
			},
		}
		l.SetReadIndex(logpoint.ReadIndex{Point: a.ReadIndex}) // the tick of its poll is none of this node's clock
		if a.Selection.Kind == event.Subscribe {
			req.subscriber = &subscriber{withTrimmed: a.WithTrimmed.IsAsked}
			in.subscribers[a.ID] = req.subscriber
			if a.Fetches {
				l.Fetch = &feed.Fetch{Limit: a.FetchLimit}
			}
		}
		in.open[a.ID] = l
		rs.asked++
		env.Tell(to, actor.Event{Kind: replica.LookupRequest, Body: l})
	}
}

// fetch takes what is left of the last fetch, or asks the replica.
func (rs *ReadServer) fetch(env *actor.Env, req *request, a *wire.Ask) {
	s := req.inbound.subscribers[a.Subscriber]
	req.subscriber, req.fetch = s, true
	switch {
	case s == nil || s.Subscriber == nil:
		req.reply.FetchErr = Moved(rs.Bucket)
		req.done()
	case len(s.rest) > 0:
		n := min(len(s.rest), a.FetchLimit)
		req.events, s.rest, req.reply.Broken = s.rest[:n:n], s.rest[n:], true // more may have come since
		req.done()
	default:
		f := &feed.Fetch{Owner: req, Subscriber: s.Subscriber, Limit: a.FetchLimit, AtOnce: a.AtOnce}
		env.Tell(replica.ID(rs.Bucket), actor.Event{Kind: feed.FetchRequest, Body: f})
	}
}

// Moved is the answer to a fetch whose subscriber is gone, since another replica serves its node now. Its session
// subscribes anew.
func Moved(b event.BucketID) error {
	return fmt.Errorf("bucket %d: %w: another replica of it has to be asked", b, event.ErrUnavailable)
}

// lookedUp takes the answer to a lookup.
func (rs *ReadServer) lookedUp(env *actor.Env, l *replica.Lookup) {
	req := l.Owner.(*request)
	delete(req.inbound.open, req.reply.ID)
	if l.Subscriber != nil {
		req.subscriber.Subscriber = l.Subscriber
		if req.subscriber.gone {
			env.Tell(replica.ID(rs.Bucket), actor.Event{Kind: feed.Unsubscribe, Body: l.Subscriber})
			return
		}
	} else if req.subscriber != nil {
		rs.dropSubscriber(env, req.inbound, req.reply.ID)
	}
	m := &req.reply
	m.Err = l.Err
	m.EndLost = l.EndLost
	m.Found = l.Found
	m.Last = l.Last
	m.Next = l.Next
	m.Streams = l.Streams
	m.First, m.Rules = l.First, l.Rules
	m.Format = l.Format
	m.Purged, m.Erased = l.Purged, l.Erased
	m.Lost = l.Lost
	m.Applied = l.Applied
	if l.Behind != nil {
		m.Behind = *l.Behind
	}
	for _, p := range l.Positions {
		req.events = append(req.events, feed.FetchedEvent{Position: p})
	}
	if l.Fetch != nil {
		req.takeFetch(l.Fetch)
	}
	req.done()
}

func (req *request) takeFetch(f *feed.Fetch) *request {
	for i := range f.Events {
		f.Events[i].Recent = nil // it would be kept in memory while the line is full
	}
	req.events = f.Events
	req.reply.FetchErr = f.Err
	req.reply.FetchBehind = f.Behind
	req.reply.Broken = f.Broken
	if f.Applied != nil {
		req.reply.Fetched, req.reply.MayOutlastPage = f.Applied.Point, f.Applied.MayOutlastPage
	}
	return req
}

func (req *request) done() {
	switch in := req.inbound; {
	case in.over:
	case req.overtakes:
		in.lookups = append(in.lookups, req)
	default:
		in.answered = append(in.answered, req)
	}
}

// awaitLoad lets other requests go first while the disk reads the frames of this one.
func (req *request) awaitLoad(env *actor.Env, a vfs.Attempt) {
	env.Hooks.Sometimes("remote: cold reply postponed")
	env.Out.Loads = append(env.Out.Loads, actor.Load{Attempt: &a, Body: req})
	req.hasWaited = true
	if req.fetch {
		req.inbound.coldFetches++
	}
}

func (req *request) loaded() {
	if in := req.inbound; req.fetch && !in.over {
		in.coldFetches--
		in.answered = slices.Insert(in.answered, 0, req)
		return
	}
	req.done()
}

// waiting returns how many requests wait for the line.
func (in *inbound) waiting() int {
	if in.coldFetches > 0 && len(in.answered) > 0 && !in.answered[0].fetch { // a read index stays behind those, too
		return len(in.lookups)
	}
	return len(in.lookups) + len(in.answered)
}

// next takes the request whose reply is sent next.
func (in *inbound) next() *request {
	queue := &in.answered
	in.lookupsTurn = len(in.lookups) > 0 && (!in.lookupsTurn || in.waiting() == len(in.lookups))
	if in.lookupsTurn {
		queue = &in.lookups
	}
	req := (*queue)[0]
	(*queue)[0], *queue = nil, (*queue)[1:]
	return req
}

// Flush sends the replies that there is room for.
func (rs *ReadServer) Flush(env *actor.Env) {
	rs.cursor.BeforeLarge = env.BeforeLarge
	rs.inbounds = slices.DeleteFunc(rs.inbounds, func(in *inbound) bool { return in.over })
	for _, in := range rs.inbounds {
		rs.reply(env, in)
	}
	if len(rs.inbounds) == 0 {
		rs.cursor = segment.Cursor{}
		rs.plan = nil
		rs.events = nil
	} else if !rs.timed {
		rs.timed = true
		env.After(actor.Second, 0)
	}
}
