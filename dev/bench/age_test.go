package main

import (
	"strings"
	"testing"

	"sierradb/commands/resp3"
	"sierradb/dev/bench/internal/bulk"
	"sierradb/internal/testkit/slowtest"
)

// TestRun_Age measures two small stores with the real server, which gives the expected replies to all questions.
func TestRun_Age(t *testing.T) {
	slowtest.Long(t)
	status, stdout, stderr := runBench(t, "--redis", "none", "--rows", "age", "--dir", t.TempDir(),
		"--age-sizes", "10000,12000", "--seconds", "0.02", "--rounds", "1")
	if status != 0 || !strings.Contains(stdout, "| events | 10,000 | 12,000 | old over young |") ||
		strings.Contains(stdout, absent) {
		t.Errorf("status %d, output\n%s\nerrors\n%s", status, stdout, stderr)
	}
}

// The patches name lines of the server's source, which may have moved.
func TestAgePatches_Apply(t *testing.T) {
	for _, p := range append(agePatches, smallCache) {
		if _, err := p.Overlay(t.Context(), t.TempDir(), ""); err != nil {
			t.Error(err)
		}
	}
}

// TestQuestion_FindsWrongReplies gives questions the replies of a server that has lost or confused
// something.
func TestQuestion_FindsWrongReplies(t *testing.T) {
	s, err := newSubject(bulk.Options{Events: storeMin, Seed: 1}, t.TempDir())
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
