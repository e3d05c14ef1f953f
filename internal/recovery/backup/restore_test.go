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
	"sierradb/internal/recovery/backup"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
)

// smallPlans returns a restore of two backups that keeps the number of buckets, one that changes it, one to a
// moment, which appends an erasure, and a split.
func smallPlans(t *testing.T) (plans []*backup.Plan) {
	t.Helper()
	c := newCluster(t, []int{0}, []int{1})
	must(t, c.Nodes[0].Get(0, c.Logs[0][:16], 16), c.Nodes[1].Get(1, c.Logs[1][:4], 4))
	for _, buckets := range []int{2, 3} {
		p, err := backup.NewPlan(backUp(t, c.Nodes...), backup.PlanOptions{Buckets: buckets})
		must(t, err)
		plans = append(plans, p)
	}
	h := newHistory(t, 1)
	erased := h.append("a", 12)
	until := &backup.Until{Before: new(h.append("a", 1).ID)}
	h.erase(erased)
	p, err := backup.NewPlan(h.sources(), backup.PlanOptions{Until: until, Now: h.Now()})
	must(t, err)
	split, err := backup.NewPlan(splittable(t).sources(), backup.PlanOptions{Buckets: 2})
	must(t, err, split.WhyNoSplit())
	return append(plans, p, split)
}

// TestRestore_PowerCut: whenever the power fails, a server finds all of the store, or refuses the directory, or finds
// nothing at all.
func TestRestore_PowerCut(t *testing.T) {
	for _, p := range smallPlans(t) {
		whole := newDisk()
		_, _, err := p.Restore(whole, actor.NewRand(1), nil)
		must(t, err)
		whole.PowerCut(actor.NewRand(1), vfs.CutLosesAll)
		want, refused := entries(t, whole), 0
		for op := 1; ; op++ {
			disk := newDisk()
			to, reached := storetest.Meanwhile(disk, op, func() {
				for mode := range vfs.CutModes {
					left := disk.Clone()
					left.PowerCut(actor.NewRand(uint64(op)), vfs.CutMode(mode))
					if exists, _ := core.Exists(left); exists {
						if !reflect.DeepEqual(entries(t, left), want) {
							t.Fatalf("%d buckets, before operation %d: a part of the store is served", p.Buckets, op)
						}
						continue
					}
					had := len(left.Names())
					s, err := core.Open(left, core.Options{Buckets: p.Buckets, Partitions: 8, Rand: actor.NewRand(1)})
					if err != nil {
						refused++
					} else {
						must(t, s.Close())
						if had > 0 {
							t.Fatalf("%d buckets, before operation %d: a new store is made among %d files", p.Buckets, op, had)
						}
					}
				}
			})
			_, _, err := p.Restore(to, actor.NewRand(1), nil)
			must(t, err)
			if !reached() {
				break
			}
		}
		if refused == 0 {
			t.Errorf("%d buckets: no power cut has left a part of the store", p.Buckets)
		}
	}
}

// TestRestore_Fails: whichever operation fails, the directory is empty again, or has all of the store.
func TestRestore_Fails(t *testing.T) {
	for _, p := range smallPlans(t) {
		whole := newDisk()
		var count vfs.Counter
		_, _, err := p.Restore(vfs.Inject(whole, &count), actor.NewRand(1), nil)
		must(t, err)
		want := entries(t, whole.Clone())
		f := func(disk *vfs.Mem, to vfs.FS, cause error) (failed bool) {
			t.Helper()
			_, _, err := p.Restore(to, actor.NewRand(1), nil)
			left, listErr := disk.List(".")
			must(t, listErr)
			if err == nil && !reflect.DeepEqual(entries(t, disk), want) ||
				err != nil && (!errors.Is(err, cause) || len(left) > 0) {
				t.Fatalf("%d buckets: %v, and there are %q", p.Buckets, err, disk.Names())
			}
			return err != nil
		}
		for op := 1; op <= count.Ops; op++ {
			disk := newDisk()
			f(disk, vfs.Inject(disk, vfs.On().Nth(op, vfs.Verdict{Err: vfs.ErrIO})), vfs.ErrIO)
		}
		for size := uint64(4096); size < whole.Used(); size += 4096 {
			if disk := vfs.NewMem(vfs.MemOptions{Capacity: size}); !f(disk, disk, vfs.ErrNoSpace) {
				t.Errorf("%d buckets: %d bytes fit into %d", p.Buckets, whole.Used(), size)
			}
		}
	}
}

// TestRestore_NotEmpty: what is in the way is not cleared away like the rest of a restore that has failed.
func TestRestore_NotEmpty(t *testing.T) {
	to := newDisk()
	must(t, vfs.WriteFile(to, "letter.txt", []byte("Dear")))
	if _, _, err := smallPlans(t)[1].Restore(to, actor.NewRand(1), nil); !errors.Is(err, backup.ErrNotEmpty) ||
		len(to.Names()) != 1 {
		t.Errorf("%v, and there are %q", err, to.Names())
	}
}

func TestRestore_TakesTheRootOfANewDisk(t *testing.T) {
	const recovered = "lost+found/17"
	newExt4 := func(o vfs.MemOptions) *vfs.Mem {
		disk := vfs.NewMem(o)
		must(t, errors.Join(disk.MkdirAll("lost+found"), vfs.WriteFile(disk, recovered, nil)))
		return disk
	}
	restored := newExt4(vfs.MemOptions{})
	_, _, err := smallPlans(t)[1].Restore(restored, actor.NewRand(1), nil)
	must(t, err)
	_, err = backup.New(restored, newExt4(vfs.MemOptions{}), backup.Options{})
	must(t, err)

	small := newExt4(vfs.MemOptions{Capacity: 4096})
	_, _, err = smallPlans(t)[1].Restore(small, actor.NewRand(1), nil)
	if !errors.Is(err, vfs.ErrNoSpace) || !slices.Contains(small.Names(), recovered) {
		t.Errorf("a restore that fails with %v leaves %q", err, small.Names())
	}
}

func TestRestore_SaysThatItCannotCleanUp(t *testing.T) {
	to := vfs.Inject(newDisk(), vfs.On(vfs.OpWrite, vfs.OpRemove).From(1, vfs.Verdict{Err: vfs.ErrIO}))
	_, _, err := smallPlans(t)[0].Restore(to, actor.NewRand(1), nil)
	if !errors.Is(err, vfs.ErrIO) || !strings.Contains(err.Error(), "delete what was written") {
		t.Errorf("the error is %v", err)
	}
}

// A new log keeps a file open until it is synced, so it has to sync as it goes. If the disk
// fills up meanwhile, the reading of the old logs ends, too.
func TestRestore_OfManySegments(t *testing.T) {
	const segments = 150
	h := newHistory(t, 2)
	for n := range segments {
		_, err := h.AppendEvent(event.NewEvent{Stream: fmt.Sprint(n), Name: "Filled", Payload: make([]byte, 3000)})
		must(t, err)
	}
	p, err := backup.NewPlan(h.sources(), backup.PlanOptions{Buckets: 1})
	must(t, err)
	d := new(faultyDisk)
	var mostOpen int
	disk := newDisk()
	to := d.over(vfs.Inject(disk, beforeChanges(func(vfs.Op) { mostOpen = max(mostOpen, d.open) })))
	if _, _, err := p.Restore(to, actor.NewRand(1), nil); err != nil || mostOpen > segments/2 {
		t.Errorf("%d files were open at once: %v", mostOpen, err)
	}
	small := vfs.NewMem(vfs.MemOptions{Capacity: disk.Used() / 4})
	if _, _, err := p.Restore(small, actor.NewRand(1), nil); !errors.Is(err, vfs.ErrNoSpace) {
		t.Errorf("into a small disk: %v", err)
	}
}
