package main

import (
	"syscall"
	"time"
	"unsafe"
)

// processClock reads the clock of clock_getcpuclockid(3). The times in /proc have steps of 10 ms, which is too coarse
// for short rounds and for idle nodes.
func processClock(pid int) (used time.Duration, ok bool) {
	const scheduled = 2 // CPUCLOCK_SCHED in the kernel's encoding of such a clock
	clock := ^pid<<3 | scheduled
	var now syscall.Timespec
	_, _, errno := syscall.Syscall(syscall.SYS_CLOCK_GETTIME, uintptr(clock), uintptr(unsafe.Pointer(&now)), 0)
	return time.Duration(now.Nano()), errno == 0
}
