//go:build unix

package vfs_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"sierradb/internal/testkit/testenv"
	"sierradb/vfs"
)

// TestOS_RootKeepsOwner: what root writes into the directory of another user belongs to that user.
func TestOS_RootKeepsOwner(t *testing.T) {
	if os.Geteuid() != 0 {
		testenv.Missing(t, "only root can give files to others")
	}
	const uid, gid = 65534, 65533
	top := t.TempDir()
	if err := os.Chown(top, uid, gid); err != nil {
		t.Fatal(err)
	}
	old := filepath.Join(top, "old")
	if err := os.WriteFile(old, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	fs, err := vfs.OpenOS(filepath.Join(top, "new", "root"))
	if err != nil {
		t.Fatal(err)
	}
	if err := fs.MkdirAll("a/b"); err != nil {
		t.Fatal(err)
	}
	if err := vfs.WriteFile(fs, "a/b/f", []byte("x")); err != nil {
		t.Fatal(err)
	}
	lock, err := fs.Lock("LOCK", "a test")
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	f := func(name string, uid, gid uint32) {
		t.Helper()
		st, err := os.Stat(filepath.Join(top, name))
		if err != nil {
			t.Fatal(err)
		}
		if owner := st.Sys().(*syscall.Stat_t); owner.Uid != uid || owner.Gid != gid {
			t.Errorf("%s belongs to %d:%d, want %d:%d", name, owner.Uid, owner.Gid, uid, gid)
		}
	}
	f("new", uid, gid)
	f("new/root", uid, gid)
	f("new/root/a/b", uid, gid)
	f("new/root/a/b/f", uid, gid)
	f("new/root/LOCK", uid, gid)

	above, err := vfs.OpenOS(top)
	if err != nil {
		t.Fatal(err)
	}
	g, err := above.Open("old", vfs.Write|vfs.Create)
	if err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	f("old", 0, 0) // it was there before
}
