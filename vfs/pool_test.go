package vfs_test

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"sierradb/internal/testkit/vfstest"
	"sierradb/vfs"
)

// pooled is a pool on a disk in memory, with the descriptors that it uses.
type pooled struct {
	box
	below *vfstest.Descriptors
	pool  *vfs.Pool
}

func newPooled(t *testing.T, max int) pooled {
	b := newBox(t, vfs.MemOptions{})
	below := &vfstest.Descriptors{FS: b.Mem}
	return pooled{b, below, vfs.NewPool(below, max)}
}

// put creates a synced file that holds its name.
func (p pooled) put(name string) vfs.File {
	p.Helper()
	f, err := p.pool.Open(name, vfs.Write|vfs.Create)
	p.ok(err)
	p.write(f, name, 0)
	p.ok(f.Sync())
	return f
}

// says demands what a file holds.
func (p pooled) says(f vfs.File, want string) {
	p.Helper()
	b := make([]byte, len(want)+1)
	if n, err := f.ReadAt(b, 0); string(b[:n]) != want || err != io.EOF {
		p.Fatalf("the file holds %q (%v), want %q", b[:n], err, want)
	}
}

// stayed demands that a file was open, or that it was not. Then it is opened.
func (p pooled) stayed(f vfs.File, want bool) {
	p.Helper()
	_, _, before := p.below.Count()
	_, err := f.ReadAt(make([]byte, 1), 0)
	if _, _, after := p.below.Count(); (after == before) != want || err != nil && err != io.EOF {
		p.Fatalf("the file was open: %v, want %v (%v)", !want, want, err)
	}
}

func TestPool_FewDescriptors(t *testing.T) {
	p := newPooled(t, 4)
	var files []vfs.File
	for i := range 100 {
		files = append(files, p.put(fmt.Sprint("f", i)))
	}
	_, _, before := p.below.Count()
	for i, f := range files[1:] {
		p.says(f, fmt.Sprint("f", i+1))
		p.says(files[0], "f0") // often used, so that it is not closed again
	}
	_, most, after := p.below.Count()
	if most != 4 || after-before > 101 {
		t.Fatalf("%d files were open at once, want 4; %d were opened to read 100", most, after-before)
	}
	for _, f := range files {
		p.ok(f.Close())
	}
	if open, _, _ := p.below.Count(); open > 0 {
		t.Fatalf("%d files are open after all were closed", open)
	}
}

// TestPool_KeepsUnsynced: an error of the kernel that writes a page is reported only to those who
// have the file open then.
func TestPool_KeepsUnsynced(t *testing.T) {
	p := newPooled(t, 1)
	change := map[string]func(vfs.File) error{
		"write":    func(f vfs.File) error { _, err := f.WriteAt([]byte("x"), 0); return err },
		"truncate": func(f vfs.File) error { return f.Truncate(0) },
	}
	for name, do := range change {
		f := p.put(name)
		p.put("other")
		p.stayed(f, false)
		p.ok(do(f))
		p.put("other")
		p.stayed(f, true)
		p.ok(f.Sync())
		p.put("other")
		p.stayed(f, false)
	}
}

func TestPool_SyncsEarlyAtTheLimit(t *testing.T) {
	p := newPooled(t, 1)
	p.below.Max = 2
	p.pool = vfs.NewPool(vfs.Inject(p.below, vfs.FailNth(vfs.OpSync, "f1", 1, vfs.ErrIO)), 1)
	var files []vfs.File
	for i := range 10 {
		f, err := p.pool.Open(fmt.Sprint("f", i), vfs.Write|vfs.Create)
		p.ok(err)
		p.write(f, "x", 0)
		files = append(files, f)
	}
	for i, f := range files {
		if err := f.Sync(); errors.Is(err, vfs.ErrIO) != (i == 1) {
			t.Errorf("the sync of file %d returns %v; only the early sync of file 1 has failed", i, err)
		}
	}
}

// hangingSyncs makes the syncs of a pool wait until the channel is closed.
type hangingSyncs chan struct{}

func (h hangingSyncs) SyncBegins(string) int {
	<-h
	return 0
}

func (hangingSyncs) SyncEnds(int) {}

func TestPool_DoesNotWaitLongForAnEarlySync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, proceed := newPooled(t, 1), make(hangingSyncs)
		p.below.Max = 2
		p.pool.Watcher = proceed
		p.pool.SetPatience(time.Second)
		var files []vfs.File
		for i := range 2 {
			f, err := p.pool.Open(fmt.Sprint("f", i), vfs.Write|vfs.Create)
			p.ok(err)
			p.write(f, "x", 0)
			files = append(files, f)
		}
		began := time.Now() // in virtual time
		for range 3 {
			if _, err := p.pool.Open("more", vfs.Write|vfs.Create); !errors.Is(err, vfs.ErrOpenFiles) {
				t.Errorf("while the sync hangs: %v", err)
			}
		}
		p.write(files[0], "y", 1)
		if waited := time.Since(began); waited != time.Second {
			t.Errorf("the operations have waited for %v", waited)
		}
		close(proceed)
		synctest.Wait()
		p.stayed(files[0], true) // the sync has not covered its last write
		p.put("more")
	})
}

// TestPool_ClosesReserved: segments that are reserved for later must not use up the descriptors.
func TestPool_ClosesReserved(t *testing.T) {
	p := newPooled(t, 1)
	f := p.put("f")
	p.ok(f.Preallocate(8192))
	p.put("other")
	p.stayed(f, false)
}

func TestPool_KeepsAfterFailedSync(t *testing.T) {
	p := newPooled(t, 1)
	p.pool = vfs.NewPool(vfs.Inject(p.below, vfs.FailNth(vfs.OpSync, "f", 2, vfs.ErrIO)), 1)
	f := p.put("f")
	p.write(f, "x", 0)
	if err := f.Sync(); !errors.Is(err, vfs.ErrIO) {
		t.Fatalf("a sync that fails: %v", err)
	}
	p.put("other")
	p.stayed(f, true)
	p.below.Max = 1
	if _, err := p.pool.Open("third", vfs.Write|vfs.Create); !vfs.IsShortage(err) {
		t.Fatalf("the pool has repeated the sync to get a descriptor: %v", err)
	}
}

// TestPool_Barrier: a sync of the simulator covers what was written before it began.
func TestPool_Barrier(t *testing.T) {
	p := newPooled(t, 1)
	f, g := p.put("f"), p.put("g")
	p.write(f, "1", 0)
	late := p.BeginSync([]vfs.File{f, g}, nil)
	p.put("other")
	p.stayed(g, true) // while it is synced
	p.write(f, "2", 0)
	p.ok(late.Complete())
	p.put("other")
	p.stayed(g, false)
	p.stayed(f, true)
	if err := p.BeginSync([]vfs.File{f}, nil).Fail(false); !errors.Is(err, vfs.ErrIO) {
		t.Fatalf("a sync that fails: %v", err)
	}
	p.put("other")
	p.stayed(f, true)
	p.ok(p.BeginSync([]vfs.File{f}, nil).Complete())
	p.put("other")
	p.stayed(f, false)
	p.ok(f.Close())
	if err := p.BeginSync([]vfs.File{f}, nil).Complete(); err == nil {
		t.Fatal("a closed file was synced")
	}
}

// TestPool_Trims: what was too much is closed at once, since the process may need the descriptors for something else.
func TestPool_Trims(t *testing.T) {
	p := newPooled(t, 1)
	files := []vfs.File{p.put("f"), p.put("g"), p.put("h")}
	for _, f := range files {
		p.write(f, "x", 0)
	}
	for i, f := range files {
		if open, _, _ := p.below.Count(); open != len(files)-i {
			t.Fatalf("%d files are open, and %d are unsynced", open, len(files)-i)
		}
		p.ok(f.Sync())
	}
}

func TestPool_KeepsLocked(t *testing.T) {
	p := newPooled(t, 1)
	f := p.put("f")
	for range 2 {
		if free, err := f.TryLock(); !free || err != nil {
			t.Fatalf("TryLock gives %v, %v", free, err)
		}
	}
	p.put("g")
	other, err := p.pool.Open("f", vfs.Write)
	p.ok(err)
	if free, err := other.TryLock(); free || err != nil {
		t.Fatalf("TryLock of a locked file gives %v, %v", free, err)
	}
	p.ok(f.Close())
	if free, err := other.TryLock(); !free || err != nil {
		t.Fatalf("TryLock after the other one was closed gives %v, %v", free, err)
	}
}

// TestPool_Shortage: if the process can open fewer files than the pool wants, idle ones make room.
func TestPool_Shortage(t *testing.T) {
	p := newPooled(t, 100)
	p.below.Max = 3
	f, g, h := p.put("f"), p.put("g"), p.put("h")
	i := p.put("i")
	for _, f := range []vfs.File{f, g, h} {
		_, err := f.TryLock()
		p.ok(err)
	}
	if _, err := p.pool.Open("i", vfs.Read); !vfs.IsShortage(err) {
		t.Fatalf("open while no file is idle: %v", err)
	}
	if _, err := i.ReadAt(make([]byte, 1), 0); !vfs.IsShortage(err) {
		t.Fatalf("read while no file is idle: %v", err)
	}
	p.ok(h.Close())
	p.says(i, "i")
}

// TestPool_Names: a file stays the one that was opened, whatever happens to its name.
func TestPool_Names(t *testing.T) {
	p := newPooled(t, 1)
	p.ok(p.pool.MkdirAll("d"))
	moved, replaced, removed, inside, longer := p.put("moved"), p.put("replaced"), p.put("removed"),
		p.put("d/inside"), p.put("d2")
	p.ok(p.pool.Rename("moved", "replaced"))
	p.ok(p.pool.Remove("removed"))
	p.ok(p.pool.Rename("d", "e"))
	again := p.put("removed")
	p.put("moved")
	for range 2 {
		p.says(moved, "moved")
		p.says(replaced, "replaced")
		p.says(removed, "removed")
		p.says(inside, "d/inside")
		p.says(longer, "d2")
		p.says(again, "removed")
	}
	if err := removed.Sync(); err == nil {
		t.Fatal("a file that was removed was synced")
	}
	// What fails changes nothing.
	if err := p.pool.Remove("e"); err == nil {
		t.Fatal("a directory with a file was removed")
	}
	if err := p.pool.Rename("missing", "e/inside"); !errors.Is(err, vfs.ErrNotExist) {
		t.Fatalf("rename of a missing file: %v", err)
	}
	p.put("other")
	p.stayed(inside, false)
	p.says(inside, "d/inside")
}

func TestPool_SeveralHandlesOfOneName(t *testing.T) {
	p := newPooled(t, 1)
	p.ok(p.pool.MkdirAll("d/e"))
	first, closed, last := p.put("d/e/f"), p.put("d/e/f"), p.put("d/e/f")
	p.ok(closed.Close())
	p.ok(p.pool.Rename("d/e/f", "d/e/g"))
	p.ok(p.pool.Rename("d", "c"))
	p.put("other")
	p.says(first, "d/e/f")
	p.ok(p.pool.Remove("c/e/g"))
	p.put("c/e/g")
	p.says(first, "d/e/f")
	p.says(last, "d/e/f")
	p.ok(errors.Join(first.Close(), last.Close()))
}

// TestPool_OtherPrograms: a file that another program replaced while it was closed is no longer read.
func TestPool_OtherPrograms(t *testing.T) {
	gone := func(what string, f vfs.File) {
		t.Helper()
		n, err := f.ReadAt(make([]byte, 4), 0)
		if n > 0 || err == nil || !strings.Contains(err.Error(), "another program") || errors.Is(err, vfs.ErrNotExist) {
			t.Errorf("%s: read of %d bytes: %v", what, n, err)
		}
		if _, err := f.WriteAt([]byte("x"), 0); err == nil {
			t.Errorf("%s: it was written", what)
		}
	}
	b := newBox(t, vfs.MemOptions{})
	mem := pooled{box: b, pool: vfs.NewPool(vfs.Inject(b.Mem, vfs.All()), 1)}
	removed, replaced := mem.put("removed"), mem.put("replaced")
	mem.put("last")
	b.ok(b.Remove("removed"))
	b.ok(b.Remove("replaced"))
	b.create("replaced")
	gone("removed in memory", removed)
	gone("replaced in memory", replaced)
	b.ok(mem.pool.Remove("replaced"))
	mem.put("replaced")
	gone("replaced twice", replaced)

	blind := newPooled(t, 1) // it can't tell files apart
	removed, last := blind.put("removed"), blind.put("last")
	b.ok(blind.Remove("removed"))
	b.ok(blind.pool.Rename("last", "removed"))
	gone("removed before another one got its name", removed)
	blind.says(last, "last")

	dir := t.TempDir()
	if !vfs.HasIdentity(dir) {
		t.Skip("only Linux tells files apart, and only where they have a time of birth")
	}
	fs, err := vfs.OpenOS(dir)
	b.ok(err)
	disk := pooled{box: b, pool: vfs.NewPool(fs, 1)}
	removed, replaced = disk.put("removed"), disk.put("replaced")
	disk.put("last")
	b.ok(os.Remove(filepath.Join(dir, "removed")))
	b.ok(os.Remove(filepath.Join(dir, "replaced")))
	b.ok(os.WriteFile(filepath.Join(dir, "replaced"), []byte("other"), 0o600)) // it may get the same inode
	gone("removed", removed)
	gone("replaced", replaced)
}

// TestPool_LikeMem does the same to a disk and to a pool that has to open a file nearly each time.
func TestPool_LikeMem(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		pool := vfs.NewPool(vfs.NewMem(vfs.MemOptions{}), rapid.IntRange(0, 3).Draw(t, "max"))
		w := &twins{real: vfs.NewMem(vfs.MemOptions{}), mem: pool}
		t.Repeat(w.actions())
		w.tree(t, ".")
		for _, f := range w.files {
			w.compare(t, f, 0, 40_000)
		}
	})
}

// TestPool_Goroutines reads, writes, syncs and renames at the same time.
func TestPool_Goroutines(t *testing.T) {
	p := newPooled(t, 4)
	const readers, files, rounds = 6, 24, 400
	var open [files]vfs.File
	for i := range open {
		open[i] = p.put(fmt.Sprintf("%04d", i))
	}
	var all sync.WaitGroup
	run := func(do func(i int) error) {
		all.Go(func() {
			for i := range rounds {
				if err := do(i); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for r := range readers {
		run(func(i int) error {
			n := (i*7 + r*5) % files
			b := make([]byte, 4)
			if _, err := open[n].ReadAt(b, 0); err != nil || string(b) != fmt.Sprintf("%04d", n) {
				return fmt.Errorf("file %d holds %q: %w", n, b, err)
			}
			return nil
		})
	}
	run(func(i int) error {
		f := open[i%files]
		if _, err := f.WriteAt([]byte("later"), 4); err != nil {
			return err
		}
		return f.Sync()
	})
	run(func(i int) error {
		if err := p.pool.Rename("0003", "moved"); err != nil {
			return err
		}
		return p.pool.Rename("moved", "0003")
	})
	run(func(i int) error {
		f, err := p.pool.Open(fmt.Sprint("new", i), vfs.Write|vfs.Create)
		if err != nil {
			return err
		}
		return errors.Join(p.pool.Remove(fmt.Sprint("new", i)), f.Close())
	})
	all.Wait()
	// Besides the four, each goroutine may hold one file.
	if open, most, _ := p.below.Count(); open > 4 || most > 4+readers+3 {
		t.Errorf("%d files are open, and %d were at most", open, most)
	}
}
