package main

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"sierradb/internal/testkit/slowtest"
)

// runBench runs the tool and returns its status and output.
func runBench(t *testing.T, args ...string) (status int, stdout, stderr string) {
	t.Helper()
	var out, errs bytes.Buffer
	status = run(t.Context(), args, &out, &errs)
	return status, out.String(), errs.String()
}

// wantRows checks that a text has rows that begin with some cells, in which N stands for any figure.
func wantRows(t *testing.T, text string, rows ...string) {
	t.Helper()
	for _, row := range rows {
		pattern := strings.ReplaceAll(regexp.QuoteMeta("\n| "+row+" |"), " N", ` \d[\d,.]*`)
		if !regexp.MustCompile(pattern).MatchString(text) {
			t.Errorf("no row %q in\n%s", row, text)
		}
	}
}

// The stand-in for the servers knows no reads, so that table fails.
func TestRun_WritesTheTablesThatSucceed(t *testing.T) {
	t.Setenv(responderVariable, "1")
	dir := t.TempDir()
	doc := filepath.Join(dir, userPage)
	if err := os.Mkdir(filepath.Dir(doc), 0o700); err != nil {
		t.Fatal(err)
	}
	const oldReads = "<!-- bench:read begin -->\nold\n<!-- bench:read end -->\n"
	text := "<!-- bench:append begin -->\n<!-- bench:append end -->\n" + oldReads
	if err := os.WriteFile(doc, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	status, stdout, stderr := runBench(t, "--sierradb", os.Args[0], "--before", os.Args[0], "--redis", os.Args[0],
		"--postgres", "none", "--out", dir, "--dir", dir, "--rows", "append,read", "--events", "10000",
		"--seconds", "0.001", "--warmup", "0", "--rounds", "1", "--archive-interval", "100ms")
	if status != 1 || !strings.Contains(stderr, "measure read: ") || strings.Contains(stderr, "measure append") {
		t.Fatalf("status %d, errors\n%s", status, stderr)
	}
	written := readText(t, doc)
	wantRows(t, written, "1 connection | default | N | N | –", "64 connections | TLS and users | N | N | –",
		"1 connection | "+sustainedLabel+" | N | – | –")
	wantRows(t, stdout, "over --before | setup | rate", "1 connection | production | N")
	const command = "`go run ./dev/bench --rows append --events 10000 --seconds 0.001 --warmup 0 --rounds 1 "
	if !strings.Contains(written, command) || strings.Contains(written, "before") || !strings.Contains(written, oldReads) {
		t.Errorf("want the command, no older server, and the old table of reads in\n%s", written)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
		t.Errorf("left behind: %v, %v, want the document alone", left, err)
	}
}

// The rows check the replies of the real server.
func TestRun_RealServer(t *testing.T) {
	slowtest.Skip(t)
	status, stdout, stderr := runBench(t, "--rows", "buckets,replication,read", "--redis", "none", "--dir", t.TempDir(),
		"--buckets", "3", "--loads", "3x2", "--events", "10000", "--seconds", "0.02", "--warmup", "0", "--rounds", "1")
	if status != 0 {
		t.Fatalf("status %d, errors\n%s", status, stderr)
	}
	wantRows(t, stdout, "a start, ms | N", "three nodes: from an append to a subscriber, ms | N",
		"`ESCAN` of 100 events, 16 connections | – | N", subscriberRow+" | – | N", pagesRow+" | – | N",
		packedRow+"1 connection | – | N",
		"the first 300 `EGET`s after a start | – | N")
	if runtime.GOOS == "linux" { // which has the processor time
		wantRows(t, stdout, "the same with a position for each event | N", "three idle nodes, % of a core | N",
			"3 connections, pipeline 2 | 3 | N | N | N")
	}
}

func TestRun_Move(t *testing.T) {
	slowtest.Long(t)
	status, stdout, stderr := runBench(t, "--rows", "move", "--dir", t.TempDir(), "--move-bytes", "3000000",
		"--seconds", "0.05", "--rounds", "1")
	if status != 0 {
		t.Fatalf("status %d, errors\n%s", status, stderr)
	}
	wantRows(t, stdout, "MiB a second | N")
}

func TestRun_Jobs(t *testing.T) {
	slowtest.Long(t)
	if runtime.GOOS != "linux" {
		t.Skip("the table reads the memory of a process, and evicts its files")
	}
	status, stdout, stderr := runBench(t, "--rows", "jobs", "--dir", t.TempDir(), "--jobs", "4000", "--rounds", "1",
		"--postgres", "none")
	if status != 0 {
		t.Fatalf("status %d, errors\n%s", status, stderr)
	}
	wantRows(t, stdout, "the same after a restart | N | without: N", "ms late: median / p99 / most | N / N / N",
		"jobs a second in one packed bucket, cold caches | N | a plain group: N | N")
}

func TestRun_ServerDoesNotStart(t *testing.T) {
	status, _, stderr := runBench(t, "--sierradb", filepath.Join(t.TempDir(), "missing"), "--redis", "none")
	if status != 1 || !strings.Contains(stderr, "--sierradb: ") {
		t.Errorf("status %d, %q, want 1 and the flag's name", status, stderr)
	}
	// Not a server: this test binary fails on the flags.
	status, _, stderr = runBench(t, "--sierradb", os.Args[0], "--redis", "none", "--postgres", "none",
		"--rows", "append", "--dir", t.TempDir())
	if status != 1 || !strings.Contains(stderr, "ended: ") || !strings.Contains(stderr, "write a cpu profile") {
		t.Errorf("status %d, %q, want 1 and what the process said", status, stderr)
	}
}

func TestRun_ErrFlags(t *testing.T) {
	one := func(want string, args ...string) {
		t.Helper()
		if status, _, stderr := runBench(t, args...); status != 2 || !strings.Contains(stderr, want) {
			t.Errorf("run(%v) = %d, %q, want 2 and %q", args, status, stderr, want)
		}
	}
	one("--rows all", "--rows", "all")
	one("--setups all: expected default, ", "--setups", "all")
	one("--out replaces whole tables", "--out", "x.md", "--setups", "tls")
	one("--costs all: expected pages, ", "--costs", "all")
	one("--overloads all: expected pipelines, ", "--overloads", "all")
	one("--cluster-sizes [0]: expected 1 to 32", "--cluster-sizes", "0")
	one("--operations scan: expected idle, ", "--operations", "scan")
	one("--clients rust: expected go, ", "--clients", "rust")
	one("--features all: expected append, ", "--features", "all")
	one("--callers 0: expected 1 to 1000", "--callers", "0")
	one("--event-bytes 19: expected 20 to", "--event-bytes", "19")
	one("--sync-delay -1ms: expected", "--sync-delay", "-1ms")
	one("--before-clients .: expected the root of a checkout", "--before-clients", ".")
	one("--profiles .: expected an existing directory, and --rows clients", "--profiles", ".")
	one("--out replaces whole tables", "--out", "x.md", "--clients", "go")
	one("--nodes [2]: expected 1 or 3", "--nodes", "2")
	one("--overload-scale 0: expected", "--overload-scale", "0")
	one("--out replaces whole tables", "--out", "x.md", "--overloads", "cold")
	one("--age-sizes [9999]: expected two sizes", "--age-sizes", "9999")
	one("--events 5: expected a multiple", "--events", "5")
	one("--archive-events 5: expected 10000 to", "--archive-events", "5")
	one("--archive-interval 1ms", "--archive-interval", "1ms")
	one("--rounds 0", "--rounds", "0")
	one("--seconds -1", "--seconds", "-1")
	one("--seconds NaN", "--seconds", "NaN")
	one("--loads 64: expected", "--loads", "1x1,64")
	one("--loads 1x1x0: expected", "--loads", "1x1x0")
	one("--loads 1x9999: expected", "--loads", "1x9999")
	one("--buckets 0: expected 1 to 320", "--buckets", "4,0")
	one("--out replaces whole tables", "--out", "x.md", "--loads", "1x1")
	one(`unexpected argument "append"`, "append")
	one("unknown flag", "--nope")
	one(`unexpected argument "README.md"`, "readme", "README.md")
	if status, _, stderr := runBench(t, "--help"); status != 0 || !strings.Contains(stderr, "--rounds") {
		t.Errorf("--help = %d, %q", status, stderr)
	}
}
