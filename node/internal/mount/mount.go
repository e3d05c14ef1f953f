// Package mount lets this module's tests open a real node on a file system of their own, without a public option.
package mount

import (
	"context"

	"sierradb/vfs"
)

type key struct{}

// With returns a context with which node.OpenContext uses disk in place of a directory.
func With(ctx context.Context, disk vfs.FS) context.Context {
	return context.WithValue(ctx, key{}, disk)
}

// From returns the file system that was passed to [With], or nil.
func From(ctx context.Context) vfs.FS {
	disk, _ := ctx.Value(key{}).(vfs.FS)
	return disk
}
