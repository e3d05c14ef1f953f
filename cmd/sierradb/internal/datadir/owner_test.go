//go:build unix

package datadir

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sierradb/internal/testkit/testenv"
)

func TestAccessAdvice(t *testing.T) {
	if os.Geteuid() != 0 {
		testenv.Missing(t, "only root can give files to others")
	}
	dir := t.TempDir()
	secret, data := filepath.Join(dir, "the secret"), filepath.Join(dir, "data")
	for _, err := range []error{os.WriteFile(secret, nil, 0o600), os.Mkdir(data, 0o700), os.Chown(secret, 1<<20, 0),
		os.WriteFile(filepath.Join(data, "store.state"), nil, 0o600),
		os.Chown(filepath.Join(data, "store.state"), 1<<20, 0)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	f := func(name string, err error, want string) {
		t.Helper()
		if got := strings.ReplaceAll(AccessAdvice(name, err), dir, "/x"); got != want {
			t.Errorf("%v: %q, want %q", err, got, want)
		}
	}
	denied := fmt.Errorf("open store.state: %w", fs.ErrPermission)
	f(data, fs.ErrNotExist, "")
	f(data, denied, "; /x/data/store.state belongs to 1048576, and this process runs as root: "+
		"if all of /x/data is meant for root, type as root: chown -R root:root /x/data")
	f(data, &fs.PathError{Op: "open", Path: secret, Err: fs.ErrPermission},
		"; /x/the secret belongs to 1048576, and this process runs as root: type as root: chown root '/x/the secret'")
	f(filepath.Join(dir, "new"), denied,
		"; root may not make it, so type as root: install -d -m 700 -o root -g root /x/new")
	if err := os.Chown(data, 1<<20, 0); err != nil {
		t.Fatal(err)
	}
	f(data, denied,
		"; /x/data belongs to 1048576, and this process runs as root: run it as 1048576, with sudo -u 1048576 sierradb ...")
	if err := os.Remove(filepath.Join(data, "store.state")); err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(data, 0, 0); err != nil {
		t.Fatal(err)
	}
	f(data, denied, "") // all is ours: nobody knows why
}

// TestOwnAs: a copy of somebody's database gets its owner, but nothing does that others may have put in its place.
func TestOwnAs(t *testing.T) {
	if os.Geteuid() != 0 {
		testenv.Missing(t, "only root can give files to others")
	}
	const service, stranger = 1 << 20, 1<<20 + 1
	top := t.TempDir()
	at := func(name string) string { return filepath.Join(top, name) }
	for _, err := range []error{
		os.Mkdir(at("original"), 0o700), os.Chown(at("original"), service, service),
		os.MkdirAll(at("backups/today"), 0o700),
		os.Mkdir(at("secrets"), 0o700),
		os.Mkdir(at("home"), 0o755), os.Chown(at("home"), stranger, stranger),
		os.Symlink(at("secrets"), at("home/backup")),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, made := range [][]string{{at("backups"), at("backups/today")}, {at("home/backup")}, nil} {
		if err := OwnAs(made, at("original")); err != nil {
			t.Fatal(err)
		}
	}
	for name, want := range map[string]int{"backups": service, "backups/today": service, "secrets": 0} {
		if got, _, err := ownerOf(at(name)); got != want || err != nil {
			t.Errorf("%s belongs to %d, want %d; error: %v", name, got, want, err)
		}
	}
}
