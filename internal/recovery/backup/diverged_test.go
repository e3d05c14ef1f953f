package backup_test

import (
	"errors"
	"testing"

	"sierradb/core"
	"sierradb/core/bucket"
	"sierradb/internal/recovery/backup"
	"sierradb/vfs"
)

func TestCopy_DivergedReplica(t *testing.T) {
	s, out := newStore(t), vfs.NewMem(vfs.MemOptions{})
	fork := core.BucketDir(0) + "/fork-3"
	noError(t, vfs.WriteFile(s.FS, fork, nil))
	noError(t, vfs.WriteFile(s.FS, core.BucketDir(1)+"/diverged-3", nil))
	c := run(t, s.FS, out, backup.Options{}, nil)
	if c.Buckets[0].Err != nil || !errors.Is(c.Buckets[1].Err, bucket.ErrDiverged) {
		t.Errorf("bucket 1 has diverged, and the buckets get %v and %v", c.Buckets[0].Err, c.Buckets[1].Err)
	}
	if _, err := out.ReadFile(fork); err != nil {
		t.Errorf("the backup lacks the first difference: %v", err)
	}
}

func TestRestore_PassesOverADivergedReplica(t *testing.T) {
	sources := backUp(t, newCluster(t, []int{0, 1}).Nodes...)
	must(t, vfs.WriteFile(sources[0].FS, core.BucketDir(0)+"/diverged-3", nil))
	if p, _ := restore(t, backup.PlanOptions{}, sources...); p.Choices[0].Name != "1" || len(p.Choices[0].Others) > 0 {
		t.Errorf("the choice is %+v", p.Choices[0])
	}
	if _, err := backup.NewPlan(sources[:1], backup.PlanOptions{AcceptLoss: true}); !errors.Is(err, bucket.ErrDiverged) {
		t.Errorf("without another replica: %v", err)
	}
}
