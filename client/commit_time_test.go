package client_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"sierradb/client"
)

// During a doubt about the clocks, only the newest events lack a commit time.
func TestLoad_AtTimeNeedsNoCommitTimeOfTheLastEvent(t *testing.T) {
	const millis = 1_800_000_000_000
	first := strings.Replace(of(0), "%11\r\n", fmt.Sprintf("%%12\r\n+commit_time\r\n:%d\r\n", millis+1), 1)
	count := client.Aggregate[int]{Evolve: func(n int, _ client.Event) (int, error) { return n + 1, nil }}
	const refusal = `UNAVAILABLE version 9 of the stream "s" has no commit time, usually because it was imported`
	for want, later := range map[string][]string{"<nil>": {first}, refusal: {}} {
		t.Run(want, func(t *testing.T) {
			db := play(t, func(c *fakeConn) {
				for _, events := range [][]string{{of(9)}, later} {
					c.next()
					c.write(fields("has_more", 0, "position", behind(0), "events", events))
				}
				c.awaitClose()
			}).client()
			got, err := client.Load(within(t), db, client.StreamID{ID: "s"}, count.AtTime(time.UnixMilli(millis)))
			if got.Found || !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("got %+v, %v", got, err)
			}
		})
	}
}
