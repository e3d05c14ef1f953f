//go:build !portable

package vfs_test

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
	"pgregory.net/rapid"

	"sierradb/vfs"
)

func openDirect(t *testing.T, path string) vfs.File {
	t.Helper()
	fs, err := vfs.OpenOS(filepath.Dir(path))
	if err != nil {
		t.Fatal(err)
	}
	f, err := vfs.Direct(fs).Open(filepath.Base(path), vfs.Read)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

// TestDirect_ReadsLikeTheSystem reads ranges that are not aligned, of a file that is mapped and was not synced.
func TestDirect_ReadsLikeTheSystem(t *testing.T) {
	path, content := filepath.Join(t.TempDir(), "f"), make([]byte, 2<<20+1234)
	rand.NewChaCha8([32]byte{}).Read(content)
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	other, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	mapped, err := unix.Mmap(int(other.Fd()), 0, len(content), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil || !bytes.Equal(mapped, content) {
		t.Fatalf("map the file: %v", err)
	}
	defer unix.Munmap(mapped)
	f := openDirect(t, path)
	rapid.Check(t, func(t *rapid.T) {
		off := rapid.IntRange(0, len(content)+5000).Draw(t, "offset")
		got := make([]byte, rapid.IntRange(1, len(content)+5000).Draw(t, "length"))
		want := content[min(off, len(content)):min(off+len(got), len(content))]
		n, err := f.ReadAt(got, int64(off))
		if !bytes.Equal(got[:n], want) || n == len(got) && err != nil || n < len(got) && err != io.EOF {
			t.Fatalf("%d bytes and %v, expected the %d bytes of the file", n, err, len(want))
		}
	})
}

func TestDirect_ReadsMappedPagesFromTheDisk(t *testing.T) {
	mapped, path, content := viewed(t)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	fromDisk := func(f vfs.File) int64 {
		var before, after unix.Rusage
		unix.Getrusage(unix.RUSAGE_THREAD, &before)
		if _, err := f.ReadAt(make([]byte, len(content)), 0); err != nil {
			t.Fatal(err)
		}
		unix.Getrusage(unix.RUSAGE_THREAD, &after)
		return int64(after.Inblock-before.Inblock) * 512
	}
	if err := mapped.Sync(); err != nil {
		t.Fatal(err)
	}
	if err := mapped.Evict(); err != nil {
		t.Fatal(err)
	}
	if fromDisk(mapped) < viewedSize {
		t.Skip("the file system of the temporary folder counts no reads from a disk")
	}
	for off := int64(0); off < viewedSize; off += 4096 {
		warm(t, mapped, off)
	}
	f := openDirect(t, path)
	if err := f.Evict(); err != nil {
		t.Fatal(err)
	}
	if n := fromDisk(f); n < viewedSize {
		t.Errorf("%d of %d bytes came from the disk", n, viewedSize)
	}
}

func TestReadDirect_ReadsTheDiskAndKeepsTheCache(t *testing.T) {
	f, path, content := viewed(t)
	if _, err := vfs.ReadDirect(f, nil, 0); errors.Is(err, errors.ErrUnsupported) {
		t.Skip("this system promises no direct reads in the temporary folder")
	}
	warm(t, f, 200_000)
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var before, after unix.Rusage
	unix.Getrusage(unix.RUSAGE_THREAD, &before)
	got := make([]byte, len(content))
	n, err := vfs.ReadDirect(f, got, 13)
	unix.Getrusage(unix.RUSAGE_THREAD, &after)
	if err != io.EOF || !bytes.Equal(got[:n], content[13:]) {
		t.Fatalf("%d bytes and %v", n, err)
	}
	if !vfs.ReadCached(f, got[:100], 200_000) {
		t.Error("a page has left the cache")
	}
	if fromDisk := int64(after.Inblock-before.Inblock) * 512; after.Inblock > 0 && fromDisk < viewedSize {
		t.Errorf("%d of %d bytes came from the disk", fromDisk, viewedSize)
	}
}
