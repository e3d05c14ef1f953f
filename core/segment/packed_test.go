package segment

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"sierradb/core/event"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// meteredFS gives out one metered file.
type meteredFS struct {
	vfs.FS
	file *meteredFile
}

func (m meteredFS) Open(string, vfs.Flag) (vfs.File, error) { return m.file, nil }

func TestPackedFrameCostsOnlyItsBlocks(t *testing.T) {
	const frames, block = 200, 16 << 10
	fs := vfs.NewMem(vfs.MemOptions{})
	r, positions, payloads := writeFile(t, fs, "s", slices.Repeat([]int{1}, frames), slices.Repeat([]int{301}, frames))
	plain, readErr := fs.ReadFile("s")
	stored, err := fs.Open("packed", vfs.Write|vfs.Create)
	if err := errors.Join(readErr, err); err != nil {
		t.Fatal(err)
	}
	w, disk := packed.NewWriter(stored, int64(len(plain)), packed.Label{}), &meteredFile{File: stored}
	err = errors.Join(w.Write(plain), w.Finish())
	file, openErr := packed.Open(meteredFS{file: disk}, "packed", vfs.Read)
	if err := errors.Join(err, openErr); err != nil {
		t.Fatal(err)
	}
	r.Replace(file)
	for i, pos := range positions[:frames-1] {
		blocks := int((positions[i+1].Offset-1)/block - pos.Offset/block + 1)
		var ev event.Event
		for how, read := range []func() error{
			func() error { return new(Cursor).Event(pos, &ev) },
			func() error { _, _, err := r.ReadFrame(pos.Offset, nil); return err },
			func() error { _, err := r.CRC(pos.Offset); return err },
		} {
			disk.read = 0
			err := errors.Join(file.Evict(), read())
			if err != nil || disk.read > blocks*block || !bytes.Equal(ev.Payload, payloads[i]) {
				t.Fatalf("read %d of frame %d, which is in %d blocks, takes %d bytes: %v", how, i, blocks, disk.read, err)
			}
		}
	}
}
