package vfs

import "os"

// For tests of what only odd systems reach.
var (
	Sentinel   = sentinel
	WriteZeros = writeZeros
)

// HasIdentity reports whether a Pool can tell a file from a later one with its name.
func HasIdentity(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	return identify(f) != identity{}
}
