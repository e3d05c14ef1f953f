package vfs

import (
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Pool is a file system that limits how many file descriptors its files use. While a caller holds a File but does not
// use it, the pool may close the underlying file, and reopens it on the next use. The pool chooses the file to close
// with the clock (second chance) algorithm, which approximates "least recently used".
//
// An underlying file stays open while an operation runs on it, from a write or truncation until a sync that covers the
// change, after a failed sync, and while it is locked. The reason is that Linux reports a failed writeback only to
// descriptors that were open at the time. If no file can be closed, the pool exceeds its maximum, up to the limit of
// the process. At that limit the pool syncs changed files itself, so that one batch can write to more files than there
// are descriptors.
//
// A File always refers to the file that was opened, even after the Pool's own methods have renamed or removed that
// file. If another program renames or removes a file whose descriptor is closed at that moment, operations on the File
// return an error, even if a new file has the same name.
type Pool struct {
	// Watcher is told of each sync. It may be nil, and must be set before the Pool is used.
	Watcher SyncWatcher

	patience atomic.Int64 // see SetPatience
	overdue  atomic.Int32 // syncs that have outlasted it

	fs  FS
	max int

	names sync.RWMutex // guards the names of files: no file is opened while names change
	mu    sync.Mutex   // taken last; guards what follows
	files []*poolFile  // all files that callers hold; files[:open] have a descriptor
	open  int          // number of the files that have a descriptor
	busy  int          // number of the underlying files that are being opened or closed
	hand  int          // the hand of the clock: the index in files where closeIdle goes on
	named poolNames    // those of files that have a name
}

// NewPool returns a Pool over fs that keeps at most about max descriptors open.
func NewPool(fs FS, max int) *Pool { return &Pool{fs: fs, max: max} }

// SetPatience limits how long an operation waits for a sync that the pool makes to free a descriptor. After that time
// the operation fails with ErrOpenFiles, and so do others until the sync has ended. At first there is no limit.
func (p *Pool) SetPatience(d time.Duration) { p.patience.Store(int64(d)) }

// Open implements [FS].
func (p *Pool) Open(name string, flag Flag) (File, error) {
	p.names.RLock()
	defer p.names.RUnlock()
	f := &poolFile{pool: p, name: name, opened: name, flag: flag &^ (Create | Excl)}
	if err := p.openBelow(f, flag); err != nil {
		return nil, err
	}
	return f, nil
}

// openBelow opens the underlying file of f, and adds f to p.files if f is new.
func (p *Pool) openBelow(f *poolFile, flag Flag) error {
	p.mu.Lock()
	p.busy++
	p.mu.Unlock()
	p.trim()
	var file File
	err := p.retry(func() (err error) {
		file, err = p.fs.Open(f.name, flag)
		return err
	})
	if err == nil {
		err = f.identify(file)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.busy--
	if err != nil {
		return err
	}
	if !f.inPool {
		f.inPool, f.place = true, len(p.files)
		p.files = append(p.files, f)
		p.named.add(f)
	}
	p.move(f, p.open)
	p.open++
	f.file = file
	f.state.Add(isOpen)
	return nil
}

// trim closes idle files while more than max are open.
func (p *Pool) trim() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.open+p.busy > p.max && p.closeIdle() {
	}
}

// closeIdle closes one idle file, and returns false if no file is idle. It is the clock algorithm: the hand clears the
// used bit of each file that it passes, and stops at an idle file whose bit was clear already. Two turns therefore
// suffice. The caller holds p.mu, which closeIdle releases during the close.
func (p *Pool) closeIdle() bool {
	for range 2 * p.open {
		if p.hand >= p.open {
			p.hand = 0
		}
		f := p.files[p.hand]
		if !f.used.Swap(false) && f.state.CompareAndSwap(isOpen, 0) {
			p.open--
			p.busy++
			p.move(f, p.open)
			file := f.file
			f.file = nil // which would keep 300 bytes for each old segment
			p.mu.Unlock()
			file.Close() // nothing is unsynced, so an error loses no data
			p.mu.Lock()
			p.busy--
			return true
		}
		p.hand++
	}
	return false
}

// namesakes returns the other files that have the name of f and a descriptor.
func (p *Pool) namesakes(f *poolFile) (others []*poolFile) {
	p.names.RLock()
	defer p.names.RUnlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, other := range p.files[:p.open] {
		if other != f && other.name == f.name {
			others = append(others, other)
		}
	}
	return others
}

// move swaps f with the file at index place of p.files.
func (p *Pool) move(f *poolFile, place int) {
	other := p.files[place]
	p.files[f.place], p.files[place] = other, f
	f.place, other.place = place, f.place
}

// remove takes f out of the pool when its caller closes it. It returns the underlying file, or nil if that is closed.
func (p *Pool) remove(f *poolFile) File {
	p.mu.Lock()
	defer p.mu.Unlock()
	var file File
	if f.place < p.open {
		file = f.file
		f.state.Add(-isOpen)
		p.open--
		p.move(f, p.open)
	}
	if !f.nameless {
		p.named.remove(f)
	}
	last := len(p.files) - 1
	p.move(f, last)
	p.files[last] = nil
	p.files = p.files[:last]
	return file
}

// retry runs an operation that needs a descriptor. While the process has no descriptor left, retry closes an idle file,
// or else syncs a changed file to make it idle, and runs the operation again.
func (p *Pool) retry(run func() error) error {
	for {
		err := run()
		if !errors.Is(err, ErrOpenFiles) {
			return err
		}
		p.mu.Lock()
		closed := p.closeIdle()
		p.mu.Unlock()
		if !closed && !p.syncOne() {
			return err
		}
	}
}

// syncOne syncs a file that only its unsynced changes keep open. It returns false if there is none, or if the disk is
// too slow.
func (p *Pool) syncOne() bool {
	if p.overdue.Load() > 0 {
		return false
	}
	p.mu.Lock()
	open := slices.Clone(p.files[:p.open])
	p.mu.Unlock()
	return slices.ContainsFunc(open, (*poolFile).syncEarly)
}

// awaitEarly runs such a sync, and waits for it as long as SetPatience allows.
func (p *Pool) awaitEarly(sync func()) {
	patience := time.Duration(p.patience.Load())
	if patience == 0 {
		sync()
		return
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		sync()
	}()
	select {
	case <-ended:
	case <-time.After(patience):
		p.overdue.Add(1)
		go func() {
			<-ended
			p.overdue.Add(-1)
		}()
	}
}

// Rename implements [FS].
func (p *Pool) Rename(from, to string) error {
	p.names.Lock()
	defer p.names.Unlock()
	if from == to {
		return p.fs.Rename(from, to)
	}
	if err := p.takeName(to, func() error { return p.fs.Rename(from, to) }); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	moved := p.named.with(from)
	if p.named.below[from] > 0 { // only the rename of a directory looks at all files
		moved = p.files
	}
	for _, f := range moved {
		if rest, ok := strings.CutPrefix(f.name, from); ok && !f.nameless && (rest == "" || rest[0] == '/') {
			p.named.remove(f)
			f.name = to + rest
			p.named.add(f)
		}
	}
	return nil
}

// Remove implements [FS].
func (p *Pool) Remove(name string) error {
	p.names.Lock()
	defer p.names.Unlock()
	return p.takeName(name, func() error { return p.fs.Remove(name) })
}

// takeName runs an operation that removes or replaces the file with a name. Files that callers hold under that name
// keep their descriptors from then on, since they could not be reopened.
func (p *Pool) takeName(name string, run func() error) error {
	p.mu.Lock()
	files := p.named.with(name)
	p.mu.Unlock()
	var held []*poolFile
	var err error
	for _, f := range files {
		if _, err = f.hold(); err == nil {
			held = append(held, f)
		} else if errors.Is(err, errReplaced) || errors.Is(err, ErrClosed) {
			err = nil // the file is lost already
		} else {
			break
		}
	}
	if err == nil {
		err = run()
	}
	if err != nil {
		for _, f := range held {
			f.release()
		}
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, f := range files {
		p.named.remove(f)
		f.nameless = true
	}
	return nil
}

// MkdirAll implements [FS].
func (p *Pool) MkdirAll(dir string) error { return p.fs.MkdirAll(dir) }

// List implements [FS].
func (p *Pool) List(dir string) (names []string, err error) {
	err = p.retry(func() (err error) {
		names, err = p.fs.List(dir)
		return err
	})
	return names, err
}

// SyncDir implements [FS].
func (p *Pool) SyncDir(dir string) error {
	return p.watch(dir, func() error {
		return p.retry(func() error { return p.fs.SyncDir(dir) })
	})
}

// SyncWatcher follows the syncs of a [Pool]. It is called by many goroutines.
type SyncWatcher interface {
	// SyncBegins returns a number, which SyncEnds gets when the sync of that file or directory has ended.
	SyncBegins(name string) int
	SyncEnds(number int)
}

func (p *Pool) watch(name string, sync func() error) error {
	if p.Watcher != nil {
		defer p.Watcher.SyncEnds(p.Watcher.SyncBegins(name))
	}
	return sync()
}

// Lock implements [FS]. The lock has a descriptor of its own.
func (p *Pool) Lock(name, owner string) (lock io.Closer, err error) {
	err = p.retry(func() (err error) {
		lock, err = p.fs.Lock(name, owner)
		return err
	})
	return lock, err
}

// Free implements [FS].
func (p *Pool) Free(dir string) (uint64, error) { return p.fs.Free(dir) }
