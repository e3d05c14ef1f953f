//go:build unix

package datadir_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"sierradb/cmd/sierradb/internal/datadir"
)

func TestHasLinks(t *testing.T) {
	dir := t.TempDir()
	file, symbolic := filepath.Join(dir, "file"), filepath.Join(dir, "symbolic")
	if err := errors.Join(os.WriteFile(file, nil, 0o600), os.Symlink(file, symbolic)); err != nil {
		t.Fatal(err)
	}
	if datadir.HasLinks(file) || !datadir.HasLinks(symbolic) {
		t.Errorf("a file has links: %t; a symbolic link: %t", datadir.HasLinks(file), datadir.HasLinks(symbolic))
	}
	if err := os.Link(file, filepath.Join(dir, "hard")); err != nil || !datadir.HasLinks(file) {
		t.Errorf("a hard link is not seen; %v", err)
	}
}
