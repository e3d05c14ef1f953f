package reporter

import (
	"maps"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
	"sierradb/node/internal/router"
	"sierradb/node/wire"
)

const (
	// failuresMax is how many failures a node remembers for each user, so that no user displaces those of another.
	failuresMax = 100
	// stoppedFor is how long a read model is listed after it has stopped. A stuck one repeats its report with each try.
	stoppedFor = 3600 * actor.Second
)

// failures has, by user, the last reports of the read models that fail, the oldest first. Each node gets all reports,
// because a model may go on at another node, and so that a program which waits for the model asks only its own node.
type failures map[string][]reportedFailure

type reportedFailure struct {
	status.Failure
	first, last actor.Instant // when it was reported
}

// useFailures takes a query of the kind UseFailures.
func (r *Reporter) useFailures(env *actor.Env, from actor.ID, q *event.Query) {
	request := status.FailuresOf(q)
	f := request.Failure
	f.Name = f.Name[:min(len(f.Name), wire.ReaderNameMax)]
	switch {
	case f.Code != "":
		r.noteFailure(env.Now, f)
		r.passOnFailure(env, f)
	case f.User != "":
		request.Found = slices.DeleteFunc(r.failures.of(env.Now, f.User), func(o status.Failure) bool {
			return o.Name != f.Name
		})
	default:
		request.Found = r.failures.all(env.Now)
	}
	env.Tell(from, actor.Event{Kind: router.ClientsReply, Body: q})
}

// passOnFailure sends a report once. If it is lost, the read model repeats it, unless that has stopped.
func (r *Reporter) passOnFailure(env *actor.Env, f status.Failure) {
	body := wire.Encode(wire.Failure(f))
	for node, version := range env.Peers {
		if node != r.o.Node && version >= wire.FailureVersion && !r.isGone(r.o.Maps.Get(), node) {
			env.Send(actor.Send{Node: uint32(node), To: env.Self, Body: body})
		}
	}
}

func (r *Reporter) receiveFailure(env *actor.Env, body []byte) {
	if m, err := wire.Decode[wire.Failure](body); err == nil {
		r.noteFailure(env.Now, status.Failure(m))
	}
}

func (r *Reporter) noteFailure(now actor.Instant, f status.Failure) {
	r.failures.note(now, f)
	if f.Code == status.NoFailure { // its earlier tries would let it seem stuck at the node that it has left
		r.roster.reconnects.take(now, &status.Client{User: f.User, Name: f.Name})
	}
}

func (all failures) note(now actor.Instant, f status.Failure) {
	all.expire(now, f.User)
	list, first := all[f.User], now
	if i := slices.IndexFunc(list, func(o reportedFailure) bool { return o.Name == f.Name }); i >= 0 {
		if list[i].Code == f.Code && list[i].Event == f.Event {
			first = list[i].first
		}
		list = slices.Delete(list, i, i+1)
	}
	if f.Code != status.NoFailure {
		list = append(list, reportedFailure{f, first, now})
	}
	all.set(f.User, slices.Delete(list, 0, max(len(list)-failuresMax, 0)))
}

func (all failures) expire(now actor.Instant, user string) {
	all.set(user, slices.DeleteFunc(all[user], func(f reportedFailure) bool {
		return now-f.last > stoppedFor || f.Code == status.Stuck && now-f.last > listedFor
	}))
}

func (all failures) set(user string, list []reportedFailure) {
	all[user] = list
	if len(list) == 0 {
		delete(all, user)
	}
}

// of returns the failures of a user, by name.
func (all failures) of(now actor.Instant, user string) (list []status.Failure) {
	all.expire(now, user)
	for _, f := range all[user] {
		f.Lasted = now - f.first
		list = append(list, f.Failure)
	}
	slices.SortFunc(list, func(a, b status.Failure) int { return strings.Compare(a.Name, b.Name) })
	return list
}

func (all failures) all(now actor.Instant) (list []status.Failure) {
	for _, user := range slices.Sorted(maps.Keys(all)) {
		list = append(list, all.of(now, user)...)
	}
	return list
}

// readers returns a reader for each failure, since a read model that fails may have no connection.
func (all failures) readers(now actor.Instant) (readers []status.Reader) {
	for _, f := range all.all(now) {
		readers = append(readers, status.Reader{User: f.User, Name: f.Name, Stalled: f.Lasted, Failure: &f})
	}
	return readers
}
