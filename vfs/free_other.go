//go:build !darwin && !linux && !windows

package vfs

import "math"

// freeSpace reports unlimited space, since it is unknown. There are no releases for these systems.
func freeSpace(string) (uint64, error) { return math.MaxInt64, nil }
