//go:build !unix

package vfs

func freeAbove() (n int, known bool) { return 0, false }
