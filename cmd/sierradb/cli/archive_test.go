package cli

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/archive/archivetest"
)

func TestArchive_KeysAreNeverShown(t *testing.T) {
	t.Chdir(t.TempDir())
	const withUser, withOption = "s3://AKIA:hunter2/x@events/a", "s3://events/a?secret_key=hunter2"
	for _, url := range []string{withUser, withOption} {
		file := filepath.Join(t.TempDir(), "a.toml")
		if err := os.WriteFile(file, []byte("backup.to = '"+url+"'\nbackup.too = '"+url+"'\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, args := range [][]string{
			{"--set", "backup.to=" + url}, {"--config", file}, {"--set", "backup.to", url}, {"--set", "backup.to " + url},
			{"--backup-to=" + url}, {"--dir", url}, {"--set", "backup.undo_days=" + url},
		} {
			var out strings.Builder
			code := run(Options{}, append([]string{"config"}, args...), nil, &out, &out)
			if code == 0 || strings.Contains(out.String(), "hunter2") {
				t.Errorf("%q: exit code %d:\n%s", args, code, &out)
			}
		}
	}
}

func TestArchive_IsNoDataDirectory(t *testing.T) {
	target := t.TempDir()
	one := filepath.Join(target, archive.Directory(uuid.New(), 0))
	if err := os.MkdirAll(filepath.Join(one, "log"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{target, one} {
		if text := (&config{Dir: dir}).misplaced(); !strings.Contains(text, "is an archive") {
			t.Errorf("%s: %q", dir, text)
		}
	}
}

func TestArchive_NotInTheDataDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	for to, isRefused := range map[string]bool{"data": true, "./data/archive": true, "data-archive": false, ".": false} {
		var out strings.Builder
		code := run(Options{}, []string{"config"}, []string{"SIERRADB_BACKUP_TO=" + to}, &out, &out)
		if isRefused != (code != 0) || isRefused != strings.Contains(out.String(), "lies in the data directory") {
			t.Errorf("%s: exit code %d:\n%s", to, code, &out)
		}
	}
}

func TestArchive_DoubtfulPrefixIsNotRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	for to, isDoubtful := range map[string]bool{
		"s3://events/${SITE}": true, "s3://events/$(SITE)/db": true, "s3://events/db&sse=AES256": true,
		"s3://events/db?sse=AES256": false,
	} {
		var out strings.Builder
		code := run(Options{}, []string{"config"}, []string{"SIERRADB_BACKUP_TO=" + to}, &out, &out)
		if code != 0 || isDoubtful != strings.Contains(out.String(), "backup.to: its prefix has") {
			t.Errorf("%s: exit code %d:\n%s", to, code, &out)
		}
	}
}

func TestServe_MakesNoStoreBesideAnArchive(t *testing.T) {
	target := t.TempDir()
	if err := os.Mkdir(filepath.Join(target, archive.Directory(uuid.New(), 0)), 0o700); err != nil {
		t.Fatal(err)
	}
	s := newStage()
	s.start(t, "--dir", t.TempDir(), "--set", "backup.to="+target)
	if code := s.code(t); code != cmdline.ExitError {
		t.Errorf("the exit code is %d", code)
	}
	wantLog(t, s, "mount the volume", "with 'sierradb restore',")

	s = newStage()
	s.start(t, "--dir", t.TempDir(), "--set", "backup.to="+target, "--node-count", "3", "--node-index", "0")
	if code := s.code(t); code != cmdline.ExitError {
		t.Errorf("the exit code of node 0 is %d", code)
	}
	wantLog(t, s, "'sierradb replace-node'")
}

func TestCheckNoArchive(t *testing.T) {
	f := func(change func(*config), objects []string, want error) {
		t.Helper()
		c, target := &config{Dir: t.TempDir()}, new(archivetest.Memory)
		change(c)
		for _, name := range objects {
			_ = target.Put(name, nil)
		}
		if err := c.checkNoArchive(target); !errors.Is(err, want) {
			t.Errorf("%+v: the error is %v", c, err)
		}
	}
	other := []string{archive.Directory(uuid.New(), 0) + archive.OriginName}
	f(func(*config) {}, []string{"notes/readme"}, nil)
	f(func(*config) {}, other, archive.ErrOtherStore)
	f(func(c *config) { c.Node.Count = 3 }, other, archive.ErrOtherStore)
	f(func(c *config) { c.Node.Count, c.Node.Index = 3, 1 }, other, nil)
	f(func(c *config) { c.Node.Count, c.Replaces = 3, true }, other, nil)
	f(func(c *config) { c.Node.Count, c.Cluster.Join = 1, "db1" }, other, nil)
	f(func(c *config) { _ = os.WriteFile(filepath.Join(c.Dir, "store.state"), nil, 0o600) }, other, nil)
}

func TestServe_NewStoreWaitsForItsTarget(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	log := slog.New(slog.DiscardHandler)
	s := &serverRun{c: &config{Dir: t.TempDir()}, log: log}
	s.c.Backup.To = filepath.Join(t.TempDir(), "not-mounted")
	s.deps.notify = func(string) error {
		stop()
		return nil
	}
	var err error
	if s.archive, err = s.c.openArchive(log); err != nil {
		t.Fatal(err)
	}
	if err := s.awaitNoArchive(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("the wait ends with %v", err)
	}
}
