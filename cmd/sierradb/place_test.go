package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// lay makes files, with their directories, in an empty working directory: a name, then its content.
func lay(t *testing.T, files ...string) {
	t.Helper()
	at(t)
	for i := 0; i < len(files); i += 2 {
		if err := os.MkdirAll(filepath.Dir(files[i]), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(files[i], []byte(files[i+1]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// TestMisplaced_Unmeant: a new database is not made where a slip has led.
func TestMisplaced_Unmeant(t *testing.T) {
	f := func(want string, env []string, args ...string) {
		t.Helper()
		if got := mustLoad(t, env, args...).misplaced(); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%q %q: got %q, want %q", env, args, got, want)
		}
	}
	lay(t, "var/db/store.state", "", "volume/copy/store.state", "", "volume/copy/LOCK", "sierradb backup, pid 7",
		"half/buckets/00000/0000000001.seg", "", "half/LOCK", "sierradb restore, pid 7")
	f("", nil, "-d", "var/db")
	f("", nil, "-d", "var/other")
	f("", nil, "-d", "volume")
	f("lies in the database", nil, "-d", "var/db/buckets/00000")
	f("but one in "+filepath.Join("var", "db"), nil, "-d", "var")
	f("which 'sierradb restore' writes last", nil, "-d", "half")
	f("--config names no file", nil, "-c", "")
	f("", nil, "-c", "", "-d", "data")
	f("sierradb_dir is not read, only SIERRADB_DIR", []string{"sierradb_dir=var/db"})
	f("", []string{"sierradb_pid=7"})
	for _, args := range [][]string{{"verify", "-d", "half"}, {"repair", "-d", "half"}} {
		if got := runWith(nil, args...); got.code != exitError || !strings.Contains(got.stderr, "interrupted") {
			t.Errorf("%q: %+v", args, got)
		}
	}

	lay(t, "sierradb.toml.txt", "dir = 'db'")
	f("sierradb.toml.txt is not read", nil)
	lay(t, "sierradb.toml.txt", "", "data/store.state", "")
	f("", nil)
}

func TestSettings_NotPassedOver(t *testing.T) {
	at(t)
	for _, name := range []string{"\ufeffSIERRADB_DIR", " SIERRADB_DIR"} {
		if c := mustLoad(t, []string{name + "=db"}); c.Dir != "db" {
			t.Errorf("%q: dir is %q", name, c.Dir)
		}
	}
	if err := os.Symlink("volume/sierradb.toml", "sierradb.toml"); err != nil {
		t.Fatal(err)
	}
	if got := runWith(nil, "config"); got.code != exitError || !strings.Contains(got.stderr, "a link to volume/") {
		t.Errorf("a link to nothing: %+v", got)
	}
}

// TestOutput_Full: a result that can't be written is no success.
func TestOutput_Full(t *testing.T) {
	at(t)
	closed, err := os.Create("closed")
	if err != nil || closed.Close() != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"config"}, {"password", "new"}} {
		var stderr strings.Builder
		if code := run(args, nil, closed, &stderr); code != exitError || !strings.Contains(stderr.String(), "write closed") {
			t.Errorf("%q: exit code %d, %s", args, code, stderr.String())
		}
	}
}
