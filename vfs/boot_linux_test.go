//go:build !portable

package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestSuperblockOf(t *testing.T) {
	sysfs := t.TempDir()
	links, folder := filepath.Join(sysfs, "dev", "block"), filepath.Join(sysfs, "fs", "xfs", "dm-0")
	err := errors.Join(os.MkdirAll(links, 0o700), os.MkdirAll(folder, 0o700),
		os.Symlink("../../devices/virtual/block/dm-0", filepath.Join(links, "253:0")),
		os.Symlink("../../devices/virtual/block/dm-1", filepath.Join(links, "253:1")))
	if err != nil {
		t.Fatal(err)
	}
	mounted := superblockOf(sysfs, "253:0")
	if again := superblockOf(sysfs, "253:0"); mounted == "" || again != mounted {
		t.Errorf("one file system is called %q and %q", mounted, again)
	}
	if other, none := superblockOf(sysfs, "253:1"), superblockOf(sysfs, "0:45"); other != "" || none != "" {
		t.Errorf("another kind of file system is called %q, and one without a device %q", other, none)
	}
	if err := errors.Join(os.Rename(folder, folder+".old"), os.Mkdir(folder, 0o700)); err != nil {
		t.Fatal(err)
	}
	if got := superblockOf(sysfs, "253:0"); got == mounted {
		t.Errorf("it is still called %q after it was mounted again", got)
	}
}
