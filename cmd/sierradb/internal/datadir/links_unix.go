//go:build unix

package datadir

import (
	"os"
	"syscall"
)

// HasLinks reports whether a change of a file may show under another name: the file has several hard links, or is a
// symbolic link.
func HasLinks(name string) bool {
	st, err := os.Lstat(name)
	return err != nil || !st.Mode().IsRegular() || st.Sys().(*syscall.Stat_t).Nlink > 1
}
