package server

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/core"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/servertest"
	"sierradb/vfs"
)

// rewrite changes a file.
func rewrite(t *testing.T, name string, change func(data []byte)) {
	t.Helper()
	data, err := os.ReadFile(name)
	if err == nil {
		change(data)
		err = os.WriteFile(name, data, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// corruptLastEvent leaves a cluster of one bucket in which only node 0, which is down, has the second event of the
// story. Node 1 has confirmed it, and found it corrupt. With powerCut it has lost its notes of that, too.
func corruptLastEvent(t *testing.T, powerCut bool) *e2e.Cluster {
	one := []string{"--set", "bucket.count=1"}
	c := e2e.StartCluster(t, one...)
	e2e.TellNext(t, c.Nodes[0], 0)
	c.AwaitWell(t)
	c.Nodes[2].Kill()
	state := filepath.Join(c.Nodes[1].Dir, "buckets", "00000", "raft.state")
	notes, err := os.ReadFile(state)
	if err != nil {
		t.Fatal(err)
	}
	const marker = "the second event"
	if _, err := servertest.Ask(c.Nodes[0].Addr, "EAPPEND", "story", "Told", "PAYLOAD", marker); err != nil {
		t.Fatal(err)
	}
	c.Nodes[1].Kill()
	c.Nodes[0].Kill()
	if powerCut {
		rewrite(t, state, func(data []byte) { copy(data, notes) })
	}
	rewrite(t, filepath.Join(filepath.Dir(state), "0000000001.seg"), func(data []byte) {
		copy(data[bytes.Index(data, []byte(marker)):], "damaged")
	})
	c.Launch(t, 1, c.Nodes[1].Dir, one...)
	c.Launch(t, 2, c.Nodes[2].Dir, one...)
	c.Nodes[1].AwaitLog(t, "buckets have no leader until this node gets back the events")
	e2e.WantTool(t, 3, "because node 1 may have lost acknowledged events, and waits for node 0",
		"status", "--address", c.Nodes[1].Addr)
	return c
}

// TestAmnesia_WaitsForTheOnlyReplica follows "A bucket waits for a node" in docs/operating/failures.md.
func TestAmnesia_WaitsForTheOnlyReplica(t *testing.T) {
	for _, powerCut := range []bool{false, true} {
		t.Run(fmt.Sprintf("the node returns, power cut %t", powerCut), func(t *testing.T) {
			c := corruptLastEvent(t, powerCut)
			c.Launch(t, 0, c.Nodes[0].Dir, "--set", "bucket.count=1")
			c.AwaitWell(t)
			c.WantEvents(t, 2)
		})
		t.Run(fmt.Sprintf("the loss is accepted, power cut %t", powerCut), func(t *testing.T) {
			c := corruptLastEvent(t, powerCut)
			if _, err := servertest.Ask(c.Nodes[2].Addr, "ECLUSTER", "ACCEPT-LOSS"); err == nil ||
				!strings.Contains(err.Error(), "nothing was done") {
				t.Errorf("at a node that does not wait: %v", err)
			}
			reply, err := servertest.Ask(c.Nodes[1].Addr, "ECLUSTER", "ACCEPT-LOSS")
			if err != nil || !strings.Contains(reply.Elems[1].Text(), "acknowledged events may be lost") {
				t.Fatalf("ECLUSTER ACCEPT-LOSS: %s, %v", reply.String(), err)
			}
			e2e.AwaitService(t, c.Nodes[2], 1)
			e2e.TellNext(t, c.Nodes[2], 1)
			c.Launch(t, 0, c.Nodes[0].Dir, "--set", "bucket.count=1")
			c.Nodes[0].AwaitLog(t, "ECLUSTER ACCEPT-LOSS has given them up")
			c.Nodes[0].Kill()
			c.Launch(t, 0, filepath.Join(t.TempDir(), "new"), "replace-node", "--set", "bucket.count=1")
			c.AwaitWell(t)
			c.WantEvents(t, 2)
		})
	}
}

// TestAmnesia_NoNodeHasTheEnd corrupts a committed event on both replicas that have it. No node is left to wait for,
// and the operator must still have a way out.
func TestAmnesia_NoNodeHasTheEnd(t *testing.T) {
	one := []string{"--set", "bucket.count=1"}
	c := e2e.StartCluster(t, one...)
	e2e.TellNext(t, c.Nodes[0], 0)
	c.AwaitWell(t)
	c.Nodes[2].Kill()
	const marker = "the second event"
	if _, err := servertest.Ask(c.Nodes[0].Addr, "EAPPEND", "story", "Told", "PAYLOAD", marker); err != nil {
		t.Fatal(err)
	}
	for _, s := range c.Nodes[:2] {
		awaitCommitNoted(t, s)
	}
	for _, s := range c.Nodes[:2] {
		s.Kill()
		rewrite(t, filepath.Join(s.Dir, "buckets", "00000", "0000000001.seg"), func(data []byte) {
			copy(data[bytes.Index(data, []byte(marker)):], "damaged")
		})
	}
	for i, s := range c.Nodes {
		c.Launch(t, i, s.Dir, one...)
	}
	for _, s := range c.Nodes[:2] {
		s.AwaitLog(t, "has lost the end of its log, and no other node has it")
	}
	for _, s := range c.Nodes[:2] {
		if _, err := servertest.Ask(s.Addr, "ECLUSTER", "ACCEPT-LOSS"); err != nil {
			t.Fatal(err)
		}
	}
	e2e.AwaitService(t, c.Nodes[2], 1)
	e2e.TellNext(t, c.Nodes[2], 1)
	c.AwaitWell(t)
	c.WantEvents(t, 2)
}

// awaitCommitNoted waits until the raft.state of a node's first bucket calls all of its log committed.
func awaitCommitNoted(t *testing.T, s *e2e.Server) {
	t.Helper()
	fs, err := vfs.OpenOS(s.Dir)
	if err != nil {
		t.Fatal(err)
	}
	id, _, err := core.ReadIdentity(fs)
	if err == nil {
		err = s.Await(t.Context(), func() error {
			st, err := inspect.ReadState(fs, id, 0)
			if err == nil && (st.Batch.Count > 0 || st.Commit+1 != st.Batch.First) {
				err = fmt.Errorf("raft.state says %+v", st)
			}
			return err
		})
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestAmnesia_CorruptJournal: a node of a cluster starts with a journal that is lost, and needs no operator.
func TestAmnesia_CorruptJournal(t *testing.T) {
	c := e2e.StartCluster(t)
	journal := filepath.Join(c.Nodes[1].Dir, "journal")
	err := c.Nodes[1].Await(t.Context(), func() error {
		fillStore(t, c.Nodes[0], 500)
		if !strings.Contains(c.Nodes[1].Log.String(), "buckets share a journal") {
			return os.ErrNotExist
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	count := c.WantEvents(t, 0)
	c.Nodes[1].Kill()
	rewrite(t, journal, func(data []byte) { clear(data) })
	c.Relaunch(t, 1)
	c.Nodes[1].AwaitLog(t, "this node gets what it has lost from the other nodes")
	c.AwaitWell(t)
	c.WantEvents(t, count)
	e2e.WantTool(t, 0, "no corruption", "verify", "--dir", c.Nodes[1].Dir)
}
