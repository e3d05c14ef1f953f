package tools

import (
	"encoding/json"
	"errors"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/internal/testkit/porttest"
	"sierradb/node"
	"sierradb/node/tcp"
)

// result is what a run of a tool left.
type result struct {
	code           int
	stdout, stderr string
}

func runTool(args ...string) result {
	var stdout, stderr strings.Builder
	code := Run(args, &stdout, &stderr)
	return result{code, stdout.String(), stderr.String()}
}

// TestTools_BadArguments: a wrong command line or a wrong directory gives an error that says so,
// and creates nothing.
func TestTools_BadArguments(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.WriteFile("file", []byte("text"), 0o600), os.Mkdir("empty", 0o700)); err != nil {
		t.Fatal(err)
	}
	f := func(code int, want string, args ...string) {
		t.Helper()
		got := runTool(args...)
		if got.code != code || !strings.HasPrefix(got.stderr, "sierradb "+args[0]+": "+want) || got.stdout != "" {
			t.Errorf("%q: exit code %d, stdout %q, stderr %q, want %d and %q",
				args, got.code, got.stdout, got.stderr, code, want)
		}
	}
	f(cmdline.ExitUsage, "--dir is expected", "verify")
	f(cmdline.ExitUsage, "--dir is expected", "backup", "out")
	f(cmdline.ExitUsage, "OUT is expected", "backup", "--dir", "empty")
	f(cmdline.ExitUsage, "SOURCE and NEWDIR is expected", "restore")
	f(cmdline.ExitUsage, "NEWDIR is expected", "restore", "--set", "bucket.count=8", "empty")
	f(cmdline.ExitUsage, `invalid argument "bucket.count=0" for "--set" flag: bucket.count must be an integer of 1 to`,
		"restore", "--set", "bucket.count=0", "empty", "new")
	f(cmdline.ExitUsage, `invalid argument "partition.count=64" for "--set" flag: bucket.count=N is expected`,
		"restore", "--set", "partition.count=64", "empty", "new")
	f(cmdline.ExitUsage, "unknown flag: --bucket-count; there is --set bucket.count=...", "restore", "--bucket-count", "8")
	f(cmdline.ExitUsage, "unknown flag: --bucket-count\n", "verify", "--bucket-count", "8")
	f(cmdline.ExitUsage, `invalid argument "-1" for "--last" flag: must be a non-negative`, "tail", "--last", "-1", "a")
	f(cmdline.ExitUsage, `invalid argument "99999999999999999999" for "--last"`,
		"tail", "--last", "99999999999999999999", "a")
	f(cmdline.ExitUsage, `invalid argument "yes" for "-j, --json" flag: must be true or false`, "verify", "--json=yes")
	f(cmdline.ExitUsage, "FILE is expected", "dump")
	f(cmdline.ExitUsage, `unexpected argument "x"`, "verify", "--dir", "empty", "x")
	f(cmdline.ExitUsage, "unknown flag: --form; did you mean --from?", "repair", "--form", "x")
	f(cmdline.ExitError, "none does not exist", "verify", "--dir", "none")
	f(cmdline.ExitError, "none does not exist", "repair", "--dir", "empty", "--from", "none")
	f(cmdline.ExitError, "none does not exist", "restore", "none", "new")
	f(cmdline.ExitError, "file is not a directory", "verify", "--dir", "file")
	f(cmdline.ExitError, "there is no store in empty", "verify", "--dir", "empty")
	f(cmdline.ExitError, "there is no store in empty", "backup", "--dir", "empty", "new")
	f(cmdline.ExitError, "file is not the name of a segment, an index file, raft.state, member, placement or ",
		"dump", "file")
	f(cmdline.ExitError, "raft.state can only be read inside its database: ", "dump", "raft.state")
	for _, name := range []string{"none", "new"} {
		if _, err := os.Stat(name); err == nil {
			t.Errorf("%s was made", name)
		}
	}
}

func TestMeter(t *testing.T) {
	var out strings.Builder
	now := time.Unix(0, 0)
	m := newMeter(&out, "verify")
	m.now = func() time.Time { return now }
	m.expect(1 << 30)
	m.add(1 << 20)
	now = now.Add(16 * time.Second)
	m.add(255 << 20)
	now = now.Add(time.Second)
	m.add(1)
	m.clear()
	if want := "verify: 25 %, 256 MiB of 1.0 GiB, 16 MiB/s, 48s left\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
	out.Reset()
	m.terminal = true
	now = now.Add(15 * time.Second)
	m.add(256<<20 - 1)
	m.clear()
	if want := "\r\x1b[Kverify: 50 %, 512 MiB of 1.0 GiB, 16 MiB/s, 32s left\r\x1b[K"; out.String() != want {
		t.Errorf("on a terminal %q, want %q", out.String(), want)
	}
}

// A node that can't be reached is an error at once, and named.
func TestStatus_NobodyThere(t *testing.T) {
	addr := porttest.Closed(t)
	if got := runTool("status", "--address", addr); got.code != cmdline.ExitError || !strings.Contains(got.stderr, addr) {
		t.Errorf("%+v", got)
	}
}

// What is wrong with a flag is said with an example.
func TestStatus_Usage(t *testing.T) {
	for _, c := range [][3]string{
		{"--wait", "10", `flag: must be a duration like "30s" or "5m"`},
		{"-wait", "10s", "-wait: flags with long names have two dashes: --wait"},
	} {
		if got := runTool("status", c[0], c[1]); got.code != cmdline.ExitUsage || !strings.Contains(got.stderr, c[2]) {
			t.Errorf("%+v, want %s", got, c[2])
		}
	}
}

// TestStatus asks a server for lines and for JSON.
func TestStatus(t *testing.T) {
	db, err := node.Open(t.TempDir(), node.Options{})
	if err != nil {
		t.Fatal(err)
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := tcp.Serve(db, ln, tcp.Options{})
	defer func() { // in this order
		if err := errors.Join(server.Shutdown(t.Context()), db.Close()); err != nil {
			t.Error(err)
		}
	}()
	addr := ln.Addr().String()
	got := runTool("status", addr)
	for tries := 0; got.code == cmdline.ExitCorruption && tries < 1000; tries++ { // it may have no leader yet
		got = runTool("status", "-a", addr)
	}
	got.stdout = regexp.MustCompile(`busy client: .*\n`).ReplaceAllString(got.stdout, "") // those tries may count as work
	if got.code != cmdline.ExitOK || !strings.HasPrefix(got.stdout, "nodes up: 1 of 1, buckets with a leader: 4 of 4, ") ||
		strings.Count(got.stdout, "\n") != 4 || !strings.Contains(got.stdout, "iB free") ||
		!strings.HasSuffix(got.stdout, "\nhealthy buckets: 4 of 4\nverdict: healthy\n") {
		t.Errorf("%+v", got)
	}
	if got := runTool("status", addr, "--all"); strings.Count(got.stdout, ": led by node 0 for ") != 4 {
		t.Errorf("with --all: %+v", got)
	}
	var state struct {
		Nodes   []struct{ State string }
		Buckets []struct{ Leader *int }
	}
	got = runTool("status", "-a", addr, "--json")
	if err := json.Unmarshal([]byte(got.stdout), &state); err != nil || len(state.Nodes) != 1 ||
		state.Nodes[0].State != "up" || len(state.Buckets) != 4 || state.Buckets[3].Leader == nil {
		t.Errorf("%v: %+v", err, got)
	}
}
