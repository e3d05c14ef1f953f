package core

import (
	"errors"
	"io"
	"slices"

	"sierradb/vfs"
)

// How a transfer reads the files of another node, and writes its own.

const (
	// outputBytes is how much is collected for one write.
	outputBytes = 1 << 20
	// unsyncedMax is how many bytes may be unsynced: the syncs of the node's other buckets may wait for them, too.
	unsyncedMax = 4 << 20
)

// output is the file that a transfer writes.
type output struct {
	file     vfs.File
	size     int64 // with buf
	buf      []byte
	unsynced int
}

// open opens a file, and cuts it at an offset.
func (o *output) open(fs vfs.FS, name string, end int64) error {
	f, err := fs.Open(name, vfs.Write|vfs.Create)
	if err != nil {
		return err
	}
	o.file, o.size = f, end
	return f.Truncate(end)
}

func (o *output) write(b []byte) error {
	if len(o.buf)+len(b) > outputBytes {
		if err := o.flush(); err != nil {
			return err
		}
	}
	if o.size += int64(len(b)); len(b) >= outputBytes {
		return o.writeEnd(b)
	}
	o.buf = append(o.buf, b...)
	return nil
}

func (o *output) flush() error {
	b := o.buf
	o.buf = o.buf[:0]
	return o.writeEnd(b)
}

func (o *output) writeEnd(b []byte) error {
	_, err := o.file.WriteAt(b, o.size-int64(len(b)))
	if o.unsynced += len(b); err == nil && o.unsynced >= unsyncedMax {
		o.unsynced, err = 0, o.file.Sync()
	}
	return err
}

func (o *output) abandon() {
	if o.file != nil {
		_ = o.file.Close() // the next transfer checks what it has
	}
	o.file, o.buf, o.unsynced = nil, o.buf[:0], 0
}

// closeOutput makes the file durable, if one is open.
func (t *Transfer) closeOutput() error {
	o := &t.out
	if o.file == nil {
		return nil
	}
	err := inTurn(o.flush(), o.file.Sync)
	err = errors.Join(err, o.file.Close())
	t.kept, *o = t.kept+o.size, output{buf: o.buf}
	return err
}

// copyFile begins to copy a file as it is stored, under a temporary name. Once that is durable, then comes next.
func (t *Transfer) copyFile(name string, then func() error) error {
	f, err := t.from.Open(name, vfs.Read)
	if err != nil {
		return err
	}
	t.log.source = f
	var piece []byte
	t.next = func() error {
		piece = slices.Grow(piece[:0], int(t.step))[:t.step]
		n, err := f.ReadAt(piece, t.out.size)
		ended := errors.Is(err, io.EOF)
		if t.spent += int64(n); err == nil || ended {
			err = t.out.write(piece[:n])
		}
		if err != nil || !ended {
			return err
		}
		t.log.closeSource()
		t.next = then
		return t.closeOutput()
	}
	return t.out.open(t.fs, name+vfs.TempSuffix, 0)
}

func evict(fs vfs.FS, name string) error {
	f, err := fs.Open(name, vfs.Read)
	if err != nil {
		return err
	}
	return errors.Join(f.Evict(), f.Close())
}

// readingAhead opens files that turn a scan into reads of so many bytes, since each read takes a round trip.
type readingAhead struct {
	vfs.FS
	bytes int64
}

// Open implements [vfs.FS].
func (r readingAhead) Open(name string, flag vfs.Flag) (vfs.File, error) {
	f, err := r.FS.Open(name, flag)
	if err != nil {
		return nil, err
	}
	return &aheadFile{File: f, most: r.bytes}, nil
}

type aheadFile struct {
	vfs.File
	most  int64
	start int64 // of buf in the file
	buf   []byte
}

// ReadAt implements [vfs.File]. Only a read that continues the one before it reads ahead.
func (f *aheadFile) ReadAt(p []byte, off int64) (n int, err error) {
	end := f.start + int64(len(f.buf))
	if f.start <= off && off < end {
		n = copy(p, f.buf[off-f.start:])
	}
	rest, at := p[n:], off+int64(n)
	if len(rest) == 0 {
		return n, nil
	}
	want := len(rest)
	if int64(want) >= f.most {
		got, err := f.File.ReadAt(rest, at)
		return n + got, err
	} else if at == end && len(f.buf) >= outputBytes/16 {
		want = int(f.most)
	}
	f.start, f.buf = at, slices.Grow(f.buf[:0], want)[:want]
	got, err := f.File.ReadAt(f.buf, at)
	f.buf = f.buf[:got]
	if got >= len(rest) && errors.Is(err, io.EOF) {
		err = nil
	}
	return n + copy(rest, f.buf), err
}
