//go:build unix

package vfs

import "syscall"

// freeAbove returns how many descriptors of the process's limit lie above the one that the next open would get, which
// is the lowest free one. known is false if the system does not tell.
func freeAbove() (n int, known bool) {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return 0, false
	}
	// The Go runtime sees to it that the standard descriptors are open. ForkLock keeps the copy from a child process.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	next, err := syscall.Dup(syscall.Stdin)
	if err != nil {
		return 0, err == syscall.EMFILE
	}
	syscall.Close(next)
	return int(min(uint64(limit.Cur), 1<<30)) - next - 1, true
}
