package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
)

// On Windows, only the calls of os.Root let an open file be renamed, replaced or removed, as compaction does. This file
// has no build constraint, so that its test runs everywhere.

var errStillThere = errors.New("the file is still there after its removal")

func inRoot(dir string, do func(*os.Root) error) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	return do(root)
}

func openInRoot(path string, mode int) (f *os.File, err error) {
	err = inRoot(filepath.Dir(path), func(root *os.Root) (err error) {
		f, err = root.OpenFile(filepath.Base(path), mode, 0o600)
		return err
	})
	return f, err
}

// renameInRoot takes two paths that begin with dir.
func renameInRoot(dir, from, to string) error {
	below := func(path string) string { return filepath.Join(".", strings.TrimPrefix(path, dir)) }
	return inRoot(dir, func(root *os.Root) error { return root.Rename(below(from), below(to)) })
}

// removeInRoot checks that the name is gone. Some volumes report success and keep the file until its last handle is
// closed, and an erasure must not count as done before that.
func removeInRoot(path string) error {
	return inRoot(filepath.Dir(path), func(root *os.Root) error {
		if err := root.Remove(filepath.Base(path)); err != nil {
			return err
		}
		if _, err := root.Lstat(filepath.Base(path)); !errors.Is(err, os.ErrNotExist) {
			return errStillThere
		}
		return nil
	})
}
