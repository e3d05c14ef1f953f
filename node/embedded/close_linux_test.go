package embedded_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sierradb/client"
	"sierradb/node/embedded"
)

// A program must be able to unmount the volume of a store that it has closed.
func TestClose_LeavesNoDescriptorOpen(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	must(t, err)
	wantNoneOpen := func(after string) {
		t.Helper()
		descriptors, err := filepath.Glob("/proc/self/fd/*")
		must(t, err)
		for _, d := range descriptors {
			if target, _ := os.Readlink(d); strings.HasPrefix(target, dir) {
				t.Errorf("%s is open after %s", target, after)
			}
		}
	}
	for _, addr := range []string{"", "127.0.0.1:0"} { // the first creates the store
		s := open(t, dir+"/store", addr)
		_, err = s.Client.Append(t.Context(), client.NewEvent{Stream: "order-1", Name: "Paid"})
		must(t, err)
		must(t, s.Close())
		wantNoneOpen("Close")
	}
	other := small
	other.Buckets++
	if _, err := embedded.Open(dir+"/store", embedded.Options{Node: other}); err == nil {
		t.Fatal("the store opens with another number of buckets")
	}
	wantNoneOpen("an Open that has failed")
}
