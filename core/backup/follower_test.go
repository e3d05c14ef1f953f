package backup_test

import (
	"reflect"
	"testing"

	"sierradb/core"
	"sierradb/core/backup"
	"sierradb/core/inspect"
	"sierradb/core/storetest"
	"sierradb/internal/heavy"
)

// TestCopy_BesideFollower: at any moment of a backup, a follower may replace the entries that are not committed. The
// backup reports no corruption, and records no replaced entry as committed.
func TestCopy_BesideFollower(t *testing.T) {
	f := func(last uint64, commits bool) {
		t.Helper()
		for moment := 1; ; moment += heavy.Size(1, 5) {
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
}
