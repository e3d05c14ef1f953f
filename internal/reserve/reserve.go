// Package reserve keeps disk space for deletions, so that a full disk can free itself.
//
// The space belongs to a preallocated file, where no other program can take it. It is released for as long as a record
// of a deletion or a compaction needs it. Meanwhile the appends of clients have to leave that much free.
package reserve

import (
	"errors"
	"sync"
	"sync/atomic"

	"sierradb/vfs"
)

// Name is the name of the file in the data directory. Its content means nothing.
const Name = "reserve"

const (
	page = 4 << 10
	// diskShare is the largest part of the disk that is reserved: a twentieth.
	diskShare = 20
	// refillMax bounds one step: on some file systems, preallocating means writing zeros.
	refillMax = 32 << 20
)

// Reserve is that of a store. It is safe for concurrent use. A nil Reserve has no space, and must not be
// given Want or Claim.
type Reserve struct {
	fs vfs.FS

	mu       sync.Mutex
	size     int64 // that the file should have
	held     int64 // that it has
	opened   bool  // held is known
	claimed  bool  // a compaction uses the space
	packing  bool  // a bucket packs a segment
	stored   int64 // the sum of byBucket
	byBucket map[int]int64

	missing atomic.Int64 // size less held
	short   atomic.Bool
}

// New returns the reserve in a data directory. It touches no file before [Reserve.Want].
func New(fs vfs.FS) *Reserve { return &Reserve{fs: fs, byBucket: make(map[int]int64)} }

// Want raises the reserve to some bytes, as far as its share of the disk allows. Each bucket with deletions calls it
// now and then, with the bytes that it has stored.
func (r *Reserve) Want(bytes int64, bucket int, stored int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.opened {
		r.opened = r.change(func(vfs.File) error { return nil }) == nil
	}
	r.stored += stored - r.byBucket[bucket]
	r.byBucket[bucket] = stored
	usable := r.free() + r.held
	r.size = max(r.size, r.held, min(bytes, (usable+r.stored)/diskShare)&^(page-1))
	r.missing.Store(r.size - r.held)
	r.short.Store(usable < 2*r.size)
}

// Refill takes back a part of what the file lacks, unless a compaction uses that.
func (r *Reserve) Refill() {
	if r == nil || r.missing.Load() <= 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if grown := min(r.size, (r.held+min(r.free(), refillMax))&^(page-1)); grown > r.held && !r.claimed {
		_ = r.change(func(f vfs.File) error { return f.Preallocate(grown) }) // the next call tries again
		r.missing.Store(r.size - r.held)
	}
}

// free returns the free bytes of the disk, or very many if it does not say.
func (r *Reserve) free() int64 {
	free, err := r.fs.Free(".")
	if err != nil {
		return 1 << 60
	}
	return int64(min(free, 1<<60))
}

// change changes the file, and notes its size.
func (r *Reserve) change(how func(vfs.File) error) error {
	f, err := r.fs.Open(Name, vfs.Write|vfs.Create)
	if err != nil {
		return err
	}
	err = how(f)
	size, sizeErr := f.Size()
	if sizeErr == nil {
		r.held = size
	}
	return errors.Join(err, sizeErr, f.Close())
}

// IsShort reports whether the disk had less space left beside the reserve than the reserve itself has.
func (r *Reserve) IsShort() bool { return r != nil && r.short.Load() }

// Allows reports whether an append of a client, or packing, may take so many more bytes.
func (r *Reserve) Allows(bytes int64) bool {
	return r == nil || r.missing.Load() <= 0 || r.free()-bytes >= r.missing.Load()
}

// Fits reports whether the disk has so many bytes free beside the reserve. Unlike [Reserve.Allows] it also asks the
// disk while the reserve is whole.
func (r *Reserve) Fits(bytes int64) bool { return r == nil || r.free()-r.missing.Load() >= bytes }

// Spend releases the space for so many bytes, if at least some quarters of the reserve remain for compaction. It
// reports whether they may be written.
func (r *Reserve) Spend(bytes, quartersLeft int64) bool {
	if r == nil {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.size == 0 || r.free()+r.held-bytes < r.size/4*quartersLeft {
		return false
	}
	r.release()
	return true
}

func (r *Reserve) release() {
	r.missing.Store(r.size) // first, or an append could take the space
	if r.held > 0 {
		_ = r.change(func(f vfs.File) error { return f.Truncate(0) }) // what needs the space fails, and is tried again
	}
	r.missing.Store(r.size - r.held)
}

// Claim releases all of the space for one compaction, until [Reserve.Return]. It returns false while another has it.
func (r *Reserve) Claim() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.claimed {
		return false
	}
	r.claimed = true
	r.release()
	return true
}

// BeginPacking reports whether a bucket may write the packed copy of a segment of so many bytes, until
// [Reserve.EndPacking]. Only one bucket may at a time, and only if the disk has room beside the reserve for the copy
// and for as many bytes of appends.
func (r *Reserve) BeginPacking(bytes int64) bool {
	if r == nil {
		return true
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.packing || r.claimed || r.short.Load() || !r.Fits(2*bytes) {
		return false
	}
	r.packing = true
	return true
}

// EndPacking lets the next bucket pack.
func (r *Reserve) EndPacking() {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.packing = false
}

// Return ends a claim.
func (r *Reserve) Return() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.claimed = false
}
