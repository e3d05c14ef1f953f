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

## Append

<!-- bench:append begin -->
<!-- bench:append end -->

### Against an earlier release

| connections | pipeline | bucket.count = 4 |
| --- | --- | --- |
| 1 | 1 | 9 |

## Subscribe

| buckets | events a second |
| --- | --- |
| 1 | 300,000 |
| 4 | 400,000 |

| subscribers | events |
| --- | --- |
| 4 | 9 |

## Three nodes

| connections | in flight | SierraDB | etcd |
| ---: | ---: | ---: | ---: |
| 256 | 16 | 40,000/s, 8.3 and 24.3 ms | 3,000/s, 65.7 and 115.0 ms |

## Failover

| fault | median |
| --- | ---: |
| a process dies (` + "`kill -9`" + `) | 1.5 s |
`
)

// measuredPage returns a page whose append table is written as after a measurement. With four buckets, the median of
// each row is 1,000 times the commands in flight.
func measuredPage(t *testing.T, widths []int, wrongReplies bool) string {
	t.Helper()
	g := appendGroup(widths, []int{1, 16})
	var results []*result
	for _, r := range g.rows {
		res := &result{row: r}
		for _, rate := range []int{900, 1000, 1200} {
			s := testSample(uint64(rate * r.conns * r.depth))
			if wrongReplies {
				s.errors = 1
			}
			res.add(fourBuckets, s, nil)
			res.add(oneBucket, testSample(7), nil)
		}
		results = append(results, res)
	}
	page, err := replaceSection(pageWithoutAppends, g.name, section(g, results, "a machine", "a command", false))
	if err != nil {
		t.Fatal(err)
	}
	return page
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
	status, written, stderr := runReadmeOn(t, measuredPage(t, []int{1, 16, 256}, false), emptyReadme)
	if status != 0 {
		t.Fatalf("status %d, errors\n%s", status, stderr)
	}
	compare(t, written, `
intro
<!-- bench:summary begin -->

| workload | result |
| --- | ---: |
| durable appends, one client that waits for each reply | 1,000 events/s |
| durable appends, 256 pipelining clients | 4,096,000 events/s |
| the same, replicated to three nodes | 40,000 events/s |
| one subscriber catching up | 400,000 events/s |
| failover after `+"`kill -9`"+` of a node, median | 1.5 s |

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
	good := measuredPage(t, []int{1, 256}, false)
	one(pageWithoutAppends, emptyReadme, `section "Append": no table`)
	one(measuredPage(t, []int{1, 16}, false), emptyReadme, `no row "256 | 16"`)
	one(measuredPage(t, []int{1, 256}, true), emptyReadme, `(errors)" in place of a figure`)
	one(strings.Replace(good, "| SierraDB |", "| other |", 1), emptyReadme, `no column "SierraDB"`)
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
