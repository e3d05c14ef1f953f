package commands_test

import (
	"strings"
	"testing"

	. "sierradb/commands"
	"sierradb/commands/internal/sessiontest"
	"sierradb/core/actor"
	"sierradb/core/status"
)

func TestECluster_ArchiveLines(t *testing.T) {
	c := sessiontest.ClusterOfOne(make([]status.BucketState, 1))
	usual := len(ClusterLines(c))
	f := func(a status.ArchiveState, want ...string) {
		t.Helper()
		c.Archive = &a
		if got := strings.Join(ClusterLines(c)[usual:], "\n"); got != strings.Join(want, "\n") {
			t.Errorf("got\n%s\nwant\n%s", got, strings.Join(want, "\n"))
		}
	}
	f(status.ArchiveState{Age: 3 * actor.Second, Directory: "d"}, "archive: 3s old, in the directory d")
	f(status.ArchiveState{Condition: status.ArchiveUnknown}, "archive: unknown whether it can be restored")
	f(status.ArchiveState{Condition: status.ArchiveFilling, Shipped: 2, Entries: 5},
		"archive: filling, 40 % shipped, can't be restored yet")
	f(status.ArchiveState{Condition: status.ArchiveBroken, Err: "cold"}, "archive: broken, can't be restored, failing",
		"advice: the archive does not work, and can't be restored: cold")
	f(status.ArchiveState{
		Condition: status.ArchiveOK, Age: actor.Second,
		Warnings: map[status.ArchiveWarning]string{status.ArchiveLocked: "no"},
	}, "archive: 1s old", "note: the archive has the warning locked: no")
	const others = "note: backup.to also has other archives of this store, which another server may still be writing: a"
	f(status.ArchiveState{Condition: status.ArchiveRival, Err: "in a", Others: []string{"a"}},
		"archive: rival, another server writes this store too", others, "advice: the archive has a rival: in a")
	f(status.ArchiveState{
		Condition: status.ArchiveOK, Age: actor.Second, Directory: "d", Location: "s3://b/d?region=r&role=true",
		Others: []string{"x"}, OtherLocations: []string{"a"},
	}, "archive: 1s old, in the directory 's3://b/d?region=r&role=true'", others, "note: once no trim needs an undo, "+
		"this command checks whether the first of them is still needed: "+
		"sierradb prune --keep 's3://b/d?region=r&role=true' a")
	f(status.ArchiveState{Age: 90 * actor.Second, Err: "no\r\n\x1b[2Jway", Others: []string{"a", "b"}},
		"archive: 1m30s old, failing",
		"note: backup.to also has other archives of this store, which another server may still be writing: a and b",
		`advice: the archive does not work, and may lack new events: no\r\n\x1b[2Jway`)
}
