package node

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"sierradb/core/event"
	"sierradb/core/route"
)

// The first and the last stream change only together, and thousands of others between them take many turns to list.
func TestListing_ShowsNoHalfTransaction(t *testing.T) {
	c, key := openFiltered(t, 1), route.KeyOf("a")
	var all []event.NewEvent
	for n := range 3000 {
		all = append(all, event.NewEvent{Stream: fmt.Sprintf("{a}%04d", n), Name: "E"})
	}
	if _, err := c.db.Append(t.Context(), event.Transaction{Key: key, Events: all}); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	for range 4 {
		writers.Go(func() {
			for ctx.Err() == nil {
				c.db.Append(ctx, event.Transaction{Key: key, Events: []event.NewEvent{all[0], all[999], all[1500], all[2999]}})
			}
		})
	}
	for range 50 {
		streams, _ := c.do("ESTREAMS", "COUNT", "1000").Get("streams")
		first, _ := streams.Elems[0].Get("stream_version")
		last, _ := streams.Elems[999].Get("stream_version")
		lost, _ := c.do("EKEEP", "PREFIX", "{a}", "MAXLEN", "1", "DRYRUN").Get("events")
		if first.Int != last.Int || lost.Int%4 != 0 {
			t.Fatalf("the versions are %d and %d, and a dry run counts %d events", first.Int, last.Int, lost.Int)
		}
	}
}
