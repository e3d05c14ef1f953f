package vfs

import (
	"errors"
	"sync/atomic"
	"time"
)

// ReadNow is for [ReadNow].
func (f *osFile) ReadNow(p []byte, off int64) (int, error) {
	if len(p) == 0 || f.ReadCached(p, off) {
		return len(p), nil
	}
	if !f.guess.isUsed.Load() {
		switch n, err := f.view.readAt(f.f, p, off, readWithoutWait); err {
		case nil:
			return n, nil
		case ErrCold:
			return 0, err
		case errors.ErrUnsupported:
			f.guess.begin()
		} // an ordinary read finds the end of the file, or words the error
	}
	if f.guess.isCold() {
		return 0, ErrCold
	}
	return f.readBySystem(p, off)
}

// Prefetch is for [Prefetch].
func (f *osFile) Prefetch(off int64, size int) { prefetch(f.f, off, size) }

// coldGuess tells from the times of a file's last reads whether the next one will wait for the disk. It serves where no
// read can refuse to wait: with FUSE, NFS and ZFS, and on other systems than Linux.
type coldGuess struct {
	isUsed atomic.Bool
	doubts atomic.Int32 // how many quick reads it takes until the file counts as cached
}

const (
	// A read has waited for a disk if it took readSlow, and a nanosecond for each byte.
	readSlow = 150 * time.Microsecond
	// doubtsAtFirst is for a file of which nothing is known.
	doubtsAtFirst = 2
	// doubtsAfterSlow outlasts the quick reads that follow a prefetch.
	doubtsAfterSlow = 2 * PrefetchMax
)

func (g *coldGuess) begin() {
	g.doubts.Store(doubtsAtFirst)
	g.isUsed.Store(true)
}

func (g *coldGuess) isCold() bool { return g.doubts.Load() > 0 }

// note takes the time of a read of size bytes.
func (g *coldGuess) note(size int, took time.Duration) {
	if took >= readSlow+time.Duration(size) {
		g.doubts.Store(doubtsAfterSlow)
	} else if g.isCold() {
		g.doubts.Add(-1)
	}
}
