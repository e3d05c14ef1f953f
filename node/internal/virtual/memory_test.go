package virtual

import (
	"bytes"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"sierradb/client"
	"sierradb/commands/resp3"
	"sierradb/internal/base/allowance"
	"sierradb/internal/base/shares"
	"sierradb/internal/testkit/slowtest"
)

// discarding is a connection whose client reads everything, and acknowledges nothing.
type discarding struct{}

func (discarding) Write([]byte) error { return nil }
func (discarding) Consumed(int)       {}
func (discarding) Hangup()            {}
func (discarding) Abort()             {}
func (discarding) Recall()            {}

func liveHeap() int64 {
	synctest.Wait()
	runtime.GC()
	runtime.GC() // pools are emptied in two steps
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// Subscribers have filled their windows, and hold what their node has fetched ahead from the other node. A filter makes
// them fetch beyond the window, and together they fetch several times the share (contract D7).
func TestMemory_FetchedEventsKeepToTheirLimit(t *testing.T) {
	slowtest.Skip(t)
	runSeed(t, *firstSeed, func(r *run) {
		const connections, subscriptions, share = 24, 12, shares.MemoryMin / shares.Fetched
		c := newCluster(r, 2)
		c.options.Buckets = 1
		c.options.Factor = 1
		c.options.SegmentSize = 8 << 20
		c.options.Memory = shares.MemoryMin
		writer := c.start().client("writer")
		r.eventually(func() error { return writer.Ping(r.Context()) })
		// A node sends the whole transaction for any of its events.
		events := slices.Repeat([]client.NewEvent{{Stream: "s", Name: "E", Payload: make([]byte, 1<<10)}}, 256)
		_, err := writer.AppendAll(r.Context(), events...)
		r.must(err)
		subscribe := resp3.AppendCommand(nil, "EPSUB", "{s}", "FROM", "0", "WINDOW", "1", "EVENTS", "E")
		before := liveHeap()
		for _, m := range c.machines { // one of them lacks the bucket
			db := m.process.db
			for range connections {
				id, err := db.Connect(discarding{})
				r.must(err)
				defer db.Disconnect(id)
				db.Input(id, append(resp3.AppendCommand(nil, "HELLO", "3"), bytes.Repeat(subscribe, subscriptions)...))
			}
		}
		var grown int64
		for range 4 { // the sessions renew their allowances meanwhile
			time.Sleep(100 * time.Millisecond)
			grown = max(grown, liveHeap()-before)
		}
		t.Logf("the heap has grown by %.2f times the share", float64(grown)/share)
		if grown < share/2 || grown > share+allowance.Max+2*connections*shares.ConnectionBytes {
			r.Errorf("the heap has grown by %d KiB, and the share is %d KiB", grown>>10, share>>10)
		}
	})
}
