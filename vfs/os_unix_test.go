//go:build unix

package vfs_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"sierradb/vfs"
)

// Operators remove replaced/ beside a running server, whose next repair makes it again.
func TestSyncDir_NoticesRemovalByOthers(t *testing.T) {
	root := t.TempDir()
	fs, err := vfs.OpenOS(root)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(fs.MkdirAll("d"), fs.SyncDir("d"), os.Remove(filepath.Join(root, "d"))); err != nil {
		t.Fatal(err)
	}
	if err := fs.SyncDir("d"); !errors.Is(err, vfs.ErrNotExist) {
		t.Errorf("the sync of a removed directory gives %v", err)
	}
	if err := errors.Join(fs.MkdirAll("d"), fs.SyncDir("d")); err != nil {
		t.Error(err)
	}
}
