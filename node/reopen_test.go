package node

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"sierradb/commands/resp3"
	"sierradb/commands/session"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/node/feed"
	"sierradb/node/internal/router"
	"sierradb/node/replica"
)

// outage runs a session by hand, with a clock of its own, before the replicas of a real database. While down is set,
// bucket 0 answers it as one without a leader does.
type outage struct {
	t       *testing.T
	db      *DB
	session *session.Session
	env     actor.Env
	down    bool
	refused int // lookups

	inbox  []actor.Event // written by the runner, read when all of its goroutines wait
	timers []actor.Timer // After counts from 0
	frames resp3.Decoder
}

// runOutage runs a test on a connection that has sent some commands.
func runOutage(t *testing.T, greeting []string, test func(o *outage)) {
	t.Run(fmt.Sprint(greeting), func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			db, err := OpenMemory(Options{Buckets: 2, Partitions: 2})
			if err != nil {
				t.Fatal(err)
			}
			defer db.Close()
			o := &outage{t: t, db: db, env: actor.Env{Now: actor.Second, Rand: actor.NewRand(1), Hooks: actor.NoHooks{}}}
			o.env.Self, o.session = db.node.session("", false)
			db.runner.Add(o.env.Self, o)
			o.run()
			for _, command := range append([]string{"HELLO 3"}, greeting...) {
				o.send(command)
			}
			test(o)
		})
	})
}

func (o *outage) Step(_ *actor.Env, ev *actor.Event) { o.inbox = append(o.inbox, *ev) }
func (o *outage) Flush(*actor.Env)                   {}

// run gives events to the session, and then the answers to what it asks, until nothing is left to do.
func (o *outage) run(events ...actor.Event) {
	for {
		synctest.Wait()
		events, o.inbox = append(events, o.inbox...), nil
		if len(events) == 0 {
			return
		}
		for _, ev := range events {
			if f, ok := ev.Body.(*feed.Fetch); ok && o.down && ev.From == replica.ID(0) {
				f.Events, f.Err = nil, event.ErrUnavailable
			}
			o.session.Step(&o.env, &ev)
		}
		events = nil
		for _, tell := range o.env.Out.Tells {
			if l, ok := tell.Ev.Body.(*replica.Lookup); ok && o.down && tell.To == replica.ID(0) {
				o.refused++
				l.Err = event.ErrUnavailable
				events = append(events, actor.Event{Kind: replica.LookupReply, Body: l})
				continue
			}
			tell.Ev.From = o.env.Self
			o.db.runner.Post(tell.To, tell.Ev)
		}
		if out := o.env.Out.Output; len(out) > 0 {
			o.frames.Feed(out)
			events = append(events, actor.Event{Kind: actor.Sent, Token: uint64(len(out))})
		}
		for _, timer := range o.env.Out.Timers {
			o.timers = append(o.timers, actor.Timer{After: o.env.Now + timer.After, Token: timer.Token})
		}
		o.env.Out = actor.Effects{}
	}
}

// send runs a command, and returns the text of its reply.
func (o *outage) send(command string) string {
	o.t.Helper()
	o.run(actor.Event{Kind: actor.Input, Body: resp3.AppendCommand(nil, strings.Fields(command)...)})
	v, ok, _ := o.frames.Next()
	if !ok || v.IsError() {
		o.t.Fatalf("%s: %s", command, v)
	}
	return v.Text()
}

// retry lets [router.RetryEvery] pass.
func (o *outage) retry() {
	o.env.Now += router.RetryEvery
	timers := o.timers
	o.timers = nil
	for _, timer := range timers {
		if timer.After > o.env.Now {
			o.timers = append(o.timers, timer)
		} else {
			o.run(actor.Event{Kind: actor.Tick, Token: timer.Token})
		}
	}
}

// append stores an event in a bucket.
func (o *outage) append(bucket event.PartitionID, name string) {
	o.t.Helper()
	stream := "s"
	for route.PartitionOf(route.HomeOf(stream), 2) != bucket {
		stream += "s"
	}
	txn := event.Transaction{Events: []event.NewEvent{{Stream: stream, Name: name}}}
	if _, err := o.db.Append(context.Background(), txn); err != nil {
		o.t.Fatal(err)
	}
	o.run()
}

// want checks the pushes since the last call: the names of events, and the kinds of other pushes.
func (o *outage) want(pushes string) {
	o.t.Helper()
	var got []string
	for v, ok, _ := o.frames.Next(); ok; v, ok, _ = o.frames.Next() {
		name := v.Elems[0]
		if name.Text() == "message" {
			name, _ = v.Elems[3].Get("event_name")
		}
		got = append(got, name.Text())
	}
	if strings.Join(got, " ") != pushes {
		o.t.Fatalf("got the pushes %q, want %q", got, pushes)
	}
}

// begin subscribes to both buckets, and then lets bucket 0 fail while it has the event Two to deliver.
func (o *outage) begin() (id string) {
	o.t.Helper()
	id = o.send("EPSUB * FROM 0")
	o.append(0, "One")
	o.want("subscribe One")
	o.down = true
	o.append(0, "Two")
	return id
}

const keepOn, originalClient = "CLIENT KEEP-SUBSCRIPTIONS ON", "CLIENT SETINFO LIB-NAME redis-rs"

func TestSubscription_WaitsForBucket(t *testing.T) {
	for _, greeting := range [][]string{{originalClient}, {keepOn}, {keepOn, "CLIENT SETINFO LIB-NAME other"}} {
		runOutage(t, greeting, func(o *outage) {
			o.begin()
			const retries = 40
			for range retries {
				o.retry()
			}
			o.append(0, "Three")
			o.append(1, "Elsewhere")
			o.want("") // it may be an effect of what the other bucket has
			if o.refused != 1+retries {
				o.t.Errorf("the bucket was asked %d times, want %d", o.refused, 1+retries)
			}
			o.down = false
			o.retry()
			o.append(0, "Four")
			o.want("Two Three Elsewhere Four")
		})
	}
}

func TestSubscription_IsClosedUnlessItWaits(t *testing.T) {
	for _, greeting := range [][]string{
		nil, {keepOn, "CLIENT KEEP-SUBSCRIPTIONS OFF"}, {keepOn, "RESET", "HELLO 3"},
		{originalClient, "CLIENT SETINFO LIB-NAME other"},
	} {
		runOutage(t, greeting, func(o *outage) {
			o.begin()
			o.want("closed")
		})
	}
}

func TestSubscription_EndsWhileItWaits(t *testing.T) {
	runOutage(t, []string{keepOn}, func(o *outage) {
		o.send("EUNSUB " + o.begin())
		o.down = false
		o.retry()
		o.want("")
		if n := watches(o.db); n != 0 {
			o.t.Errorf("%d watches are held for a subscription that has ended", n)
		}
	})
}
