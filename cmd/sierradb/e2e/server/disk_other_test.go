//go:build !linux

package server

import "testing"

func smallDisk(t *testing.T, _ int) (dir string, resize func(mib int)) {
	t.Helper()
	t.Skip("a small file system can be mounted only on Linux")
	return "", nil
}
