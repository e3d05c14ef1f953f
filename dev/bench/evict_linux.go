package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// evict removes files from the page cache as a lack of memory would, including the pages that a process has mapped.
func evict(pid int, files []string) error {
	// The kernel skips pages that another core has just used. A pass makes all cores release those for the next one.
	const passes = 3
	for range passes {
		if err := evictOnce(pid, files); err != nil {
			return err
		}
	}
	return nil
}

func evictOnce(pid int, files []string) error {
	if err := pageOut(pid, files); err != nil {
		return fmt.Errorf("evict the mapped files of process %d: %w", pid, err)
	}
	for _, path := range files {
		f, err := os.Open(path)
		if err == nil {
			err = errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // index files are merged meanwhile
			return fmt.Errorf("evict %s: %w", path, err)
		}
	}
	return nil
}

func pageOut(pid int, files []string) error {
	process, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return err
	}
	defer unix.Close(process)
	for line := range strings.Lines(readProc(fmt.Sprintf("/proc/%d/maps", pid))) {
		_, path, _ := strings.Cut(strings.TrimSpace(line), " /")
		if !slices.Contains(files, "/"+path) {
			continue
		}
		var start, end uintptr
		if _, err := fmt.Sscanf(line, "%x-%x", &start, &end); err != nil {
			return err
		}
		span := unix.RemoteIovec{Base: start, Len: int(end - start)}
		_, _, errno := unix.Syscall6(unix.SYS_PROCESS_MADVISE, uintptr(process), uintptr(unsafe.Pointer(&span)), 1,
			unix.MADV_PAGEOUT, 0, 0)
		if errno != 0 && errno != unix.ENOMEM { // ENOMEM: the file was unmapped meanwhile
			return errno
		}
	}
	return nil
}
