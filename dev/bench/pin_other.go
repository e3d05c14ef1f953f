//go:build !unix

package main

import "os"

// pin can't keep a file in the page cache on this system.
func pin(*os.File) (unpin func()) { return func() {} }
