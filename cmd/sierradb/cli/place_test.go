package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/internal/cmdline"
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
	lay(t, "var/db/store.state", "", "copy/store.state", "", "copy/LOCK", "sierradb backup, pid 7",
		"half/buckets/00000/0000000001.seg", "", "half/LOCK", "sierradb restore, pid 7")
	for _, dir := range []string{"var", "var/db", "var/db/second", "copy"} {
		f("", nil, "-d", dir)
	}
	f("among the buckets", nil, "-d", "var/db/buckets/00000")
	f("which 'sierradb restore' writes last", nil, "-d", "half")
	f(`"sierradb_dir" is not read, only SIERRADB_DIR`, []string{"sierradb_dir=var/db"})
	f("is not read, only SIERRADB_DIR", []string{"\ufeffSIERRADB_DIR=var/db"})
	f("", []string{"sierradb_dir=var/db"}, "-d", "data")
	for dir, want := range map[string]string{"var": "which is not used", "copy": "is a backup", "var/db": ""} {
		if got := doubtful(dir); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", dir, got, want)
		}
	}
	for _, args := range [][]string{{"verify", "-d", "half"}, {"repair", "-d", "half"}} {
		if got := runWith(nil, args...); got.code != cmdline.ExitError || !strings.Contains(got.stderr, "interrupted") {
			t.Errorf("%q: %+v", args, got)
		}
	}

	lay(t, "sierradb.toml.txt", "dir = 'db'")
	f("sierradb.toml.txt is not read", nil)
	lay(t, "sierradb.toml.txt", "", "data/store.state", "")
	f("", nil)
	lay(t)
	if err := os.Symlink("volume/sierradb.toml", "sierradb.toml"); err != nil {
		t.Fatal(err)
	}
	wantRun(t, cmdline.ExitError, "a link to volume/", "config")
}

// TestSettings_PassedOver: what earlier versions have passed over still is, but not in silence.
func TestSettings_PassedOver(t *testing.T) {
	at(t)
	c := mustLoad(t, []string{" SIERRADB_BUCKET_COUNT=7", "sierradb_pid=7"})
	if len(c.Warnings) != 1 || c.Bucket.Count == 7 || c.misplaced() != "" {
		t.Errorf("%d buckets, warnings %q, refusal %q", c.Bucket.Count, c.Warnings, c.misplaced())
	}
	if got := runWith([]string{"SIERRADB_CONFIG=my.toml"}, "config"); !strings.Contains(got.stderr, "with --config") {
		t.Errorf("a variable for the file: %+v", got)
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
		code := run(Options{}, args, nil, closed, &stderr)
		if code != cmdline.ExitError || !strings.Contains(stderr.String(), "write closed") {
			t.Errorf("%q: exit code %d, %s", args, code, stderr.String())
		}
	}
}
