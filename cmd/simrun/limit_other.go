//go:build !linux

package main

import "time"

func limitMemory(uint64) error { return nil }

// usedCPU is not measured here, so only the limit of real time ends a run.
func usedCPU() time.Duration { return 0 }
