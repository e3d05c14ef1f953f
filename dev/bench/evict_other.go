//go:build !linux

package main

import "errors"

// evict can't remove files from the page cache of this system.
func evict(int, []string) error { return errors.ErrUnsupported }
