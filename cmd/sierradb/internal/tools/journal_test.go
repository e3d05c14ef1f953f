package tools

import (
	"errors"
	"os"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/journal"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// TestTools_CorruptJournal goes the way of an operator whose crashed server has lost its journal.
func TestTools_CorruptJournal(t *testing.T) {
	t.Chdir(t.TempDir())
	fs, err := vfs.OpenOS("live")
	if err != nil {
		t.Fatal(err)
	}
	db, err := core.Open(fs, core.Options{Buckets: 2, Partitions: 2, JournalSize: journal.SizeMin, Rand: actor.NewRand(1)})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(db.Journal().Begin(), os.CopyFS("db", os.DirFS("live")), db.Close(),
		os.Remove("db/journal")); err != nil {
		t.Fatal(err)
	}
	const corrupt = "journal: corrupt at offset 0"
	for _, step := range []struct {
		line string
		code int
		says string
	}{
		{"verify --dir db", cmdline.ExitCorruption, corrupt},
		{"backup --dir db saved", cmdline.ExitCorruption, corrupt},
		{"restore db new", cmdline.ExitError, "--accept-loss restores what can be read"},
		{"repair --dir db", cmdline.ExitCorruption, "repair --accept-loss --yes"},
		{"repair --dir db --yes", cmdline.ExitError, "repair --accept-loss --yes"},
		{"repair --dir db --accept-loss", cmdline.ExitCorruption, "giving up"},
		{"repair --dir db --accept-loss --json", cmdline.ExitCorruption,
			`"given_up":{"journal":true,"buckets":[],"deletions_may`},
		{"repair --dir db --accept-loss --yes", cmdline.ExitOK, "given up: what only the journal had"},
		{"verify --dir db", cmdline.ExitOK, "no corruption"},
	} {
		got := runTool(strings.Fields(step.line)...)
		if got.code != step.code || !strings.Contains(got.stdout+got.stderr, step.says) {
			t.Errorf("%s: %+v, want exit code %d and %q", step.line, got, step.code, step.says)
		}
	}
}

// After a loss of power, the last entries may be in the journal alone.
func TestDump_ShowsWhatOnlyTheJournalHas(t *testing.T) {
	t.Chdir(t.TempDir())
	fs, err := vfs.OpenOS("live")
	if err != nil {
		t.Fatal(err)
	}
	db, err := core.Open(fs, core.Options{Buckets: 1, Partitions: 1, JournalSize: journal.SizeMin, Rand: actor.NewRand(1)})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	b, err := db.Bucket(0)
	j, name := db.Journal(), core.BucketDir(0)+"/0000000001.seg"
	errs := []error{err, j.Begin(), b.SaveState(segment.State{Term: 1, Vote: 1}, true)}
	write := func(index uint64) journal.Ticket {
		errs = append(errs, b.Reserve(1, 0), b.Append([]segment.Entry{{Kind: segment.Empty, Term: 1, Index: index}}))
		files, dirs := b.Unsynced(nil, nil)
		return j.Share(actor.Barrier{Files: files, Dirs: dirs})
	}
	write(1)
	synced, err := os.ReadFile("live/" + name)
	w, env := journal.Writer{Journal: j}, actor.Env{Hooks: actor.NoHooks{}}
	w.Step(&env, &actor.Event{Kind: journal.Await, Body: write(2)})
	w.Flush(&env)
	errs = append(errs, err, os.CopyFS("db", os.DirFS("live")), os.WriteFile("db/"+name, synced, 0o600))
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	if got := runTool("dump", "db/"+name); got.code != cmdline.ExitOK || !strings.Contains(got.stdout, "entry 2") {
		t.Errorf("%+v, want entry 2", got)
	}
}
