//go:build !portable

package vfs

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Boot is for the function [Boot]. A container or a sandboxed service gets a new mount at each start, though the file
// system stays mounted and keeps its page cache. So the mount counts only where the kernel does not show the file
// system itself. Since Linux 6.8 a mount has a number that no later one gets; older kernels may use it again.
func (o *osFS) Boot() string {
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	const mountID = unix.STATX_MNT_ID | unix.STATX_MNT_ID_UNIQUE
	var st unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, o.root, 0, mountID, &st); err != nil {
		return ""
	}
	device := fmt.Sprintf("%d:%d", st.Dev_major, st.Dev_minor)
	volume := superblockOf("/sys", device)
	if volume == "" && st.Mask&mountID == 0 {
		return ""
	}
	return fmt.Sprintf("%s %s %s", bytes.TrimSpace(boot), device, cmp.Or(volume, fmt.Sprint(st.Mnt_id)))
}

// superblockOf identifies the ext4 or XFS file system on a device until it is unmounted everywhere, and is "" for
// others. The kernel makes a folder in sysfs for that time, and gives each such folder a new inode number.
func superblockOf(sysfs, device string) string {
	disk, err := os.Readlink(filepath.Join(sysfs, "dev", "block", device))
	if err != nil {
		return ""
	}
	for _, kind := range []string{"ext4", "xfs"} {
		var st unix.Stat_t
		if unix.Stat(filepath.Join(sysfs, "fs", kind, filepath.Base(disk)), &st) == nil {
			return fmt.Sprintf("%s-%d", kind, st.Ino)
		}
	}
	return ""
}
