package tools

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/objectstore"
	"sierradb/internal/health"
	"sierradb/internal/recovery/archive"
)

func TestArchive_ServerOnASnapshot(t *testing.T) {
	t.Chdir(t.TempDir())
	withArchive(t, "data", func(c *client.Client) { appendShipped(t, c, 3, "to", 3) })
	original := glob(t, "to/*")[0]
	must(t, os.CopyFS("copy", os.DirFS("data")))
	withArchive(t, "data", func(production *client.Client) {
		appendShipped(t, production, 1, "to", 4)
		withArchive(t, "copy", func(staging *client.Client) {
			ask(t, staging, "ETRIM", "order-1", "MAXLEN", "0", "ERASE")
			pollUntil(t, "the fence", func() bool {
				state := ask(t, staging, "ECLUSTER", "STATE")
				return health.ArchiveFails(state) && strings.Contains(state.String(), "this store ships nothing")
			})
			ask(t, staging, "EAPPEND", "order-1", "Tried") // is stored behind the record of the fence
		})
		appendShipped(t, production, 1, "to", 5)
	})
	if got := glob(t, "to/*"); !slices.Equal(got, []string{original}) {
		t.Fatalf("the target has %q", got)
	}

	// Without the lease, the copy begins its own archive at once, instead of after a long silence of the original.
	must(t, os.Remove(filepath.Join("to", archive.LeaseName(filepath.Base(original)))))
	withArchive(t, "copy", func(staging *client.Client) { appendShipped(t, staging, 3, "to/*", 7) })
	ofCopy := slices.DeleteFunc(glob(t, "to/*"), func(dir string) bool { return dir == original })[0]
	wantRun(t, "restore "+ofCopy+" staging", cmdline.ExitOK, "is probably the archive of a copy")
	got := runTool("restore", original, "production")
	if got.code != cmdline.ExitOK || strings.Contains(got.stderr, "later archive") {
		t.Errorf("restore points from the original's archive to that of the copy: %+v", got)
	}
}

// An idle server gives its first beat only a minute after another directory has begun.
func TestRestore_DoesNotRecommendACopyOfARunningServer(t *testing.T) {
	for _, makeCopy := range []string{"restore to copy", "backup --dir data copy"} {
		t.Chdir(t.TempDir())
		withArchive(t, "data", func(production *client.Client) {
			appendShipped(t, production, 3, "to", 3)
			original := glob(t, "to/*")[0]
			wantRun(t, makeCopy, cmdline.ExitOK)
			withArchive(t, "copy", func(staging *client.Client) { appendShipped(t, staging, 1, "to/*", 4) })
			for _, source := range []string{"to", original} {
				got := runTool("restore", source, "restored")
				if strings.Contains(got.stderr, "replaced") || strings.Contains(got.stderr, "instead") {
					t.Errorf("after %q, restore says %s", makeCopy, got.stderr)
				}
			}
		})
	}
}

// The nodes of a cluster that stop together release no lease.
func TestHistories_OneIsCurrentAfterASplit(t *testing.T) {
	written := archive.Activity{Point: archive.PointName{Entries: 1}}
	origin := &archive.Origin{
		Time: time.Now().UnixMilli(), Cause: archive.CauseRestore,
		Found: []archive.Found{{Directory: "a/", Activity: written}},
	}
	all := histories{{dir: "a/", Activity: written, isLeased: true}, {dir: "b/", Activity: written, origin: origin}}
	got := all.describe(objectstore.Target{Dir: "my archives"})
	if strings.Count(got, "current;") != 1 || !strings.Contains(got, "undecided") ||
		!strings.Contains(got, "  'my archives/b'  ") {
		t.Errorf("the list is\n%s", got)
	}
}

func TestHistories_FencedStoreReplacesNothing(t *testing.T) {
	written := archive.Activity{Point: archive.PointName{Entries: 1}}
	origin := &archive.Origin{Cause: archive.CauseFenced, Found: []archive.Found{{Directory: "a/", Activity: written}}}
	all := histories{{dir: "a/", Activity: written}, {dir: "b/", Activity: written, origin: origin}}
	got := all.describe(objectstore.Target{Dir: "to"})
	for _, want := range []string{"current; its origin", "to/b started, which is therefore the copy", "fenced; begun"} {
		if !strings.Contains(got, want) {
			t.Errorf("the list lacks %q:\n%s", want, got)
		}
	}
}
