package tools

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
)

// addFilesOfMacOS adds what a directory gets when macOS shows it, and packs it with tar.
func addFilesOfMacOS(t *testing.T, root string) {
	t.Helper()
	var added []string
	must(t, filepath.WalkDir(root, func(name string, entry fs.DirEntry, err error) error {
		added = append(added, filepath.Join(filepath.Dir(name), "._"+entry.Name()))
		if entry.IsDir() {
			added = append(added, filepath.Join(name, ".DS_Store"))
		}
		return err
	}))
	for _, name := range added {
		must(t, os.WriteFile(name, []byte("\x00\x05\x16\x07\x00\x02\x00\x00Mac OS X"), 0o600))
	}
}

func TestTools_IgnoreFilesOfMacOS(t *testing.T) {
	t.Chdir(t.TempDir())
	var position client.Value
	withArchive(t, "data", func(c *client.Client) {
		appendShipped(t, c, 10, "to", 10)
		position, _ = ask(t, c, "ETRIM", "order-1", "MAXLEN", 5).Get("position")
		awaitCompaction(t, c)
	})
	if len(glob(t, "data/buckets/*/*.idx")) == 0 {
		t.Fatal("the store has no index file")
	}
	addFilesOfMacOS(t, "data")
	wantRun(t, "verify --dir data --deleted "+position.Text(), cmdline.ExitOK, "10 events")
	wantRun(t, "stats --dir data", cmdline.ExitOK)
	wantRun(t, "backup --dir data copy", cmdline.ExitOK)
	for _, source := range []string{"copy", "to"} {
		addFilesOfMacOS(t, source)
		wantRun(t, "verify --dir "+source, cmdline.ExitOK, "10 events")
		wantRun(t, "restore "+source+" from-"+source, cmdline.ExitOK)
		wantRun(t, "verify --dir from-"+source, cmdline.ExitOK, "10 events")
	}
	wantRun(t, "backup --dir data copy", cmdline.ExitOK)
}
