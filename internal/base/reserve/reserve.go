// Package reserve keeps disk space for deletions, moves of replicas and rebuilds, so that a full disk can free itself.
//
// The space belongs to a preallocated file, where no other program can take it. It is released for as long as a record
// of a deletion, a compaction, a change of members or a map needs it. Meanwhile the appends of clients have to leave
// that much free. On a file system that allocates nothing in advance, they always have to.
//
// That one rule for appends always applies, so a node has no mode for a full disk that it would have to enter and
// leave. A follower has to write its log in order, so it may use half of the reserve for the clients' events that
// precede a deletion or a change of members. The reserve has the largest of these sizes:
//
//   - twice the size of the largest index file, so that this file can be rebuilt;
//   - in a cluster, up to 8 MiB, or 32 KiB for each bucket, for changes of members;
//   - the size of a segment, from the store's first deletion or retention policy on.
//
// The reserve can't help a follower that lags by more events than it has room for. Another program can also take the
// released space while a compaction runs.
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
// given Want, WantWithoutDeletions or Claim.
type Reserve struct {
	// OnUnallocated is called once if the file turns out to hold no space. It may be nil.
	OnUnallocated func()

	fs vfs.FS

	mu       sync.Mutex
	size     int64 // that the file should have
	length   int64 // of the file
	held     int64 // the bytes of the disk that the file holds: its length, unless it has holes
	opened   bool  // length and held are known
	useless  bool  // the file system allocates nothing in advance
	claimed  bool  // a compaction uses the space
	packing  bool  // a bucket packs a segment
	stored   int64 // the sum of byBucket
	byBucket map[int]int64

	missing      atomic.Int64 // size less held
	short        atomic.Bool
	forDeletions atomic.Bool
	untilCheck   atomic.Int64 // bytes that Allows grants before it looks at the file again
}

// Unallocated reports that the file system gives the reserve no space of its own, as ZFS does.
type Unallocated struct{}

// New returns the reserve in a data directory. It touches no file before [Reserve.Want].
func New(fs vfs.FS) *Reserve { return &Reserve{fs: fs, byBucket: make(map[int]int64)} }

// Want raises the reserve to some bytes, as far as its share of the disk allows. Each bucket with deletions calls it
// now and then, with the bytes that it has stored.
func (r *Reserve) Want(bytes int64, bucket int, stored int64) {
	r.forDeletions.Store(true)
	r.WantWithoutDeletions(bytes, bucket, stored)
}

// WantWithoutDeletions is Want for a bucket that needs the space only for moves and rebuilds.
func (r *Reserve) WantWithoutDeletions(bytes int64, bucket int, stored int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.open()
	r.stored += stored - r.byBucket[bucket]
	r.byBucket[bucket] = stored
	usable := r.free() + r.held
	r.size = max(r.size, r.held, min(bytes, (usable+r.stored)/diskShare)&^(page-1))
	r.missing.Store(r.size - r.held)
	r.short.Store(usable < 2*r.size)
}

// ServesDeletions reports whether some bucket wants the reserve for deletions.
func (r *Reserve) ServesDeletions() bool { return r != nil && r.forDeletions.Load() }

// open finds out what an earlier process has left of the file.
func (r *Reserve) open() {
	if !r.opened {
		r.opened = r.measure() == nil
		r.size = max(r.size, r.held)
	}
}

// Refill takes back a part of what the file lacks, unless a compaction uses that.
func (r *Reserve) Refill() {
	if r == nil || r.missing.Load() <= 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.claimed || r.useless {
		return
	}
	grown := min(r.size, (r.held+min(r.free(), refillMax))&^(page-1))
	if grown <= r.held {
		return
	}
	if r.change(func(f vfs.File) error { return f.Preallocate(grown) }) == nil { // else the next call tries again
		r.expect(grown)
	}
	r.missing.Store(r.size - r.held)
}

// expect gives the file up if it lacks most of the bytes that were allocated for it.
func (r *Reserve) expect(allocated int64) {
	if r.useless || 2*r.held >= min(allocated, r.length) {
		return
	}
	r.useless = true
	r.release()
	if r.OnUnallocated != nil {
		r.OnUnallocated()
	}
}

// check looks whether the file still holds its space. A file system that compresses drops written zeros only later.
func (r *Reserve) check() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if before := r.held; before > 0 && r.measure() == nil {
		r.expect(before)
		r.missing.Store(r.size - r.held)
	}
	r.untilCheck.Store(r.held)
}

// free returns the free bytes of the disk, or very many if it does not say.
func (r *Reserve) free() int64 {
	free, err := r.fs.Free(".")
	if err != nil {
		return 1 << 60
	}
	return int64(min(free, 1<<60))
}

func (r *Reserve) measure() error { return r.change(func(vfs.File) error { return nil }) }

// change changes the file, and notes its length and what it holds.
func (r *Reserve) change(how func(vfs.File) error) error {
	f, err := r.fs.Open(Name, vfs.Write|vfs.Create)
	if err != nil {
		return err
	}
	err = how(f)
	length, sizeErr := f.Size()
	if sizeErr == nil {
		r.length, r.held = length, length
		if allocated, known := vfs.Allocated(f); known {
			r.held = min(length, allocated)
		}
	}
	return errors.Join(err, sizeErr, f.Close())
}

// IsShort reports whether the disk had less space left beside the reserve than the reserve itself has.
func (r *Reserve) IsShort() bool { return r != nil && r.short.Load() }

// Allows reports whether an append of a client, or packing, may take so many more bytes.
func (r *Reserve) Allows(bytes int64) bool {
	if r == nil {
		return true
	}
	if r.untilCheck.Add(-bytes) < 0 {
		r.check()
	}
	return r.missing.Load() <= 0 || r.free()-bytes >= r.missing.Load()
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

// Lend runs write, which replaces a small file. If the disk is full, it runs write again in the space of the reserve.
func (r *Reserve) Lend(write func() error) error {
	err := write()
	if r == nil || !errors.Is(err, vfs.ErrNoSpace) {
		return err
	}
	if !r.releaseAny() {
		return err
	}
	err = write()
	r.Refill()
	return err
}

// releaseAny releases the space, even before a bucket has wanted it, and reports whether there was any.
func (r *Reserve) releaseAny() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.open()
	held := r.held
	r.release()
	return held > 0
}

func (r *Reserve) release() {
	r.missing.Store(r.size) // first, or an append could take the space
	if r.length > 0 {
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
