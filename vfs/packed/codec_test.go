package packed

import (
	"bytes"
	"encoding/binary"
	"runtime"
	"testing"

	"github.com/klauspost/compress/zstd"
	"pgregory.net/rapid"
)

// The simulator needs the same bytes in each run, whichever compressor the pool hands out.
func TestCodec_EarlierBlocksDoNotShow(t *testing.T) {
	compressed := func(block []byte) []byte {
		var out bytes.Buffer
		compress(&out, block)
		return out.Bytes()
	}
	for seed := range uint64(8) {
		block := content(seed, blockSize>>(seed%4*2))
		runtime.GC() // two collections empty the pools
		runtime.GC()
		first := compressed(block)
		compressed(content(seed+100, blockSize))
		compressed(block[1:])
		if !bytes.Equal(compressed(block), first) {
			t.Errorf("seed %d: a used compressor writes other bytes than a new one", seed)
		}
	}
}

func TestCodec_StartsNoGoroutine(t *testing.T) {
	plain := content(1, 4*blockSize)
	before := runtime.NumGoroutine()
	readAll(t, diskWith(t, pack(t, plain, blockSize)))
	if after := runtime.NumGoroutine(); after > before {
		t.Errorf("%d goroutines have become %d", before, after)
	}
}

// The checksum keeps nearly all corrupt blocks from the decoder. It must survive the others.
func TestCodec_BadBlockAllocatesLittle(t *testing.T) {
	const magic = "\x28\xb5\x2f\xfd"
	repeats := func(n uint32) string { return string(binary.LittleEndian.AppendUint32(nil, n<<3|2)[:3]) + "x" }
	large := created(zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))).EncodeAll(make([]byte, 4<<20), nil)
	var small bytes.Buffer
	compress(&small, make([]byte, blockSize))
	for what, frame := range map[string]string{
		"a content of 1 TiB":        magic + "\xe0\x00\x00\x00\x00\x00\x01\x00\x00" + repeats(100),
		"a window of 1 GiB":         magic + "\x00\xa0" + repeats(128<<10),
		"blocks of no stated size":  magic + "\x00\x20" + string(bytes.Repeat([]byte(repeats(blockSize)), 16000)),
		"a valid frame of 4 MiB":    string(large),
		"many frames of each block": string(bytes.Repeat(small.Bytes(), 2000)),
		"no frame":                  "",
	} {
		data, stored := make([]byte, blockSize), []byte(frame+"crc.")
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		ok := Zstd.decompress(data, stored)
		runtime.ReadMemStats(&after)
		if got := after.TotalAlloc - before.TotalAlloc; ok || got > 1<<20 {
			t.Errorf("%s: %d bytes were allocated; accepted: %t", what, got, ok)
		}
	}
}

// A decoder is shared, so a corrupt block must not spoil the next one.
func TestCodec_GoodBlockAfterBadOne(t *testing.T) {
	plain := content(2, blockSize)
	var out bytes.Buffer
	compress(&out, plain)
	good := append(out.Bytes(), "crc."...)
	rapid.Check(t, func(t *rapid.T) {
		bad, data := bytes.Clone(good), make([]byte, blockSize)
		at := rapid.IntRange(0, len(bad)-1).Draw(t, "at")
		copy(bad[at:], rapid.SliceOfN(rapid.Byte(), 1, 8).Draw(t, "bytes"))
		Zstd.decompress(data, bad)
		if !Zstd.decompress(data, good) || !bytes.Equal(data, plain) {
			t.Fatal("the good block can't be read")
		}
	})
}

func TestCodec_RefusesACutBlock(t *testing.T) {
	for codec, compress := range map[Codec]func(*bytes.Buffer, []byte){Deflate: deflate, Zstd: compress} {
		var out bytes.Buffer
		compress(&out, content(3, blockSize))
		data := make([]byte, blockSize)
		rapid.Check(t, func(t *rapid.T) {
			cut := out.Bytes()[:rapid.IntRange(0, out.Len()*9/10).Draw(t, "length")]
			if codec.decompress(data, append(bytes.Clone(cut), "crc."...)) {
				t.Fatalf("codec %d accepts %d of %d bytes", codec, len(cut), out.Len())
			}
		})
	}
}

func TestOpen_UnknownCodecIsLost(t *testing.T) {
	if _, ok := parseSummary(summary{size: 1, codec: codecs}.append(nil)); ok {
		t.Error("the summary is accepted")
	}
}
