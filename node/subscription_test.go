package node

import (
	"context"
	"fmt"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"testing"

	"sierradb/commands"
	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/testkit/slowtest"
	"sierradb/node/gateway"
	"sierradb/node/replica"

	"github.com/google/uuid"
)

// talker is a client whose connection is memory.
type talker struct {
	t  testing.TB
	db *DB
	id actor.ID

	mu     sync.Mutex
	more   sync.Cond
	frames resp3.Decoder
	ended  bool
}

func connect(t testing.TB, db *DB) *talker {
	c := &talker{t: t, db: db}
	c.more.L = &c.mu
	var err error
	if c.id, err = db.Connect(c); err != nil {
		t.Fatal(err)
	}
	c.do("HELLO", "3")
	return c
}

func (c *talker) Write(p []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.frames.Feed(append([]byte(nil), p...))
	c.more.Signal()
	return nil
}

func (c *talker) Consumed(int) {}
func (c *talker) Abort()       { c.Hangup() }
func (c *talker) Recall()      {}
func (c *talker) Hangup() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended = true
	c.more.Signal()
}

// next waits for a frame.
func (c *talker) next() resp3.Value {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		v, ok, err := c.frames.Next()
		if err != nil || !ok && c.ended {
			c.t.Fatalf("no more frames: %v", err)
		}
		if ok {
			return v
		}
		c.more.Wait()
	}
}

func (c *talker) send(words ...string) {
	c.db.Input(c.id, resp3.AppendCommand(nil, words...))
}

// do sends a command and returns the next frame.
func (c *talker) do(words ...string) resp3.Value {
	c.t.Helper()
	c.send(words...)
	v := c.next()
	if v.IsError() {
		c.t.Fatalf("%q: %s", words, v.Text())
	}
	return v
}

// subscribe returns the id of a subscription.
func (c *talker) subscribe(words ...string) string {
	c.t.Helper()
	id := c.do(words...).Text()
	if v := c.next(); v.Kind != resp3.KindPush || v.Elems[0].Text() != "subscribe" || v.Elems[1].Text() != id {
		c.t.Fatalf("behind the reply to %q comes %s", words, v)
	}
	return id
}

// watches counts what the replicas watch for subscribers.
func watches(db *DB) (n int) {
	db.runner.Quiesce()
	for b := range db.report.Buckets {
		db.runner.Inspect(replica.ID(event.BucketID(b)), func(a actor.Actor) {
			n += a.(*gateway.Gateway).Replica().Watches()
		})
	}
	return n
}

// idleMax is how much memory an idle subscription may take, in bytes.
const idleMax = 5<<10 + 512

// TestSubscription_Idle opens 10,000 subscriptions on one connection that have
// nothing to deliver: each must take little memory, and nothing of them may be
// left when the connection is gone.
func TestSubscription_Idle(t *testing.T) {
	slowtest.Skip(t)
	for _, kind := range []string{"ESUB", "EPSUB"} {
		t.Run(kind, func(t *testing.T) {
			db, err := Open(t.TempDir(), Options{SegmentSize: 1 << 20})
			if err != nil {
				t.Fatal(err)
			}
			defer db.Close()
			c := connect(t, db)
			const n = 10_000
			before := liveHeap(db)
			for i := range n {
				if kind == "ESUB" {
					c.subscribe("ESUB", "stream-"+strconv.Itoa(i), "FROM", "0")
				} else {
					c.subscribe("EPSUB", "*", "WINDOW", "100")
				}
			}
			each := (liveHeap(db) - before) / n
			t.Logf("%d bytes for each idle %s", each, kind)
			if each > idleMax {
				t.Errorf("an idle %s takes %d bytes, want at most %d", kind, each, idleMax)
			}
			if got := watches(db); got < n {
				t.Errorf("%d watches for %d subscriptions", got, n)
			}
			db.Disconnect(c.id)
			if got := watches(db); got != 0 {
				t.Errorf("%d watches are left when the connection is gone", got)
			}
		})
	}
}

// TestSubscription_CatchesUp subscribes in the middle of appends from several
// goroutines and wants each event once and in order.
func TestSubscription_CatchesUp(t *testing.T) {
	db, err := Open(t.TempDir(), Options{SegmentSize: 64 << 10, Session: commands.Options{OutputMax: 4 << 10}})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	const writers, each = 4, 500
	var appends sync.WaitGroup
	for w := range writers {
		appends.Go(func() {
			for i := range each {
				ev := event.NewEvent{Stream: fmt.Sprintf("s%d", (w*each+i)%40), Name: "Made", Payload: make([]byte, i%300)}
				if _, err := db.Append(context.Background(), event.Transaction{Events: []event.NewEvent{ev}}); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	c := connect(t, db)
	c.subscribe("EPSUB", "*", "FROM", "0")
	next := map[int64]int64{}
	for n := range writers * each {
		v := c.next()
		if v.Kind != resp3.KindPush || v.Elems[0].Text() != "message" || v.Elems[2].Int != int64(n) {
			t.Fatalf("push %d is %s", n, v)
		}
		p, _ := v.Elems[3].Get("partition_id")
		s, _ := v.Elems[3].Get("partition_sequence")
		if s.Int != next[p.Int] {
			t.Fatalf("partition %d: sequence %d, want %d", p.Int, s.Int, next[p.Int])
		}
		next[p.Int]++
	}
	appends.Wait()
	if got := c.do("PING"); got.Text() != "PONG" {
		t.Errorf("behind the last push comes %s", got)
	}
	db.Disconnect(c.id)
}

// BenchmarkAppend_IdleSubscriptions appends to a stream while subscriptions wait
// for others: they must cost nothing.
func BenchmarkAppend_IdleSubscriptions(b *testing.B) {
	for _, n := range []int{0, 1, 10_000} {
		b.Run(strconv.Itoa(n), func(b *testing.B) {
			db, err := Open(b.TempDir(), Options{Buckets: 1, Partitions: 32})
			if err != nil {
				b.Fatal(err)
			}
			defer db.Close()
			c := connect(b, db)
			for i := range n {
				c.subscribe("ESUB", "idle-"+strconv.Itoa(i))
			}
			const depth = 64
			var pipeline []byte
			for range depth {
				pipeline = resp3.AppendCommand(pipeline, "EAPPEND", "busy", "Made", "PAYLOAD", "0123456789")
			}
			w := connect(b, db)
			for b.Loop() {
				db.Input(w.id, pipeline)
				for range depth {
					w.next()
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/depth, "ns/append")
			db.Disconnect(c.id)
			db.Disconnect(w.id)
		})
	}
}

// stuck is a client whose first write waits until it is let go.
type stuck struct {
	talker
	writing, letGo chan struct{}
}

func (c *stuck) Write([]byte) error {
	close(c.writing)
	<-c.letGo
	return nil
}

// A session may have much to read before it notices that its client is gone.
func TestDisconnect_KeepsNobodyWaiting(t *testing.T) {
	db, err := Open(t.TempDir(), Options{Buckets: 1, Partitions: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	c := &stuck{writing: make(chan struct{}), letGo: make(chan struct{})}
	if c.id, err = db.Connect(c); err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() { db.Input(c.id, resp3.AppendCommand(nil, "PING")) })
	<-c.writing
	running.Go(func() { db.Disconnect(c.id) })
	for db.runner.Has(c.id) {
		runtime.Gosched()
	}
	if !db.mu.TryLock() {
		t.Error("no client can connect while a session ends")
	} else {
		db.mu.Unlock()
	}
	close(c.letGo)
	running.Wait()
}

// BenchmarkPush appends to a stream that some follow, and waits for the pushes.
func BenchmarkPush(b *testing.B) {
	for _, n := range []int{1, 100} {
		b.Run(strconv.Itoa(n), func(b *testing.B) {
			db, err := Open(b.TempDir(), Options{Buckets: 1, Partitions: 32})
			if err != nil {
				b.Fatal(err)
			}
			defer db.Close()
			counters := make([]*counter, n)
			for i := range counters {
				c := &counter{db: db, got: make(chan struct{}, 1)}
				if c.id, err = db.Connect(c); err != nil {
					b.Fatal(err)
				}
				db.Input(c.id, resp3.AppendCommand(nil, "ESUB", "busy"))
				<-c.got
				counters[i] = c
			}
			w := &counter{db: db, got: make(chan struct{}, 1)}
			if w.id, err = db.Connect(w); err != nil {
				b.Fatal(err)
			}
			command := resp3.AppendCommand(nil, "EAPPEND", "busy", "Made", "PAYLOAD", "0123456789")
			b.ReportAllocs()
			for b.Loop() {
				db.Input(w.id, command)
				<-w.got
				for _, c := range counters {
					<-c.got
				}
			}
			for _, c := range append(counters, w) {
				db.Disconnect(c.id)
			}
		})
	}
}

// counter is a client that takes no notice of what it gets, only that.
type counter struct {
	db  *DB
	id  actor.ID
	got chan struct{}
}

func (c *counter) Write([]byte) error {
	c.got <- struct{}{}
	return nil
}

func (c *counter) Consumed(int) {}
func (c *counter) Hangup()      {}
func (c *counter) Abort()       {}
func (c *counter) Recall()      {}

// TestSubscription_ReadError ends a subscription that meets corruption. The replicas must give
// back what they hold for it at once, not only when the connection ends: here they watch a
// partition that has no event yet.
func TestSubscription_ReadError(t *testing.T) {
	dir := t.TempDir()
	db, err := Open(dir, Options{Buckets: 1, Partitions: 2})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for range 2 {
		txn := one(uuid.New())
		txn.Key = uuid.UUID{6: 0x40, 8: 0x80} // of partition 0
		if _, err := db.Append(context.Background(), txn); err != nil {
			t.Fatal(err)
		}
	}
	swapLastFrames(t, filepath.Join(dir, "buckets/00000/0000000001.seg"), segment.Seed(db.node.Store().Salt(), 0, 1))
	c := connect(t, db)
	defer db.Disconnect(c.id)
	c.subscribe("EPSUB", "*", "FROM", "0")
	if v := c.next(); v.Kind != resp3.KindPush || v.Elems[0].Text() != "closed" {
		t.Fatalf("got %s, want the end of the subscription", v)
	}
	if n := watches(db); n != 0 {
		t.Errorf("%d watches are held for a subscription that has ended", n)
	}
}
