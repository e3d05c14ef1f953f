package node

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"sierradb/core"
)

// TestOpen_Existing: a start that refuses to make a database makes nothing at all. A directory without its volume would
// fill the disk below it, or keep the volume from being mounted.
func TestOpen_Existing(t *testing.T) {
	mount := t.TempDir()
	for _, dir := range []string{filepath.Join(mount, "volume", "db"), mount} {
		if db, err := Open(dir, Options{Existing: true}); !errors.Is(err, core.ErrNoDatabase) {
			t.Errorf("%s: %v, %v", dir, db, err)
		}
		if made, err := os.ReadDir(mount); err != nil || len(made) > 0 {
			t.Errorf("after the refusal of %s there is %v, %v", dir, made, err)
		}
	}
	dir := filepath.Join(mount, "db")
	for _, existing := range []bool{false, true} {
		db, err := Open(dir, Options{Existing: existing})
		if err != nil {
			t.Fatal(err)
		}
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// A new node often gets the configuration of the others, which has existing = true.
func TestExisting_NamesTheRemedy(t *testing.T) {
	dir := t.TempDir()
	joinFirst := regexp.MustCompile("--join .* --set existing=false")
	_, opening := Open(dir, Options{Existing: true})
	_, joining := Join(t.Context(), dir, Options{Existing: true}, nil)
	for _, err := range []error{opening, joining} {
		if !errors.Is(err, core.ErrNoDatabase) || !joinFirst.MatchString(err.Error()) {
			t.Errorf("the error is %v", err)
		}
	}
}
