package main

import (
	"errors"
	"os"
	"strings"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/journal"
	"sierradb/vfs"
)

// TestTools_DamagedJournal goes the way of an operator whose crashed server has lost its journal.
func TestTools_DamagedJournal(t *testing.T) {
	at(t)
	fs, err := vfs.OpenOS("live")
	if err != nil {
		t.Fatal(err)
	}
	db, err := core.Open(fs, core.Options{Buckets: 2, Partitions: 2, JournalSize: journal.SizeMin, Rand: actor.NewRand(1)})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.CopyFS("db", os.DirFS("live")), db.Close(), os.Remove("db/journal")); err != nil {
		t.Fatal(err)
	}
	const damaged = "journal: damaged at offset 0"
	for _, step := range []struct {
		line string
		code int
		says string
	}{
		{"verify --dir db", exitDamage, damaged},
		{"backup --dir db saved", exitDamage, damaged},
		{"restore db new", exitError, "--accept-loss restores what can be read"},
		{"repair --dir db", exitDamage, "repair --accept-loss --yes"},
		{"repair --dir db --yes", exitError, "repair --accept-loss --yes"},
		{"repair --dir db --accept-loss", exitDamage, "giving up"},
		{"repair --dir db --accept-loss --yes", exitOK, "giving up"},
		{"verify --dir db", exitOK, "no damage"},
	} {
		got := runWith(nil, strings.Fields(step.line)...)
		if got.code != step.code || !strings.Contains(got.stdout+got.stderr, step.says) {
			t.Errorf("%s: %+v, want exit code %d and %q", step.line, got, step.code, step.says)
		}
	}
}
