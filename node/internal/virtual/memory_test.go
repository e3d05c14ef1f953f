package virtual

import (
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"sierradb/client"
	"sierradb/commands/resp3"
	"sierradb/internal/base/shares"
	"sierradb/internal/heavy"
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

// Subscribers of all buckets have filled their windows, and hold what their node has fetched ahead from the other node.
// They would fetch several times the share for that (contract D7).
func TestMemory_FetchedEventsKeepToTheirLimit(t *testing.T) {
	heavy.Skip(t)
	runSeed(t, *firstSeed, func(r *run) {
		const connections, share = 32, shares.MemoryMin / shares.Fetched
		c := newCluster(r, 2)
		c.options.Buckets = 8
		c.options.Factor = 1
		c.options.SegmentSize = 8 << 20
		c.options.Memory = shares.MemoryMin
		writer := c.start().client("writer")
		r.eventually(func() error { return writer.Ping(r.Context()) })
		for n := range 512 {
			e := client.NewEvent{Stream: fmt.Sprint(n), Name: "E", Payload: make([]byte, 16<<10)}
			_, err := writer.Append(r.Context(), e)
			r.must(err)
		}
		db := c.machines[0].process.db
		before := liveHeap()
		for range connections {
			id, err := db.Connect(discarding{})
			r.must(err)
			defer db.Disconnect(id)
			db.Input(id, resp3.AppendCommand(nil, "HELLO", "3"))
			for range 8 {
				db.Input(id, resp3.AppendCommand(nil, "EPSUB", "*", "FROM", "0", "WINDOW", "20"))
			}
		}
		var most int64
		for range 5 {
			time.Sleep(200 * time.Millisecond)
			most = max(most, liveHeap()-before)
		}
		t.Logf("the heap has grown by %.2f times the share", float64(most)/share)
		// The heap also has the connections, and the subscriptions on both nodes.
		if most < share/4 || most > share*3/2 {
			r.Errorf("the heap has grown by %d KiB, and the share is %d KiB", most>>10, share>>10)
		}
	})
}
