package packed

import (
	"bytes"
	"testing"

	"sierradb/vfs"
)

func TestCache_BoundsTheBlocksOfAllFiles(t *testing.T) {
	plain := content(1, 2*blockSize)
	fs := diskWith(t, pack(t, plain, blockSize))
	var cache Cache
	var files []*File
	for range cachedFiles + 10 {
		f, err := cache.Open(fs, name, vfs.Read)
		must(t, err)
		files = append(files, f.(*File))
	}
	for round := range 2 {
		for _, f := range files {
			got := make([]byte, 20)
			if _, err := f.ReadAt(got, blockSize-10); err != nil || !bytes.HasPrefix(plain[blockSize-10:], got) {
				t.Fatalf("round %d: read %x: %v", round, got, err)
			}
		}
		for i, f := range files {
			want := i >= len(files)-cachedFiles
			if (f.recent.find(0) != nil) != want || (f.recent.find(1) != nil) != want {
				t.Fatalf("round %d: file %d of %d should keep its blocks: %t", round, i, len(files), want)
			}
		}
	}
}
