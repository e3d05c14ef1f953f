package runner

import (
	"errors"
	"sync"
	"testing"

	"sierradb/core/actor"
	"sierradb/internal/base/mail"
	"sierradb/node/internal/loop"
	"sierradb/vfs"
)

const (
	ping actor.Kind = iota + 200
	pong
)

// relay sends each ping it gets on, and counts. The last one in the chain tells
// the test.
type relay struct {
	to   actor.ID
	left int
	seen int
	last uint64
	done chan<- int
	bad  func(string, ...any)
}

func (a *relay) Step(env *actor.Env, ev *actor.Event) {
	if ev.Kind != ping {
		return
	}
	if ev.Token != a.last+1 {
		a.bad("%v got message %d after %d", env.Self, ev.Token, a.last)
	}
	a.last = ev.Token
	a.seen++
	if a.to != (actor.ID{}) {
		env.Tell(a.to, actor.Event{Kind: ping, Token: ev.Token})
	}
	if a.seen == a.left && a.done != nil {
		a.done <- a.seen
	}
}

func (a *relay) Flush(*actor.Env) {}

func TestRunner_KeepsOrderAndLosesNothing(t *testing.T) {
	r := New(vfs.NewMem(vfs.MemOptions{}), actor.NewRand(1), actor.NoHooks{}, func(why string) { t.Error(why) })
	const messages, chain = 5000, 4
	done := make(chan int, 1)
	for i := range chain {
		a := &relay{left: messages, bad: t.Errorf}
		if i+1 < chain {
			a.to = actor.ID{Role: actor.Session, N: uint32(i + 2)}
		} else {
			a.done = done
		}
		r.Add(actor.ID{Role: actor.Session, N: uint32(i + 1)}, a)
	}
	for i := range messages {
		r.Post(actor.ID{Role: actor.Session, N: 1}, actor.Event{Kind: ping, Token: uint64(i + 1)})
	}
	if got := <-done; got != messages {
		t.Fatalf("%d of %d messages came through", got, messages)
	}
	r.Close()
}

// syncer asks for a barrier and reports what it answered.
type syncer struct {
	barrier actor.Barrier
	got     chan error
}

func (a *syncer) Step(env *actor.Env, ev *actor.Event) {
	switch ev.Kind {
	case ping:
		env.Out.Barriers = append(env.Out.Barriers, a.barrier)
	case actor.BarrierDone:
		a.got <- ev.Err
	}
}

func (a *syncer) Flush(*actor.Env) {}

// failing is a file whose sync fails.
type failing struct{ vfs.File }

func (failing) Sync() error { return vfs.ErrIO }

// A later sync that succeeds must not hide a failure, and the work must not run after one.
func TestRunner_BarrierReportsEachFailure(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	good, err := fs.Open("a", vfs.Write|vfs.Create)
	if err != nil {
		t.Fatal(err)
	}
	bad := failing{good}
	r := New(fs, actor.NewRand(1), actor.NoHooks{}, func(why string) { t.Error(why) })
	defer r.Close()
	for i, c := range []struct {
		name  string
		files []vfs.File
		dirs  []string
		want  error
	}{
		{"nothing", []vfs.File{good, good}, []string{"."}, nil},
		{"the first file", []vfs.File{bad, good, good}, nil, vfs.ErrIO},
		{"a file in the middle", []vfs.File{good, bad, good}, nil, vfs.ErrIO},
		{"the last file", []vfs.File{good, bad}, nil, vfs.ErrIO},
		{"the file before a directory", []vfs.File{bad}, []string{"."}, vfs.ErrIO},
		{"the first directory", []vfs.File{good}, []string{"missing", "."}, vfs.ErrNotExist},
	} {
		for j, hasWork := range []bool{false, true} {
			a := &syncer{actor.Barrier{Files: c.files, Dirs: c.dirs}, make(chan error, 1)}
			hasWorked := false
			if hasWork {
				a.barrier.Work = func() error {
					hasWorked = true
					return nil
				}
			}
			id := actor.ID{Role: actor.Replica, N: uint32(2*i + j)}
			r.Add(id, a)
			r.Post(id, actor.Event{Kind: ping})
			if err := <-a.got; !errors.Is(err, c.want) || hasWorked != (hasWork && c.want == nil) {
				t.Errorf("%s fails: the barrier reports %v, want %v; its work has run: %t", c.name, err, c.want, hasWorked)
			}
		}
	}
}

// TestRunner_RemoveWhileBusy ends actors while others tell them things: what is
// for them disappears, and Close waits for everyone.
func TestRunner_RemoveWhileBusy(t *testing.T) {
	r := New(vfs.NewMem(vfs.MemOptions{}), actor.NewRand(1), actor.NoHooks{}, func(why string) { t.Error(why) })
	hub := actor.ID{Role: actor.Replica, N: 9}
	r.Add(hub, &spray{})
	var wg sync.WaitGroup
	for g := range 4 {
		wg.Go(func() {
			for i := range 200 {
				id := actor.ID{Role: actor.Session, N: uint32(g*1000 + i)}
				r.Add(id, &spray{})
				r.Post(hub, actor.Event{Kind: ping, From: id, Token: uint64(id.N)})
				r.Post(id, actor.Event{Kind: ping})
				r.Remove(id)
			}
		})
	}
	wg.Wait()
	r.Quiesce()
	r.Close()
}

// spray answers everything to the session named by the token.
type spray struct{}

func (*spray) Step(env *actor.Env, ev *actor.Event) {
	if ev.Kind == ping {
		env.Tell(actor.ID{Role: actor.Session, N: uint32(ev.Token)}, actor.Event{Kind: pong})
	}
}

func (*spray) Flush(*actor.Env) {}

// panicking panics on input.
type panicking struct{}

func (panicking) Step(_ *actor.Env, ev *actor.Event) {
	if ev.Kind == actor.Input {
		panic("a broken invariant")
	}
}

func (panicking) Flush(*actor.Env) {}

// The panic of an actor must reach the caller as it is: a fatal error about a mutex would hide its cause.
func TestRunner_PanicOfActor(t *testing.T) {
	r := New(vfs.NewMem(vfs.MemOptions{}), actor.NewRand(1), actor.NoHooks{}, func(why string) { t.Error(why) })
	defer r.Close()
	id := actor.ID{Role: actor.Session, N: 1}
	r.Add(id, panicking{})
	r.Quiesce()
	defer func() {
		if got := recover(); got != "a broken invariant" {
			t.Errorf("recovered %v, want the panic of the actor", got)
		}
		w := r.find(id)
		w.mu.Lock()
		defer w.mu.Unlock()
		if !w.busy {
			t.Error("another goroutine could run the actor after its panic")
		}
		w.busy = false // so that Close does not wait for it
	}()
	r.Input(id, []byte("PING"))
}

func TestRunner_AddTogetherLosesNoRequest(t *testing.T) {
	dropped := make(drops, 1)
	r := New(vfs.NewMem(vfs.MemOptions{}), actor.NewRand(1), dropHooks{drops: dropped}, func(why string) { t.Error(why) })
	defer r.Close()
	asker, pacer := actor.ID{Role: actor.Indexer}, actor.ID{Role: actor.Pacer}
	done := make(chan int, 1)
	r.AddTogether(func() {
		r.Add(asker, &relay{to: pacer, bad: t.Errorf})
		r.Post(asker, actor.Event{Kind: ping, Token: 1})
		r.find(asker).Run(loop.Turn{}) // as a goroutine would that is faster than the start
		r.Add(pacer, &relay{left: 1, done: done, bad: t.Errorf})
	})
	select {
	case <-done:
	case d := <-dropped:
		t.Fatalf("the request is dropped: %+v", d)
	}

	r.Remove(pacer)
	r.Post(asker, actor.Event{Kind: ping, Token: 2})
	if got, want := <-dropped, (mail.Dropped{From: asker, To: pacer, Kind: ping}); got != want {
		t.Errorf("the runner reports %+v, want %+v", got, want)
	}
}

type drops chan mail.Dropped

type dropHooks struct {
	actor.NoHooks
	drops
}

func (h dropHooks) Observe(fact any) { h.drops <- *fact.(*mail.Dropped) }
