package reporter

import (
	"maps"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/route"
	"sierradb/core/status"
	"sierradb/node/internal/router"
	"sierradb/node/replica"
)

// roster is the part of the reporter that knows the clients of the node. A list is made in a round: the sessions say
// how far they are, then the replicas say where the logs end. One round runs at a time, for all who asked before it.
type roster struct {
	sessions    map[uint32]*rostered // by the number of their connection
	connections uint64               // since the node started
	reconnects  reconnects

	askers, nextAskers []asker     // of this round, and of the one after it
	nodes, nextNodes   []nodeAsker // likewise; each node has one question at most
	isRunning          bool
	round              uint64 // counts from 1, and is the token of the round's timer
	unanswered         int    // sessions that the round waits for
	list               []status.Client
	connected          int  // the list begins with so many connections, and ends with the consumers that reconnect
	unmeasured         int  // buckets that the round waits for
	isPartial          bool // the lags of the round leave out a bucket

	measuring []*measurement // by bucket: what its gateway has not answered yet, or nil
}

type rostered struct {
	client  *status.Client // as its session described it last
	askedIn uint64         // the round whose question it has not answered, or 0
	left    uint64         // the PulledTo from which its consumer went on elsewhere
}

type asker struct {
	id    actor.ID
	query *event.Query
}

const (
	// describeMax is how long a round waits for sessions. One that waits for its client to read is listed as it was.
	describeMax = 200 * actor.Millisecond
	// measuredAtOnce is how many sources a replica looks up before it turns to its clients again.
	measuredAtOnce = 500
)

func sessionID(n uint32) actor.ID { return actor.ID{Role: actor.Session, N: n} }

func (r *roster) ids() []uint32 { return slices.Sorted(maps.Keys(r.sessions)) }

// began adds a session. That may have run already, and missed the news of an access policy which came in between.
func (r *roster) began(env *actor.Env, c *status.Client) {
	env.Tell(sessionID(c.ID), actor.Event{Kind: status.PolicyChanged})
	c.Began, c.LastInput = env.Now, env.Now
	r.sessions[c.ID] = &rostered{client: c}
	r.connections++
}

// ended removes a session. The end of a session may be reported twice.
func (r *roster) ended(env *actor.Env, id uint32) {
	if s := r.sessions[id]; s != nil {
		delete(r.sessions, id)
		r.reconnects.noteClosed(env.Now, s.client)
		r.answered(env, s)
	}
}

// described takes what a session says of itself. A question that was sent before the session ran is lost, so its first
// word counts as the answer.
func (r *roster) described(env *actor.Env, c *status.Client, asked bool) {
	s := r.sessions[c.ID]
	if s == nil {
		return
	}
	first := s.client.Proto == 0
	s.client = c
	if asked || first {
		r.answered(env, s)
	}
}

func (r *roster) answered(env *actor.Env, s *rostered) {
	awaited := s.askedIn == r.round && r.unanswered > 0
	s.askedIn = 0
	if awaited {
		r.unanswered--
		if r.unanswered == 0 {
			r.measure(env)
		}
	}
}

// query takes a query about clients.
func (r *roster) query(env *actor.Env, from actor.ID, q *event.Query) {
	request := status.ClientsOf(q)
	request.Clients, request.Reconnecting = nil, nil
	if q.Kind == event.KillClients {
		r.kill(env, from, q)
		return
	}
	r.nextAskers = append(r.nextAskers, asker{from, q})
	r.beginRound(env)
}

// askForNode takes the question of a census, which replaces an earlier one of the same node.
func (r *roster) askForNode(env *actor.Env, a nodeAsker) {
	if slices.Contains(r.nodes, a) {
		return
	}
	r.nextNodes = slices.DeleteFunc(r.nextNodes, func(o nodeAsker) bool { return o.node == a.node })
	r.nextNodes = append(r.nextNodes, a)
	r.beginRound(env)
}

func (r *roster) kill(env *actor.Env, from actor.ID, q *event.Query) {
	by := r.sessions[from.N]
	if by == nil {
		return // the client is gone, and the log could not say who it was
	}
	request := status.ClientsOf(q)
	for _, id := range r.ids() {
		if c := r.sessions[id].client; request.Kill.Matches(c) {
			request.Clients = append(request.Clients, *c)
			env.Hooks.Observe(&fact.ClientKilled{Client: c, By: by.client})
			env.Tell(sessionID(id), actor.Event{Kind: status.Kill})
		}
	}
	env.Tell(from, actor.Event{Kind: router.ClientsReply, Body: q})
}

func (r *roster) beginRound(env *actor.Env) {
	if r.isRunning || len(r.nextAskers)+len(r.nextNodes) == 0 {
		return
	}
	r.askers, r.nextAskers = r.nextAskers, nil
	r.nodes, r.nextNodes = r.nextNodes, nil
	r.isRunning, r.isPartial = true, false
	r.round++
	for _, id := range r.ids() {
		if s := r.sessions[id]; s.askedIn == 0 {
			s.askedIn = r.round
			r.unanswered++
			env.Tell(sessionID(id), actor.Event{Kind: status.DescribeRequest})
		}
	}
	env.After(describeMax, r.round)
	if r.unanswered == 0 {
		r.measure(env)
	}
}

// timerFired ends the wait for sessions, and reports whether the round waits for buckets.
func (r *roster) timerFired(env *actor.Env, round uint64) (awaitsBuckets bool) {
	if round != r.round || !r.isRunning {
		return false
	}
	env.After(describeMax, r.round)
	if r.unanswered > 0 {
		r.unanswered = 0
		r.measure(env)
	}
	return r.unmeasured > 0
}

// giveUp lets the lags of the round leave out a bucket whose gateway is late.
func (r *roster) giveUp(env *actor.Env, bucket int) {
	if m := r.measuring[bucket]; m != nil && len(m.sources) > 0 {
		m.sources = nil
		r.isPartial = true
		r.measureMore(env, m)
	}
}

// clients returns what is known of all clients. A consumer that has gone on from its position on another connection of
// its pool counts there alone.
func (r *roster) clients(now actor.Instant) (list []status.Client) {
	type consumer struct {
		user, name string
		at         uint64
	}
	ids, moved := r.ids(), make(map[consumer]bool)
	confirmed := make(map[consumer]bool)
	for _, id := range ids {
		c := r.sessions[id].client
		if c.Awaits != 0 {
			confirmed[consumer{c.User, c.Name, c.Awaits}] = true
		}
		for _, at := range c.TookOver {
			if at != 0 && at != c.PulledTo {
				moved[consumer{c.User, c.Name, at}] = true
			}
		}
	}
	for _, id := range ids {
		s := r.sessions[id]
		c := *s.client
		if s.left == c.PulledTo || moved[consumer{c.User, c.Name, c.PulledTo}] {
			s.left, c.Pulled = c.PulledTo, status.Progress{}
		}
		if confirmed[consumer{c.User, c.Name, c.PulledTo}] {
			c.Pulled.Unacked = 0
		}
		if p := longestStalled(&c); p != nil {
			c.Stalled = max(now-p.Since, 0)
		}
		list = append(list, c)
	}
	return list
}

// measurement is what consumers follow in one bucket, as far as its replica has not been asked about it yet.
type measurement struct {
	bucket  event.BucketID
	sources []event.Source
	next    []uint64         // by source
	clients []*status.Client // by source
}

// measure asks the replicas how many events lie ahead of the consumers.
func (r *roster) measure(env *actor.Env) {
	r.list = r.clients(env.Now)
	r.connected = len(r.list)
	r.list = append(r.list, r.reconnects.stuck(env.Now, r.list)...)
	buckets := make([]measurement, len(r.measuring))
	for i := range r.list {
		c := &r.list[i]
		for _, p := range append(slices.Clip(c.Subscriptions), c.Pulled) {
			c.Behind += p.Unacked
			for j, source := range p.Sources {
				m := &buckets[route.BucketOf(source.Partition, len(buckets))]
				m.sources = append(m.sources, source)
				m.next = append(m.next, p.Next[j])
				m.clients = append(m.clients, c)
			}
		}
	}
	r.unmeasured = len(buckets)
	for b := range buckets {
		buckets[b].bucket = event.BucketID(b)
		r.measureMore(env, &buckets[b])
	}
}

func (r *roster) measureMore(env *actor.Env, m *measurement) {
	if n := min(len(m.sources), measuredAtOnce); n > 0 && r.measuring[m.bucket] == nil {
		r.measuring[m.bucket] = m
		if env.Hooks.Buggify("roster/measure-few") {
			n = (n + 1) / 2
		}
		request := &replica.Survey{Owner: m, Sources: m.sources[:n]}
		env.Tell(replica.ID(m.bucket), actor.Event{Kind: replica.SurveyRequest, Body: request})
		return
	}
	r.isPartial = r.isPartial || len(m.sources) > 0
	r.unmeasured--
	if r.unmeasured == 0 {
		r.endRound(env)
	}
}

func (r *roster) endRound(env *actor.Env) {
	if len(r.nodes) > 0 {
		readers := readersAmong(r.list, r.connected)
		for _, a := range r.nodes {
			a.answer(env, readers, r.isPartial)
		}
	}
	for _, a := range r.askers {
		request := status.ClientsOf(a.query)
		request.Clients, request.Reconnecting = slices.Clip(r.list[:r.connected]), r.list[r.connected:]
		env.Tell(a.id, actor.Event{Kind: router.ClientsReply, Body: a.query})
	}
	r.askers, r.nodes = nil, nil
	r.list = nil
	r.isRunning = false
	r.beginRound(env)
}

func (r *roster) measured(env *actor.Env, m *measurement, answer *replica.Survey) {
	r.measuring[m.bucket] = nil
	if len(m.sources) == 0 { // its round has given up
		return
	}
	for i, end := range answer.Next {
		m.clients[i].Behind += end - min(end, m.next[i])
	}
	n := len(answer.Sources)
	r.isPartial = r.isPartial || len(answer.Next) < n
	m.sources = m.sources[n:]
	m.next = m.next[n:]
	m.clients = m.clients[n:]
	r.measureMore(env, m)
}
