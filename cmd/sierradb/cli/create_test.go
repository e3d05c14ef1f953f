package cli

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/core/event"
	"sierradb/internal/testkit/porttest"
	"sierradb/node"
	"sierradb/node/tcp"
)

// wantRun runs the program, and wants an exit code and a text in its output.
func wantRun(t *testing.T, code int, text string, args ...string) result {
	t.Helper()
	got := runWith(nil, args...)
	if got.code != code || !strings.Contains(got.stdout+got.stderr, text) {
		t.Fatalf("%v: want exit code %d and %q, got %+v", args, code, text, got)
	}
	return got
}

// inCluster moves the test to a directory with the settings of a node whose cluster does not run.
func inCluster(t *testing.T) {
	t.Helper()
	at(t, "secret", strings.Repeat("secret", 4), "sierradb.toml", `
		dir = "data"
		network.client_address = "127.0.0.1:0"
		cluster.secret_file = "secret"
		cluster.join = "`+porttest.Closed(t)+`"
	`)
}

// appendTo appends events to a single server. Each fills a segment, because real stores have many.
func appendTo(t *testing.T, dir string, events int) {
	t.Helper()
	db, err := node.Open(dir, node.Options{SegmentSize: 4 << 10})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for range events {
		one := event.Transaction{Events: []event.NewEvent{{Stream: "s", Name: "E", Payload: make([]byte, 3000)}}}
		if _, err := db.Append(t.Context(), one); err != nil {
			t.Fatal(err)
		}
	}
}

func TestCreateCluster_Twice(t *testing.T) {
	inCluster(t)
	os.Mkdir("offsite", 0o700)
	create := []string{"create-cluster", "--set", "backup.to=offsite"}
	if got := wantRun(t, cmdline.ExitOK, "is node 0 of a new cluster", create...); got.stderr != "" || isLoner("data") {
		t.Errorf("the directory is that of a single server: %t; %+v", isLoner("data"), got)
	}
	wantRun(t, cmdline.ExitOK, "nothing is changed", create...)
	wantRun(t, cmdline.ExitError, "archive of another store", append(create, "--dir", "other")...)
	wantRun(t, cmdline.ExitError, "bucket.count", append(create, "--set", "bucket.count=8")...)
	if _, err := os.Stat("other"); err == nil {
		t.Error("a refusal has left a directory")
	}
}

func TestCreateCluster_AfterAnInterruption(t *testing.T) {
	inCluster(t)
	appendTo(t, "data", 0)
	wantRun(t, cmdline.ExitOK, "is node 0 of a new cluster", "create-cluster")
}

func TestCreateCluster_Refuses(t *testing.T) {
	inCluster(t)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for text, args := range map[string][]string{
		"stop it first":    {"--client-address", taken.Addr().String()},
		"offsite":          {"--set", "backup.to=offsite"},
		"restore it first": {"--accept-loss"},
		"existing = true":  {"--set", "existing=true"},
		"secret_file":      {"--secret-file", "missing"},
	} {
		wantRun(t, cmdline.ExitError, text, append([]string{"create-cluster"}, args...)...)
	}
	wantRun(t, cmdline.ExitUsage, "node.count", "create-cluster", "--node-count", "3")
	wantRun(t, cmdline.ExitUsage, "--ends is empty", "create-cluster", "--ends", "")
	wantRun(t, cmdline.ExitUsage, "a flag of 'sierradb create-cluster'", "--accept-loss")
	os.Remove("sierradb.toml")
	wantRun(t, cmdline.ExitUsage, "needs the settings", "create-cluster", "--dir", "data")
	if _, err := os.Stat("data"); err == nil {
		t.Error("a refusal has left a directory")
	}
}

func TestCreateCluster_GuardsARestore(t *testing.T) {
	inCluster(t)
	appendTo(t, "old", 2)
	wantRun(t, cmdline.ExitOK, "", "restore", "old", "behind")
	appendTo(t, "old", 3)
	ends := wantRun(t, cmdline.ExitOK, "next_sequences", "stats", "--ends", "--dir", "old").stdout
	save(t, "ends", "\ufeff"+ends)

	behind := []string{"create-cluster", "--dir", "behind"}
	wantRun(t, cmdline.ExitError, "--ends FILE", behind...)
	wantRun(t, cmdline.ExitError, "lacks 3 events", slices.Concat(behind, []string{"--ends", "ends"})...)
	wantRun(t, cmdline.ExitError, "run 'sierradb create-cluster'", "config", "--check", "--dir", "behind")
	wantRun(t, cmdline.ExitOK, "lacks 3 events", slices.Concat(behind, []string{"--ends", "ends", "--accept-loss"})...)

	for _, buckets := range []string{"4", "8", "3"} { // a plain restore, a split, and neither
		wantRun(t, cmdline.ExitOK, "", "restore", "--accept-loss", "--set", "bucket.count="+buckets, "old", buckets)
		got := wantRun(t, cmdline.ExitOK, "is node 0", "create-cluster", "--dir", buckets, "--ends", "ends")
		isProved := strings.Contains(got.stdout, "has every event and deletion")
		if isProved == (buckets == "3") || isProved == strings.Contains(got.stderr, "prove only the events") {
			t.Errorf("%s buckets: got %+v", buckets, got)
		}
	}
}

// A log that has grown by other entries must not pass for one that has the erasure.
func TestCreateCluster_FindsAMissingErasureInALongerLog(t *testing.T) {
	inCluster(t)
	appendTo(t, "old", 2)
	wantRun(t, cmdline.ExitOK, "", "restore", "old", "started")
	sendTo(t, "old", "ETRIM", "s", "MAXLEN", "0", "ERASE")
	for range 5 {
		sendTo(t, "started", "ESVER", "s")
	}
	wantRun(t, cmdline.ExitOK, "", "restore", "started", "new")
	ends := wantRun(t, cmdline.ExitOK, "last_change_crc", "stats", "--ends", "--dir", "old").stdout
	save(t, "ends", ends)
	wantRun(t, cmdline.ExitError, "lacks a deletion", "create-cluster", "--dir", "new", "--ends", "ends")
}

// An undo changes no checksum. It must pass the proof, which must not claim the deletions then.
func TestCreateCluster_NoticesAnUndo(t *testing.T) {
	inCluster(t)
	appendTo(t, "trimmed", 3)
	since := strconv.FormatInt(time.Now().UnixMilli()-1000, 10)
	sendTo(t, "trimmed", "ETRIM", "s", "MAXLEN", "1")
	wantRun(t, cmdline.ExitOK, "events that are back: 2", "restore", "--undo-since", since, "--undo-prefix", "s",
		"trimmed", "undone")
	for _, dir := range []string{"trimmed", "undone"} {
		save(t, dir+".ends", wantRun(t, cmdline.ExitOK, "", "stats", "--ends", "--dir", dir).stdout)
	}
	const proved = "has every event and deletion"
	f := func(source, old string, code int, want string) {
		t.Helper()
		for _, buckets := range []string{"4", "8"} { // a plain restore and a split
			dir := source + old + buckets
			wantRun(t, cmdline.ExitOK, "", "restore", "--set", "bucket.count="+buckets, source, dir)
			got := wantRun(t, code, want, "create-cluster", "--dir", dir, "--ends", old+".ends")
			if want != proved && strings.Contains(got.stdout, proved) {
				t.Errorf("%s: got %+v", dir, got)
			}
		}
	}
	f("undone", "undone", cmdline.ExitOK, proved)
	f("undone", "trimmed", cmdline.ExitOK, "not the trims and retention policies")
	f("trimmed", "undone", cmdline.ExitError, "lacks an undo")
}

// The proof takes a client's trim for one that a retention policy will repeat, which a paused policy does not.
func TestCreateCluster_WarnsOfPausedPolicies(t *testing.T) {
	inCluster(t)
	appendTo(t, "old", 3)
	save(t, "old.ends", wantRun(t, cmdline.ExitOK, "", "stats", "--ends", "--dir", "old").stdout)
	for _, isPaused := range []bool{false, true} {
		dir := strconv.FormatBool(isPaused)
		wantRun(t, cmdline.ExitOK, "", "restore", "old", dir)
		got := wantRun(t, cmdline.ExitOK, "", "create-cluster", "--dir", dir, "--ends", "old.ends", "--set=keep.paused="+dir)
		if strings.Contains(got.stdout+got.stderr, "trim them again") != isPaused {
			t.Errorf("with keep.paused=%t: %+v", isPaused, got)
		}
	}
}

func TestCreateCluster_GuardsChangesThatAreNoEvents(t *testing.T) {
	for _, c := range []struct {
		command []string
		want    string
	}{
		{[]string{"ETRIM", "s", "MAXLEN", "0", "ERASE"}, "lacks a deletion"},
		{[]string{"ETRIM", "s", "MAXLEN", "1"}, "lacks a deletion"},
		{[]string{"EKEEP", "PREFIX", "log-", "MAXLEN", "9"}, "lacks a deletion"},
		{[]string{"EGROUP", "CREATE", "late", "FROM", "0", "PREFIX", "x-"}, "lacks a deletion"},
		{[]string{"PING"}, "is node 0"},                      // the log only gets the entry of a new term
		{[]string{"ETRIM", "s", "MAXLEN", "2"}, "is node 0"}, // the retention policy does the same
	} {
		t.Run(strings.Join(c.command, " "), func(t *testing.T) {
			inCluster(t)
			appendTo(t, "old", 3)
			sendTo(t, "old", "EKEEP", "PREFIX", "s", "MAXLEN", "2", "FORCE")
			counts := []string{"4", "8"} // a plain restore and a split
			for _, buckets := range counts {
				wantRun(t, cmdline.ExitOK, "", "restore", "--set", "bucket.count="+buckets, "old", "before-"+buckets)
				for range 3 { // each start gives another entry the index of a missing one
					sendTo(t, "before-"+buckets, "ESVER", "s")
				}
			}
			sendTo(t, "old", c.command...)
			save(t, "ends", wantRun(t, cmdline.ExitOK, "", "stats", "--ends", "--dir", "old").stdout)
			code := cmdline.ExitError
			if c.want == "is node 0" {
				code = cmdline.ExitOK
			}
			for _, buckets := range counts {
				wantRun(t, code, c.want, "create-cluster", "--dir", "before-"+buckets, "--ends", "ends")
				wantRun(t, cmdline.ExitOK, "", "restore", "--set", "bucket.count="+buckets, "old", buckets)
				wantRun(t, cmdline.ExitOK, "is node 0", "create-cluster", "--dir", buckets, "--ends", "ends")
			}
		})
	}
}

// The compaction of a deletion seals its segment. So the last change of a client is often not in the last segment.
func TestCreateCluster_GuardsADeletionInAnEarlierSegment(t *testing.T) {
	inCluster(t)
	appendTo(t, "old", 2)
	wantRun(t, cmdline.ExitOK, "", "restore", "old", "before")
	withClient(t, "old", func(c *client.Client) error {
		reply, err := c.Do(t.Context(), "ETRIM", "s", "MAXLEN", 0, "ERASE")
		position, _ := reply.Get("position")
		for isDone := false; err == nil && !isDone; {
			var d client.Deletion
			d, err = c.Deleted(t.Context(), position.Text(), true)
			isDone = d.Done
		}
		return err
	})
	if second, _ := filepath.Glob("old/buckets/*/*2.seg"); len(second) == 0 {
		t.Fatal("no segment was sealed")
	}
	save(t, "ends", wantRun(t, cmdline.ExitOK, "", "stats", "--ends", "--dir", "old").stdout)
	wantRun(t, cmdline.ExitError, "lacks a deletion", "create-cluster", "--dir", "before", "--ends", "ends")
}

func TestCreateCluster_KeepsTheReplicationFactor(t *testing.T) {
	inCluster(t)
	wantRun(t, cmdline.ExitOK, "", "create-cluster", "--dir", "old", "--set", "replication.factor=5")
	ends := wantRun(t, cmdline.ExitOK, `"replication_factor":5`, "stats", "--ends", "--dir", "old").stdout
	save(t, "ends", ends)
	save(t, "no-factor", strings.Replace(ends, `"replication_factor":5`, `"unknown":5`, 1))
	for dir, c := range map[string]struct {
		flags           []string
		factor, warning string
	}{
		"kept":    {[]string{"--ends", "ends"}, "5", ""},
		"same":    {[]string{"--ends", "ends", "--set", "replication.factor=5"}, "5", ""},
		"lowered": {[]string{"--ends", "ends", "--set", "replication.factor=3"}, "3", "ECLUSTER FACTOR 5"},
		"unknown": {[]string{"--ends", "no-factor"}, "3", ""},
	} {
		wantRun(t, cmdline.ExitOK, "", "restore", "old", dir)
		got := wantRun(t, cmdline.ExitOK, c.warning, append([]string{"create-cluster", "--dir", dir}, c.flags...)...)
		if c.warning == "" && strings.Contains(got.stderr, "factor") {
			t.Errorf("%s: got the warning %q", dir, got.stderr)
		}
		wantRun(t, cmdline.ExitOK, `"replication_factor":`+c.factor, "stats", "--ends", "--dir", dir)
	}
}

// sendTo sends a command to a single server.
func sendTo(t *testing.T, dir string, command ...string) {
	t.Helper()
	var args []any
	for _, word := range command {
		args = append(args, word)
	}
	withClient(t, dir, func(c *client.Client) error {
		_, err := c.Do(t.Context(), args...)
		return err
	})
}

// withClient runs a single server while use runs.
func withClient(t *testing.T, dir string, use func(*client.Client) error) {
	t.Helper()
	_, id, err := readIdentity(dir)
	if err != nil {
		t.Fatal(err)
	}
	db, err := node.Open(dir, node.Options{Buckets: id.Buckets})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	ln := tcp.NewLocal()
	server := tcp.Serve(db, ln, tcp.Options{})
	defer server.Shutdown(t.Context())
	c, err := client.New(client.Options{Addr: "local:0", Dial: ln.Dial})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := use(c); err != nil {
		t.Fatal(err)
	}
}
