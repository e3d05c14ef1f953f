package archive

import (
	"fmt"
	"path"
	"slices"

	"github.com/klauspost/compress/zstd"
)

// A process has one compressor, for which the jobs take turns. So the archive never takes more than one core from the
// appends, however far it is behind. Neither the compressor nor the decompressors start a goroutine.
var (
	compressor = created(zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithWindowSize(stepBytes), zstd.WithLowerEncoderMem(true)))
	decompressor = created(zstd.NewReader(nil, zstd.WithDecoderConcurrency(2), zstd.WithDecodeAllCapLimit(true)))
)

// created returns the result of a constructor that fails only for invalid options.
func created[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// stepBytes is how much a job reads or compresses between two pauses, which takes about a millisecond.
const stepBytes = 256 << 10

// compress returns a frame of zstd for each step. pause is as in [Options.NewPause], and may be nil.
func compress(plain []byte, pause func(bytes int)) []byte {
	object := make([]byte, 0, len(plain)/4)
	for step := range slices.Chunk(plain, stepBytes) {
		if pause != nil {
			pause(len(step))
		}
		object = compressor.EncodeAll(step, object)
	}
	return object
}

// SizeMax returns the most bytes that an object with a name can have. No object but a piece is larger than a point.
func SizeMax(name string) int64 {
	plain := int64(pointMax)
	if p, isPiece := ParsePiece(path.Base(name)); isPiece {
		plain = p.plainMax()
	}
	const overheadMin = 1 << 10 // the compression adds a few bytes to each step that it can't make smaller
	return plain + plain/64 + overheadMin
}

// decompress returns the content of an object, which may have up to limit bytes.
func decompress(object []byte, limit int64) ([]byte, error) {
	const slack = 64 // with room behind the content, the decompressor may copy whole words, which is faster
	var header zstd.Header
	if header.Decode(object) == nil && header.HasFCS && header.FrameContentSize < stepBytes { // it is the only frame
		limit = int64(min(uint64(limit), header.FrameContentSize))
	}
	plain, err := decompressor.DecodeAll(object, make([]byte, 0, limit+slack))
	if err != nil {
		return nil, fmt.Errorf("it can't be decompressed: %w", err)
	}
	return plain, nil
}
