//go:build !linux || portable

package vfs

import (
	"errors"
	"os"
)

// This file is for macOS, Windows and other systems for development. The build tag portable selects it on Linux, so
// that tests run it there. It can't promise:
//
//   - that Sync reaches the medium: it is os.File.Sync, whatever that does on the system
//   - that Preallocate reserves space for holes inside the file: it only writes zeros after
//     the end
//   - that Evict drops anything from the page cache: recovery after a failed sync may read
//     data that never reached the medium
//   - that Direct reads past the page cache
//   - that ReadNow never waits, and that Prefetch does anything
//   - that a Pool notices a file that was replaced

func syncData(f *os.File) error { return f.Sync() }

func reserve(*os.File, int64) error { return errors.ErrUnsupported }

// evict only checks that the file is open.
func evict(f *os.File) error {
	_, err := f.Stat()
	return err
}

// Direct returns fs: only Linux can be told to read a cached file from the disk.
func Direct(fs FS, _ func(name string, off int64)) FS { return fs }

func isDeleted(f *os.File) (bool, error) { return isUnlinked(f) }

func identify(*os.File) identity { return identity{} }

func readWithoutWait(*os.File, []byte, int64) (int, error) { return 0, errors.ErrUnsupported }

func prefetch(*os.File, int64, int) {}
