//go:build unix

package main

import (
	"os"
	"syscall"
)

// pin keeps a file in the page cache until unpin is called. It does nothing if the process may lock no more memory.
func pin(f *os.File) (unpin func()) {
	info, err := f.Stat()
	if err != nil {
		return func() {}
	}
	pages, err := syscall.Mmap(int(f.Fd()), 0, int(info.Size()), syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		return func() {}
	}
	_ = syscall.Mlock(pages)
	return func() { _ = syscall.Munmap(pages) }
}
