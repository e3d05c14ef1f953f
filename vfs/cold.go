package vfs

import (
	"errors"
	"slices"
)

// ErrCold is returned by [ReadNow] when the bytes are not in the page cache. Nothing is wrong with the file.
var ErrCold = errors.New("the read would wait for the disk")

// ReadNow is [File.ReadAt] for a reader that others wait for: it returns ErrCold instead of waiting for the disk. Where
// the system can't tell, that is a guess, so ErrCold may come again for bytes that have just been read. A file that has
// no such method is simply read.
func ReadNow(f File, p []byte, off int64) (int, error) {
	if c, ok := f.(interface {
		ReadNow([]byte, int64) (int, error)
	}); ok {
		return c.ReadNow(p, off)
	}
	return f.ReadAt(p, off)
}

// Prefetch asks the disk for some bytes, so that several reads are under way at once. It does not wait for those bytes,
// but may wait until the file is open. It is a hint, which only Linux takes.
func Prefetch(f File, off int64, size int) {
	if c, ok := f.(interface{ Prefetch(int64, int) }); ok {
		c.Prefetch(off, size)
	}
}

// Prepare asks the disk for what a [Prefetch] at an offset would have to wait for, such as the header of a closed file
// or the table of a packed one. A reader of many places prepares them all first.
func Prepare(f File, off int64) {
	if c, ok := f.(interface{ Prepare(int64) }); ok {
		c.Prepare(off)
	}
}

// An Attempt lets work that can be repeated read files without waiting for the disk. A cold read fails with [ErrCold],
// and is noted. If [Attempt.Misses] is not 0 afterwards, the caller discards the result, whether that shows the error
// or not. It has another goroutine call [Attempt.Load], and then repeats the work.
//
// The zero value is ready. A nil Attempt waits for the disk. One goroutine may use an Attempt at a time.
type Attempt struct {
	// Reads counts the reads, whether they were cold or not.
	Reads int

	missed []byteRange
	// loaded has what Load has read. The next read of it waits if it has to, and so gets the bytes or the real error.
	loaded map[byteRange]bool
}

type byteRange struct {
	file File
	off  int64
	size int
}

const (
	// PrefetchMax is how many reads one reader has under way at once. The reads of others wait behind them.
	PrefetchMax = 32
	// loadedMax is after how many cold reads an Attempt waits for the disk, so that its work ends in any case.
	loadedMax = 1024
	// loadBytes is the size of the largest buffer of Load.
	loadBytes = 64 << 10
)

// ReadAt reads from a file as [File.ReadAt] does, or returns ErrCold.
func (a *Attempt) ReadAt(f File, p []byte, off int64) (int, error) {
	if a == nil {
		return f.ReadAt(p, off)
	}
	wanted := byteRange{f, off, len(p)}
	if len(a.missed) == PrefetchMax || slices.Contains(a.missed, wanted) {
		return 0, ErrCold
	}
	a.Reads++
	if a.loaded != nil && (a.loaded[wanted] || len(a.loaded) >= loadedMax) {
		return f.ReadAt(p, off)
	}
	n, err := ReadNow(f, p, off)
	if err != nil && errors.Is(err, ErrCold) {
		a.missed = append(a.missed, wanted)
		return 0, ErrCold
	}
	return n, err
}

// Want adds bytes to the next Load that the repeated work will probably read.
func (a *Attempt) Want(f File, off int64, size int) {
	if wanted := (byteRange{f, off, size}); len(a.missed) < PrefetchMax && !slices.Contains(a.missed, wanted) {
		a.missed = append(a.missed, wanted)
	}
}

// Misses returns how many cold reads wait for Load.
func (a *Attempt) Misses() int { return len(a.missed) }

// Load brings the bytes of the cold reads into the page cache, side by side, and waits for them. It keeps none, and
// leaves all errors to the repeated work. So the files may have been changed or closed since.
func (a *Attempt) Load() {
	largest := 0
	for _, r := range a.missed {
		largest = max(largest, r.size)
	}
	if len(a.missed) > 1 {
		for _, r := range a.missed {
			Prepare(r.file, r.off)
		}
		for _, r := range a.missed {
			Prefetch(r.file, r.off, r.size)
		}
	}
	if a.loaded == nil {
		a.loaded = make(map[byteRange]bool)
	}
	buf := make([]byte, min(largest, loadBytes))
	for _, r := range a.missed {
		var err error
		for done := 0; done < r.size && err == nil; done += len(buf) {
			_, err = r.file.ReadAt(buf[:min(len(buf), r.size-done)], r.off+int64(done))
		}
		a.loaded[r] = true
	}
	a.missed = a.missed[:0]
}
