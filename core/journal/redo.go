package journal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"sierradb/vfs"
)

// byFile returns the writes of each file in their order.
func byFile(writes []write) map[string][]write {
	files := make(map[string][]write)
	for _, w := range writes {
		files[w.name] = append(files[w.name], w)
	}
	return files
}

// join merges the leading writes that are adjacent in the file into one write, whose data is in buf. rest has the
// remaining writes.
func join(buf []byte, writes []write) (joined write, rest []write) {
	n := 1
	for n < len(writes) && writes[n].off == writes[n-1].end() {
		n++
	}
	joined = writes[0]
	joined.data = slices.Grow(buf[:0], int(writes[n-1].end()-joined.off))
	for _, w := range writes[:n] {
		joined.data = append(joined.data, w.data...)
	}
	return joined, writes[n:]
}

// Redo writes the journal's content to the segments and syncs them. It may be interrupted and repeated.
func (c *Content) Redo(fs vfs.FS) error { return redo(fs, c.writes) }

// redo repeats all writes, even those that the page cache seems to have. After a failed sync, through whichever handle,
// the cached bytes might otherwise never reach the disk (rule D9).
func redo(fs vfs.FS, writes []write) error {
	files := byFile(writes)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := redoFile(fs, name, files[name]); err != nil {
			return fmt.Errorf("redo the %s in %s: %w", Name, name, err)
		}
	}
	return nil
}

// redoFile repeats the writes of one file and syncs it. It skips writes beyond the end of the file, or to a missing
// file. The journal takes only writes within a file's synced length, so somebody has cut or removed the file, and the
// bucket's recovery will find that.
func redoFile(fs vfs.FS, name string, writes []write) error {
	f, err := fs.Open(name, vfs.Write)
	if errors.Is(err, vfs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	size, err := f.Size()
	for w := (write{}); err == nil && len(writes) > 0; {
		w, writes = join(w.data, writes)
		if w.end() <= size {
			_, err = f.WriteAt(w.data, w.off)
		}
	}
	if err == nil {
		if err = f.Sync(); err != nil {
			err = &failedSync{err}
		}
	}
	return errors.Join(err, f.Close())
}

// failedSync is the error of a sync that may have dropped any unsynced write to its file, also those of other handles.
type failedSync struct{ error }

func (e *failedSync) Unwrap() error { return e.error }

// IsInPlace says whether Redo would change no byte.
func (c *Content) IsInPlace(fs vfs.FS) (bool, error) {
	files := byFile(c.writes)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if same, err := hasWrites(fs, name, files[name]); !same {
			return false, err
		}
	}
	return true, nil
}

func hasWrites(fs vfs.FS, name string, writes []write) (bool, error) {
	f, err := fs.Open(name, vfs.Read)
	if errors.Is(err, vfs.ErrNotExist) {
		return true, nil
	} else if err != nil {
		return false, err
	}
	defer f.Close()
	for w := (write{}); len(writes) > 0; {
		w, writes = join(w.data, writes)
		there := make([]byte, len(w.data))
		if _, err := f.ReadAt(there, w.off); errors.Is(err, io.EOF) {
			continue
		} else if err != nil || !bytes.Equal(there, w.data) {
			return false, err
		}
	}
	return true, nil
}

// Over returns a view of fs as it would be after Redo, for readers that must change nothing. A server may run
// meanwhile.
func (c *Content) Over(fs vfs.FS) vfs.FS {
	if len(c.writes) == 0 {
		return fs
	}
	files := byFile(c.writes)
	for name, writes := range files { //det:ok each is treated alike
		var runs []write // each read looks at all of them
		for w := (write{}); len(writes) > 0; runs = append(runs, w) {
			w, writes = join(nil, writes)
		}
		files[name] = runs
	}
	return &overlay{fs, c, files}
}

type overlay struct {
	vfs.FS
	content *Content
	files   map[string][]write
}

// Open implements [vfs.FS].
func (o *overlay) Open(name string, flag vfs.Flag) (vfs.File, error) {
	f, err := o.FS.Open(name, flag)
	if err != nil || o.files[name] == nil {
		return f, err
	}
	return &overlaid{f, o, o.files[name]}, nil
}

// isCurrent says whether the journal on disk is still of the content's generation. If not, the segments have all of the
// content, and may have changed since.
func (o *overlay) isCurrent() (bool, error) {
	head, err := vfs.ReadFile(o.FS, Name, start)
	if errors.Is(err, vfs.ErrNotExist) {
		return false, nil
	}
	return newestSlot(head, o.content.store) == o.content.slot || o.content.slot == slot{}, err
}

type overlaid struct {
	vfs.File
	of     *overlay
	writes []write
}

// ReadAt implements [vfs.File].
func (f *overlaid) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	end := off + int64(n)
	hits := func(w write) bool { return w.off < end && off < w.end() }
	if err != nil && !errors.Is(err, io.EOF) || !slices.ContainsFunc(f.writes, hits) {
		return n, err
	}
	if current, journalErr := f.of.isCurrent(); journalErr != nil {
		return 0, journalErr
	} else if !current {
		return n, err
	}
	for _, w := range f.writes {
		if from := max(w.off, off); hits(w) {
			copy(p[from-off:n], w.data[from-w.off:])
		}
	}
	return n, err
}
