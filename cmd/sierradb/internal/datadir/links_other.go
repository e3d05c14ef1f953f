//go:build !unix

package datadir

// HasLinks reports whether a change of a file may show under another name. The system does not say, so it may.
func HasLinks(string) bool { return true }
