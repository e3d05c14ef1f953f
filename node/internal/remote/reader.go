package remote

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/feed"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// Reader takes the place of a replica for those who read. It is a part of the bucket's gateway.
type Reader struct {
	o     *replica.Options
	relay *replica.Relay // knows who leads
	salt  uint64

	line       *line     // nil between two conversations
	readServer uint64    // what the other side calls it, 0 until it has spoken
	asks       []byte    // for the next packet
	isAwaited  bool      // somebody waits for the effect of those; else they leave with the next tick
	room       [128]byte // in which an ask is encoded
	contact    uint32    // of the relay, when the conversation began
	failed     []uint32  // hosts that could not serve since the last one did
	quiet      int       // ticks since the conversation last got on
	unsaid     int       // ticks since this side last sent anything
	patience   int       // how often in a row a conversation has ended by silence
	resting    bool      // all hosts have failed: none is asked before the next tick

	lastID      uint64
	questions   map[uint64]*question
	hurried     int // of these, how many don't wait for new events
	subscribers map[*feed.Subscriber]*subscription
	sessions    map[actor.ID]int // how many subscribers and questions each session has
	reply       wire.Reply       // scratch
	segment     uint64           // the last one that frames came from
	name        string           // of its file, for errors
	unserved    replica.Unserved
	began       actor.Instant // the conversation
}

// question is a lookup, a fetch or a survey that has no answer.
type question struct {
	from   actor.ID
	came   actor.Instant
	lookup *replica.Lookup
	fetch  *feed.Fetch
	survey *replica.Survey
	tries  int   // hosts that have failed it
	why    error // the last of them has

	isAbandoned bool // no other host is asked
}

// subscription is a subscriber at the read server. The session knows it by a feed.Subscriber that belongs to no feed.
type subscription struct {
	id      uint64
	session actor.ID
	sources int
	fetch   uint64 // id of its open fetch, 0 for none
}

const (
	// silentTicks is how long a conversation may not get on: a packet that shows a loss, the packet again, and the
	// ticks between.
	silentTicks = 25
	// hurriedTicks is how often the reader speaks while it waits for an answer that should have come, idleTicks
	// otherwise. A conversation without questions and subscribers ends after that.
	hurriedTicks, idleTicks = 2, 10
	// hopeMax is how long hosts are asked in turn that say that they can't serve: as long as an election may take.
	hopeMax = 3 * replica.RoundTripMax
	// numbersMax is how long a survey waits for the numbers of events.
	numbersMax = replica.RoundTripMax
)

// NewReader returns a reader that goes by the map that o has at any time. salt is that of the store.
func NewReader(o *replica.Options, relay *replica.Relay, salt uint64) *Reader {
	return &Reader{
		o: o, relay: relay, salt: salt, questions: make(map[uint64]*question),
		subscribers: make(map[*feed.Subscriber]*subscription), sessions: make(map[actor.ID]int),
	}
}

// Lookup takes a lookup.
func (r *Reader) Lookup(env *actor.Env, from actor.ID, l *replica.Lookup) {
	r.add(env, &question{from: from, came: env.Now, lookup: l})
}

// Numbers fills in the numbers that a survey asks for, as far as they come in time, and answers it.
func (r *Reader) Numbers(env *actor.Env, from actor.ID, s *replica.Survey) {
	r.add(env, &question{from: from, came: env.Now, survey: s})
}

// Fetch takes a fetch, or returns false if its subscriber is none of this conversation.
func (r *Reader) Fetch(env *actor.Env, f *feed.Fetch) bool {
	s := r.subscribers[f.Subscriber]
	if s != nil {
		clear(f.Events) // they refer to frames
		s.fetch = r.add(env, &question{from: s.session, came: env.Now, fetch: f})
	}
	return s != nil
}

func (q *question) isHurried() bool { return q.fetch == nil || q.fetch.AtOnce }

func (r *Reader) add(env *actor.Env, q *question) (id uint64) {
	r.lastID++
	r.questions[r.lastID] = q
	r.count(q.from, 1)
	if q.isHurried() {
		r.hurried++
	}
	if r.line != nil {
		r.say(env, r.askOf(r.lastID, q))
	}
	return r.lastID
}

func (r *Reader) remove(id uint64) *question {
	q := r.questions[id]
	if q != nil {
		delete(r.questions, id)
		r.count(q.from, -1)
		if q.isHurried() {
			r.hurried--
		}
	}
	return q
}

func (r *Reader) count(session actor.ID, n int) {
	r.sessions[session] += n
	if r.sessions[session] == 0 {
		delete(r.sessions, session)
	}
}

// open returns the ids of all questions, oldest first.
func (r *Reader) open() []uint64 { return slices.Sorted(maps.Keys(r.questions)) }

// openOf is open for the questions of one session.
func (r *Reader) openOf(session actor.ID) (ids []uint64) {
	for id, q := range r.questions { //det:ok they are sorted
		if q.from == session {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

func (r *Reader) askOf(id uint64, q *question) *wire.Ask {
	switch {
	case q.survey != nil:
		return &wire.Ask{ID: id, Kind: wire.AskNumbers, Sources: q.survey.Sources}
	case q.fetch != nil:
		return &wire.Ask{
			ID: id, Kind: wire.AskFetch, Subscriber: r.subscribers[q.fetch.Subscriber].id, FetchLimit: q.fetch.Limit,
			AtOnce: q.fetch.AtOnce, FetchBytes: int(q.fetch.BytesMax), PreviewAbove: int(q.fetch.PreviewAbove),
		}
	}
	l := q.lookup
	a := &wire.Ask{
		ID: id, Kind: wire.AskLookup, Selection: l.Selection, AllPartitions: l.AllPartitions, Sources: l.Sources,
		Next: l.Next, Behind: l.Behind, Known: l.Known, AtEnd: l.AtEnd, Since: l.Since, Filter: l.Filter,
		Resume: l.Resume, BeforeRestore: l.BeforeRestore, ReadIndex: l.ReadIndex().Point, WithTrimmed: l.WithTrimmed,
	}
	a.Fetches = l.Fetch != nil
	if a.Fetches {
		a.FetchLimit = l.Fetch.Limit
		a.FetchBytes = int(l.Fetch.BytesMax)
		a.PreviewAbove = int(l.Fetch.PreviewAbove)
	}
	return a
}

// say adds an ask to the next packet.
func (r *Reader) say(env *actor.Env, a *wire.Ask) {
	r.isAwaited = r.isAwaited || a.ID != 0 // only the end of a subscriber has no id
	r.asks = wire.AppendItem(r.asks, wire.AppendAsk(r.room[:0], a))
	if len(r.asks) >= packetBytes {
		r.send(env)
	}
}

func (r *Reader) send(env *actor.Env) {
	r.line.send(env, r.asks)
	r.asks, r.unsaid = nil, 0
	r.isAwaited = false
}

// Unsubscribe drops a subscriber, if it is one of this conversation.
func (r *Reader) Unsubscribe(env *actor.Env, name *feed.Subscriber) {
	if s := r.subscribers[name]; s != nil {
		delete(r.subscribers, name)
		r.count(s.session, -1)
		r.remove(s.fetch)
		r.say(env, &wire.Ask{Kind: wire.AskDrop, Subscriber: s.id})
	}
}

// CloseSession drops what a session has asked for.
func (r *Reader) CloseSession(env *actor.Env, session actor.ID) {
	if r.sessions[session] == 0 {
		return
	}
	for _, name := range r.names() {
		if r.subscribers[name].session == session {
			r.Unsubscribe(env, name)
		}
	}
	for _, id := range r.open() {
		if r.questions[id].from == session {
			r.drop(env, id)
		}
	}
}

// Abandon passes [replica.Abandon] on for the lookups of a session.
func (r *Reader) Abandon(env *actor.Env, session actor.ID) {
	if r.sessions[session] == 0 || r.line == nil {
		return
	}
	for _, id := range r.openOf(session) {
		if q := r.questions[id]; q.lookup != nil {
			q.isAbandoned = true
			r.say(env, &wire.Ask{Kind: wire.AskDrop, ID: id})
		}
	}
}

// names returns all subscribers, oldest first.
func (r *Reader) names() []*feed.Subscriber {
	return slices.SortedFunc(maps.Keys(r.subscribers), func(a, b *feed.Subscriber) int {
		return cmp.Compare(r.subscribers[a].id, r.subscribers[b].id)
	})
}

// drop removes a question that the read server may still answer.
func (r *Reader) drop(env *actor.Env, id uint64) *question {
	q := r.remove(id)
	if q.lookup != nil && r.line != nil {
		r.say(env, &wire.Ask{Kind: wire.AskDrop, ID: id, Subscriber: id})
	}
	return q
}

// expire refuses questions whose time is up, and all if neither a leader nor the host is heard. It leaves a host that
// is heard, and has had a lookup for most of that time: its own refusal would come too late to count.
func (r *Reader) expire(env *actor.Env) {
	heard := r.line != nil && r.quiet <= idleTicks+hurriedTicks
	cutOff, late := r.relay.IsCutOff(env.Now) && !heard, false
	for _, id := range r.open() {
		q := r.questions[id]
		switch waited := env.Now - q.came; {
		case q.fetch != nil: // it ends with the conversation
		case q.survey != nil && waited >= numbersMax:
			r.refuse(env, r.drop(env, id), nil)
		case cutOff:
			r.refuse(env, r.drop(env, id), cmp.Or(q.why, replica.LeaderlessError(r.o.Bucket)))
		case waited >= r.o.Timeout:
			late = late || q.lookup != nil
			r.refuse(env, r.drop(env, id), cmp.Or(q.why, fmt.Errorf("bucket %d: %w: no node that has it answered in time",
				r.o.Bucket, event.ErrUnavailable)))
		}
	}
	if late && heard && env.Now-r.began > r.o.Timeout/2 {
		r.leave(env)
	}
}

// refuse answers a question with an error.
func (r *Reader) refuse(env *actor.Env, q *question, why error) {
	switch {
	case q.survey != nil:
		env.Tell(q.from, actor.Event{Kind: replica.SurveyReply, Body: q.survey})
	case q.fetch != nil:
		RefuseFetch(env, q.from, q.fetch, why)
	default:
		r.unserved.Fail(q.came, env.Now)
		q.lookup.Err = why
		env.Tell(q.from, actor.Event{Kind: replica.LookupReply, Body: q.lookup})
	}
}

// RefuseFetch answers a fetch with the reason why no events will come.
func RefuseFetch(env *actor.Env, session actor.ID, f *feed.Fetch, why error) {
	clear(f.Events)
	f.Events = f.Events[:0]
	f.Err = why
	f.Behind = event.Place{}
	f.Broken = false
	env.Tell(session, actor.Event{Kind: feed.FetchReply, Body: f})
}

// Busy says whether anybody waits for an answer that needs no new event.
func (r *Reader) Busy() bool { return r.hurried > 0 }

// Waits says for how long lookups have not been served.
func (r *Reader) Waits(now actor.Instant) actor.Instant {
	oldest := now
	for _, q := range r.questions { //det:ok the earliest, in any order
		if q.lookup != nil {
			oldest = min(oldest, q.came)
		}
	}
	return r.unserved.Waits(oldest, now)
}

// Subscribers is how many subscribers the conversation has.
func (r *Reader) Subscribers() int { return len(r.subscribers) }
