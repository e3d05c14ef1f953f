package tools

import (
	"testing"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
)

func TestRestore_Check(t *testing.T) {
	t.Chdir(t.TempDir())
	var id string
	withArchivedBuckets(t, "data", 2, func(c *client.Client) { id = appendShipped(t, c, 2, "to", 2) })
	wantRun(t, "restore --check to new/dir", cmdline.ExitOK, "to can be read, and has 2 buckets and ")
	wantRun(t, "restore --check --json data new", cmdline.ExitOK, `{"buckets":2,"bytes":`, `"partitions":`)
	wantRun(t, "restore --check --set bucket.count=65535 to new", cmdline.ExitError, "bucket.count can be at most")
	wantRun(t, "restore --check --until 1772375400000 --undo-from missing to new", cmdline.ExitError, "missing")
	wantRun(t, "restore --check --before "+id+" to new", cmdline.ExitOK, "to can be read")
	wantRun(t, "restore --check --before "+uuid.NewString()+" to new", cmdline.ExitError, "no event has this id")
	wantRun(t, "restore --check --until 2020-01-01T00:00:00Z to new", cmdline.ExitError, "before the beginning")
	wantRun(t, "restore --check --until 2200-01-01T00:00:00Z to new", cmdline.ExitError, "after the end of the archive")
	wantRun(t, "restore --check --undo-since 1772375400000 --undo-prefix a to new", cmdline.ExitError, "check the date")
	wantRun(t, "restore --check to data", cmdline.ExitError, "it holds a database")
	if made := glob(t, "new"); len(made) > 0 {
		t.Errorf("the check has made %q", made)
	}
}
