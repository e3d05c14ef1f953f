//go:build !linux

package clients

import "syscall"

// useSmallBuffers changes nothing, because only Linux lets a listener set the size of its segments.
func useSmallBuffers(string, string, syscall.RawConn) error { return nil }
