package vfstest

import (
	"fmt"
	"sync"

	"sierradb/vfs"
)

// Descriptors is a file system that has a limit on open files, as a process does. Locks don't count.
type Descriptors struct {
	vfs.FS
	Max int // 0: there is no limit

	mu     sync.Mutex
	open   int
	most   int
	opened int
}

// Open implements [vfs.FS].
func (d *Descriptors) Open(name string, flag vfs.Flag) (vfs.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.Max > 0 && d.open >= d.Max {
		return nil, fmt.Errorf("open %s: %w", name, vfs.ErrOpenFiles)
	}
	f, err := d.FS.Open(name, flag)
	if err != nil {
		return nil, err
	}
	d.open++
	d.opened++
	d.most = max(d.most, d.open)
	return &described{File: f, d: d}, nil
}

// Count returns how many files are open, how many were at most, and how often one was opened.
func (d *Descriptors) Count() (open, most, opened int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.open, d.most, d.opened
}

type described struct {
	vfs.File
	d *Descriptors
}

// Unwrap returns the original file, for [vfs.Mem.BeginSync].
func (f *described) Unwrap() vfs.File { return f.File }

// Close implements [vfs.File].
func (f *described) Close() error {
	err := f.File.Close()
	if err == nil {
		f.d.mu.Lock()
		f.d.open--
		f.d.mu.Unlock()
	}
	return err
}
