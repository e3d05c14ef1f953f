package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	emptyReadme = "intro\n<!-- bench:summary begin -->\nold\n<!-- bench:summary end -->\nrest\n"

	pageWithoutAppends = `# Performance

## The cost of replication

<!-- bench:replication begin -->
<!-- bench:replication end -->

### Another table

| work | buckets | appends a second |
| --- | --- | --- |
| 1 connection | 4 | 9 / 9 |

## Reads

| events a second | Redis | SierraDB |
| --- | --- | --- |
| ` + subscriberRow + ` | – | 400,000 |
| ` + pagesRow + ` | – | 500,000 |
`
)

// measuredPage returns a page whose table of replication is written as after a measurement of some loads. With four
// buckets, the rate of one node is 1,000 times the commands in flight, and that of three nodes is 400 times.
func measuredPage(t *testing.T, loads ...shape) string {
	t.Helper()
	var rows []replicationRow
	for _, load := range loads {
		inFlight := uint64(load.conns * load.depth)
		rows = append(rows,
			replicationRow{load: load, buckets: 32, one: testSeries(7), three: testSeries(7)},
			replicationRow{load: load, buckets: 4, one: testSeries(1000 * inFlight), three: testSeries(400 * inFlight)})
	}
	page, err := replaceSection(pageWithoutAppends, "replication", replicationGrid(rows))
	if err != nil {
		t.Fatal(err)
	}
	sustained := setup{label: sustainedLabel}
	return page + "\n## Append\n\n" + appendGrid([]appendRow{
		{load: oneClient, setup: setups[0], sierra: testSeries(7)},
		{load: oneClient, setup: sustained, sierra: testSeries(800)},
		{load: pipelining, setup: sustained, sierra: testSeries(80_000)},
	})
}

// runReadmeOn runs the readme command on copies of two documents, and returns what it left of the README.
func runReadmeOn(t *testing.T, page, readme string) (status int, written, stderr string) {
	t.Helper()
	dir := t.TempDir()
	from := filepath.Join(dir, "performance.md")
	out := filepath.Join(dir, "README.md")
	for path, text := range map[string]string{from: page, out: readme} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	status, _, stderr = runBench(t, readmeCommand, "--from", from, "--out", out)
	return status, readText(t, out), stderr
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestReadme_QuotesTheMeasurement(t *testing.T) {
	status, written, stderr := runReadmeOn(t, measuredPage(t, oneClient, pipelining), emptyReadme)
	if status != 0 {
		t.Fatalf("status %d, errors\n%s", status, stderr)
	}
	compare(t, written, `
intro
<!-- bench:summary begin -->

| workload | setup | result |
| --- | --- | ---: |
| durable appends, 64 pipelining clients | default, one node | 1,024,000 events/s |
| the same | checklist, one node | 80,000 events/s |
| the same | default, three nodes | 409,600 events/s |
| durable appends, one client that waits for each reply | default, one node | 1,000 events/s |
| the same | checklist, one node | 800 events/s |
| the same | default, three nodes | 400 events/s |
| one subscriber catching up | default, cached | 400,000 events/s |
| the Go client reading the whole store | default, cached | 500,000 events/s |

<!-- bench:summary end -->
rest
`)
}

func TestReadme_ErrLeavesTheFile(t *testing.T) {
	one := func(page, readme, want string) {
		t.Helper()
		status, written, stderr := runReadmeOn(t, page, readme)
		if status != 1 || !strings.Contains(stderr, want) || written != readme {
			t.Errorf("status %d, %q, README %q, want 1, %q and no change", status, stderr, written, want)
		}
	}
	good := measuredPage(t, oneClient, pipelining)
	one(pageWithoutAppends, emptyReadme, `section "The cost of replication": no table`)
	one(measuredPage(t, oneClient), emptyReadme, `no row "64 connections, pipeline 16 | 4"`)
	one(strings.Replace(good, "1,000 / 400", "1,000 / "+absent, 1), emptyReadme, "in place of a figure")
	one(strings.Replace(good, "1,000 / 400", "1,000", 1), emptyReadme, "in place of a figure")
	one(strings.Replace(good, "| appends a second |", "| other |", 1), emptyReadme, `no column "appends a second"`)
	one(good, "no markers\n", "bench:summary begin")
}

func TestReadme_AgreesWithPerformancePage(t *testing.T) {
	readme := readText(t, "../../README.md")
	status, written, stderr := runReadmeOn(t, readText(t, "../../docs/reference/performance.md"), readme)
	if status != 0 {
		t.Fatalf("status %d, errors\n%s", status, stderr)
	}
	if written != readme {
		t.Error("the table in README.md differs from docs/reference/performance.md: run `go run ./cmd/bench readme`")
	}
}
