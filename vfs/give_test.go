//go:build unix

package vfs

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"sierradb/internal/testkit/testenv"
)

// TestGiveDir: what stands where root has just made a directory may be something else by now. That stays root's.
func TestGiveDir(t *testing.T) {
	if os.Geteuid() != 0 {
		testenv.Missing(t, "only root can give files to others")
	}
	top := t.TempDir()
	at := func(name string) string { return filepath.Join(top, name) }
	for _, err := range []error{
		os.Mkdir(at("new"), 0o700),
		os.MkdirAll(at("used/sub"), 0o700),
		os.Mkdir(at("target"), 0o700),
		os.Symlink(at("target"), at("link")),
		os.WriteFile(at("file"), nil, 0o600),
		os.Link(at("file"), at("hard link")),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	const uid = 65534
	f := func(name, look string, want uint32) {
		t.Helper()
		err := giveDir(at(name), uid, uid)
		st, statErr := os.Stat(at(look))
		if statErr != nil {
			t.Fatal(statErr)
		}
		if got := st.Sys().(*syscall.Stat_t).Uid; got != want || (err == nil) != (want == uid) {
			t.Errorf("%s: %s belongs to %d, want %d; error: %v", name, look, got, want, err)
		}
	}
	f("new", "new", uid)
	f("used", "used", 0)
	f("link", "target", 0)
	f("hard link", "file", 0)
}
