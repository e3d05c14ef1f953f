package objectstore

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"sierradb/vfs"
)

// A missing mount must look neither like an empty archive nor like one that has lost an object.
func TestDirectory_MustExist(t *testing.T) {
	root := filepath.Join(t.TempDir(), "mount")
	s := open(t, root, Options{Limit: forever})
	for range 2 {
		_, getErr := s.Get("x/1")
		_, listErr := s.List("")
		for _, err := range []error{s.Put("x/1", nil), getErr, listErr, s.Delete("x/1")} {
			expectError(t, err, root, "no such directory", "mount its disk")
			if errors.Is(err, vfs.ErrNotExist) {
				t.Errorf("%v counts as a missing object", err)
			}
		}
		must(t, os.Mkdir(root, 0o700))
		must(t, s.Put("x/1", nil))
		must(t, os.RemoveAll(root))
	}
}

func TestDirectory_NoLinkIntoTheDataDirectory(t *testing.T) {
	dataDir, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	must(t, os.Mkdir(filepath.Join(dataDir, "archive"), 0o700))
	must(t, os.Symlink(filepath.Join(dataDir, "archive"), link))
	expectError(t, open(t, link, Options{Limit: forever, DataDir: dataDir}).Put("x/1", nil), "in the data directory")
}

func TestDirectory_LatePutLeavesNothing(t *testing.T) {
	d := &directory{root: t.TempDir()}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	err := d.put(request{Context: ctx}, "x/1", []byte("erased"))
	if l, _ := d.list(request{}, "x/", ""); err == nil || len(l.names) > 0 {
		t.Errorf("the directory has %q: %v", l.names, err)
	}
}

func TestDirectory_Remedies(t *testing.T) {
	d := &directory{root: t.TempDir()}
	for errno, words := range map[syscall.Errno]string{
		syscall.ENOSPC: "full", syscall.EDQUOT: "full", syscall.EROFS: "read-only", syscall.EACCES: "its owner",
	} {
		expectError(t, d.explain(&fs.PathError{Op: "write", Path: d.path("x"), Err: errno}), words)
	}
}
