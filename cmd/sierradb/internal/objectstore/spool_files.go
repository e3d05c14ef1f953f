package objectstore

import (
	"container/list"
	"errors"
	"path"
	"strings"

	"sierradb/internal/recovery/archive"
	"sierradb/vfs"
)

// marginMax is the most space that a spool leaves free. On a small disk it leaves a tenth of what it has found free.
const marginMax = 1 << 30

// spoolFiles are the objects that a [Spool] has on disk. Each can be downloaded again, so a file that can't be written
// or read is no error.
type spoolFiles struct {
	disk   vfs.FS
	dir    string
	margin uint64
	byPath map[string]*list.Element
	// order has the paths, the one that was used last in front. A reader goes through the logs in circles, so it needs
	// that one last.
	order      list.List
	overflowed bool
	isStopped  bool
}

func openSpoolFiles(disk vfs.FS, dir string) (*spoolFiles, error) {
	free, err := disk.Free(".")
	if err != nil {
		return nil, err
	}
	names, err := disk.List(dir)
	if err != nil && !errors.Is(err, vfs.ErrNotExist) {
		return nil, err
	}
	s := &spoolFiles{disk: disk, dir: dir, margin: min(free/10, marginMax), byPath: make(map[string]*list.Element)}
	for _, name := range names {
		file := path.Join(dir, name)
		s.byPath[file] = s.order.PushFront(file)
	}
	return s, nil
}

func (s *spoolFiles) pathOf(object string) string {
	return path.Join(s.dir, strings.ReplaceAll(object, "/", "_"))
}

func (s *spoolFiles) has(object string) bool { return s.byPath[s.pathOf(object)] != nil }

// read returns an object, or nil.
func (s *spoolFiles) read(object string) []byte {
	file := s.pathOf(object)
	if s.byPath[file] == nil {
		return nil
	}
	data, err := vfs.ReadFile(s.disk, file, archive.SizeMax(object))
	if err != nil {
		s.remove(file)
		return nil
	}
	s.order.MoveToFront(s.byPath[file])
	return data
}

// write stores an object, and reports whether it has.
func (s *spoolFiles) write(object string, data []byte) bool {
	if s.isStopped {
		return false
	}
	file := s.pathOf(object)
	s.remove(file)
	if !s.hasRoom(len(data)) || s.create(file, data) != nil {
		s.overflowed = true
		return false
	}
	s.byPath[file] = s.order.PushFront(file)
	return true
}

func (s *spoolFiles) create(file string, data []byte) error {
	if err := s.disk.MkdirAll(s.dir); err != nil {
		return err
	}
	f, err := s.disk.Open(file, vfs.Write|vfs.Create|vfs.Excl)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, 0)
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, s.disk.Remove(file))
	}
	return nil
}

func (s *spoolFiles) hasRoom(bytes int) bool {
	free, err := s.disk.Free(".")
	return err == nil && free >= s.margin+uint64(bytes)
}

func (s *spoolFiles) makeRoom() {
	for s.order.Len() > 0 && !s.hasRoom(0) {
		s.remove(s.order.Front().Value.(string))
	}
}

func (s *spoolFiles) remove(file string) {
	if e := s.byPath[file]; e != nil {
		s.order.Remove(e)
		delete(s.byPath, file)
		_ = s.disk.Remove(file) // what stays goes with the directory
	}
}
