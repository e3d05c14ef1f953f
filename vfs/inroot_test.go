package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestInRoot_ReplacesAndRemovesOpenFiles(t *testing.T) {
	dir := t.TempDir()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	create := func(path string) *os.File {
		f, err := openInRoot(path, os.O_RDWR|os.O_CREATE)
		must(err)
		t.Cleanup(func() { f.Close() })
		return f
	}
	wantUnlinked := func(f *os.File, want bool) {
		t.Helper()
		if got, err := isUnlinked(f); got != want || err != nil {
			t.Errorf("%s is unlinked: %v, %v", f.Name(), got, err)
		}
	}
	name, temp := filepath.Join(dir, "bucket", "segment"), filepath.Join(dir, "copy")
	must(makeDirs(filepath.Dir(name)))
	old, compacted := create(name), create(temp)
	must(renameInRoot(dir, temp, name))
	wantUnlinked(old, true)
	wantUnlinked(compacted, false)
	must(removeInRoot(name))
	wantUnlinked(compacted, true)
	if err := removeInRoot(name); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the second removal gives %v", err)
	}
}
