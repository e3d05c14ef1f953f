//go:build unix

package server

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/testenv"
)

// owner is a user other than root who needs no entry in /etc/passwd.
const owner = 65534

// wantOwner wants a directory and all that is in it to belong to the service's user.
func wantOwner(t *testing.T, dir string) {
	t.Helper()
	count := 0
	err := filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		st, err := e.Info()
		if err != nil {
			return err
		}
		count++
		if id := st.Sys().(*syscall.Stat_t); id.Uid != owner || id.Gid != owner {
			t.Errorf("%s belongs to %d:%d", name, id.Uid, id.Gid)
		}
		return nil
	})
	if err != nil || count < 10 {
		t.Errorf("%s has %d files: %v", dir, count, err)
	}
}

// TestOwner_Root: a server runs as a user of its own, and root starts it once by mistake, backs up, repairs and
// restores. All files are still that user's, and so are those of the copies.
func TestOwner_Root(t *testing.T) {
	if os.Geteuid() != 0 {
		testenv.Missing(t, "this needs root")
	}
	e2e.SkipUnderRace(t)
	dir := filepath.Join(t.TempDir(), "data")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(dir, owner, owner); err != nil {
		t.Fatal(err)
	}
	s := e2e.Start(t, dir, "--config", e2e.WriteConfig(t, e2e.SmallSegments))
	l := newLoad(t, s)
	l.begin()
	l.end(t)
	s.Stop(t)
	wantOwner(t, dir)
	out, restored := filepath.Join(t.TempDir(), "backups", "monday"), filepath.Join(t.TempDir(), "restored")
	e2e.WantTool(t, 0, "copied", "backup", "--dir", dir, out)
	wantOwner(t, filepath.Dir(out))
	if err := os.Remove(filepath.Join(dir, "buckets/00000/0000000001.seg")); err != nil {
		t.Fatal(err)
	}
	e2e.WantTool(t, 0, "repaired", "repair", "--dir", dir, "--from", out, "--yes")
	wantOwner(t, dir)
	e2e.WantTool(t, 0, "copied", "restore", out, restored)
	wantOwner(t, restored)
}

// TestOwner_Denied: a server that may not use its directory says whose it is, and what to type.
func TestOwner_Denied(t *testing.T) {
	if os.Geteuid() != 0 {
		testenv.Missing(t, "only root can start a server as another user")
	}
	if _, err := os.Stat("/usr/bin/setpriv"); err != nil {
		testenv.Missing(t, "there is no setpriv here")
	}
	dir := t.TempDir()
	program, data := filepath.Join(dir, "sierradb"), filepath.Join(dir, "data")
	// The folders of tests are closed to other users.
	if err := errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Link(e2e.Binary(t), program)); err != nil {
		t.Fatal(err)
	}
	as := []string{
		"setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "sh", "-c", `shift; exec "$0" "$@"`, program,
	}
	f := func(wants ...string) {
		t.Helper()
		s := e2e.LaunchIn(t, as, e2e.FreeAddr(t), data)
		if code := s.ExitCode(t); code != 1 {
			t.Errorf("exit code %d, want 1", code)
		}
		for _, want := range wants {
			if log := s.Log.String(); !strings.Contains(log, want) {
				t.Errorf("the server says\n%s\nwant %q in it", log, want)
			}
		}
	}
	f("type as root: install -d -m 700 -o ", data)
	e2e.Start(t, data).Stop(t) // by root, in a folder of root's
	f(data+" belongs to root, and this process runs as ", "type as root: chown -R ", data)
}

// TestOwner_HugePages: a server that has left root can still read the map of its pages, without which it asks for no
// huge ones. Whether it gets any depends on the machine's free memory.
func TestOwner_HugePages(t *testing.T) {
	if os.Geteuid() != 0 {
		testenv.Missing(t, "only root can start a server as another user")
	}
	hasPagemap := func(user int) bool {
		dir := t.TempDir()
		if err := os.Chmod(filepath.Dir(dir), 0o755); err != nil {
			t.Fatal(err)
		}
		s := e2e.LaunchIn(t, []string{"env", fmt.Sprint("SIERRADB_RUN_AS=", user)}, e2e.FreeAddr(t),
			filepath.Join(dir, "data"))
		s.AwaitPing(t)
		links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", s.Cmd.Process.Pid))
		return slices.ContainsFunc(links, func(link string) bool {
			file, err := os.Readlink(link)
			if errors.Is(err, fs.ErrPermission) {
				testenv.Missing(t, "root may not see the files of other users' processes here")
			}
			return filepath.Base(file) == "pagemap"
		})
	}
	if hasPagemap(owner) {
		return
	}
	if !hasPagemap(0) {
		t.Skip("the server asks for no huge pages on this system")
	}
	t.Error("the server asks for huge pages only as root")
}
