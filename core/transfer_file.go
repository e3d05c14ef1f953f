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
	outputBytes = 512 << 10
	// unsyncedMax limits the unsynced bytes of a transfer, because the syncs of other buckets may have to wait for
	// them.
	unsyncedMax = 1 << 20
)

// output is the file that a transfer writes.
type output struct {
	file     vfs.File
	size     int64 // including buf
	buf      []byte
	unsynced int
}

// open opens or creates a file, and truncates it to end bytes.
func (o *output) open(fs vfs.FS, name string, end int64) error {
	f, err := fs.Open(name, vfs.Write|vfs.Create)
	if err != nil {
		return err
	}
	o.file, o.size = f, end
	return f.Truncate(end)
}

// write adds bytes from the source to the output file.
func (t *Transfer) write(b []byte) error {
	o := &t.out
	if len(o.buf)+len(b) > outputBytes {
		if err := o.flush(); err != nil {
			return err
		}
	}
	t.pace.Count(int64(len(b)))
	o.size += int64(len(b))
	if len(b) >= outputBytes {
		return o.writeEnd(b)
	}
	o.buf = append(o.buf, b...)
	return nil
}

// writeFrame also flushes the last frame of a step, so that the next transfer finds it if this one is canceled.
func (t *Transfer) writeFrame(frame []byte) error {
	if err := t.write(frame); err != nil || int64(len(frame)) < t.pace.Left() {
		return err
	}
	return t.out.flush()
}

func (o *output) flush() error {
	b := o.buf
	o.buf = o.buf[:0]
	return o.writeEnd(b)
}

// writeEnd writes b at the end of the file. It syncs earlier writes as late as possible, so that the disk could write
// them while b was received and checked.
func (o *output) writeEnd(b []byte) error {
	if o.unsynced+len(b) > unsyncedMax {
		if err := o.file.Sync(); err != nil {
			return err
		}
		o.unsynced = 0
	}
	if _, err := o.file.WriteAt(b, o.size-int64(len(b))); err != nil {
		return err
	}
	o.unsynced += len(b)
	return o.file.Evict() // starts the writeback, and leaves the page cache to the buckets that serve
}

func (o *output) abandon() {
	if o.file != nil {
		_ = o.file.Close() // the next transfer checks the file's content
	}
	o.file = nil
	o.buf = o.buf[:0]
	o.unsynced = 0
}

// closeOutput syncs and closes the output file, if a file is open.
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

// copyFile copies a file byte for byte, and makes it durable under a temporary name.
func (t *Transfer) copyFile(name string) error {
	f, err := t.from.Open(name, vfs.Read)
	if err != nil {
		return err
	}
	t.log.source = f
	err = t.out.open(t.fs, name+vfs.TempSuffix, 0)
	var piece []byte
	for ended := false; !ended && err == nil; {
		size := int(min(t.pace.StepBytes, outputBytes))
		piece = slices.Grow(piece[:0], size)[:size]
		size, err = f.ReadAt(piece, t.out.size)
		ended = errors.Is(err, io.EOF)
		if err == nil || ended {
			err = t.write(piece[:size])
		}
		if err == nil {
			t.pace.Spend(int64(size) + pieceCost)
		}
	}
	t.log.closeSource()
	return inTurn(err, t.closeOutput)
}

func evict(fs vfs.FS, name string) error {
	f, err := fs.Open(name, vfs.Read)
	if err != nil {
		return err
	}
	return errors.Join(f.Evict(), f.Close())
}
