package backup_test

import (
	"reflect"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/slowtest"
	"sierradb/internal/testkit/storetest"
)

// TestCopy_BesideFollower: at any moment of a backup, a follower may replace the entries that are not committed. The
// backup reports no corruption, and records no replaced entry as committed.
func TestCopy_BesideFollower(t *testing.T) {
	f := func(last uint64, commits bool) {
		t.Helper()
		for moment := 1; ; moment += slowtest.Size(1, 5) {
			s, err := storetest.NewFollower(uint64(moment))
			must(t, err)
			fs, done := storetest.Meanwhile(s.FS, moment, func() { must(t, s.FollowNewLeader(last, commits)) })
			out := newDisk()
			if b := run(t, fs, out, backup.Options{}, nil).Buckets[0]; b.Err != nil || len(b.Corruption) > 0 {
				t.Fatalf("new log up to %d at operation %d: %+v", last, moment, b)
			}
			must(t, s.Close())
			id, _, err := core.ReadIdentity(out)
			must(t, err)
			end, err := inspect.ReadEnd(out, id, 0)
			must(t, err)
			made, store := entries(t, out)[0], entries(t, s.FS)[0]
			if end.Commit < storetest.FollowerCommit || !reflect.DeepEqual(made[:end.Commit], store[:end.Commit]) {
				t.Fatalf("new log up to %d at operation %d: the backup has other entries up to %d", last, moment, end.Commit)
			}
			if !done() {
				return
			}
		}
	}
	f(storetest.FollowerCommit+1, false)
	f(storetest.FollowerLast+15, true)
	f(storetest.FollowerCommit+11, true) // the third segment commits replacements of what the second one had
}

// TestRestore_WithoutSyncedEntries: the directory of a node that has lost only entries which are not known to be
// committed is restored with all the others.
func TestRestore_WithoutSyncedEntries(t *testing.T) {
	s, err := storetest.NewFollower(1)
	must(t, err)
	id, _, err := core.ReadIdentity(s.FS)
	must(t, err, s.Close())
	number, err := inspect.SegmentOf(s.FS, id, 0, storetest.FollowerLast)
	must(t, err, s.FS.Remove(inspect.SegmentPath(0, number)))
	rep, err := inspect.Verify(s.FS, id, 0, nil)
	if err != nil || len(rep.Corruption) != 1 || !rep.Corruption[0].Uncommitted {
		t.Fatalf("verify finds %+v, %v", rep.Corruption, err)
	}
	f := func(buckets int) {
		t.Helper()
		p, err := backup.NewPlan([]backup.Source{{Name: "node", FS: s.FS}}, backup.PlanOptions{Buckets: buckets})
		must(t, err)
		made, _, err := p.Restore(newDisk(), actor.NewRand(1), nil)
		must(t, err)
		if len(made[0].Corruption) > 0 || made[0].Entries < rep.Last {
			t.Errorf("%d buckets: %+v, want %d entries", buckets, made[0], rep.Last)
		}
	}
	f(1)
	f(2) // the logs are written anew
}
