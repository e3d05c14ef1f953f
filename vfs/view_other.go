//go:build !linux || portable

package vfs

import "os"

// A view shows nothing here: each read is a system call.
type view struct{}

func (*view) readAt(f *os.File, p []byte, off int64, read readCall) (int, error) {
	return read(f, p, off)
}

func (*view) gather([]byte, []int64, int) int     { return 0 }
func (*view) copyAt(*os.File, []byte, int64) bool { return false }
func (*view) without(op func() error) error       { return op() }
