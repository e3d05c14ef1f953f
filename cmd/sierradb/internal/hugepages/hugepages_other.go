//go:build !linux

package hugepages

import "context"

// Prepare returns a function that does nothing on this system.
func Prepare() func(context.Context) { return func(context.Context) {} }
