package node

import (
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"sierradb/commands"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/shares"
	"sierradb/internal/base/task"
	"sierradb/vfs"
)

// openWithFunc opens a store with the command X, whose argument is a stream.
func openWithFunc(t *testing.T, run func(*commands.Steps, *event.Selection) error) *DB {
	set := commands.Builtin()
	spec := commands.Spec{Name: "X", Flags: commands.Read, Errors: commands.StoreErrors(commands.NotFound)}
	set.Add(commands.Func(spec, func(a *commands.Args) func(*commands.Steps) error {
		var stream event.Selection
		a.StreamKey(&stream)
		return func(s *commands.Steps) error { return run(s, &stream) }
	}))
	db, err := Open(t.TempDir(), Options{SegmentSize: 1 << 20, Memory: 1 << 40, Commands: set})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func awaitFirstEvent(s *commands.Steps, stream *event.Selection) error {
	q := &event.Query{Selection: *stream}
	q.Kind, q.Limit = event.ScanStream, 1
	q.Wait = true
	s.OK()
	return s.Query(q, func(*event.Event) bool { return true })
}

// A program with a user interface, or one that C calls, uses the store on a locked thread.
func TestTasks_OnALockedThread(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var open atomic.Int32
	db := openWithFunc(t, func(s *commands.Steps, stream *event.Selection) error {
		open.Add(1)
		defer open.Add(-1)
		return awaitFirstEvent(s, stream)
	})
	c := connect(t, db)
	for _, line := range []string{
		"EAPPEND a Made", "X a", "ETRIM a MAXLEN 0", "EGROUP CREATE g FROM 0", "EGROUP STATE g",
	} {
		db.runner.Quiesce() // Input runs an idle session itself, and the answers resume its task on another thread
		c.do(strings.Fields(line)...)
	}
	f := func(name string, end func(*talker)) {
		t.Helper()
		c := connect(t, db)
		var input sync.WaitGroup
		input.Go(func() { c.send("X", "empty") })
		input.Wait()
		db.runner.Quiesce()
		before := open.Load()
		end(c)
		if before != 1 || open.Load() != 0 {
			t.Errorf("%s leaves %d of %d tasks, want 0 of 1", name, open.Load(), before)
		}
	}
	f("Disconnect", func(c *talker) { db.Disconnect(c.id) })
	f("Close", func(*talker) { _ = db.Close() })
}

func TestTasks_CountInThePool(t *testing.T) {
	db := openWithFunc(t, awaitFirstEvent)
	c := connect(t, db)
	for range 10 {
		c.send("X", "empty")
	}
	db.runner.Quiesce()
	before := db.node.pool.Used(shares.Queued)
	db.Disconnect(c.id)
	if after := db.node.pool.Used(shares.Queued); before != 2*task.Bytes || after != 0 {
		t.Errorf("the pool counts %d bytes, and %d after Disconnect; want two tasks, and none", before, after)
	}
}

func TestFold_NoticesDeletions(t *testing.T) {
	c := connect(t, openWithFunc(t, func(s *commands.Steps, stream *event.Selection) error {
		stream.From = 1
		_, err := s.Fold(stream, func(*event.Event) {})
		s.Uint(stream.From)
		return err
	}))
	c.do("EMAPPEND", "{a}", "a", "First", "a", "Second", "a", "Third")
	c.do("ETRIM", "a", "MAXLEN", "2")
	if next := c.do("X", "a"); next.Int != 3 {
		t.Errorf("after a trim before From, the reply is %v, want 3", next)
	}
	for _, length := range []string{"1", "0"} {
		c.do("ETRIM", "a", "MAXLEN", length)
		c.send("X", "a")
		if v := c.next(); !strings.HasPrefix(v.Text(), "NOTFOUND") {
			t.Errorf("with %s events left, the reply is %v, want NOTFOUND", length, v)
		}
	}
}

// idleHost is a program's own host, whose actors take only the steps that a test makes.
type idleHost map[actor.ID]actor.Actor

func (h idleHost) Add(id actor.ID, a actor.Actor) { h[id] = a }
func (h idleHost) Remove(id actor.ID)             { delete(h, id) }
func (idleHost) Post(actor.ID, actor.Event)       {}

// The bubble fails the test if a task stays behind.
func TestTasks_EndUnderAnOwnHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host, env := idleHost{}, &actor.Env{Rand: actor.NewRand(1), Hooks: actor.NoHooks{}}
		n, err := New(host, vfs.NewMem(vfs.MemOptions{}), Options{SegmentSize: 64 << 10}, Startup{Rand: env.Rand})
		if err != nil {
			t.Fatal(err)
		}
		var id actor.ID
		for range 2 {
			id = n.Connect()
			host[id].Step(env, &actor.Event{Kind: actor.Start})
			host[id].Step(env, &actor.Event{Kind: actor.Input, Body: []byte("ETRIM a MAXLEN 0\r\n")})
			if got := task.Count(host[id].(task.Owner)); got != 1 {
				t.Errorf("the session has %d tasks, want 1", got)
			}
		}
		n.Disconnect(id)
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	})
}
