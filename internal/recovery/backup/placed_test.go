package backup_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"sierradb/core"
	"sierradb/core/event"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/slowtest"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
)

func newCluster(t *testing.T, assigned ...[]int) *storetest.Cluster {
	t.Helper()
	c, err := storetest.NewCluster(1, assigned...)
	must(t, err)
	return c
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func newDisk() *vfs.Mem { return vfs.NewMem(vfs.MemOptions{}) }

// verified says what a store has of each bucket, as in "whole 12": the holding, and the number of entries. It wants no
// corruption.
func verified(t *testing.T, fs vfs.FS) (buckets []string) {
	t.Helper()
	id, _, err := core.ReadIdentity(fs)
	must(t, err)
	for b := range id.Buckets {
		r, err := inspect.Verify(fs, id, event.BucketID(b), nil)
		must(t, err)
		if len(r.Corruption) > 0 {
			t.Fatalf("bucket %d is damaged: %+v", b, r.Corruption)
		}
		buckets = append(buckets, fmt.Sprint(r.Holding, r.Entries))
	}
	if corruption, err := inspect.VerifyPlaced(fs, id); err != nil || len(corruption) > 0 {
		t.Fatalf("%+v, %v", corruption, err)
	}
	return buckets
}

// TestCopy_BucketsComeAndGo: one directory takes the backups of a node while buckets move.
func TestCopy_BucketsComeAndGo(t *testing.T) {
	c := newCluster(t, []int{0}, []int{1}, []int{1})
	n, out := c.Nodes[0], newDisk()
	whole := func(b int) string { return fmt.Sprint("whole ", len(c.Logs[b])) }
	f := func(what string, change error, want ...string) []backup.Bucket {
		t.Helper()
		must(t, change)
		made := run(t, n.FS, out, backup.Options{}, nil).Buckets
		if got := verified(t, out); !slices.Equal(got, want) {
			t.Fatalf("%s: the backup has %q, want %q", what, got, want)
		}
		return made
	}
	if b := f("one bucket", nil, whole(0), "none 0", "none 0")[1]; b.Outdated {
		t.Errorf("%+v", b)
	}
	if b := f("filling", n.Fill(1, c.Logs[1][:9], 9), whole(0), "none 0",
		"none 0")[1]; b.Holding != inspect.ReplicaFilling {
		t.Errorf("%+v", b)
	}
	f("caught up", n.Get(1, c.Logs[1][:30], 30), whole(0), "whole 30", "none 0")
	if b := f("moved away", n.DropReplica(1), whole(0), "outdated 30", "none 0")[1]; !b.Outdated || b.Err != nil {
		t.Errorf("%+v", b)
	}
	interrupted := out.Clone()
	must(t, interrupted.Remove(inspect.StatePath(1)))
	if b := run(t, n.FS, interrupted, backup.Options{}, nil).Buckets[1]; !b.Outdated {
		t.Errorf("the segments of an interrupted backup are not reported: %+v", b)
	}
	f("filling again", n.Fill(1, c.Logs[1][:9], 9), whole(0), "outdated 30", "none 0")
	if b := f("back", n.Get(1, c.Logs[1], len(c.Logs[1])), whole(0), whole(1), "none 0")[1]; b.Kept == 0 {
		t.Errorf("all was copied again: %+v", b)
	}
	outdated := fmt.Sprint("outdated ", len(c.Logs[0]))
	if b := f("lost", n.DropReplica(0), outdated, whole(1), "none 0")[0]; len(b.Corruption) != 1 {
		t.Errorf("a lost directory is no damage: %+v", b)
	}
}

// TestCopy_FirstMap: the node has been alone until the last backup, or until this one has begun.
func TestCopy_FirstMap(t *testing.T) {
	for _, begun := range []bool{false, true} {
		s, out := newStore(t), newDisk()
		must(t, s.SaveCommits())
		run(t, s.FS, out, backup.Options{}, nil)
		var err error
		move := sync.OnceFunc(func() { err = s.GiveAway(1) })
		if !begun {
			move()
		}
		run(t, s.FS, out, backup.Options{}, func() error { move(); return err })
		want := []string{fmt.Sprint("whole ", s.Commits()[0]), fmt.Sprint("outdated ", s.Commits()[1])}
		if got := verified(t, out); !slices.Equal(got, want) {
			t.Errorf("begun %t: the backup has %q, want %q", begun, got, want)
		}
	}
}

// TestCopy_MovesMeanwhile: at any moment of a backup the node deletes a replica, and perhaps has the next one already.
// The backup never has less than the older one, and says truly whether that is all.
func TestCopy_MovesMeanwhile(t *testing.T) {
	c := newCluster(t, []int{1}, []int{1}, []int{1}, []int{0})
	n, log, older := c.Nodes[0], c.Logs[0], newDisk()
	for i := 12; i < len(log); i++ {
		log[i].Term = 2 // the older backup knows nothing of it
	}
	m := c.Map.Next()
	m.Buckets[3].Homes = []int{1}
	must(t, n.SaveMap(m), n.DropReplica(3), n.Get(0, log[:12], 10))
	run(t, n.FS, older, backup.Options{}, nil)
	for what, move := range map[string]func() error{ //det:ok each by itself
		"deleted":   func() error { return n.DropReplica(0) },
		"filling":   func() error { return n.Fill(0, log[:11], 10) },
		"caught up": func() error { return n.Get(0, log[:25], 25) },
	} {
		for op := 1; ; op += slowtest.LongSize(1, 11) {
			must(t, n.Get(0, log[:25], 25))
			from, moved := storetest.Meanwhile(n.FS, op, func() { must(t, move()) })
			out := older.Clone()
			b := run(t, from, out, backup.Options{}, nil).Buckets[0]
			var holding string
			var entries int
			_, err := fmt.Sscan(verified(t, out)[0], &holding, &entries)
			if copied := b.Holding == inspect.ReplicaWhole; err != nil || b.Err != nil || len(b.Corruption) > 0 ||
				entries < 12 ||
				copied != (holding == "whole") || copied && entries != 25 || what == "caught up" && !copied {
				t.Fatalf("%s before operation %d: %+v, and the backup has %s %d; %v", what, op, b, holding, entries, err)
			}
			if !moved() {
				break
			}
		}
	}
}

// TestCopy_NewBucketInterrupted: the backup is whole after each step that brings it a bucket which it never had, also
// if the operator has deleted what was left of it.
func TestCopy_NewBucketInterrupted(t *testing.T) {
	c := newCluster(t, []int{0}, []int{1})
	n, out := c.Nodes[0], newDisk()
	run(t, n.FS, out, backup.Options{}, nil)
	must(t, out.Remove(inspect.ElsewherePath(1)), out.Remove(core.BucketDir(1)), n.Get(1, c.Logs[1], len(c.Logs[1])))
	var seen []string
	run(t, n.FS, out, backup.Options{}, func() error {
		seen = append(seen, verified(t, out)[1])
		return nil
	})
	if want := []string{"none 0", fmt.Sprint("whole ", len(c.Logs[1]))}; !slices.Equal(slices.Compact(seen), want) {
		t.Errorf("the backup had %q, want %q", seen, want)
	}
}

// TestCopy_OtherNode: nodes can take turns in one directory only as long as that costs it no bucket.
func TestCopy_OtherNode(t *testing.T) {
	c := newCluster(t, []int{0, 1, 2}, []int{0, 1})
	out := newDisk()
	run(t, c.Nodes[0].FS, out, backup.Options{}, nil)
	run(t, c.Nodes[1].FS, out, backup.Options{}, nil)
	_, err := backup.New(c.Nodes[2].FS, out, backup.Options{})
	if !errors.Is(err, backup.ErrOtherNode) || !strings.Contains(err.Error(), "backup of node 1, and this is node 2") {
		t.Errorf("into the backup of a node with other buckets: %v", err)
	}
}
