package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/shares"
	"sierradb/node/coordinator"
)

// Each test here fills a limit, and compares the live heap with what the node has counted (contract D7).

// openWithPool returns a store whose pool has only so many bytes left. Its first partition has 200 events, of which
// every second one belongs to the stream "{a}0".
func openWithPool(t *testing.T, left int64) *DB {
	db, err := Open(t.TempDir(), Options{Buckets: 8, Partitions: 8, Memory: shares.MemoryMin, JournalSize: -1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	both := slices.Repeat([]string{"{a}0", "E", "{a}1", "E"}, 100)
	connect(t, db).do(slices.Concat([]string{"EMAPPEND", "{a}"}, both)...)
	db.node.pool.Part(shares.Lasting, 0).Set(db.node.pool.Size() - left)
	return db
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

// dropPushes reads what the subscriptions have sent, and drops it from memory.
func (c *talker) dropPushes() {
	c.db.runner.Quiesce()
	c.send("PING")
	c.reply()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.frames = resp3.Decoder{}
}

func subscribed(db *DB) (bytes int64) {
	db.runner.Quiesce()
	db.runner.Inspect(event.MemoryBudget, func(a actor.Actor) { bytes = a.(*MemoryBudget).Lasting() })
	return bytes
}

func TestMemory_SubscriptionsKeepToTheirLimit(t *testing.T) {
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
		t.Run(name, func(t *testing.T) {
			db := openWithPool(t, limit)
			c := connect(t, db)
			c.do("CLIENT", "SETNAME", "reader")
			before := liveHeap(db)
			for isFull := false; !isFull; c.dropPushes() {
				for i := 0; i < 50 && !isFull; i++ {
					c.send(strings.Fields(line)...)
					v := c.reply()
					isFull = v.IsError()
					if isFull && !strings.HasPrefix(v.Text(), "BUSY") {
						t.Fatal(v.Text())
					}
				}
			}
			wantHeap(t, liveHeap(db)-before, limit)
			c.send("RESET")
			c.reply()
			if left := subscribed(db); left != 0 {
				t.Errorf("all subscriptions have ended, and %d bytes still count", left)
			}
		})
	}
}

// The subscriptions have filled their limit before their events come.
func TestMemory_SubscriptionsDoNotGrowBeyondTheirLimit(t *testing.T) {
	const limit = 3 << 20
	db := openWithPool(t, limit)
	c, writer := connect(t, db), connect(t, db)
	before := liveHeap(db)
	const events = 10
	subscriptions := -1 // the last one is refused
	for isFull := false; !isFull; isFull = c.reply().IsError() {
		c.send("EPSUB", "{a}", "FROM", "LATEST", "PREFIX", "{a}0", "WINDOW", "1000")
		subscriptions++
	}
	for range 7 {
		writer.do(slices.Concat([]string{"EMAPPEND", "{a}"}, slices.Repeat([]string{"{a}0", "E", "{a}1", "E"}, events))...)
		// The node may pause between deliveries, and events that came later would count in this test's own buffer.
		for left := subscriptions * events; left > 0; {
			if c.next().Elems[0].Text() == "message" {
				left--
			}
		}
		c.dropPushes()
	}
	wantHeap(t, liveHeap(db)-before, limit)
}

// Each connection has all the subscriptions that are in its price, and has read a page behind a pipeline.
func TestMemory_ConnectionsKeepToTheirPrice(t *testing.T) {
	const connections, pipelineBytes = 100, 48 << 10
	for reads, each := range map[int]int64{0: shares.ConnectionBytes, 32: shares.ConnectionBytes + pipelineBytes} {
		db := openWithPool(t, 0)
		before := liveHeap(db)
		for range connections {
			c := connect(t, db)
			c.do("CLIENT", "SETNAME", "reader")
			for isFull := false; !isFull; isFull = c.reply().IsError() {
				c.send("ESUB", "{a}0", "FROM", "99", "WINDOW", "1000")
			}
			for range reads {
				c.send("ESVER", "{a}0")
			}
			c.send("EPREAD", "*", "FROM", "0", "COUNT", "20")
			for range reads + 1 {
				c.reply()
			}
			c.dropPushes()
		}
		wantHeap(t, liveHeap(db)-before, connections*each)
	}
}

func TestMemory_OpenEventsOfGroupsTakeWhatTheyCount(t *testing.T) {
	db := openWithPool(t, 32<<20)
	c := connect(t, db)
	events := []string{"EMAPPEND", "{a}"}
	for n := range 800 {
		events = append(events, fmt.Sprintf("{a}%060d", n), "E")
	}
	c.do(events...)
	before := liveHeap(db)
	for n := range 10 {
		c.do("EGROUP", "CREATE", fmt.Sprint("g", n), "FROM", "0", "TIMEOUT", "3600000")
		for range 4 {
			c.do("EGREAD", fmt.Sprint("g", n), "worker", "COUNT", "100", "BLOCK", "60000")
		}
	}
	c.dropPushes()
	grown, counted := liveHeap(db)-before, int64(0)
	for b := range event.BucketID(8) {
		db.runner.Inspect(coordinator.ID(b), func(a actor.Actor) { counted += a.(*coordinator.Coordinator).EventMemory() })
	}
	wantHeap(t, grown, counted)
}
