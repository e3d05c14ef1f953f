package runner

import (
	"slices"
	"testing"
	"testing/synctest"

	"sierradb/core/actor"
	"sierradb/core/segment"
	"sierradb/node/feed"
	"sierradb/node/replica"
	"sierradb/vfs"
)

// pageReader reports each event that it takes, and works on it until it may go on.
type pageReader struct {
	began chan<- actor.ID
	goOn  <-chan struct{}
}

func (a *pageReader) Step(env *actor.Env, ev *actor.Event) {
	if ev.Kind == actor.Start {
		return
	}
	a.began <- env.Self
	<-a.goOn
}

func (*pageReader) Flush(*actor.Env) {}

// silentConn is a connection on which nothing is written.
type silentConn struct{ Conn }

// TestRunner_PagesTakeTurns has two sessions read pages with one turn between them: the second
// waits for the first, and a session with a smaller request doesn't.
func TestRunner_PagesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New(vfs.NewMem(vfs.MemOptions{}), actor.NewRand(1), actor.NoHooks{}, func(why string) { t.Error(why) })
		r.pages = newPageTurns(1)
		began, goOn := make(chan actor.ID, 3), make(chan struct{})
		read := func(n uint32, l *replica.Lookup) actor.ID {
			id := actor.ID{Role: actor.Session, N: n}
			r.AddSession(id, &pageReader{began, goOn}, silentConn{})
			r.Post(id, actor.Event{Kind: replica.LookupReply, Body: l})
			synctest.Wait()
			return id
		}
		first := read(1, &replica.Lookup{Positions: make([]segment.Position, pageMin)})
		second := read(2, &replica.Lookup{
			Subscription: feed.Subscription{Fetch: &feed.Fetch{Events: make([]feed.FetchedEvent, pageMin)}},
		})
		small := read(3, &replica.Lookup{Positions: make([]segment.Position, pageMin-1)})
		if a, b, more := <-began, <-began, len(began); a != first || b != small || more > 0 {
			t.Errorf("%v and %v began, and %d more, want %v and %v alone", a, b, more, first, small)
		}
		close(goOn)
		if next := <-began; next != second {
			t.Errorf("%v came next, want %v", next, second)
		}
		r.Close()
	})
}

// scriptedReader runs the function that owns each lookup, and notes the kinds of its events.
type scriptedReader struct{ kinds []actor.Kind }

func (a *scriptedReader) Step(env *actor.Env, ev *actor.Event) {
	a.kinds = append(a.kinds, ev.Kind)
	if l, ok := ev.Body.(*replica.Lookup); ok {
		l.Owner.(func(actor.ReadTurn))(env.Turn)
	}
}

func (*scriptedReader) Flush(*actor.Env) {}

// oneTurnEach is a runner with one short turn and one long turn.
type oneTurnEach struct {
	*Runner
	last actor.ID
}

func newOneTurnEach(t *testing.T) *oneTurnEach {
	r := New(vfs.NewMem(vfs.MemOptions{}), actor.NewRand(1), actor.NoHooks{}, func(why string) { t.Error(why) })
	r.pages = newPageTurns(1)
	t.Cleanup(r.Close)
	return &oneTurnEach{Runner: r, last: actor.ID{Role: actor.Session}}
}

// read lets a new session read a page.
func (r *oneTurnEach) read(events int, work func(actor.ReadTurn)) *scriptedReader {
	r.last.N++
	a := new(scriptedReader)
	r.AddSession(r.last, a, silentConn{})
	synctest.Wait()
	l := &replica.Lookup{Owner: work, Positions: make([]segment.Position, events)}
	r.Post(r.last, actor.Event{Kind: replica.LookupReply, Body: l})
	synctest.Wait()
	return a
}

func TestRunner_ShortReadPasses(t *testing.T) {
	f := func(whom string, want bool, events int, work func(turn actor.ReadTurn, block func())) {
		synctest.Test(t, func(t *testing.T) {
			r, goOn := newOneTurnEach(t), make(chan struct{})
			defer close(goOn)
			for range 3 {
				r.read(events, func(turn actor.ReadTurn) { work(turn, func() { <-goOn }) })
			}
			if got := slices.Contains(r.read(20, func(actor.ReadTurn) {}).kinds, replica.LookupReply); got != want {
				t.Errorf("a short read passes %s: %v, want %v", whom, got, want)
			}
		})
	}
	f("long pages", true, shortEvents+1, func(_ actor.ReadTurn, block func()) { block() })
	f("large events", true, 20, func(turn actor.ReadTurn, block func()) {
		turn.Use(shortBytes+1, 1<<20)
		block()
	})
	f("cold reads", true, 20, func(turn actor.ReadTurn, block func()) { turn.Wait(1<<20, 1, block) })
	f("cold reads whose buffers fill their memory", false, 20, func(turn actor.ReadTurn, block func()) {
		turn.Wait(pausedMax/2, 1, block)
	})
}

func TestRunner_SessionHearsFirstThatItsClientHasLeft(t *testing.T) {
	f := func(meanwhile []actor.Kind, want ...actor.Kind) {
		synctest.Test(t, func(t *testing.T) {
			r, goOn := newOneTurnEach(t), make(chan struct{})
			r.read(20, func(actor.ReadTurn) { <-goOn })
			a := r.read(20, func(actor.ReadTurn) {})
			for _, kind := range meanwhile {
				r.Post(r.last, actor.Event{Kind: kind})
			}
			close(goOn)
			synctest.Wait()
			if !slices.Equal(a.kinds[1:], want) {
				t.Errorf("the session took the kinds %v, want %v", a.kinds[1:], want)
			}
		})
	}
	f([]actor.Kind{actor.Closed}, actor.Closed, replica.LookupReply)
	f([]actor.Kind{actor.Input, actor.Closed}, replica.LookupReply, actor.Input, actor.Closed)
}
