package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestMakeRoot_SyncsEveryLevel(t *testing.T) {
	top, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	root := filepath.Join(top, "a", "b", "db")
	f := func(what string, change error, want ...string) {
		t.Helper()
		var got []string
		err := makeRoot(root, func(dir string) error {
			if rel, _ := filepath.Rel(top, dir); filepath.IsLocal(rel) {
				got = append(got, filepath.ToSlash(rel))
			}
			return SyncOSDir(dir)
		})
		if err = errors.Join(change, err); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %q are synced, %v; want %q", what, got, err, want)
		}
	}
	f("missing", nil, "a/b", "a", ".")
	f("empty", nil, "a/b", "a", ".")
	if err := makeRoot(root, func(string) error { return ErrIO }); !errors.Is(err, ErrIO) {
		t.Errorf("a failed sync gives %v", err)
	}
	f("in use", os.WriteFile(filepath.Join(root, "LOCK"), nil, 0o600))
}
