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
	f, err := vfs.Direct(fs, func(string, int64) {}).Open(filepath.Base(path), vfs.Read)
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

// fromDisk returns how many bytes the disk has given to a read.
func fromDisk(read func()) int64 {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var before, after unix.Rusage
	unix.Getrusage(unix.RUSAGE_THREAD, &before)
	read()
	unix.Getrusage(unix.RUSAGE_THREAD, &after)
	return int64(after.Inblock-before.Inblock) * 512
}

func readAll(t *testing.T, f vfs.File) func() {
	return func() {
		if _, err := f.ReadAt(make([]byte, viewedSize), 0); err != nil {
			t.Fatal(err)
		}
	}
}

// needCountedReads evicts a file of viewed, and reads it again.
func needCountedReads(t *testing.T, f vfs.File) {
	t.Helper()
	if err := errors.Join(f.Sync(), f.Evict()); err != nil {
		t.Fatal(err)
	}
	if fromDisk(readAll(t, f)) < viewedSize {
		t.Skip("the file system of the temporary folder counts no reads from a disk")
	}
}

func TestDirect_ReadsMappedPagesFromTheDisk(t *testing.T) {
	mapped, path, _ := viewed(t)
	needCountedReads(t, mapped)
	for off := int64(0); off < viewedSize; off += 4096 {
		warm(t, mapped, off)
	}
	f := openDirect(t, path)
	if err := f.Evict(); err != nil {
		t.Fatal(err)
	}
	if n := fromDisk(readAll(t, f)); n < viewedSize {
		t.Errorf("%d of %d bytes came from the disk", n, viewedSize)
	}
}

func needUnlockedReads(t *testing.T, f vfs.File) {
	t.Helper()
	if _, err := vfs.ReadUnlocked(f, make([]byte, 1), 0); errors.Is(err, errors.ErrUnsupported) {
		t.Skip("this system promises no direct reads in the temporary folder")
	}
}

// A write to a part of an evicted page would have to read that page.
func TestDirect_LeavesTheCacheToTheWriter(t *testing.T) {
	written, path, _ := viewed(t)
	needUnlockedReads(t, written)
	needCountedReads(t, written)
	if err := openDirect(t, path).Evict(); err != nil {
		t.Fatal(err)
	}
	read := fromDisk(func() {
		for off := int64(0); off < viewedSize; off += 4096 {
			if _, err := written.WriteAt([]byte("x"), off); err != nil {
				t.Fatal(err)
			}
		}
	})
	if read >= viewedSize/2 {
		t.Errorf("the writes have read %d bytes from the disk", read)
	}
}

// The system may have evicted all pages of an idle writer.
func TestDirect_LeavesPagesThatWereCachedLater(t *testing.T) {
	written, path, _ := viewed(t)
	needUnlockedReads(t, written)
	needCountedReads(t, written)
	if err := written.Evict(); err != nil {
		t.Fatal(err)
	}
	f := openDirect(t, path)
	readAll(t, written)()
	if err := f.Evict(); err != nil {
		t.Fatal(err)
	}
	if n := fromDisk(readAll(t, written)); n >= viewedSize/2 {
		t.Errorf("the writer has read %d bytes from the disk again", n)
	}
	if n := fromDisk(readAll(t, f)); n < viewedSize {
		t.Errorf("%d of %d bytes came from the disk", n, viewedSize)
	}
}

// A header that was read before must not cost the rest of the file its read-ahead, which only ordinary reads have.
func TestDirect_ReadsUncachedPagesThroughTheCache(t *testing.T) {
	written, path, content := viewed(t)
	needUnlockedReads(t, written)
	needCountedReads(t, written)
	if err := written.Evict(); err != nil {
		t.Fatal(err)
	}
	if _, err := written.WriteAt(content[:4096], 0); err != nil {
		t.Fatal(err)
	}
	if _, err := openDirect(t, path).ReadAt(make([]byte, viewedSize/2), viewedSize/2); err != nil {
		t.Fatal(err)
	}
	if n := fromDisk(func() { written.ReadAt(make([]byte, viewedSize/2), viewedSize/2) }); n >= viewedSize/2 {
		t.Errorf("the pages were read directly: %d bytes come from the disk again", n)
	}
}

func TestDirect_NamesTheBytesOfAGrowingFileThatComeFromTheCache(t *testing.T) {
	written, path, content := viewed(t)
	needUnlockedReads(t, written)
	fs, err := vfs.OpenOS(filepath.Dir(path))
	if err != nil {
		t.Fatal(err)
	}
	var cached []int64
	f, err := vfs.Direct(fs, func(_ string, off int64) { cached = append(cached, off) }).Open("f", vfs.Read)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for _, off := range []int64{10, 20} {
		got := make([]byte, 100)
		if _, err := f.ReadAt(got, off); err != nil || !bytes.Equal(got, content[off:][:100]) {
			t.Fatalf("at %d: %v and %v", off, got, err)
		}
		if err := written.Preallocate(2 * viewedSize); err != nil {
			t.Fatal(err)
		}
	}
	if len(cached) != 1 || cached[0] != 20 {
		t.Errorf("the reads at %v come from the cache, want that at 20", cached)
	}
}

func TestReadDirect_ReadsTheDiskAndKeepsTheCache(t *testing.T) {
	t.Run("locked", func(t *testing.T) { testDirectRead(t, vfs.ReadDirect) })
	t.Run("unlocked", func(t *testing.T) { testDirectRead(t, vfs.ReadUnlocked) })
}

func testDirectRead(t *testing.T, readDirect func(vfs.File, []byte, int64) (int, error)) {
	f, path, content := viewed(t)
	needUnlockedReads(t, f)
	needCountedReads(t, f)
	warm(t, f, 200_000)
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	got := make([]byte, len(content))
	read := fromDisk(func() {
		if n, err := readDirect(f, got, 13); err != io.EOF || !bytes.Equal(got[:n], content[13:]) {
			t.Fatalf("%d bytes and %v", n, err)
		}
	})
	if read < viewedSize {
		t.Errorf("%d of %d bytes came from the disk", read, viewedSize)
	}
	if !vfs.ReadCached(f, got[:100], 200_000) {
		t.Error("a page has left the cache")
	}
}
