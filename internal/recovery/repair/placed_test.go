package repair_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"sierradb/core"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/storetest"
)

// TestRepair_SomeBuckets: a node has had four buckets when it was backed up. Now one has left, one is filling anew, one
// is lost, and one is corrupt around a change of members.
func TestRepair_SomeBuckets(t *testing.T) {
	c, err := storetest.NewCluster(1, []int{0, 1}, []int{0}, []int{0}, []int{0})
	if err != nil {
		t.Fatal(err)
	}
	n, m := c.Nodes[0], c.Map.Next()
	from := copyOf(t, n.FS)
	m.Buckets[1].Homes = []int{1}
	if err := errors.Join(n.SaveMap(m), n.DropReplica(1), n.Fill(2, c.Logs[2][:5], 5), n.DropReplica(3)); err != nil {
		t.Fatal(err)
	}
	fs := n.FS.Clone()
	want, hit := files(t, fs), ""
	for name, content := range want { //det:ok one file has it
		if at := strings.Index(content, "a map"); at > 0 {
			hit, err = name, fs.Corrupt(name, int64(at), []byte("no map"))
		}
	}
	if hit == "" || err != nil {
		t.Fatalf("the change of members was not damaged: %v", err)
	}
	p := apply(t, fs, from)
	holdings := []inspect.Holding{inspect.ReplicaWhole, inspect.ReplicaAbsent, inspect.ReplicaFilling, inspect.ReplicaLost}
	if len(p.Actions) != 1 || len(p.Left) != 1 || p.Left[0].File != "buckets/00003" ||
		!slices.Equal(p.Holdings, holdings) {
		t.Errorf("actions %+v, left %+v, holdings %v", p.Actions, p.Left, p.Holdings)
	}
	changed := storetest.Differences(want, files(t, fs))
	if !slices.Equal(changed, []string{p.Kept + "/" + hit}) {
		t.Errorf("these files differ from what they were before the damage: %q", changed)
	}
}

// TestRepair_IdentityBeforeMap: store.state comes from a backup that is older than the node's first map.
func TestRepair_IdentityBeforeMap(t *testing.T) {
	s, err := storetest.New(1, 2, 8)
	if err == nil {
		err = errors.Join(s.Append(20, 100), s.SaveCommits())
	}
	if err != nil {
		t.Fatal(err)
	}
	from := copyOf(t, s.FS)
	if err := s.GiveAway(1); err != nil {
		t.Fatal(err)
	}
	for _, lost := range []string{core.MapName, core.ReplicaInfoPath(0)} { // the other one tells
		fs := s.FS.Clone()
		if err := errors.Join(fs.Remove("store.state"), fs.Remove(lost)); err != nil {
			t.Fatal(err)
		}
		p := apply(t, fs, from)
		if id, _, err := core.ReadIdentity(fs); err != nil || !id.Placed || len(p.Actions) != 1 || len(p.Left) > 0 {
			t.Errorf("without %s: %+v, %v; actions %+v, left %+v", lost, id, err, p.Actions, p.Left)
		}
	}
}
