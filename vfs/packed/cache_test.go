package packed

import (
	"bytes"
	"math/rand/v2"
	"sync"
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
			_, hasFirst := f.recent.read(nil, 0, 0)
			_, hasSecond := f.recent.read(nil, 1, 0)
			if hasFirst != want || hasSecond != want {
				t.Fatalf("round %d: file %d of %d should keep its blocks: %t", round, i, len(files), want)
			}
		}
	}
}

func TestCache_ReusesNoBlockThatIsBeingRead(t *testing.T) {
	plain := content(1, 3*blockSize+100)
	var cache Cache
	f, err := cache.Open(diskWith(t, pack(t, plain, blockSize)), name, vfs.Read)
	must(t, err)
	var readers sync.WaitGroup
	for seed := range uint64(4) {
		readers.Go(func() {
			chance := rand.New(rand.NewPCG(seed, 0))
			got := make([]byte, blockSize/2)
			for range 500 {
				off := chance.IntN(len(plain) - len(got) + 1)
				if _, err := f.ReadAt(got, int64(off)); err != nil || !bytes.HasPrefix(plain[off:], got) {
					t.Errorf("the read at %d has returned other bytes, with the error %v", off, err)
					return
				}
			}
		})
	}
	readers.Wait()
}
