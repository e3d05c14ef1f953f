package node

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"sierradb/commands/resp3"
	"sierradb/commands/session"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/lending"
	"sierradb/internal/base/shares"
	"sierradb/internal/testkit/slowtest"
	"sierradb/node/coordinator"
	"sierradb/node/gateway"
	"sierradb/node/internal/mount"
	"sierradb/node/replica"
	"sierradb/vfs"
)

// Each test here fills a limit, and compares the live heap with what the node has counted (contract D7).
// They run in virtual time, where a test can wait until all actors rest, and no timer frees memory meanwhile.

// openWithPool returns a store whose pool has only so many bytes left, beside the least memory budget, which may be 0
// for the default. Its first partition has 200 events, of which every second one belongs to the stream "{a}0".
func openWithPool(t *testing.T, left, budget int64) *DB {
	db, err := Open(t.TempDir(), Options{
		Buckets: 8, Partitions: 8, Memory: shares.MemoryMin, MemoryLentMin: budget, JournalSize: -1,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	both := slices.Repeat([]string{"{a}0", "E", "{a}1", "E"}, 100)
	connect(t, db).do(slices.Concat([]string{"EMAPPEND", "{a}"}, both)...)
	db.node.pool.Part(shares.Lasting, 0).Set(db.node.pool.Size() - left)
	return db
}

// restingHeap returns the live heap once no actor has anything to do.
func restingHeap() int64 {
	synctest.Wait()
	return collectedHeap()
}

// runInVirtualTime runs a subtest.
func runInVirtualTime(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

// wantHeap demands that the heap has grown by at most a quarter more than a limit.
func wantHeap(t *testing.T, grown, limit int64) {
	t.Helper()
	t.Logf("the heap has grown by %.2f times the limit", float64(grown)/float64(limit))
	if grown > limit*5/4 {
		t.Errorf("the heap has grown by %d KiB, and the limit is %d KiB", grown>>10, limit>>10)
	}
}

// reply returns the next frame that is no push.
func (c *talker) reply() resp3.Value {
	for {
		if v := c.next(); v.Kind != resp3.KindPush {
			return v
		}
	}
}

// dropFrames waits for all that the node has to send, and drops it from memory.
func (c *talker) dropFrames() {
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.frames = resp3.Decoder{}
}

// counted returns one of the sums of the memory budget.
func counted(db *DB, sum func(*MemoryBudget) int64) (bytes int64) {
	synctest.Wait()
	db.runner.Inspect(lending.MemoryBudget, func(a actor.Actor) { bytes = sum(a.(*MemoryBudget)) })
	return bytes
}

func TestMemory_SubscriptionsKeepToTheirLimit(t *testing.T) {
	slowtest.Skip(t)
	const limit = 3 << 20
	var streams []string
	for n := range 20 {
		streams = append(streams, fmt.Sprintf("%060d", n))
	}
	for name, line := range map[string]string{
		"a stream":             "ESUB {a}0 FROM 99",
		"a window":             "ESUB {a}0 FROM 99 WINDOW 1000",
		"many streams":         "ESUB " + strings.Join(streams, " "),
		"all partitions":       "EPSUB * FROM LATEST",
		"a position":           "ESUB none FROM TIME 0",
		"a filter":             "EPSUB * FROM LATEST PREFIX {a}0 EVENTS A,B,C",
		"gaps":                 "EPSUB {a} FROM 0 PREFIX {a}0",
		"gaps within a window": "EPSUB {a} FROM 0 PREFIX {a}0 WINDOW 1000",
	} {
		runInVirtualTime(t, name, func(t *testing.T) {
			db := openWithPool(t, limit, 0)
			c := connect(t, db)
			c.do("CLIENT", "SETNAME", "reader")
			before := restingHeap()
			for isFull := false; !isFull; c.dropFrames() {
				for i := 0; i < 50 && !isFull; i++ {
					c.send(strings.Fields(line)...)
					v := c.reply()
					isFull = v.IsError()
					if isFull && !strings.HasPrefix(v.Text(), "BUSY") {
						t.Fatal(v.Text())
					}
				}
			}
			wantHeap(t, restingHeap()-before, limit)
			c.send("RESET")
			c.reply()
			if left := counted(db, (*MemoryBudget).Lasting); left != 0 {
				t.Errorf("all subscriptions have ended, and %d bytes still count", left)
			}
		})
	}
}

// The subscriptions have filled their limit before their events come.
func TestMemory_SubscriptionsDoNotGrowBeyondTheirLimit(t *testing.T) {
	slowtest.Skip(t)
	synctest.Test(t, func(t *testing.T) {
		const limit = 3 << 20
		db := openWithPool(t, limit, 0)
		c, writer := connect(t, db), connect(t, db)
		before := restingHeap()
		for isFull := false; !isFull; isFull = c.reply().IsError() {
			c.send("EPSUB", "{a}", "FROM", "LATEST", "PREFIX", "{a}0", "WINDOW", "1000")
		}
		for range 7 {
			writer.do(slices.Concat([]string{"EMAPPEND", "{a}"}, slices.Repeat([]string{"{a}0", "E", "{a}1", "E"}, 10))...)
			c.dropFrames()
		}
		// The connection has borrowed for its pushes, whose requests have left the mailboxes longer.
		wantHeap(t, restingHeap()-before, limit+counted(db, (*MemoryBudget).Sum))
	})
}

// pipeline sends a command so many times at once, and reads the replies.
func (c *talker) pipeline(times int, line string) {
	c.db.Input(c.id, bytes.Repeat(resp3.AppendCommand(nil, strings.Fields(line)...), times))
	for range times {
		if v := c.reply(); v.IsError() {
			c.t.Fatalf("%s: %s", line, v.Text())
		}
	}
	c.dropFrames()
}

var pipelinedCommands = []string{
	"ESVER {a}0", "EAPPEND {b} E", "ESCAN {a}0 - + COUNT 5", "ESTREAMS", "EGET 00000000-0000-4000-8000-000000000001",
}

// Each connection has all the subscriptions that are in its price, has read a page, and can borrow nothing.
func TestMemory_ConnectionsKeepToTheirPrice(t *testing.T) {
	slowtest.Skip(t)
	const connections = 50
	for _, line := range pipelinedCommands {
		runInVirtualTime(t, line, func(t *testing.T) {
			db := openWithPool(t, 0, 1)
			before := restingHeap()
			for range connections {
				c := connect(t, db)
				c.do("CLIENT", "SETNAME", "reader")
				for isFull := false; !isFull; isFull = c.reply().IsError() {
					c.send("ESUB", "{a}0", "FROM", "99", "WINDOW", "1000")
				}
				c.pipeline(1, "EPREAD * FROM 0 COUNT 20")
				c.pipeline(64, line)
			}
			each := int64(shares.ConnectionBytes)
			if strings.HasPrefix(line, "EGET") { // searches in all buckets lengthen the mailboxes, as the scheduler has it
				each += 16 << 10
			}
			wantHeap(t, restingHeap()-before, connections*each)
		})
	}
}

func TestMemory_PipelinesTakeWhatTheyBorrow(t *testing.T) {
	slowtest.Skip(t)
	const connections = 4
	for _, line := range pipelinedCommands {
		runInVirtualTime(t, line, func(t *testing.T) {
			db := openWithPool(t, 0, 0)
			before := restingHeap()
			for range connections {
				connect(t, db).pipeline(1024, line)
			}
			wantHeap(t, restingHeap()-before, connections*shares.ConnectionBytes+counted(db, (*MemoryBudget).Sum))
		})
	}
}

// stuckDisk lets no sync end between the calls of stick and of the function that it returns.
type stuckDisk struct {
	vfs.FS
	until atomic.Pointer[chan struct{}]
}

func (d *stuckDisk) stick() (free func()) {
	freed := make(chan struct{})
	d.until.Store(&freed)
	return func() { close(freed) }
}

func (d *stuckDisk) Open(name string, flag vfs.Flag) (vfs.File, error) {
	f, err := d.FS.Open(name, flag)
	if err != nil {
		return nil, err
	}
	return &stuckFile{f, d}, nil
}

type stuckFile struct {
	vfs.File
	disk *stuckDisk
}

func (f *stuckFile) Sync() error {
	if until := f.disk.until.Load(); until != nil {
		<-*until
	}
	return f.File.Sync()
}

func openOnStuckDisk(t *testing.T, o Options) (*DB, *stuckDisk) {
	dir := t.TempDir()
	files, err := vfs.OpenOS(dir)
	if err != nil {
		t.Fatal(err)
	}
	disk := &stuckDisk{FS: files}
	o.Memory, o.JournalSize = shares.MemoryMin, -1
	db, err := OpenContext(mount.With(t.Context(), disk), dir, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return db, disk
}

// The disk is stuck, and each client sends a transaction whose input is in the price of its connection.
func TestMemory_ParsedEventsKeepToTheBudget(t *testing.T) {
	const connections, budget, events = 100, 2 << 20, 600
	var packed []byte
	for n := range events {
		packed = fmt.Appendf(packed, "\x01a\x01E%016d\x00\x00\x00\x00\x00", n)
	}
	for name, words := range map[string][]string{
		"plain":  slices.Concat([]string{"EMAPPEND", "{a}"}, slices.Repeat([]string{"a", "E"}, events)),
		"packed": {"EMAPPEND", "PACKED", "{a}", string(packed)},
	} {
		runInVirtualTime(t, name, func(t *testing.T) {
			db, disk := openOnStuckDisk(t, Options{Buckets: 1, Partitions: 1, MemoryLentMin: budget})
			connect(t, db).do("EAPPEND", "{a}", "E")
			db.node.pool.Part(shares.Lasting, 0).Set(db.node.pool.Size())
			free := disk.stick()
			before := restingHeap()
			var clients []*talker
			for range connections {
				c := connect(t, db)
				c.send(words...)
				clients = append(clients, c)
			}
			wantHeap(t, restingHeap()-before, budget+connections*shares.ConnectionBytes)
			free()
			for _, c := range clients {
				if v := c.reply(); v.IsError() {
					t.Fatal(v.Text())
				}
			}
		})
	}
}

// A busy connection has kept a part of its last loan when the disk gets stuck. Its pipeline could fill the queue.
func TestMemory_PipelinedEventsKeepToTheBudget(t *testing.T) {
	slowtest.Skip(t)
	const budget, events, depth = 2 << 20, 4000, 40
	synctest.Test(t, func(t *testing.T) {
		db, disk := openOnStuckDisk(t, Options{Buckets: 1, Partitions: 1, MemoryLentMin: budget})
		words := slices.Concat([]string{"EMAPPEND", "{a}"}, slices.Repeat([]string{"a", "E"}, events))
		c := connect(t, db)
		c.pipeline(2, strings.Join(words, " "))
		db.node.pool.Part(shares.Lasting, 0).Set(db.node.pool.Size())
		free := disk.stick()
		for range depth {
			c.send(words...)
		}
		// One session at a time may go beyond the budget, for the few commands that its own memory lets it begin.
		if lent := counted(db, (*MemoryBudget).Sum); lent > budget+3*events*320 {
			t.Errorf("%d KiB are lent of a budget of %d KiB", lent>>10, budget>>10)
		}
		free()
		for range depth {
			if v := c.reply(); v.IsError() {
				t.Fatal(v.Text())
			}
		}
	})
}

// stuckActor takes the place of an actor that has started, and hands it no event until a channel is closed.
type stuckActor struct {
	actor.Actor
	until <-chan struct{}
}

func (a *stuckActor) Step(env *actor.Env, ev *actor.Event) {
	<-a.until
	if ev.Kind != actor.Start {
		a.Actor.Step(env, ev)
	}
}

// stickBucket lets a bucket answer nothing until the result is called.
func stickBucket(db *DB, b event.BucketID) (free func()) {
	freed := make(chan struct{})
	stuck := &stuckActor{until: freed}
	db.runner.Inspect(replica.ID(b), func(a actor.Actor) { stuck.Actor = a })
	db.runner.Remove(replica.ID(b))
	db.runner.Add(replica.ID(b), stuck)
	return func() { close(freed) }
}

// A generated id names the partition of its event, so only the search for another id needs memory.
func TestMemory_OnlySearchesBorrow(t *testing.T) {
	for _, budget := range []int64{0, 1} {
		runInVirtualTime(t, fmt.Sprint("budget ", budget), func(t *testing.T) {
			db := openWithPool(t, 0, budget)
			c := connect(t, db)
			getMany := func(times int, appended resp3.Value) {
				id, _ := appended.Get("event_id")
				db.Input(c.id, bytes.Repeat(resp3.AppendCommand(nil, "EGET", id.Text()), times))
				for range times {
					v := c.reply()
					if got, _ := v.Get("event_id"); got.Text() != id.Text() {
						t.Fatalf("EGET %s: %s", id.Text(), v)
					}
				}
			}
			before := counted(db, (*MemoryBudget).Sum)
			getMany(8, c.do("EAPPEND", "{b}", "E"))
			if lent := counted(db, (*MemoryBudget).Sum) - before; lent != 0 {
				t.Errorf("%d bytes are lent, although no search was needed", lent)
			}
			for n := range 8 {
				id := fmt.Sprintf("00000000-0000-4000-8000-%012d", n+1)
				getMany(40, c.do("EAPPEND", fmt.Sprint(n), "E", "EVENT_ID", id))
			}
		})
	}
}

// openWithStreams returns a store with so many streams under each of 60 keys, and the connection that has written them.
func openWithStreams(t *testing.T, buckets int, budget int64, streams int) (*DB, *talker) {
	db, err := Open(t.TempDir(), Options{
		Buckets: buckets, Partitions: buckets, Memory: shares.MemoryMin, MemoryLentMin: budget, JournalSize: -1,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	writer := connect(t, db)
	for n := range 60 {
		words := []string{"EMAPPEND", fmt.Sprintf("{%d}", n)}
		for stream := range streams {
			words = append(words, fmt.Sprintf("{%d}%040d", n, stream), "E")
		}
		writer.do(words...)
	}
	return db, writer
}

// One bucket answers nothing, so all searches stay in flight.
func TestMemory_SearchesKeepToTheBudget(t *testing.T) {
	const connections, budget, buckets = 40, 1 << 20, 22
	for line, depth := range map[string]int{"EGET 00000000-0000-4000-8000-000000000001": 16, "ESTREAMS": 2} {
		runInVirtualTime(t, line, func(t *testing.T) {
			db, writer := openWithStreams(t, buckets, budget, 50)
			writer.pipeline(1, line)
			db.node.pool.Part(shares.Lasting, 0).Set(db.node.pool.Size())
			before := restingHeap()
			var clients []*talker
			for range connections {
				c := connect(t, db)
				c.pipeline(1, "ESCAN none - +") // until it has seen a reply, a session starts one search at a time
				clients = append(clients, c)
			}
			free := stickBucket(db, buckets-1)
			for _, c := range clients {
				db.Input(c.id, bytes.Repeat(resp3.AppendCommand(nil, strings.Fields(line)...), depth))
			}
			wantHeap(t, restingHeap()-before, budget+connections*shares.ConnectionBytes)
			free()
			for _, c := range slices.Repeat(clients, depth) {
				if v := c.reply(); v.IsError() {
					t.Fatal(v.Text())
				}
			}
		})
	}
}

// A busy connection keeps the lookups of its searches, but returns most of the loan for a long listing.
func TestMemory_EndedListingsKeepToTheirLoans(t *testing.T) {
	slowtest.Skip(t)
	const connections, buckets, line = 8, 32, "ESTREAMS COUNT 1000"
	synctest.Test(t, func(t *testing.T) {
		db, writer := openWithStreams(t, buckets, 0, 1000)
		writer.pipeline(1, line)
		before, lentBefore := restingHeap(), counted(db, (*MemoryBudget).Sum)
		for range connections {
			connect(t, db).pipeline(1, line)
		}
		lent := counted(db, (*MemoryBudget).Sum) - lentBefore
		wantHeap(t, restingHeap()-before, lent+connections*shares.ConnectionBytes)
	})
}

// The disk is stuck, and the clients fill its queue. Their sessions count the input and the parsed events.
func TestMemory_QueuedAppendsKeepToTheirLimit(t *testing.T) {
	const queue, parsedEventBytes = 1 << 20, 320
	for _, events := range []int{1, 100, 1000} {
		runInVirtualTime(t, fmt.Sprint(events, " events"), func(t *testing.T) {
			db, disk := openOnStuckDisk(t, Options{Buckets: 1, Partitions: 1, QueueBytes: queue})
			var clients []*talker
			for range 16 {
				clients = append(clients, connect(t, db))
			}
			clients[0].do("EAPPEND", "{a}", "E")
			defer disk.stick()()
			before := restingHeap()
			for _, c := range clients {
				one := []string{"{a}", "E", "PAYLOAD", strings.Repeat("x", queue/5/events)}
				c.send(slices.Concat([]string{"EMAPPEND", "{a}"}, slices.Repeat(one, events))...)
			}
			grown := restingHeap() - before
			var queued, inSessions int64
			db.runner.Inspect(replica.ID(0), func(a actor.Actor) { queued = a.(*gateway.Gateway).Replica().QueuedBytes() })
			for _, c := range clients {
				db.runner.Inspect(c.id, func(a actor.Actor) {
					u := a.(*session.Session).Usage()
					inSessions += int64(u.Bytes + u.Open*events*parsedEventBytes)
				})
			}
			if queued < queue/4 {
				t.Errorf("only %d bytes are queued", queued)
			}
			wantHeap(t, grown, QueueCopies*queue+inSessions)
		})
	}
}

// stubborn is a client that reads nothing, and sends only as fast as its session takes the input.
type stubborn struct {
	consumed atomic.Int64
	ended    <-chan struct{}
}

func (c *stubborn) Consumed(n int) { c.consumed.Add(int64(n)) }
func (*stubborn) Hangup()          {}
func (*stubborn) Abort()           {}
func (*stubborn) Recall()          {}

func (c *stubborn) Write([]byte) error {
	<-c.ended
	return io.ErrClosedPipe
}

func (c *stubborn) send(db *DB, id actor.ID, input []byte) {
	var sent int64
	for piece := range slices.Chunk(input, 16<<10) {
		if c.consumed.Load() < sent {
			return
		}
		go db.Input(id, slices.Clone(piece)) // it may run the session, and so wait in Write
		sent += int64(len(piece))
		synctest.Wait()
	}
}

func TestMemory_CommandsAndRepliesKeepToTheBudget(t *testing.T) {
	const connections, budget = 40, 8 << 20
	large := strings.Repeat("x", 500<<10)
	whole := resp3.AppendCommand(nil, "EAPPEND", "s", "E", "PAYLOAD", large)
	for name, input := range map[string][]byte{
		"incomplete commands": whole[:len(whole)-10],
		"unread replies":      resp3.AppendCommand(nil, "ESCAN", "s", "-", "+"),
	} {
		runInVirtualTime(t, name, func(t *testing.T) {
			db := openWithPool(t, 0, budget)
			connect(t, db).do("EAPPEND", "s", "E", "PAYLOAD", large)
			before := restingHeap()
			for range connections {
				c := &stubborn{ended: t.Context().Done()}
				id, err := db.Connect(c)
				if err != nil {
					t.Fatal(err)
				}
				c.send(db, id, input)
			}
			grown := restingHeap() - before
			if grown < budget/2 {
				t.Errorf("the clients have taken only %d KiB", grown>>10)
			}
			wantHeap(t, grown, budget+connections*shares.ConnectionBytes)
		})
	}
}

func TestMemory_OpenEventsOfGroupsTakeWhatTheyCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openWithPool(t, 32<<20, 0)
		c := connect(t, db)
		events := []string{"EMAPPEND", "{a}"}
		for n := range 800 {
			events = append(events, fmt.Sprintf("{a}%060d", n), "E")
		}
		c.do(events...)
		before := restingHeap()
		for n := range 10 {
			c.do("EGROUP", "CREATE", fmt.Sprint("g", n), "FROM", "0", "TIMEOUT", "3600000")
			for range 4 {
				c.do("EGREAD", fmt.Sprint("g", n), "worker", "COUNT", "100", "BLOCK", "60000")
			}
		}
		c.dropFrames()
		grown, open := restingHeap()-before, int64(0)
		for b := range event.BucketID(8) {
			db.runner.Inspect(coordinator.ID(b), func(a actor.Actor) { open += a.(*coordinator.Coordinator).EventMemory() })
		}
		wantHeap(t, grown, open)
	})
}
