package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"sierradb/internal/recovery/backup"
	"sierradb/vfs"
)

// secondBackup returns the megabytes that a backup reads and writes if nothing is new.
func (a *age) secondBackup(ctx context.Context, s *subject) (used float64, err error) {
	s.server.awaitIdle(ctx)
	for i := 0; i < 2 && err == nil; i++ {
		before := traffic(ownPID)
		err = a.tool(ctx, "backup", "--dir", s.data(), filepath.Join(s.dir, "backup"))
		used = traffic(ownPID) - before
	}
	return used, err
}

// backupWithoutHeads repeats that backup in this process, and leaves the heads of the segments out of the count.
func (a *age) backupWithoutHeads(_ context.Context, s *subject) (float64, error) {
	from, err := vfs.OpenOS(s.data())
	if err != nil {
		return 0, err
	}
	to, err := vfs.OpenOS(filepath.Join(s.dir, "backup"))
	if err != nil {
		return 0, err
	}
	var bytes int64
	c, err := backup.New(countedFS{from, &bytes}, countedFS{to, &bytes}, backup.Options{})
	for more := err == nil; more && err == nil; {
		more, err = c.Step()
	}
	return float64(bytes) / 1e6, err
}

// headBytes covers the table and the first block of a packed segment, which has the header.
const headBytes = 20 << 10

// countedFS counts the bytes that are read and written, without the heads of segments.
type countedFS struct {
	vfs.FS
	bytes *int64
}

func (c countedFS) Open(name string, flag vfs.Flag) (vfs.File, error) {
	f, err := c.FS.Open(name, flag)
	if err != nil {
		return nil, err
	}
	counted := countedFile{File: f, bytes: c.bytes}
	if strings.HasSuffix(name, ".seg") {
		counted.from = headBytes
	}
	return counted, nil
}

type countedFile struct {
	vfs.File
	from  int64 // the first offset that counts
	bytes *int64
}

func (f countedFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	*f.bytes += max(0, off+int64(n)-max(off, f.from))
	return n, err
}

func (f countedFile) WriteAt(p []byte, off int64) (int, error) {
	*f.bytes += int64(len(p))
	return f.File.WriteAt(p, off)
}

// startRestored returns the processor time of the first start of the restored backup, in milliseconds.
func (a *age) startRestored(ctx context.Context, s *subject) (_ float64, err error) {
	restored := &subject{contents: s.contents, next: s.next, dir: filepath.Join(s.dir, "restored")}
	defer func() { err = errors.Join(err, restored.stop(), os.RemoveAll(restored.dir)) }()
	if err := a.tool(ctx, "restore", filepath.Join(s.dir, "backup"), restored.data()); err != nil {
		return 0, err
	}
	return a.restart(ctx, restored)
}
