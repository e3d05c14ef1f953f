//go:build !linux

package main

import "time"

// processClock can't tell the processor time of another process on this system.
func processClock(int) (used time.Duration, ok bool) { return 0, false }
