package vfs_test

import (
	"runtime"
	"testing"

	"sierradb/vfs"
)

func TestBoot_ChangesWithThePageCache(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	first := vfs.Boot(fs)
	fs.Kill()
	if first == "" || vfs.Boot(fs) != first {
		t.Errorf("%q, and %q after the end of a process", first, vfs.Boot(fs))
	}
	fs.PowerCut(nil, vfs.CutLosesAll)
	if vfs.Boot(fs) == first {
		t.Errorf("%q before and after a power cut", first)
	}
}

func TestBoot_OfTheSystem(t *testing.T) {
	boot := func(root string) string {
		fs, err := vfs.OpenOS(root)
		if err != nil {
			t.Fatal(err)
		}
		return vfs.Boot(fs)
	}
	dir := t.TempDir()
	first := boot(dir)
	if runtime.GOOS != "linux" || first == "" {
		t.Skip("this system does not name its boots and mounts")
	}
	if again, other := boot(dir), boot("/proc"); again != first || other == first {
		t.Errorf("%q, then %q, and %q on another mount", first, again, other)
	}
}
