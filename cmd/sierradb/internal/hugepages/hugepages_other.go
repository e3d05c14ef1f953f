//go:build !linux

package hugepages

import "context"

// Maintain does nothing on this system.
func Maintain(context.Context) {}
