package coordinator

import (
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// The asks by which an operator sees what a group waits for, and ends delays.

// asker is a consumer that has asked for events over a connection.
type asker struct {
	holder uint64
	name   string
	at     actor.Instant // of its last request
}

const (
	// askerMax is for how long a silent consumer without events is listed. Its node may have crashed.
	askerMax = 30 * actor.Second
	// askersMax is how many consumers all tables of a bucket remember, beside those who hold events. namesMax is how many
	// of a table's may be names of one connection, so that one worker can't hide the others.
	askersMax, namesMax = 4096, 16
)

// noteAsker notes that the consumer of a request is there, or has left.
func (t *table) noteAsker(env *actor.Env, e *Request) {
	switch e.Op {
	case wire.OpLeave:
		t.askers = slices.DeleteFunc(t.askers, func(a asker) bool { return a.holder == e.Holder })
	case wire.OpDeal, wire.OpWatch, wire.OpAck, wire.OpFail, wire.OpExtend, wire.OpReturn, wire.OpPostpone:
		// A request without a name counts for the name that its connection has used last.
		var known *asker
		for i := range t.askers {
			a := &t.askers[i]
			if a.holder == e.Holder && (a.name == e.Consumer || e.Consumer == "" && (known == nil || a.at >= known.at)) {
				known = a
			}
		}
		if known != nil {
			known.at = env.Now
		} else if e.Consumer != "" {
			t.addAsker(env, e)
		}
	}
}

func (t *table) addAsker(env *actor.Env, e *Request) {
	t.dropOldestName(e.Holder)
	all := 0
	for _, o := range t.tables {
		o.dropSilentAskers(env)
		all += len(o.askers)
	}
	if all < askersMax {
		t.askers = append(t.askers, asker{holder: e.Holder, name: strings.Clone(e.Consumer), at: env.Now})
	}
}

// dropOldestName makes room for another name of a connection.
func (t *table) dropOldestName(holder uint64) {
	oldest, names := -1, 0
	for i, a := range t.askers {
		if a.holder != holder {
			continue
		}
		names++
		if oldest < 0 || a.at < t.askers[oldest].at {
			oldest = i
		}
	}
	if names >= namesMax {
		t.askers = slices.Delete(t.askers, oldest, oldest+1)
	}
}

func (t *table) dropSilentAskers(env *actor.Env) {
	t.askers = slices.DeleteFunc(t.askers, func(a asker) bool { return env.Now-a.at > askerMax })
}

// inspect begins an OpPending, an OpRetry or an OpConsumers. In an older format the answer is empty, as that of an
// older leader is.
func (t *table) inspect(env *actor.Env, e *Request) {
	t.searches = append(t.searches, e)
	t.askGateway(env, nil, func(env *actor.Env, s *replica.Survey) {
		if !t.goesOn(env, e, nil) {
			return
		}
		e.Answer.Format6 = s.State.Format6
		if s.Deletions != nil && s.Deletions.Any() {
			t.g.Prune(s.Deletions.Fate)
		}
		switch {
		case !s.State.Format6:
		case e.Op == wire.OpPending:
			t.listPending(env, e)
		case e.Op == wire.OpConsumers:
			t.listConsumers(env, e)
		default:
			t.retry(env, e)
			t.awaitProgress(env, e) // or the next leader would restore the delays
			return
		}
		t.endSearch(env, e, nil)
	})
}

// listPending fills in the answer to an OpPending, perhaps with fewer events than it asks for.
func (t *table) listPending(env *actor.Env, e *Request) {
	all := t.g.Pending(env.Now)
	page := all[min(e.Skip, uint64(len(all))):]
	n := 0
	for reasons := 0; n < min(e.Count, len(page)) && reasons < reasonsMax; n++ {
		if page[n].Reason != "" {
			reasons++
		}
	}
	e.Answer.Count = uint64(len(all))
	e.Answer.Dealt = slices.Clone(page[:n])
}

func (t *table) listConsumers(env *actor.Env, e *Request) {
	t.dropSilentAskers(env)
	e.Answer.State = event.GroupState{Consumers: t.g.Holders(env.Now)}
	for _, a := range t.askers {
		e.Answer.State.AddConsumer(event.Consumer{Name: a.name, Idle: env.Now - a.at})
	}
}

func (t *table) retry(env *actor.Env, e *Request) {
	if len(e.Receipts) == 0 {
		e.Answer.Count += t.g.RetryAll(env.Now)
	}
	for _, r := range e.Receipts {
		if t.g.Retry(r, env.Now) {
			e.Answer.Count++
		}
	}
	if e.Answer.Count > 0 {
		env.Hooks.Sometimes("coordinator: delay ended by an operator")
	}
}
