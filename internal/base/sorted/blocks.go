package sorted

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"slices"

	"sierradb/vfs"
)

// A file is a row of blocks. The last 4 bytes of each are a checksum that starts from the file's seed and the block's
// number, so that a block in a wrong place is not believed.
const (
	BlockSize = 4 << 10
	blockRoom = BlockSize - 4
	// writeSize is how many bytes are written at once.
	writeSize = 128 << 10
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Sum returns the checksum of a block with a number. It also derives one seed from another.
func Sum(seed uint32, n int64, b []byte) uint32 {
	var number [8]byte
	binary.LittleEndian.PutUint64(number[:], uint64(n))
	return crc32.Update(crc32.Update(seed, castagnoli, number[:]), castagnoli, b)
}

// blockWriter appends blocks to a new file.
type blockWriter struct {
	file vfs.File
	seed uint32
	next int64 // number of the next block
	buf  []byte
}

// block appends a block; what b lacks is zero.
func (w *blockWriter) block(b []byte) error {
	at := len(w.buf)
	w.buf = slices.Grow(w.buf, blockRoom+4) // in one step
	w.buf = append(append(w.buf, b...), make([]byte, blockRoom-len(b))...)
	w.buf = binary.LittleEndian.AppendUint32(w.buf, Sum(w.seed, w.next, w.buf[at:]))
	w.next++
	if len(w.buf) >= writeSize {
		return w.flush()
	}
	return nil
}

// bytes appends any number of bytes, as blocks.
func (w *blockWriter) bytes(b []byte) error {
	for ; len(b) > 0; b = b[min(len(b), blockRoom):] {
		if err := w.block(b[:min(len(b), blockRoom)]); err != nil {
			return err
		}
	}
	return nil
}

func (w *blockWriter) flush() error {
	if len(w.buf) == 0 {
		return nil
	}
	_, err := w.file.WriteAt(w.buf, w.next*BlockSize-int64(len(w.buf)))
	w.buf = w.buf[:0]
	return err
}

// blockReader reads the blocks of a file.
type blockReader struct {
	file   vfs.File
	name   string
	seed   uint32
	health *health
}

// readTries is how often a read has to fail in a row to count as corruption. One failure must not cost a rebuild.
const readTries = 3

// read fills buf with the blocks from number n on and checks them. buf is a multiple of BlockSize. The blocks lie in it
// with their checksums. a may be nil.
func (r *blockReader) read(a *vfs.Attempt, buf []byte, n int64) error {
	bad, err := r.try(a, buf, n)
	if err == nil && bad >= 0 {
		// A read can return wrong bytes although the right ones are stored.
		if err = r.file.Evict(); err == nil {
			bad, err = r.try(nil, buf, n)
		}
	}
	if err == nil && bad >= 0 {
		return r.corruption(bad, "a block has a wrong checksum")
	}
	return err
}

func (r *blockReader) try(a *vfs.Attempt, buf []byte, n int64) (bad int64, err error) {
	if err := r.fill(a, buf, n); errors.Is(err, io.EOF) {
		return n, nil
	} else if err != nil {
		return -1, err
	}
	for i := range int64(len(buf) / BlockSize) {
		b := buf[i*BlockSize:][:BlockSize]
		if binary.LittleEndian.Uint32(b[blockRoom:]) != Sum(r.seed, n+i, b[:blockRoom]) {
			return n + i, nil
		}
	}
	return -1, nil
}

// fill reads blocks without checking them. A sector that stays unreadable is corruption.
func (r *blockReader) fill(a *vfs.Attempt, buf []byte, n int64) (err error) {
	for range readTries {
		if _, err = a.ReadAt(r.file, buf, n*BlockSize); !IsUnreadable(err) || errors.Is(err, io.EOF) {
			return err
		}
	}
	return r.corruption(n, "the disk can't read it: "+err.Error())
}

// section reads what blockWriter.bytes wrote from block n on.
func (r *blockReader) section(n, size int64) ([]byte, error) {
	buf := make([]byte, (size+blockRoom-1)/blockRoom*BlockSize)
	if err := r.read(nil, buf, n); err != nil {
		return nil, err
	}
	out := buf[:0]
	for b := buf; len(b) > 0; b = b[BlockSize:] {
		out = append(out, b[:blockRoom]...)
	}
	return out[:size], nil
}
