package backup_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/backup"
	"sierradb/vfs"
)

// TestCopy_RestoredIntoNewer: a restored store lacks what its original stored later. Nothing is wrong with it, so
// neither waiting nor a repair would help.
func TestCopy_RestoredIntoNewer(t *testing.T) {
	s := newStore(t)
	restored, newer := vfs.NewMem(vfs.MemOptions{}), vfs.NewMem(vfs.MemOptions{})
	run(t, s.FS, restored, backup.Options{Node: uuid.New()}, nil)
	if err := errors.Join(s.Append(20, 0), s.SaveCommits()); err != nil {
		t.Fatal(err)
	}
	run(t, s.FS, newer, backup.Options{}, nil)
	for attempt := range 2 {
		err := run(t, restored, newer, backup.Options{}, nil).Buckets[0].Err
		if err == nil || !strings.HasSuffix(err.Error(), "since a restore: back up to a new directory") {
			t.Errorf("attempt %d: %v", attempt, err)
		}
	}
}
