//go:build !linux

package vfs

import (
	"errors"
	"os"
	"runtime"
)

// This file is for systems on which nobody runs the database with real data. It can't promise:
//
//   - that Sync reaches the medium: it is os.File.Sync, whatever that does on the system
//   - that SyncDir makes names durable: some systems can't sync a directory, and then it does
//     nothing
//   - that Preallocate reserves space for holes inside the file: it only writes zeros after
//     the end
//   - that Evict drops anything from the page cache: recovery after a failed sync may read
//     data that never reached the medium
//   - that Direct reads past the page cache
//   - that Sync notices a file that was deleted, or a Pool one that was replaced

func syncData(f *os.File) error { return f.Sync() }

func reserve(*os.File, int64) error { return errors.ErrUnsupported }

// evict only checks that the file is open.
func evict(f *os.File) error {
	_, err := f.Stat()
	return err
}

// Direct returns fs: only Linux can be told to read a cached file from the disk.
func Direct(fs FS) FS { return fs }

func (o *osFS) syncDir(path string) error {
	st, err := os.Stat(path)
	if err != nil {
		return err
	}
	if !st.IsDir() {
		return errNotDir
	}
	if runtime.GOOS == "windows" || runtime.GOOS == "wasip1" || runtime.GOOS == "js" {
		return nil // a directory can't be opened here
	}
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

func isDeleted(*os.File) (bool, error) { return false, nil }

func identify(*os.File) identity { return identity{} }
