package server

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/segment"
	"sierradb/internal/testkit/servertest"
	"sierradb/internal/testkit/slowtest"
	"sierradb/vfs"
)

// forgeLog gives the replica of bucket 0 in dir the entries that it lacks, as source has them, but with the payload
// "900" for "100". It returns the index of that entry.
func forgeLog(t *testing.T, dir, source string) (wrong uint64) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var stores []*core.Store
	for _, d := range []string{dir, source} {
		fs, err := vfs.OpenOS(d)
		check(err)
		id, _, err := core.ReadIdentity(fs)
		check(err)
		s, err := core.Open(fs, core.Options{
			Buckets: id.Buckets, Partitions: id.Partitions, SegmentSize: id.SegmentSize, Node: id.Index(), Nodes: 3,
			Rand: actor.NewRand(1), Owner: "a test",
		})
		check(err)
		defer func() { check(s.Close()) }()
		stores = append(stores, s)
	}
	log, err := stores[0].Bucket(0)
	check(err)
	from, err := stores[1].Bucket(0)
	check(err)
	st := log.HardState()
	st.Term = from.HardState().Term
	check(log.SaveState(st, true))
	for i := log.Applied() + 1; i <= from.LastIndex(); i++ {
		e, err := from.Entry(i)
		check(err)
		if data, isPayment := bytes.CutSuffix(e.Data, []byte("Paid100")); isPayment {
			e.Data = append(data, "Paid900"...)
			wrong = i
		}
		check(errors.Join(log.Append([]segment.Entry{e}), log.NoteSynced(), log.Apply(e)))
	}
	st.Commit = log.Applied()
	check(log.SaveState(st, true))
	return wrong
}

// payloadsAt returns those of the stream "account", as a node serves them.
func payloadsAt(t *testing.T, s *e2e.Server) (payloads []string) {
	t.Helper()
	c := e2e.Dial(t, s.Addr)
	e2e.Eventually(t, "the node serves the stream", func() bool {
		page, err := c.Do("ESCAN", "account", "-", "+")
		events, _ := page.Get("events")
		for _, e := range events.Elems {
			payload, _ := e.Get("payload")
			payloads = append(payloads, payload.Text())
		}
		return err == nil && !page.IsError()
	})
	return payloads
}

// workUntil acknowledges the events of the group "billing" until it has got a payload.
func workUntil(t *testing.T, s *e2e.Server, last string) (payloads []string) {
	t.Helper()
	c := e2e.Dial(t, s.Addr)
	e2e.Eventually(t, "the group delivers "+last, func() bool {
		reply, _ := c.Do("EGREAD", "billing", "w", "BLOCK", "100")
		events, _ := reply.Get("events")
		for _, e := range events.Elems {
			payload, _ := e.Get("payload")
			receipt, _ := e.Get("receipt")
			payloads = append(payloads, payload.Text())
			c.Must(t, "EGACK", "billing", receipt.Text())
		}
		return slices.Contains(payloads, last)
	})
	return payloads
}

func awaitLeader(t *testing.T, s *e2e.Server, node int) {
	t.Helper()
	e2e.Eventually(t, fmt.Sprintf("node %d leads", node), func() bool {
		c, err := servertest.Survey(s.Addr)
		return err == nil && c.Buckets[0].Leader == node
	})
}

// TestDivergence follows "A replica has diverged" in docs/operating/failures.md. The wrong replica leads for a while,
// so a group gets its progress from it, and the archive its frames.
func TestDivergence(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	archive := t.TempDir()
	args := []string{"--set", "bucket.count=1", "--set", "backup.to=" + archive, "--set", "backup.interval_ms=1000"}
	c := e2e.StartCluster(t, args...)
	up := func(nodes ...int) {
		for _, node := range nodes {
			c.Launch(t, node, c.Nodes[node].Dir, args...)
		}
		for _, node := range nodes {
			c.Nodes[node].AwaitPing(t)
		}
	}
	db := e2e.Dial(t, c.Nodes[1].Addr)
	db.Must(t, "EGROUP", "CREATE", "billing", "FROM", "0")
	db.Must(t, "EAPPEND", "account", "Opened", "PAYLOAD", "0")
	workUntil(t, c.Nodes[1], "0")
	c.Nodes[0].Stop(t)
	db.Must(t, "EAPPEND", "account", "Paid", "PAYLOAD", "100")
	c.Nodes[2].Stop(t)
	c.Nodes[1].Kill() // without a majority, a stop would wait for the archive
	wrong := forgeLog(t, c.Nodes[0].Dir, c.Nodes[1].Dir)

	up(0, 1)
	e2e.AwaitStatus(t, c.Nodes[1], 3,
		fmt.Sprintf("node 0 differs from another voter at entry %d, and no majority", wrong))
	awaitLeader(t, c.Nodes[0], 0)
	e2e.Dial(t, c.Nodes[0].Addr).Must(t, "EAPPEND", "account", "Closed", "PAYLOAD", "1")
	if got := workUntil(t, c.Nodes[0], "1"); !slices.Contains(got, "900") {
		t.Fatalf("without a majority nothing should change, but the group has got %q", got)
	}
	c.Nodes[0].Stop(t)

	up(2)
	payloadsAt(t, c.Nodes[2]) // it has caught up
	up(0)
	want := []string{"0", "100", "1"}
	for i, n := range c.Nodes {
		if got := payloadsAt(t, n); !slices.Equal(got, want) {
			t.Errorf("node %d serves %q, want %q", i, got, want)
		}
	}
	diverged := fmt.Sprintf("diverged from the majority at entry %d", wrong)
	e2e.AwaitStatus(t, c.Nodes[2], 3, "node 0 has "+diverged)
	c.Nodes[0].AwaitLog(t, "the log differs from those of the majority")
	wantMetric(t, c.Nodes[0], fmt.Sprintf(`sierradb_log_differs_at_entry{bucket="0"} %d`, wrong))
	c.Nodes[0].Stop(t)
	e2e.WantTool(t, 3, diverged, "verify", "--dir", c.Nodes[0].Dir)
	e2e.WantTool(t, 3, diverged, "backup", "--dir", c.Nodes[0].Dir, filepath.Join(t.TempDir(), "backup"))
	e2e.WantTool(t, 1, diverged, "restore", c.Nodes[0].Dir, filepath.Join(t.TempDir(), "data"))

	c.Launch(t, 0, filepath.Join(t.TempDir(), "data"), append([]string{"replace-node"}, args...)...)
	c.AwaitWell(t)
	awaitLeader(t, c.Nodes[0], 0)
	if got := workUntil(t, c.Nodes[0], "1"); !slices.Equal(got, want[1:]) {
		t.Errorf("the group goes on with %q, want %q", got, want[1:])
	}
	c.Nodes[0].AwaitLog(t, "goes on before the first difference")
	e2e.AwaitStatus(t, c.Nodes[0], 0, "nodes up: 3 of 3")
	var directory string
	e2e.Eventually(t, "the archive has a point", func() bool {
		backup, _ := e2e.Dial(t, c.Nodes[0].Addr).Must(t, "ECLUSTER", "STATE").Get("backup")
		name, _ := backup.Get("directory")
		directory = filepath.Join(archive, name.Text())
		code, _, _ := e2e.RunTool(t, "verify", "--dir", directory)
		return code == 0
	})
	restored := filepath.Join(t.TempDir(), "data")
	e2e.WantTool(t, 0, "", "restore", directory, restored)
	if got := payloadsAt(t, e2e.Start(t, restored, "--set", "bucket.count=1")); !slices.Equal(got, want) {
		t.Errorf("the archive has %q, want %q", got, want)
	}
}

func wantMetric(t *testing.T, s *e2e.Server, line string) {
	t.Helper()
	response, err := http.Get("http://" + s.Addr + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if text, err := io.ReadAll(response.Body); err != nil || !strings.Contains(string(text), line) {
		t.Errorf("the metrics lack %s: %v", line, err)
	}
}
