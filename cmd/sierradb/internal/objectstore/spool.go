package objectstore

import (
	"errors"
	"maps"
	"slices"
	"sync"

	"sierradb/vfs"
)

// downloadsMax is how many objects a spool downloads ahead at a time. The rest of [RequestsMax] is for its reader, and
// for requests that hang.
const downloadsMax = 16

// A Spool downloads objects ahead of one reader, and keeps them in a directory, where a later process finds them too.
// It syncs nothing, so the reader must verify what it gets, and drop what is corrupt.
type Spool struct {
	store *Store

	mu        sync.Mutex // guards the fields below
	files     *spoolFiles
	queue     []string             // announced, and not begun yet
	downloads map[string]*download // under way, or done and not in a file
	running   int
	// limit bounds running. A failure halves it, since on a slow link parallel requests make each other time out.
	limit int
}

// A download is a request ahead of the reader.
type download struct {
	done   chan struct{}
	isDone bool
	data   []byte // nil after a failure
}

// NewSpool returns a spool in a directory of a disk, which it makes when it stores the first object.
func NewSpool(store *Store, disk vfs.FS, dir string) (*Spool, error) {
	files, err := openSpoolFiles(disk, dir)
	if err != nil {
		return nil, err
	}
	return &Spool{store: store, files: files, downloads: make(map[string]*download), limit: downloadsMax}, nil
}

// Announce names the object that the reader gets now, and those that follow. It replaces the announcement before. The
// objects wait in memory if the disk has no room, so the caller bounds their size.
func (s *Spool) Announce(now string, next []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.downloads, func(name string, d *download) bool {
		return d.isDone && name != now && !slices.Contains(next, name)
	})
	s.queue = next
	s.startDownloads()
}

func (s *Spool) startDownloads() {
	for len(s.queue) > 0 && s.running < s.limit {
		name := s.queue[0]
		s.queue = s.queue[1:]
		if s.downloads[name] != nil || s.files.has(name) {
			continue
		}
		d := &download{done: make(chan struct{})}
		s.downloads[name] = d
		s.running++
		go s.download(name, d)
	}
}

// download tries once. After a failure the reader asks for the object itself, so one request waits out an outage.
func (s *Spool) download(name string, d *download) {
	data, err := s.store.WithoutPauses().Get(name)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err == nil:
		d.data = data
		s.limit = min(s.limit+1, downloadsMax)
		if s.files.write(name, data) {
			delete(s.downloads, name)
		}
	case !errors.Is(err, vfs.ErrNotExist):
		s.limit = max(s.limit/2, 1)
		s.queue = nil
	}
	d.isDone = true
	close(d.done)
	s.running--
	s.startDownloads()
}

// Get is [Store.Get].
func (s *Spool) Get(name string) ([]byte, error) {
	if data := s.await(name); data != nil {
		return data, nil
	}
	data, err := s.store.Get(name)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files.write(name, data)
	return data, nil
}

// await returns an object that is here or on its way, or else nil.
func (s *Spool) await(name string) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.downloads[name]
	if d == nil {
		return s.files.read(name)
	}
	s.mu.Unlock()
	<-d.done
	s.mu.Lock()
	delete(s.downloads, name)
	return d.data
}

// Drop removes an object that is corrupt, or is not needed again.
func (s *Spool) Drop(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files.remove(s.files.pathOf(name))
}

// MakeRoom removes objects while the disk is nearly full. Whoever else writes to the disk calls it as it goes on.
func (s *Spool) MakeRoom() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files.makeRoom()
}

// Overflowed reports whether the disk has had no room for some object.
func (s *Spool) Overflowed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.files.overflowed
}

// Stop ends the writes to the directory, which stays. The requests that are under way end with the store.
func (s *Spool) Stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue = nil
	s.files.isStopped = true
}
