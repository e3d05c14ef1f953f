package packed

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"sierradb/vfs"
)

// writeSize is how many compressed bytes are collected before they are written.
const writeSize = 256 << 10

// A Writer makes a packed file. The same content and label give the same bytes, however the content is cut into
// writes.
type Writer struct {
	file    vfs.File
	summary summary
	taken   int64        // bytes of the plain file so far
	block   []byte       // those of them that fill no block yet
	lengths []byte       // the table so far
	out     bytes.Buffer // what is not written yet
	off     int64        // where that goes
	err     error

	compress func(out *bytes.Buffer, block []byte) // as the codec of the summary says
}

// NewWriter returns a writer to the empty file f, for a plain file of size bytes.
func NewWriter(f vfs.File, size int64, label Label) *Writer {
	w := &Writer{file: f, summary: summary{size: size, codec: Zstd, label: label}, compress: compress}
	w.off = w.summary.blocksStart()
	if size < 0 || size > sizeMax {
		w.err = fmt.Errorf("a file of %d bytes can't be packed: expected 0 to %d", size, int64(sizeMax))
	}
	return w
}

// Write takes the next bytes of the plain file. After an error, the writer is of no use.
func (w *Writer) Write(b []byte) error {
	w.taken += int64(len(b))
	if w.err == nil && w.taken > w.summary.size {
		w.err = fmt.Errorf("a packed file of %d bytes was given %d", w.summary.size, w.taken)
	}
	for len(b) > 0 && w.err == nil {
		n := min(len(b), blockSize-len(w.block))
		w.block, b = append(w.block, b[:n]...), b[n:]
		if len(w.block) == blockSize {
			w.packBlock()
		}
		if w.out.Len() >= writeSize {
			w.flush()
		}
	}
	return w.err
}

// Finish completes the file. It neither syncs nor closes it.
func (w *Writer) Finish() error {
	if w.err == nil && w.taken < w.summary.size {
		w.err = fmt.Errorf("a packed file of %d bytes was given %d", w.summary.size, w.taken)
	}
	if w.err != nil {
		return w.err
	}
	if len(w.block) > 0 {
		w.packBlock()
	}
	w.summary.tableCRC = crc32.Checksum(w.lengths, castagnoli)
	if (w.off+int64(w.out.Len()))%2 == 0 {
		w.out.WriteByte(0) // see storedSize
	}
	w.out.Write(w.lengths)
	w.out.Write(w.summary.append(nil))
	w.flush()

	w.off = 0
	w.out.Write(w.summary.append(nil))
	w.out.Write(w.lengths)
	w.flush()
	return w.err
}

func (w *Writer) packBlock() {
	start := w.out.Len()
	w.compress(&w.out, w.block)
	crc := w.summary.blockCRC(int64(len(w.lengths)/entrySize), w.out.Bytes()[start:])
	w.out.Write(binary.LittleEndian.AppendUint32(w.out.AvailableBuffer(), crc))
	w.lengths = binary.LittleEndian.AppendUint16(w.lengths, uint16(w.out.Len()-start))
	w.block = w.block[:0]
}

func (w *Writer) flush() {
	if w.err == nil {
		_, w.err = w.file.WriteAt(w.out.Bytes(), w.off)
	}
	w.off += int64(w.out.Len())
	w.out.Reset()
}
