//go:build !portable

package vfs

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"sierradb/internal/testkit/testenv"
)

func createIn(t *testing.T, dir, name string) File {
	t.Helper()
	fs, err := OpenOS(dir)
	if err != nil {
		t.Fatal(err)
	}
	f, err := NewPool(fs, 1).Open(name, Write|Create)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

func TestAllocated_LeavesOutHoles(t *testing.T) {
	f := createIn(t, t.TempDir(), "sparse")
	if err := f.Truncate(1 << 20); err != nil {
		t.Fatal(err)
	}
	if bytes, known := Allocated(f); !known || bytes >= 1<<19 {
		t.Errorf("a hole of 1 MiB takes %d bytes; known: %t", bytes, known)
	}
}

func TestReserveInPieces(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var pieces [][2]int64
	allocate := func(off, n int64) error {
		pieces = append(pieces, [2]int64{off, n})
		return nil
	}
	if err := reserveInPieces(int(f.Fd()), 1<<62, allocate); err != unix.ENOSPC || len(pieces) > 0 {
		t.Fatalf("more than the disk has: %v after %d pieces", err, len(pieces))
	}
	if err := f.Truncate(reservePiece); err != nil {
		t.Fatal(err)
	}
	err = reserveInPieces(int(f.Fd()), reservePiece+5, allocate)
	if want := [][2]int64{{0, reservePiece}, {reservePiece, 5}}; err != nil || !slices.Equal(pieces, want) {
		t.Errorf("%v with the pieces %v, want %v", err, pieces, want)
	}
}

// TestPreallocate_OnXFS grows a file that is larger than the free space.
func TestPreallocate_OnXFS(t *testing.T) {
	image, dir := filepath.Join(t.TempDir(), "image"), t.TempDir()
	const script = `truncate -s 320M "$0" && mkfs.xfs -q -K "$0" && mount -o loop "$0" "$1"`
	if out, err := exec.Command("sh", "-c", script, image, dir).CombinedOutput(); err != nil {
		testenv.Missing(t, "XFS can't be mounted here, which needs root and mkfs.xfs: %v: %s", err, out)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	free, err := FreeSpace(dir)
	if err != nil {
		t.Fatal(err)
	}
	f, quarter := createIn(t, dir, "segment"), int64(free/4)
	if err := errors.Join(f.Preallocate(2*quarter), f.Preallocate(3*quarter)); err != nil {
		t.Fatal(err)
	}
	err = f.Preallocate(5 * quarter)
	if size, _ := f.Size(); !errors.Is(err, ErrNoSpace) || size != 3*quarter {
		t.Errorf("beyond the size of the disk: %v, and the file has %d bytes instead of %d", err, size, 3*quarter)
	}
}
