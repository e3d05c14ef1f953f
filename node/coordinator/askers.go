package coordinator

import (
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/wire"
)

// This file remembers which consumers have asked lately, so that an operator also sees the consumers without events.

// An asker is a consumer that has sent an ask over a connection.
type asker struct {
	holder  uint64
	name    string
	askedAt actor.Instant // the time of the last ask
}

const (
	// askerIdleMax is how long a silent consumer without events is listed. The consumer's node may have crashed.
	askerIdleMax = 30 * actor.Second
	// askersMax is how many askers all tables of a bucket remember.
	askersMax = 4096
	// namesMax is how many askers of a table may share one connection, so that one worker can't hide the other workers.
	namesMax = 16
)

// noteAsker notes that the consumer of a request is present, or has left.
func (t *table) noteAsker(env *actor.Env, req *Request) {
	switch req.Op {
	case wire.OpLeave:
		t.askers = slices.DeleteFunc(t.askers, func(a asker) bool { return a.holder == req.Holder })
	case wire.OpDeal, wire.OpPeek, wire.OpWatch, wire.OpAck, wire.OpFail, wire.OpExtend, wire.OpReturn, wire.OpPostpone:
		if known := t.findAsker(req); known != nil {
			known.askedAt = env.Now
		} else if req.Consumer != "" {
			t.addAsker(env, req)
		}
	}
}

// findAsker returns the asker of a request, or nil. A request without a name counts for the name that its connection
// has used last.
func (t *table) findAsker(req *Request) (found *asker) {
	for i := range t.askers {
		a := &t.askers[i]
		if a.holder != req.Holder {
			continue
		}
		isLatest := found == nil || a.askedAt >= found.askedAt
		if a.name == req.Consumer || req.Consumer == "" && isLatest {
			found = a
		}
	}
	return found
}

func (t *table) addAsker(env *actor.Env, req *Request) {
	t.dropOldestName(req.Holder)
	count := 0
	for _, other := range t.tables {
		other.dropSilentAskers(env)
		count += len(other.askers)
	}
	if count < askersMax {
		t.askers = append(t.askers, asker{holder: req.Holder, name: strings.Clone(req.Consumer), askedAt: env.Now})
	}
}

// dropOldestName makes room for another name of a connection, if the connection has namesMax names.
func (t *table) dropOldestName(holder uint64) {
	oldest := -1
	names := 0
	for i, a := range t.askers {
		if a.holder != holder {
			continue
		}
		names++
		if oldest < 0 || a.askedAt < t.askers[oldest].askedAt {
			oldest = i
		}
	}
	if names >= namesMax {
		t.askers = slices.Delete(t.askers, oldest, oldest+1)
	}
}

func (t *table) dropSilentAskers(env *actor.Env) {
	t.askers = slices.DeleteFunc(t.askers, func(a asker) bool { return env.Now-a.askedAt > askerIdleMax })
}

// listConsumers fills in the answer to an OpConsumers.
func (t *table) listConsumers(env *actor.Env, req *Request) {
	t.dropSilentAskers(env)
	req.Answer.State = event.GroupState{Consumers: t.group.Holders(env.Now)}
	for _, a := range t.askers {
		req.Answer.State.AddConsumer(event.Consumer{Name: a.name, Idle: env.Now - a.askedAt})
	}
}
