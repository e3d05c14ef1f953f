//go:build !unix && !windows

package vfs

import (
	"os"
	"syscall"
)

// This file lets programs for WebAssembly import the package. They can neither sync a directory nor notice that a file
// was deleted.

var errnoAliases map[syscall.Errno][]error

func openFile(path string, mode int) (*os.File, error) { return os.OpenFile(path, mode, 0o600) }

func makeDirs(path string) error { return os.MkdirAll(path, 0o700) }

func (*osFS) rename(from, to string) error { return os.Rename(from, to) }

func remove(path string) error { return os.Remove(path) }

// OpenOSDir opens a directory of the operating system.
func OpenOSDir(path string) (*os.File, error) { return os.Open(path) }

func (*osFS) syncDir(path string) error {
	_, err := os.ReadDir(path)
	return err
}

func isUnlinked(*os.File) (bool, error) { return false, nil }
