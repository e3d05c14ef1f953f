//go:build !portable

package vfs_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"sierradb/vfs"
)

const viewedSize = 256 << 10

// viewed returns a file of a pool, long enough for a view and without any zero, with its path and its bytes.
func viewed(t *testing.T) (f vfs.File, path string, content []byte) {
	t.Helper()
	dir := t.TempDir()
	path, content = filepath.Join(dir, "f"), make([]byte, viewedSize)
	for i := range content {
		content[i] = byte(1 + i%251)
	}
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	fs, err := vfs.OpenOS(dir)
	if err != nil {
		t.Fatal(err)
	}
	if f, err = vfs.NewPool(fs, 8).Open("f", vfs.Write); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f, path, content
}

// warm reads at off until that takes no system call.
func warm(t *testing.T, f vfs.File, off int64) {
	t.Helper()
	p := make([]byte, 100)
	for range 10 {
		if _, err := f.ReadAt(p, off); err != nil {
			t.Fatal(err)
		}
		if vfs.ReadCached(f, p, off) {
			return
		}
	}
	t.Fatalf("offset %d was read ten times, and is not cached", off)
}

func isMapped(t *testing.T, path string) bool {
	t.Helper()
	maps, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		t.Fatal(err)
	}
	return bytes.Contains(maps, []byte(path))
}

func TestView_OnlyPagesThatWereRead(t *testing.T) {
	f, _, _ := viewed(t)
	warm(t, f, 200_000)
	if p := make([]byte, 100); vfs.ReadCached(f, p, 100_000) {
		t.Error("a page that nobody has read is copied, though the disk may have to be asked for it")
	}
}

// A mapping would keep the pages of an evicted file in the cache, and a compacted segment on the disk.
func TestView_Ends(t *testing.T) {
	for name, end := range map[string]func(vfs.File) error{"evict": vfs.File.Evict, "close": vfs.File.Close} {
		f, path, _ := viewed(t)
		warm(t, f, 200_000)
		if !isMapped(t, path) {
			t.Fatal("the file is not mapped")
		}
		if err := end(f); err != nil || isMapped(t, path) || vfs.ReadCached(f, make([]byte, 1), 200_000) {
			t.Errorf("%s: error %v, still mapped: %t", name, err, isMapped(t, path))
		}
	}
}

// The scrub of an index file has a handle of its own, and must read the disk.
func TestView_EndsWithEvictOfAnotherHandle(t *testing.T) {
	_, path, _ := viewed(t)
	fs, err := vfs.OpenOS(filepath.Dir(path))
	if err != nil {
		t.Fatal(err)
	}
	var handles [2]vfs.File
	for i, pool := 0, vfs.NewPool(fs, 8); i < len(handles); i++ {
		if handles[i], err = pool.Open("f", vfs.Read); err != nil {
			t.Fatal(err)
		}
		defer handles[i].Close()
	}
	warm(t, handles[0], 200_000)
	if err := handles[1].Evict(); err != nil || isMapped(t, path) {
		t.Errorf("error %v, still mapped: %t", err, isMapped(t, path))
	}
}

func TestView_CutByAnotherProgram(t *testing.T) {
	f, path, _ := viewed(t)
	warm(t, f, 200_000)
	if err := os.Truncate(path, 1000); err != nil {
		t.Fatal(err)
	}
	if n, err := f.ReadAt(make([]byte, 100), 200_000); n != 0 || err != io.EOF {
		t.Errorf("read behind the end: %d bytes, %v", n, err)
	}
}

func TestView_ReadsLikeTheSystem(t *testing.T) {
	f, _, model := viewed(t)
	// Few places, so that the same pages are read again and again.
	place := rapid.Custom(func(t *rapid.T) int {
		return viewedSize - 4000*rapid.IntRange(-2, 3).Draw(t, "step") + rapid.IntRange(0, 300).Draw(t, "within")
	})
	copied := 0
	rapid.Check(t, func(t *rapid.T) {
		resize := func(size int) {
			model = append(model[:min(size, len(model))], make([]byte, max(size-len(model), 0))...)
		}
		t.Repeat(map[string]func(*rapid.T){
			"write": func(t *rapid.T) {
				off, p := place.Draw(t, "at"), rapid.SliceOfN(rapid.Byte(), 1, 200).Draw(t, "bytes")
				if _, err := f.WriteAt(p, int64(off)); err != nil {
					t.Fatal(err)
				}
				resize(max(len(model), off+len(p)))
				copy(model[off:], p)
			},
			"truncate": func(t *rapid.T) {
				resize(place.Draw(t, "size"))
				if f.Truncate(int64(len(model))) != nil {
					t.Fatal("truncate failed")
				}
			},
			"read": func(t *rapid.T) {
				off, p := place.Draw(t, "at"), make([]byte, rapid.IntRange(1, 5000).Draw(t, "length"))
				want := model[min(off, len(model)):min(off+len(p), len(model))]
				for range 4 {
					n, err := f.ReadAt(p, int64(off))
					if !bytes.Equal(p[:n], want) || (err == io.EOF) != (n < len(p)) {
						t.Fatalf("%d bytes and %v, want %d bytes; the same: %t", n, err, len(want), bytes.Equal(p[:n], want))
					}
				}
				if vfs.ReadCached(f, p, int64(off)) {
					copied++
				}
			},
		})
	})
	if copied == 0 {
		t.Error("no read came from the view")
	}
}

func TestView_ClosedWhileOthersRead(t *testing.T) {
	f, _, content := viewed(t)
	warm(t, f, 200_000)
	var readers, begun sync.WaitGroup
	begun.Add(4)
	for range 4 {
		readers.Go(func() {
			p := make([]byte, 8000)
			begin := sync.OnceFunc(begun.Done)
			defer begin()
			for {
				if _, err := f.ReadAt(p, 200_000); errors.Is(err, vfs.ErrClosed) || errors.Is(err, os.ErrClosed) {
					return
				} else if err != nil || !bytes.Equal(p, content[200_000:208_000]) {
					t.Errorf("wrong bytes, or an error: %v", err)
					return
				}
				begin()
			}
		})
	}
	begun.Wait()
	for range 20 {
		if err := f.Evict(); err != nil {
			t.Error(err)
		}
	}
	f.Close()
	readers.Wait()
}

func TestGather_StopsBeforeARecordThatItCannotCopy(t *testing.T) {
	f, path, _ := viewed(t)
	var want []byte
	offsets := []int64{200_000, 8, 100_000, 50_000}
	for i, off := range offsets {
		record := append([]byte{byte(21 + 8*i), 0, 0, 0}, bytes.Repeat([]byte{byte(i)}, 20+8*i)...)
		if _, err := f.WriteAt(record, off); err != nil {
			t.Fatal(err)
		}
		want = append(want, record...)
	}
	for _, off := range offsets[:3] {
		warm(t, f, off)
	}
	check := func(why string, room, most, size int) {
		t.Helper()
		p := make([]byte, room)
		if n := vfs.Gather(f, p, offsets, most); !bytes.Equal(p[:n], want[:size]) {
			t.Errorf("before a record that %s: %x, want %x", why, p[:n], want[:size])
		}
	}
	check("was never read", 1000, 100, 24+32+40)
	check("is too long", 1000, 39, 24+32)
	check("does not fit", 55, 100, 24)
	if err := os.Truncate(path, 0); err != nil {
		t.Fatal(err)
	}
	check("another handle has cut off", 1000, 100, 0)
}
