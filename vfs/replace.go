package vfs

import (
	"errors"
	"fmt"
	"io"
	"path"
)

// TempSuffix ends the names of files that are not complete yet.
const TempSuffix = ".tmp"

// WriteFile replaces the file with a name, or creates it. Whatever interrupts it, the file has
// either its old content or all of the new one. The directory must exist.
func WriteFile(fs FS, name string, data []byte) error {
	return ReplaceFile(fs, name, func(f File) error {
		_, err := f.WriteAt(data, 0)
		return err
	})
}

// ReplaceFile does the same with a file that write fills.
func ReplaceFile(fs FS, name string, write func(File) error) error {
	temp := name + TempSuffix
	f, err := fs.Open(temp, Write|Create)
	if err != nil {
		return err
	}
	err = f.Truncate(0)
	if err == nil {
		err = write(f)
	}
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(fmt.Errorf("write %s: %w", name, err), fs.Remove(temp))
	}
	if err := fs.Rename(temp, name); err != nil {
		return err
	}
	return fs.SyncDir(path.Dir(name))
}

// ReadFile returns the content of a small file: its first bytes, if it has more than most.
func ReadFile(fs FS, name string, most int64) ([]byte, error) {
	f, err := fs.Open(name, Read)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	data := make([]byte, min(size, most))
	n, err := f.ReadAt(data, 0)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return data[:n], err
}
