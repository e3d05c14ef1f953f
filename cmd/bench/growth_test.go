package main

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"sierradb/cmd/bench/bulk"
	"sierradb/commands/resp3"
	"sierradb/internal/heavy"
)

// TestRun_Growth measures small stores with the real server.
func TestRun_Growth(t *testing.T) {
	heavy.Skip(t)
	status, stdout, stderr := runBench(t, "--redis", "none", "--rows", "growth", "--dir", t.TempDir(),
		"--sizes", "10000,12000", "--seconds", "0.02", "--warmup", "0.01", "--rounds", "1")
	if status != 0 {
		t.Fatalf("status %d, errors\n%s", status, stderr)
	}
	wants := []string{
		"| events | 10,000 | 12,000 | last / first |", "| start after `kill -9`: s / processor s | ",
		"| appends at full speed: ",
	}
	for _, topic := range mergingTopics {
		wants = append(wants, "\n| "+topic.name+" | ")
	}
	for _, want := range wants {
		if !strings.Contains(stdout, want) {
			t.Errorf("the output lacks %q:\n%s", want, stdout)
		}
	}
}

// TestRun_Age measures two small stores with the real server, which gives the expected replies to all questions.
func TestRun_Age(t *testing.T) {
	heavy.Skip(t)
	status, stdout, stderr := runBench(t, "--redis", "none", "--rows", "age", "--dir", t.TempDir(),
		"--age-sizes", "10000,12000", "--seconds", "0.02", "--rounds", "1")
	if status != 0 || !strings.Contains(stdout, "| events | 10,000 | 12,000 | last / first |") ||
		strings.Contains(stdout, "NaN") {
		t.Errorf("status %d, output\n%s\nerrors\n%s", status, stdout, stderr)
	}
}

func TestGrowthTable(t *testing.T) {
	rows := []growthRow{
		{name: "start, s", rounds: [][][]float64{{{2}, {1.5}, {9}}, {{20}, {18}, {19.5}}}},
		{name: "ESVER", rounds: [][][]float64{{{40, 90}, {60, 110}}, {{51.26, 4000}}}},
		{name: "nothing", rounds: [][][]float64{{{0}}, {{1}}}},
		{name: "merges", rounds: [][][]float64{nil, {{1}}}},
	}
	compare(t, growthTable([]int{10_000, 1_000_000}, rows), `
| events | 10,000 | 1,000,000 | last / first |
| --- | ---: | ---: | ---: |
| start, s | 2 | 19.5 | 9.75 |
| ESVER | 50 / 100 | 51.3 / 4,000 | 1.03 |
| nothing | 0 | 1 | – |
| merges | – | 1 | – |
`)
	compare(t, growthTable([]int{10_000}, rows[:1]), `
| events | 10,000 |
| --- | ---: |
| start, s | 2 |
`)
}

// TestRun_Load loads a store and lets the real program verify it.
func TestRun_Load(t *testing.T) {
	heavy.Skip(t)
	dir := filepath.Join(t.TempDir(), "data")
	if status, _, stderr := runBench(t, "load", "--dir", dir, "--events", "2000"); status != 0 ||
		!strings.Contains(stderr, "loaded 2,000 of 2,000") {
		t.Fatalf("status %d, %s", status, stderr)
	}
	binary, err := buildSierra(t.Context(), t.TempDir(), false)
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command(binary, "verify", "--dir", dir).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "2000 events") {
		t.Errorf("verify: %v\n%s", err, out)
	}
	if status, _, stderr := runBench(t, "load", "--dir", dir); status != 1 ||
		!strings.Contains(stderr, "expected an empty one") {
		t.Errorf("a second load: status %d, %s", status, stderr)
	}
}

func TestRun_ErrLoadFlags(t *testing.T) {
	f := func(want string, args ...string) {
		t.Helper()
		status, _, stderr := runBench(t, append([]string{"load"}, args...)...)
		if status != 2 || !strings.Contains(stderr, want) {
			t.Errorf("load %v = %d, %q, want 2 and %q", args, status, stderr, want)
		}
	}
	f("--dir is missing")
	f("a store of 0 events: expected 1 to", "--dir", "x", "--events", "0")
	f("expected 1 to 5 streams", "--dir", "x", "--events", "5", "--streams", "6")
	f(`unexpected argument "x"`, "x")
	f("unknown flag", "--rows", "get")
	if status, _, stderr := runBench(t, "load", "--help"); status != 0 || !strings.Contains(stderr, "--streams") {
		t.Errorf("--help = %d, %q", status, stderr)
	}
}

// TestQuestion_FindsWrongReplies gives questions the replies of a server that has lost or confused
// something.
func TestQuestion_FindsWrongReplies(t *testing.T) {
	s, err := newSubject(bulk.Options{Events: sizeMin, Seed: 1}, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	f := func(want string, q question, reply string) {
		t.Helper()
		v, n, err := resp3.Parse([]byte(reply))
		if err != nil || n != len(reply) {
			t.Fatalf("parse %q: %d, %v", reply, n, err)
		}
		switch err := q.check(v); {
		case want == "" && err != nil:
			t.Errorf("%q: %v", reply, err)
		case want != "" && (err == nil || !strings.Contains(err.Error(), want)):
			t.Errorf("%q: %v, want %q", reply, err, want)
		}
	}
	s.next[3] = 7
	f("", s.lastVersion(3), ":6\r\n")
	f("is 5 (type ':'), expected 6", s.lastVersion(3), ":5\r\n")
	f("expected 6", s.lastVersion(3), "_\r\n")
	f("", s.append(3), "%1\r\n+stream_version\r\n:7\r\n")
	f("as version 7, expected 8", s.append(3), "%1\r\n+stream_version\r\n:7\r\n")
	f("not as it was stored", s.get(), "%0\r\n")
	f("0 events", s.scan(3), "%1\r\n+events\r\n*0\r\n")
	f("is version 1 of x", s.scan(3), "%1\r\n+events\r\n*1\r\n%2\r\n+stream_id\r\n+x\r\n+stream_version\r\n:1\r\n")

	list := func(more, id, version string) string {
		return "%2\r\n+has_more\r\n#" + more + "\r\n+streams\r\n*1\r\n%2\r\n+stream_id\r\n+" + id +
			"\r\n+stream_version\r\n:" + version + "\r\n"
	}
	s.next[4] = 2
	page := question{check: s.checkStreams(4, 5)}
	f("", page, list("f", s.contents.Stream(4), "1"))
	f("and more: true", page, list("t", s.contents.Stream(4), "1"))
	f("at version 0", page, list("f", s.contents.Stream(4), "0"))
	f("expected "+s.contents.Stream(4), page, list("f", s.contents.Stream(5), "1"))
}

// TestAppendsDrawn_ConnectionsShareNoStream: each connection must know the versions of its streams.
func TestAppendsDrawn_ConnectionsShareNoStream(t *testing.T) {
	s, err := newSubject(bulk.Options{Events: sizeMin, Seed: 1}, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	l := s.atFullSpeed()
	for conn := range growthConns {
		before := append([]uint32(nil), s.next...)
		l(conn).batch(nil, 500)
		appended := 0
		for stream, next := range s.next {
			if next != before[stream] && stream%growthConns != conn {
				t.Errorf("connection %d appends to stream %d", conn, stream)
			}
			appended += int(next - before[stream])
		}
		if appended != 500 {
			t.Errorf("connection %d: %d appends, want 500", conn, appended)
		}
	}
}
