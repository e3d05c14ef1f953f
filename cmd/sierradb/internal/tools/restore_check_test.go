package tools

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/vfs"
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
	wantRun(t, "restore --check --compact data new", cmdline.ExitError, "restore without --compact")
	wantRun(t, "restore --check --compact to new", cmdline.ExitOK)
	wantRun(t, "restore --check to data", cmdline.ExitError, "it holds a database")
	if made := glob(t, "new"); len(made) > 0 {
		t.Errorf("the check has made %q", made)
	}
}

// The new directory gets the trimmed events that the server has compacted, and that the archive still has.
func TestRestore_NeedsRoomForOlderSources(t *testing.T) {
	t.Chdir(t.TempDir())
	var id string
	withArchive(t, "data", func(c *client.Client) {
		appendShipped(t, c, 30, "to", 30)
		ask(t, c, "ETRIM", "order-1", "MAXLEN", 1)
		awaitCompaction(t, c)
		id = appendShipped(t, c, 1, "to", 31)
	})
	size := func(line string) int64 {
		var checked struct{ Bytes int64 }
		must(t, json.Unmarshal([]byte(runTool(strings.Fields("restore --check --json "+line)...).stdout), &checked))
		return checked.Bytes
	}
	goBack := "--before " + id + " --undo-from to "
	compacted, archived := size("data new"), size("to new")
	if got := size(goBack + "data new"); got != archived || got <= compacted {
		t.Errorf("the check expects %d bytes; the directory has %d, and the archive %d", got, compacted, archived)
	}
	if got := size(goBack + "--accept-loss --set bucket.count=2 data new"); got != compacted {
		t.Errorf("without trimmed events, the check expects %d bytes, want %d", got, compacted)
	}
	c := &restoreCall{toolCall: &toolCall{args: []string{"data", "new"}}}
	c.older, c.mode = []string{"to"}, "--before"
	if err := c.advice(vfs.ErrNoSpace); !strings.Contains(err.Error(), "leave out deleted events with --compact") {
		t.Errorf("a full disk gives %q", err)
	}
	wantRun(t, "restore "+goBack+"data large", cmdline.ExitOK, "a later undo can still bring back: 29")
	wantRun(t, "restore --compact "+goBack+"data small", cmdline.ExitOK, "their trims are final there: 29")
}
