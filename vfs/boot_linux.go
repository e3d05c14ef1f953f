package vfs

import (
	"bytes"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Boot is for the function [Boot]. Since Linux 6.8 a mount has a number that no later one gets. Older kernels answer
// with one that they may use again.
func (o *osFS) Boot() string {
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	const mountID = unix.STATX_MNT_ID | unix.STATX_MNT_ID_UNIQUE
	var st unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, o.root, 0, mountID, &st); err != nil || st.Mask&mountID == 0 {
		return ""
	}
	return fmt.Sprintf("%s %d:%d %d", bytes.TrimSpace(boot), st.Dev_major, st.Dev_minor, st.Mnt_id)
}
