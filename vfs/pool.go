package vfs

import (
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
)

// Pool is a file system whose files need few descriptors. A file that its caller has open is closed below while it
// is idle, the one that was not used for longest first, and opened again when it is used.
//
// A file stays open while an operation runs on it, from a write or a cut until a sync that covers it, after a failed
// sync, and while it is locked: Linux reports that it could not write a page only to descriptors that were open then.
// If all files have to stay open, there are more than the pool should have, up to the limit of the process. At that
// limit the pool syncs changed files itself, so that one batch can write to more files than there are descriptors.
//
// A File is always the file that was opened, whatever its name is by now. The Pool sees to that if its own methods
// rename or remove files. If another program does so, operations on a file that is closed at that moment return an
// error, also when there is another file of that name.
type Pool struct {
	fs  FS
	max int

	names sync.RWMutex // guards the names of files: no file is opened while names change
	mu    sync.Mutex   // taken last; guards what follows
	files []*poolFile  // those that callers have open; below, the first ones are open
	open  int          // number of the files that are open below
	busy  int          // number of the files that are being opened or closed below
	hand  int          // where the search for an idle file goes on
}

// NewPool returns fs with files of which about max are open at the same time.
func NewPool(fs FS, max int) *Pool { return &Pool{fs: fs, max: max} }

// Open implements [FS].
func (p *Pool) Open(name string, flag Flag) (File, error) {
	p.names.RLock()
	defer p.names.RUnlock()
	f := &poolFile{pool: p, name: name, flag: flag &^ (Create | Excl)}
	if err := p.openBelow(f, flag); err != nil {
		return nil, err
	}
	return f, nil
}

// openBelow opens the file of f, and adds f to the files if it is new.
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
	if f.file == nil {
		f.place = len(p.files)
		p.files = append(p.files, f)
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

// closeIdle closes the file that was not used for longest, or about that: it passes over each file once that was used
// since it came by. It returns false if none is idle. Other files may be opened while it closes one.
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
			p.mu.Unlock()
			file.Close() // nothing is unsynced, so that an error means nothing
			p.mu.Lock()
			p.busy--
			return true
		}
		p.hand++
	}
	return false
}

// namesakes returns the other files with the name of f that are open below.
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

// move exchanges the places of f and of the file at a place.
func (p *Pool) move(f *poolFile, place int) {
	other := p.files[place]
	p.files[f.place], p.files[place] = other, f
	f.place, other.place = place, f.place
}

// remove removes f, which its caller closes, and returns its file, or nil if that is closed.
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
	last := len(p.files) - 1
	p.move(f, last)
	p.files[last] = nil
	p.files = p.files[:last]
	return file
}

// retry runs an operation that needs a descriptor. While there is none, it closes idle files, and then makes
// changed files idle.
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

// syncOne syncs a file that only its unsynced changes keep open. It returns false if there is none.
func (p *Pool) syncOne() bool {
	p.mu.Lock()
	open := slices.Clone(p.files[:p.open])
	p.mu.Unlock()
	return slices.ContainsFunc(open, (*poolFile).syncEarly)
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
	for _, f := range p.files {
		if rest, ok := strings.CutPrefix(f.name, from); ok && !f.nameless && (rest == "" || rest[0] == '/') {
			f.name = to + rest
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

// takeName runs an operation that takes a name from the files that have it. They stay open from then on, since they
// can't be found any more.
func (p *Pool) takeName(name string, run func() error) error {
	var files, held []*poolFile
	p.mu.Lock()
	for _, f := range p.files {
		if f.name == name && !f.nameless {
			files = append(files, f)
		}
	}
	p.mu.Unlock()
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
	for _, f := range files {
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
	return p.retry(func() error { return p.fs.SyncDir(dir) })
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
