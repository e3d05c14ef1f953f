package repair

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"

	"sierradb/vfs"
)

// view is a read-only overlay that shows a data directory as it will be after the repair.
type view struct {
	vfs.FS
	files map[string]*patchedFile
}

// patchedFile is a file of the view in which some ranges are replaced.
type patchedFile struct {
	discarded bool // the original file is ignored; without pieces, the view has no such file
	pieces    []piece
	size      int64 // -1: the size of the original file
}

// piece replaces a range of a file. Its bytes are data or, if from is set, the same range of the file with the same
// name in from.
type piece struct {
	off, size int64
	data      []byte
	from      vfs.FS
}

// replace adds a piece to a file. With cut, the file ends behind the piece.
func (v *view) replace(name string, p piece, cut bool) {
	pf := v.patched(name)
	pf.pieces = append(pf.pieces, p)
	if cut {
		pf.size = p.off + p.size
	}
}

// discard removes a file from the view, with all its pieces.
func (v *view) discard(name string) { v.files[name] = &patchedFile{discarded: true, size: -1} }

// truncate ends a file at an offset, and drops what its pieces have behind that offset.
func (v *view) truncate(name string, end int64) {
	pf := v.patched(name)
	pf.pieces = slices.DeleteFunc(pf.pieces, func(p piece) bool { return p.off >= end })
	for i := range pf.pieces {
		p := &pf.pieces[i]
		p.size = min(p.size, end-p.off)
	}
	v.replace(name, piece{off: end}, true)
}

// undo takes back all changes to the files of a directory.
func (v *view) undo(dir string) {
	maps.DeleteFunc(v.files, func(name string, _ *patchedFile) bool { return path.Dir(name) == dir })
}

func (v *view) patched(name string) *patchedFile {
	pf := v.files[name]
	if pf == nil {
		pf = &patchedFile{size: -1}
		v.files[name] = pf
	}
	return pf
}

// isGone says whether a file will not be there any more.
func (pf *patchedFile) isGone() bool { return pf.discarded && len(pf.pieces) == 0 }

// Open implements [vfs.FS].
func (v *view) Open(name string, flag vfs.Flag) (vfs.File, error) {
	pf := v.files[name]
	if pf == nil || flag != vfs.Read {
		return v.FS.Open(name, flag)
	}
	if pf.isGone() {
		return nil, fmt.Errorf("open %s: %w", name, vfs.ErrNotExist)
	}
	f := &viewFile{patchedFile: pf}
	var err error
	if !pf.discarded {
		if f.File, err = v.FS.Open(name, flag); err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return nil, err
		}
	}
	f.size = pf.size
	if f.File != nil && pf.size < 0 {
		if f.size, err = f.File.Size(); err != nil {
			return nil, errors.Join(err, f.Close())
		}
	}
	for _, p := range pf.pieces {
		var source vfs.File
		if p.from != nil {
			if source, err = p.from.Open(name, vfs.Read); err != nil {
				return nil, errors.Join(err, f.Close())
			}
		}
		f.sources = append(f.sources, source)
		f.size = max(f.size, p.off+p.size)
	}
	return f, nil
}

// List implements [vfs.FS].
func (v *view) List(dir string) ([]string, error) {
	names, err := v.FS.List(dir)
	if err != nil && !errors.Is(err, vfs.ErrNotExist) {
		return nil, err
	}
	for name, pf := range v.files { //det:ok sorted below
		parent, base := split(name)
		if parent != dir {
			continue
		}
		names = slices.DeleteFunc(names, func(n string) bool { return n == base })
		if !pf.isGone() {
			names = append(names, base)
		}
	}
	slices.Sort(names)
	return names, nil
}

// viewFile is an open file of a view. Its File is nil if the directory lacks the file.
type viewFile struct {
	vfs.File
	*patchedFile
	size    int64
	sources []vfs.File // of the pieces; nil for those with data
}

// ReadAt implements [vfs.File].
func (f *viewFile) ReadAt(b []byte, off int64) (int, error) {
	if off >= f.size {
		return 0, io.EOF
	}
	end := error(nil)
	if off+int64(len(b)) > f.size {
		b, end = b[:f.size-off], io.EOF
	}
	n := 0
	if f.File != nil {
		var err error
		if n, err = f.File.ReadAt(b, off); err != nil && !errors.Is(err, io.EOF) {
			return n, err
		}
	}
	clear(b[n:])
	for i, p := range f.pieces {
		from, to := max(off, p.off), min(off+int64(len(b)), p.off+p.size)
		if from >= to {
			continue
		}
		if p.from == nil {
			copy(b[from-off:to-off], p.data[from-p.off:])
		} else if n, err := f.sources[i].ReadAt(b[from-off:to-off], from); int64(n) < to-from {
			return 0, err
		}
	}
	return len(b), end
}

// Size implements [vfs.File].
func (f *viewFile) Size() (int64, error) { return f.size, nil }

// Evict implements [vfs.File].
func (f *viewFile) Evict() error {
	if f.File == nil {
		return nil
	}
	return f.File.Evict()
}

// Close implements [vfs.File].
func (f *viewFile) Close() error {
	var errs []error
	for _, file := range append(f.sources, f.File) {
		if file != nil {
			errs = append(errs, file.Close())
		}
	}
	return errors.Join(errs...)
}
