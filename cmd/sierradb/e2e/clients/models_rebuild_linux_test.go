package clients

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
)

var (
	rebuildEvents  = flag.Int("rebuild", 0, "measure the rebuild of a read model with so many events")
	rebuildHandler = flag.String("rebuild-handler", "batch", "batch inserts a row for each event, count for each batch")
	rebuildRounds  = flag.Int("rebuild-rounds", 1, "measure so many rounds")
)

// TestReadModels_Rebuild compares the runner with a hand-written loop over pages, and one instance with two.
func TestReadModels_Rebuild(t *testing.T) {
	if *rebuildEvents == 0 {
		t.Skip("this measurement needs -rebuild 1000000")
	}
	b := rebuildBench{programs: buildModelPrograms(t), database: startPostgres(t).url("postgres"),
		server: e2e.Start(t, "")}
	db := newModelWriter(t, b.server.Addr)
	for i := 0; i < *rebuildEvents; i += 100 {
		e := client.NewEvent{Stream: fmt.Sprint("order-", i), Name: "Paid", Payload: fmt.Appendf(nil, "%100d", i)}
		events := slices.Repeat([]client.NewEvent{e}, min(100, *rebuildEvents-i))
		if _, err := db.AppendAll(t.Context(), events...); err != nil {
			t.Fatal(err)
		}
	}
	for _, driver := range clientDrivers {
		t.Run(driver, func(t *testing.T) {
			var loop, one, two rebuildCost
			for range *rebuildRounds {
				loop.keepBest(b.measure(t, driver, "loop", 1))
				one.keepBest(b.measure(t, driver, "catch_up", 1))
				two.keepBest(b.measure(t, driver, "catch_up", 2))
			}
			t.Logf("%s: %.0f events a second, %.2f of the loop; %d MiB, the loop %d MiB; "+
				"the server works %v, and %.2f of that with two instances",
				driver, float64(*rebuildEvents)/one.took.Seconds(), loop.took.Seconds()/one.took.Seconds(),
				one.memory>>20, loop.memory>>20, one.server.Round(time.Millisecond),
				two.server.Seconds()/one.server.Seconds())
		})
	}
}

type rebuildBench struct {
	programs modelPrograms
	database string
	server   *e2e.Server
}

type rebuildCost struct {
	took   time.Duration
	server time.Duration // of processor time
	memory int64         // the peak of the first instance
}

func (c *rebuildCost) keepBest(other rebuildCost) {
	if c.took == 0 {
		*c = other
	}
	*c = rebuildCost{min(c.took, other.took), min(c.server, other.server), max(c.memory, other.memory)}
}

func (b *rebuildBench) measure(t *testing.T, driver, do string, instances int) rebuildCost {
	r := modelRequest{Do: "define", Database: b.database, Model: "rebuilt", Handler: *rebuildHandler}
	var fleet modelFleet
	for range instances {
		p := b.programs.start(t, driver)
		defer p.Kill()
		p.must(t, modelRequest{Do: "connect", Address: b.server.Addr})
		p.must(t, r)
		fleet = append(fleet, p)
	}
	for _, statement := range []string{
		"DROP TABLE IF EXISTS rebuilt, by_hand, sierradb_checkpoints",
		createCheckpoints,
		"CREATE TABLE rebuilt (stream TEXT, version INT, name TEXT) WITH (autovacuum_enabled = off)",
		"CREATE TABLE by_hand AS SELECT '' AS position",
		"CHECKPOINT",
	} {
		fleet[0].must(t, modelRequest{Do: "execute", Database: b.database, SQL: statement})
	}
	r.Do = do
	began, before := time.Now(), b.serverTime(t)
	fleet.each(func(p *modelProgram) { p.send(r) })
	fleet.awaitReplies(t)
	took, worked := time.Since(began), b.serverTime(t)-before
	memory, err := fleet[0].Memory("VmHWM")
	if err != nil {
		t.Fatal(err)
	}
	r.Do = "query"
	r.SQL = "SELECT sum(CASE name WHEN '' THEN version ELSE 1 END)::text FROM rebuilt"
	if got := fleet[0].must(t, r); got != fmt.Sprint(*rebuildEvents) {
		t.Fatalf("%s with %d instances has applied %s events", do, instances, got)
	}
	return rebuildCost{took, worked, memory}
}

// serverTime adds up the processor time of the server's threads.
func (b *rebuildBench) serverTime(t *testing.T) (total time.Duration) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", b.server.Cmd.Process.Pid))
	for _, thread := range threads {
		text, _ := os.ReadFile(thread) // a thread may have ended
		nanos, _, _ := strings.Cut(string(text), " ")
		ran, _ := time.ParseDuration(nanos + "ns")
		total += ran
	}
	if total == 0 {
		t.Fatal("this kernel has no schedstat for threads")
	}
	return total
}
