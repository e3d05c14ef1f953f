package runner

import (
	"runtime"
	"testing"
	"time"

	"sierradb/core/actor"
	"sierradb/node/internal/loop"
	"sierradb/vfs"
)

// stepper calls a function for each event but the first.
type stepper func(env *actor.Env, ev *actor.Event)

func (s stepper) Step(env *actor.Env, ev *actor.Event) {
	if ev.Kind != actor.Start {
		s(env, ev)
	}
}

func (stepper) Flush(*actor.Env) {}

func newRunner(t *testing.T) *Runner {
	r := New(vfs.NewMem(vfs.MemOptions{}), actor.NewRand(1), actor.NoHooks{}, func(why string) { t.Error(why) })
	t.Cleanup(r.Close)
	return r
}

func replicaID(bucket uint32) actor.ID { return actor.ID{Role: actor.Replica, N: bucket} }

func message(bytes int) actor.Event {
	return actor.Event{Kind: actor.Received, Body: make([]byte, bytes)}
}

func TestPeerInbox_BoundsMemory(t *testing.T) {
	const limit, size = 1 << 20, 100 << 10
	for name, removed := range map[string]bool{"the actor goes on": false, "the actor is removed": true} {
		t.Run(name, func(t *testing.T) {
			r := newRunner(t)
			inbox := r.PeerInbox(limit, 1)
			gate, heard := make(chan struct{}), make(chan struct{}, 1)
			r.Add(replicaID(0), stepper(func(*actor.Env, *actor.Event) { <-gate }))
			r.Add(replicaID(1), stepper(func(*actor.Env, *actor.Event) { heard <- struct{}{} }))
			taken := 0
			for taken < 100 && inbox.TryPost(replicaID(0), message(size)) {
				taken++
			}
			if want := limit/size + 1; taken != want {
				t.Errorf("%d messages wait for an actor that hangs, want %d", taken, want)
			}
			if inbox.TryPost(replicaID(1), message(size)) {
				t.Error("a large message for another actor is taken beyond the limit")
			}
			heartbeats := 0
			for heartbeats < 10_000 && inbox.TryPost(replicaID(0), message(32)) {
				heartbeats++
			}
			if heartbeats < 400 || heartbeats > 900 { // the actor may have taken one batch of them
				t.Errorf("%d heartbeats wait for the actor that hangs, want about 410", heartbeats)
			}
			checker := actor.ID{Role: actor.Checker, N: 1}
			r.Add(checker, stepper(func(*actor.Env, *actor.Event) {}))
			if !inbox.TryPost(checker, message(8<<10)) {
				t.Error("the heartbeats of many idle buckets wait for an actor that hangs")
			}
			inbox.Post(replicaID(1), message(32))
			<-heard
			inbox.Post(replicaID(0), actor.Event{Kind: actor.PeerLost}) // only messages wait

			go inbox.Post(replicaID(1), message(size))
			for r.mail.waiting.Load() == 0 {
				runtime.Gosched()
			}
			if removed {
				go r.Remove(replicaID(0))
				for r.Has(replicaID(0)) {
					runtime.Gosched()
				}
			}
			close(gate)
			<-heard
			for r.mail.bytes.Load() != 0 {
				runtime.Gosched()
			}
		})
	}
}

// loopOf returns the loop that runs an actor for a message, or nil for a goroutine.
func loopOf(r *Runner, id actor.ID, ran <-chan *loop.Loop) *loop.Loop {
	r.Quiesce()
	r.Post(id, message(1))
	return <-ran
}

func TestPeerInbox_ReplicasRunOnTheirHomes(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("loops need epoll")
	}
	r := newRunner(t)
	inbox := r.PeerInbox(1<<20, 2)
	ran := make(chan *loop.Loop, 1)
	for bucket := range uint32(4) {
		r.Add(replicaID(bucket), stepper(func(env *actor.Env, _ *actor.Event) { ran <- r.find(env.Self).turn.Loop() }))
	}
	if loopOf(r, replicaID(0), ran) != nil {
		t.Error("a replica runs on a loop before any other node is connected")
	}
	var homes [2]*loop.Loop
	for node := range homes {
		homes[node], _ = inbox.Loop(uint32(node))
	}
	if shared, _ := r.Loops(3); homes[0] == homes[1] || homes[0] != shared[0] || homes[1] != shared[1] {
		t.Fatal("two nodes don't get the first two loops of the clients")
	}
	for bucket := range uint32(4) {
		var l *loop.Loop
		for l == nil { // on a busy machine a batch is slow, and the next ones run on a goroutine
			l = loopOf(r, replicaID(bucket), ran)
		}
		if l != homes[bucket%2] {
			t.Errorf("the replica of bucket %d runs on another loop than number %d", bucket, bucket%2)
		}
	}
}

func TestPeerInbox_SlowReplicaLeavesItsLoop(t *testing.T) {
	r := newRunner(t)
	r.PeerInbox(1<<20, 1).Loop(1)
	ran := make(chan *loop.Loop, 1)
	r.Add(replicaID(0), stepper(func(env *actor.Env, _ *actor.Event) {
		ran <- r.find(env.Self).turn.Loop()
		for time.Duration(r.now()-env.Now) < 10*batchSlow {
			runtime.Gosched()
		}
	}))
	loopOf(r, replicaID(0), ran)
	if loopOf(r, replicaID(0), ran) != nil {
		t.Error("after a very slow batch, the next one runs on the loop")
	}
}

func TestTimers_ShareAnInstant(t *testing.T) {
	r := newRunner(t)
	ticks := make(chan uint64, 3)
	for bucket := range uint32(3) {
		r.Add(replicaID(bucket), stepper(func(_ *actor.Env, ev *actor.Event) { ticks <- ev.Token }))
	}
	at := r.now() + 3600*actor.Second
	for bucket := range uint32(3) {
		r.setTimer(at+actor.Instant(bucket/2), replicaID(bucket), 1<<bucket)
	}
	if len(r.timers.at) != 2 {
		t.Fatalf("three timers at two instants take %d timers of the runtime", len(r.timers.at))
	}
	r.timers.at[at].fire()
	first, second := <-ticks, <-ticks
	if tokens := first | second; tokens != 1|2 || len(r.timers.at) != 1 {
		t.Errorf("the ticks have the tokens %b, and %d instants are left", tokens, len(r.timers.at))
	}
}
