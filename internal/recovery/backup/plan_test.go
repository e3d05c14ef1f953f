package backup_test

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
)

// backUp returns a new backup of each node, named by its index.
func backUp(t *testing.T, nodes ...*storetest.Node) (sources []backup.Source) {
	t.Helper()
	for _, n := range nodes {
		out := newDisk()
		run(t, n.FS, out, backup.Options{}, nil)
		sources = append(sources, backup.Source{Name: fmt.Sprint(n.Node()), FS: out})
	}
	return sources
}

func restore(t *testing.T, o backup.PlanOptions, from ...backup.Source) (*backup.Plan, *vfs.Mem) {
	t.Helper()
	p, err := backup.NewPlan(from, o)
	must(t, err)
	to := newDisk()
	checkDurable := storetest.WatchDurability(to)
	_, _, err = p.Restore(to, actor.NewRand(7), nil)
	must(t, err, checkDurable())
	return p, to
}

// withTerms returns a log with more entries, which are empty and have some terms.
func withTerms(log []segment.Entry, terms ...uint64) []segment.Entry {
	log = slices.Clone(log)
	for _, term := range terms {
		log = append(log, segment.Entry{Kind: segment.Empty, Term: term, Index: uint64(len(log)) + 1, Data: []byte{}})
	}
	return log
}

// TestRestore_SeveralNodes: no backup has all, one has nothing, and some are behind.
func TestRestore_SeveralNodes(t *testing.T) {
	c := newCluster(t, []int{1, 2}, []int{2, 3}, []int{1, 3})
	c.Logs[2] = withTerms(c.Logs[2], 9)
	must(t, c.Nodes[1].Get(0, c.Logs[0][:20], 20), c.Nodes[3].Get(2, c.Logs[2], len(c.Logs[2])))
	p, to := restore(t, backup.PlanOptions{}, backUp(t, c.Nodes...)...)
	if p.Choices[0].Name != "2" || p.Choices[2].Name != "3" || !reflect.DeepEqual(entries(t, to.Clone()), c.Logs) {
		t.Errorf("the logs are not the longest ones: %+v", p.Choices)
	}
	if others := p.Choices[0].Others; !slices.Equal(others, []string{"1"}) {
		t.Errorf("the other sources of bucket 0 are %q", others)
	}
	id, _, err := core.ReadIdentity(to)
	if err != nil || id.HasPeers() || id.Index() != 0 || id.RestoredAt() != 9 || id.Cluster == c.Nodes[0].Cluster() ||
		event.ClusterOf(id.Cluster) != event.ClusterOf(c.Nodes[0].Cluster()) {
		t.Errorf("the identity is %+v, %v", id, err)
	}
	for b := range id.Buckets {
		if st, err := inspect.ReadState(to, id, event.BucketID(b)); err != nil || st.Term != 9 {
			t.Errorf("bucket %d begins with %+v, %v", b, st, err)
		}
	}
}

// TestRestore_BestLog: two logs have the same beginning, and go on with entries of some terms, of which some are known
// to be committed.
func TestRestore_BestLog(t *testing.T) {
	c := newCluster(t, []int{0, 1})
	common := c.Logs[0][:30]
	type end struct {
		terms     []uint64
		committed int
	}
	f := func(what string, best, other end) {
		t.Helper()
		for i, e := range []end{best, other} {
			must(t, c.Nodes[i].Get(0, withTerms(common, e.terms...), len(common)+e.committed))
		}
		sources := backUp(t, c.Nodes...)
		for range 2 {
			_, to := restore(t, backup.PlanOptions{}, sources...)
			if got := entries(t, to)[0]; !reflect.DeepEqual(got, withTerms(common, best.terms...)) {
				t.Errorf("%s, with %s first: the log ends with %+v", what, sources[0].Name, got[len(common):])
			}
			slices.Reverse(sources)
		}
	}
	f("a follower is behind", end{[]uint64{2, 2}, 2}, end{[]uint64{2}, 1})
	f("acknowledged beyond the commit index", end{[]uint64{2, 2, 2}, 0}, end{[]uint64{2, 2}, 2})
	f("a leader was cut off", end{[]uint64{3}, 0}, end{[]uint64{2, 2, 2}, 0})
	f("a later leader was cut off", end{[]uint64{2, 2}, 2}, end{[]uint64{3}, 0})
	f("a later leader was cut off for long", end{[]uint64{2, 2}, 2}, end{[]uint64{3, 3, 3}, 0})
	f("an operator has given entries up", end{[]uint64{1 << 20}, 1}, end{[]uint64{2, 2, 2}, 3})
}

// TestRestore_CorruptTwin: of logs with the same end, one without corruption is taken.
func TestRestore_CorruptTwin(t *testing.T) {
	c := newCluster(t, []int{0, 1, 2})
	for whole := range 3 {
		sources := backUp(t, c.Nodes...)
		for i, s := range sources {
			if i != whole {
				must(t, s.FS.(*vfs.Mem).Corrupt(inspect.SegmentPath(0, 2), 2000, []byte{1, 2, 3}))
			}
		}
		if p, _ := restore(t, backup.PlanOptions{}, sources...); p.Choices[0].Name != sources[whole].Name {
			t.Errorf("backup %d has no damage, but %s is taken", whole, p.Choices[0].Name)
		}
	}
}

// A corrupt log can be repaired, and then has acknowledged entries that an intact one with another end lacks.
func TestRestore_CorruptBestLog(t *testing.T) {
	c := newCluster(t, []int{0, 1})
	common := c.Logs[0][:30]
	for _, other := range [][]uint64{{3}, {2, 2}} {
		must(t, c.Nodes[0].Get(0, withTerms(common, 3, 3), 30), c.Nodes[1].Get(0, withTerms(common, other...), 30))
		sources := backUp(t, c.Nodes...)
		must(t, sources[0].FS.(*vfs.Mem).Corrupt(inspect.SegmentPath(0, 2), 2000, []byte{1, 2, 3}))
		if p, _ := restore(t, backup.PlanOptions{}, sources...); p.Choices[0].Name != "0" {
			t.Errorf("the log that ends with the terms %v is taken", other)
		}
	}
}

// TestRestore_Missing: an outdated or a filling replica does not pass for a bucket, but is better than nothing.
func TestRestore_Missing(t *testing.T) {
	c := newCluster(t, []int{0}, []int{2}, []int{3}, []int{2, 3}, []int{1})
	must(t, c.Nodes[0].Get(1, c.Logs[1][:9], 9))
	sources := append(backUp(t, c.Nodes[0]), backup.Source{Name: "1", FS: c.Nodes[1].FS})
	must(t, c.Nodes[0].DropReplica(1), c.Nodes[1].Fill(2, c.Logs[2][:5], 5))
	run(t, c.Nodes[0].FS, sources[0].FS, backup.Options{}, nil)

	var missing *backup.MissingError
	if _, err := backup.NewPlan(sources, backup.PlanOptions{}); !errors.As(err, &missing) ||
		!slices.Equal(missing.Buckets, []int{1, 2, 3}) || !slices.Equal(missing.Nodes, []int{2, 3}) {
		t.Errorf("%v: %+v", err, missing)
	}
	_, to := restore(t, backup.PlanOptions{AcceptLoss: true}, sources...)
	want := [][]segment.Entry{c.Logs[0], c.Logs[1][:9], c.Logs[2][:5], nil, c.Logs[4]}
	verified(t, to)
	if !reflect.DeepEqual(entries(t, to), want) {
		t.Errorf("with the loss accepted, the store has %q", verified(t, to))
	}
	_, to = restore(t, backup.PlanOptions{}, append(sources, backUp(t, c.Nodes[2:]...)...)...)
	if !reflect.DeepEqual(entries(t, to), c.Logs) {
		t.Errorf("with all backups, the store has %q", verified(t, to))
	}
}

func TestRestore_Refused(t *testing.T) {
	c := newCluster(t, []int{0}, []int{1})
	other, err := storetest.NewCluster(2, []int{0}, []int{1})
	must(t, err)
	all := backUp(t, c.Nodes...)
	_, restored := restore(t, backup.PlanOptions{}, all...)
	f := func(want error, text string, o backup.PlanOptions, more ...backup.Source) {
		t.Helper()
		_, err := backup.NewPlan(slices.Concat(all, more), o)
		if err == nil || want != nil && !errors.Is(err, want) || !strings.Contains(err.Error(), text) {
			t.Errorf("%v, want %v and %q", err, want, text)
		}
	}
	f(backup.ErrOtherCluster, "one cluster only", backup.PlanOptions{}, backUp(t, other.Nodes[1])...)
	f(backup.ErrOtherCluster, "0 and new: ", backup.PlanOptions{}, backup.Source{Name: "new", FS: restored})
	f(backup.ErrTwice, "1 and 1: ", backup.PlanOptions{}, all[1])
	f(vfs.ErrNotExist, "empty: ", backup.PlanOptions{}, backup.Source{Name: "empty", FS: newDisk()})
	f(nil, "bucket.count must be 1 to 8", backup.PlanOptions{Buckets: 9})
	f(nil, "bucket.count must be 1 to 8", backup.PlanOptions{Buckets: -1})

	// An older backup of a node has a bucket that the newer one lacks.
	m := c.Map.Next()
	m.Buckets[1].Homes = []int{0}
	must(t, c.Nodes[1].SaveMap(m), c.Nodes[1].DropReplica(1))
	restore(t, backup.PlanOptions{}, append(backUp(t, c.Nodes...), all[1])...)
}

// TestRestore_ReplicaMoves: the directory of a running node is restored, and the node deletes a replica meanwhile.
func TestRestore_ReplicaMoves(t *testing.T) {
	c := newCluster(t, []int{0})
	n := c.Nodes[0]
	for _, buckets := range []int{1, 2} {
		must(t, n.Get(0, c.Logs[0], len(c.Logs[0])))
		p, err := backup.NewPlan([]backup.Source{{Name: "data", FS: n.FS}}, backup.PlanOptions{Buckets: buckets})
		must(t, err, n.Fill(0, c.Logs[0][:5], 5))
		to := newDisk()
		if _, _, err := p.Restore(to, actor.NewRand(1), nil); err == nil || len(to.Names()) > 0 ||
			!strings.Contains(err.Error(), "has changed its replica meanwhile") {
			t.Errorf("into %d buckets: %v, and there are %q", buckets, err, to.Names())
		}
	}
}

func TestRestore_UpgradesAnOldStore(t *testing.T) {
	sources := backUp(t, newCluster(t, []int{0, 1}).Nodes[0])
	setFormat(t, sources[0].FS, 0)
	o := backup.PlanOptions{AcceptLoss: true}
	if _, to := restore(t, o, sources...); identityOf(t, to).Format != segment.FormatMin {
		t.Errorf("the store has format %d", identityOf(t, to).Format)
	}
	if got := identityOf(t, sources[0].FS).Format; got != 0 {
		t.Errorf("the backup has got format %d", got)
	}
}

func TestRestore_NamesTheMissingNodesByTheNewestMap(t *testing.T) {
	c := newCluster(t, []int{0}, []int{1}, []int{2}, []int{1, 3})
	m := c.Map.Next()
	m.Buckets[2].Homes = []int{3}
	must(t, c.Nodes[1].SaveMap(m))
	sources := backUp(t, c.Nodes[:2]...)
	for range 2 {
		if e := refusal[*backup.MissingError](t, backup.PlanOptions{}, sources); !slices.Equal(e.Nodes, []int{3}) {
			t.Errorf("with %s first: %v, which the nodes %v have", sources[0].Name, e, e.Nodes)
		}
		slices.Reverse(sources)
	}
}
