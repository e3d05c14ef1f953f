//go:build darwin || linux

package vfs

import (
	"go/build"
	"os/exec"
	"strconv"
	"strings"
	"testing"
)

// TestFreeSpace compares with the size of the disk, since other programs change what is free.
func TestFreeSpace(t *testing.T) {
	dir := t.TempDir()
	out, err := exec.Command("df", "-Pk", dir).Output()
	if err != nil {
		t.Fatal(err)
	}
	_, row, _ := strings.Cut(string(out), "\n")
	kib, err := strconv.ParseUint(strings.Fields(row)[1], 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	if free, err := FreeSpace(dir); err != nil || free == 0 || free > kib<<10 {
		t.Errorf("FreeSpace = %d, %v on a disk of %d KiB", free, err, kib)
	}
	fs, err := OpenOS(dir)
	if err != nil {
		t.Fatal(err)
	}
	if size := DiskSize(NewPool(fs, 1)); size < kib<<9 || size > kib<<11 { // a pool of ZFS changes its size
		t.Errorf("DiskSize = %d on a disk of %d KiB", size, kib)
	}
}

// TestFreeSpace_Releases holds on any system what TestFreeSpace shows only where it runs.
func TestFreeSpace_Releases(t *testing.T) {
	for _, system := range []string{"darwin", "linux"} {
		target := build.Default
		target.GOOS = system
		if asks, err := target.MatchFile(".", "free_statfs.go"); !asks || err != nil {
			t.Errorf("the build for %s does not ask for the free space: %v", system, err)
		}
	}
}
