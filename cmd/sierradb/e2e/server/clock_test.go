package server

import (
	"context"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/servertest"
	"sierradb/internal/testkit/slowtest"
)

// wrongClock gives the actors of a server a clock that is CLOCK_DAYS days ahead.
var wrongClock = servertest.Patch{
	File:  "node/internal/runner/worker.go",
	Edits: map[string]string{"now.UnixMilli()": "now.UnixMilli()+clockAhead"},
	Source: `package runner

import (
	"os"
	"strconv"
)

var clockDays, _ = strconv.ParseInt(os.Getenv("CLOCK_DAYS"), 10, 64)
var clockAhead = clockDays * 86_400_000
`,
}

// TestClock follows "Wrong clocks" in docs/operating/troubleshooting.md.
func TestClock(t *testing.T) {
	slowtest.Long(t)
	e2e.SkipUnderRace(t)
	program := filepath.Join(t.TempDir(), "sierradb")
	overlay, err := wrongClock.Overlay(context.Background(), t.TempDir(), "")
	if err == nil {
		err = servertest.Build(context.Background(), program, servertest.Server, "-overlay", overlay)
	}
	if err != nil {
		t.Fatal(err)
	}
	ahead := func(days int) []string {
		return []string{"env", "CLOCK_DAYS=" + strconv.Itoa(days), "sh", "-c", `shift; exec "$0" "$@"`, program}
	}
	t.Run("alone", func(t *testing.T) { clockAlone(t, ahead) })
	t.Run("cluster", func(t *testing.T) { clockInCluster(t, ahead) })
}

const monthMillis = "2592000000"

func sayTo(t *testing.T, s *e2e.Server, args ...string) {
	t.Helper()
	c := e2e.Dial(t, s.Addr)
	defer c.Close()
	c.Must(t, args...)
}

func eventsLeft(t *testing.T, s *e2e.Server, stream string) int {
	t.Helper()
	c := e2e.Dial(t, s.Addr)
	defer c.Close()
	events, _, err := e2e.Page(c.Must(t, "ESCAN", stream, "-", "+"))
	if err != nil {
		t.Fatal(err)
	}
	return len(events)
}

func metricsOf(t *testing.T, s *e2e.Server) string {
	t.Helper()
	reply, err := http.Get("http://" + s.Addr + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

func clockAlone(t *testing.T, ahead func(days int) []string) {
	s := e2e.Start(t, "")
	restart := func(days int) {
		s.Stop(t)
		s = e2e.LaunchIn(t, ahead(days), e2e.FreeAddr(t), s.Dir)
		s.AwaitPing(t)
	}
	sayTo(t, s, "EKEEP", "PREFIX", "", "MAXAGE", monthMillis)
	sayTo(t, s, "EAPPEND", "s", "Old")

	restart(40)
	sayTo(t, s, "EAPPEND", "s", "New")
	s.AwaitLog(t, "retention by age is paused")
	e2e.AwaitStatus(t, s, 3, "ECLUSTER ACCEPT-CLOCK")
	if !strings.Contains(metricsOf(t, s), `sierradb_buckets_retention_paused{clock="jumped"} 4`) ||
		eventsLeft(t, s, "s") != 2 {
		t.Fatalf("while retention is paused, %d events are left:\n%s", eventsLeft(t, s, "s"), metricsOf(t, s))
	}
	sayTo(t, s, "ECLUSTER", "ACCEPT-CLOCK")
	e2e.Eventually(t, "the old event alone expires", func() bool { return eventsLeft(t, s, "s") == 1 })
	s.AwaitLog(t, "events expire")
	e2e.AwaitStatus(t, s, 0, "")
	if strings.Contains(metricsOf(t, s), "sierradb_expiries_total 0") {
		t.Error("no expiry is counted")
	}

	restart(0)
	e2e.AwaitStatus(t, s, 3, "ECLUSTER REWIND")
	sayTo(t, s, "ECLUSTER", "REWIND")
	e2e.AwaitStatus(t, s, 0, "")
	restart(0)
	if eventsLeft(t, s, "s") != 1 {
		t.Fatal("REWIND has let an event expire")
	}
	sayTo(t, s, "EKEEP", "PREFIX", "", "MAXAGE", "1000")
	e2e.Eventually(t, "the event ages again", func() bool { return eventsLeft(t, s, "s") == 0 })
	s.Stop(t)
	e2e.WantTool(t, 0, "", "verify", "--dir", s.Dir)
	if state, err := os.ReadFile(filepath.Join(s.Dir, "store.state")); err != nil || state[8] != 8 {
		t.Errorf("the store has not kept the format 8 of a new store: %v", err)
	}
}

func clockInCluster(t *testing.T, ahead func(days int) []string) {
	c := e2e.NewCluster(t)
	for i, days := range []int{0, 0, 365} {
		c.LaunchBy(t, ahead(days), i, e2e.FreeAddr(t), filepath.Join(t.TempDir(), "data"))
	}
	c.AwaitWell(t)
	first := c.Nodes[0]
	sayTo(t, first, "EKEEP", "PREFIX", "month-", "MAXAGE", monthMillis)
	sayTo(t, first, "EKEEP", "PREFIX", "short-", "MAXAGE", "1000")
	const streams = 16
	store := func() {
		for i := range streams {
			sayTo(t, first, "EAPPEND", "month-"+strconv.Itoa(i), "E")
			sayTo(t, first, "EAPPEND", "short-"+strconv.Itoa(i), "E")
		}
	}
	awaitExpiry := func(stay int) {
		for i := range streams {
			e2e.Eventually(t, "a short rule works", func() bool {
				return eventsLeft(t, first, "short-"+strconv.Itoa(i)) == 0
			})
			if got := eventsLeft(t, first, "month-"+strconv.Itoa(i)); got != stay {
				t.Fatalf("%d events under the long rule are left, want %d", got, stay)
			}
		}
	}
	store()
	awaitExpiry(1)

	c.Nodes[1].Stop(t) // one right clock and one wrong clock are left
	e2e.AwaitStatus(t, first, 3, "retention by age is paused")
	store()
	c.Relaunch(t, 1)
	c.AwaitWell(t)
	awaitExpiry(2)
}
