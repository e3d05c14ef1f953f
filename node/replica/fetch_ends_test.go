package replica

import (
	"errors"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/feed"
	"sierradb/vfs"
)

// TestFetch_Ends: a follower that has halted, or that knows no leader, can't know of new events, and one whose disk is
// full can't store them. Whoever waits for some is told, since other nodes go on.
func TestFetch_Ends(t *testing.T) {
	for name, ends := range map[string]func(r *Replica, env *actor.Env){ //det:ok one after the other
		"halted":     func(r *Replica, env *actor.Env) { r.halt(env, vfs.ErrIO) },
		"leaderless": func(r *Replica, _ *actor.Env) { r.raft.ForgetLeader() },
		"full":       func(r *Replica, _ *actor.Env) { r.disk.full = true },
	} {
		c := newCluster(roomy, func(string, ...any) {})
		c.elect(0)
		r, env := c.nodes[1].replica, c.nodes[1].env
		l := &Lookup{
			Selection: event.Selection{Kind: event.Subscribe}, Subscription: feed.Subscription{
				Sources: []event.Source{{Partition: 1}}, Next: []uint64{0},
			},
		}
		r.subscribe(env, asker, l)
		f := &feed.Fetch{Subscriber: l.Subscriber, Limit: 9}
		r.stepFetch(env, asker, f)
		ends(r, env)
		for range 2 * leaderlessTicks {
			r.Flush(env)
			r.Step(env, &actor.Event{Kind: actor.Tick, Token: tickToken})
		}
		if !errors.Is(f.Err, event.ErrUnavailable) {
			t.Errorf("%s: the subscription ends with %v", name, f.Err)
		}
	}
}

// A session and a read server can have the same number. Their fetches must end in a fixed order, or a seed has several
// runs.
func TestFetch_EndsInOrder(t *testing.T) {
	want := []actor.ID{{Role: actor.Session, N: 1}, {Role: actor.ReadServer, N: 1}}
	for range 20 { // the order of a map differs each time
		c := newCluster(roomy, func(string, ...any) {})
		c.elect(0)
		r, env := c.nodes[1].replica, c.nodes[1].env
		for _, id := range slices.Backward(want) {
			l := &Lookup{
				Selection:    event.Selection{Kind: event.Subscribe},
				Subscription: feed.Subscription{Sources: []event.Source{{Partition: 1}}, Next: []uint64{0}},
			}
			r.subscribe(env, id, l)
			r.stepFetch(env, asker, &feed.Fetch{Subscriber: l.Subscriber, Limit: 9})
		}
		r.halt(env, vfs.ErrIO)
		r.Flush(env)
		var got []actor.ID
		for _, tell := range env.Out.Tells {
			if tell.Ev.Kind == feed.FetchReply {
				got = append(got, tell.To)
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("the fetches end in the order %v, want %v", got, want)
		}
	}
}

func TestFetch_IsRefusedByAHaltedFollower(t *testing.T) {
	c := newCluster(roomy, func(string, ...any) {})
	c.elect(0)
	r, env := c.nodes[1].replica, c.nodes[1].env
	l := &Lookup{
		Selection:    event.Selection{Kind: event.Subscribe},
		Subscription: feed.Subscription{Sources: []event.Source{{Partition: 1}}, Next: []uint64{0}},
	}
	r.subscribe(env, asker, l)
	r.halt(env, vfs.ErrIO)
	f := &feed.Fetch{Subscriber: l.Subscriber, Limit: 9}
	r.stepFetch(env, asker, f)
	if !errors.Is(f.Err, event.ErrUnavailable) {
		t.Errorf("the fetch ends with %v, although the other nodes may have gone on", f.Err)
	}
}
