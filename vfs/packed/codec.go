package packed

import (
	"bytes"
	"compress/flate"
	"io"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// A Codec says how the blocks of a file are compressed.
type Codec uint8

// The codecs, with the numbers that a packed file has for them.
const (
	Deflate Codec = iota // is only read
	Zstd
	codecs
)

// Compressors and decompressors are shared, because each takes up to a megabyte. One is held only while it works on a
// block, never during I/O, so a process has about as many as it has cores. None starts a goroutine, and what one has
// done before does not show in its output.
var (
	inflaters = sync.Pool{New: func() any { return &inflater{reader: flate.NewReader(bytes.NewReader(nil))} }}
	encoders  = sync.Pool{New: func() any {
		return created(zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
			zstd.WithEncoderCRC(false), zstd.WithWindowSize(blockSize), zstd.WithAllLitEntropyCompression(true)))
	}}
	decoders = sync.Pool{New: func() any {
		// The limit refuses a frame that names a larger content or window, before anything is allocated for it.
		return &decoder{zstd: created(zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
			zstd.WithDecoderMaxMemory(blockSize), zstd.WithDecodeAllCapLimit(true)))}
	}}
)

// created returns the result of a constructor that fails only for invalid options.
func created[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// compress appends the form of a block that [Zstd] gives it to out.
func compress(out *bytes.Buffer, block []byte) {
	encoder := encoders.Get().(*zstd.Encoder)
	defer encoders.Put(encoder)
	out.Write(encoder.EncodeAll(block, out.AvailableBuffer()))
}

// decompress reports whether a stored block, which ends with its checksum, has filled data.
func (c Codec) decompress(data, stored []byte) bool {
	compressed := stored[:len(stored)-crcSize]
	if c == Zstd {
		d := decoders.Get().(*decoder)
		defer decoders.Put(d)
		return d.decode(data, compressed)
	}
	in := inflaters.Get().(*inflater)
	defer inflaters.Put(in)
	return in.inflate(data, compressed)
}

type decoder struct {
	zstd  *zstd.Decoder
	plain [blockSize + 64]byte // with room behind the block, the decoder may copy whole words, which is faster
}

func (d *decoder) decode(data, compressed []byte) bool {
	plain, err := d.zstd.DecodeAll(compressed, d.plain[:0])
	if err != nil || len(plain) != len(data) {
		return false
	}
	copy(data, plain)
	return true
}

type inflater struct {
	source bytes.Reader
	reader io.ReadCloser
}

func (in *inflater) inflate(data, compressed []byte) bool {
	in.source.Reset(compressed)
	if in.reader.(flate.Resetter).Reset(&in.source, nil) != nil {
		return false
	}
	_, err := io.ReadFull(in.reader, data)
	return err == nil
}
