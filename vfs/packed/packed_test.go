package packed

import (
	"bytes"
	"compress/flate"
	"errors"
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"sierradb/vfs"
)

const name = "1.seg"

var label = Label{1, 2, 3, 15: 16}

// content returns runs of zeros, text and noise, without any lostByte.
func content(seed uint64, size int) []byte {
	r := rand.New(rand.NewPCG(seed, 0))
	b := make([]byte, size)
	for rest := b; len(rest) > 0; {
		run := rest[:min(len(rest), 1+r.IntN(blockSize))]
		values := []int{1, 4, lostByte}[r.IntN(3)]
		for i := range run {
			run[i] = byte(r.IntN(values))
		}
		rest = rest[len(run):]
	}
	return b
}

func must(t rapid.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// pack returns the bytes of the packed file, which it writes in pieces of a size.
func pack(t rapid.TB, plain []byte, piece int) []byte { return packBy(t, Zstd, plain, piece) }

func drawCodec(t *rapid.T) Codec { return rapid.SampledFrom([]Codec{Deflate, Zstd}).Draw(t, "codec") }

var deflater = created(flate.NewWriter(nil, flate.BestSpeed))

// deflate compresses a block as the releases before format 6 have.
func deflate(out *bytes.Buffer, block []byte) {
	deflater.Reset(out)
	created(deflater.Write(block))
	created(0, deflater.Close())
}

func packBy(t rapid.TB, codec Codec, plain []byte, piece int) []byte {
	fs := vfs.NewMem(vfs.MemOptions{})
	f, err := fs.Open(name, vfs.Write|vfs.Create)
	must(t, err)
	w := NewWriter(f, int64(len(plain)), label)
	if codec == Deflate {
		w.summary.codec, w.compress = Deflate, deflate
	}
	for b := range slices.Chunk(plain, piece) {
		must(t, w.Write(b))
	}
	must(t, w.Finish())
	stored, err := fs.ReadFile(name)
	must(t, err)
	return stored
}

func diskWith(t rapid.TB, stored []byte) *vfs.Mem {
	fs := vfs.NewMem(vfs.MemOptions{})
	must(t, vfs.WriteFile(fs, name, stored))
	return fs
}

func open(t rapid.TB, fs vfs.FS) vfs.File {
	f, err := Open(fs, name, vfs.Write)
	must(t, err)
	return f
}

func readAll(t rapid.TB, fs vfs.FS) []byte {
	b, err := vfs.ReadFile(FS(fs), name, 1<<30)
	must(t, err)
	return b
}

// lostBlocks counts the blocks that read as lost. All others must be right.
func lostBlocks(t rapid.TB, got, plain []byte) (lost int) {
	t.Helper()
	if len(got) != len(plain) {
		t.Fatalf("%d bytes, want %d", len(got), len(plain))
	}
	for off := 0; off < len(plain); off += blockSize {
		b := got[off:min(off+blockSize, len(got))]
		if bytes.Count(b, []byte{lostByte}) == len(b) {
			lost++
		} else if !bytes.HasPrefix(plain[off:], b) {
			t.Fatalf("the block at %d is neither right nor lost", off)
		}
	}
	return lost
}

func TestFile_ReadsLikeThePlainOne(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		size := max(0, rapid.IntRange(0, 4).Draw(t, "blocks")*blockSize+rapid.IntRange(-300, 300).Draw(t, "more"))
		plain := content(rapid.Uint64().Draw(t, "seed"), size)
		codec := drawCodec(t)
		stored := packBy(t, codec, plain, rapid.IntRange(1, 3*blockSize).Draw(t, "piece"))
		if !bytes.Equal(stored, packBy(t, codec, plain, size+1)) {
			t.Fatal("the bytes depend on the pieces")
		}
		f := open(t, diskWith(t, stored))
		if got, _ := f.Size(); got != int64(size) || LabelOf(f) != label || f.(*File).Stored() != int64(len(stored)) {
			t.Fatalf("size %d, label %v, stored %d", got, LabelOf(f), f.(*File).Stored())
		}
		for range 8 {
			off := rapid.IntRange(0, size+10).Draw(t, "off")
			b := make([]byte, rapid.IntRange(0, size+10).Draw(t, "length"))
			n, err := f.ReadAt(b, int64(off))
			want := plain[min(off, size):min(off+len(b), size)]
			if !bytes.Equal(b[:n], want) || (err == nil) != (n == len(b)) || err != nil && !errors.Is(err, io.EOF) {
				t.Fatalf("read %d bytes, want %d: %v", n, len(want), err)
			}
		}
	})
}

func TestFile_ManyReadAtOnce(t *testing.T) {
	plain := content(1, (2*keptBlocks+3)*blockSize+5)
	f := open(t, diskWith(t, pack(t, plain, 1<<20)))
	var readers sync.WaitGroup
	for _, piece := range []int{1000, blockSize, 70_001, len(plain)} {
		readers.Go(func() {
			var got bytes.Buffer
			from := io.NewSectionReader(f, 0, int64(len(plain)))
			_, err := io.CopyBuffer(struct{ io.Writer }{&got}, from, make([]byte, piece))
			if err != nil || !bytes.Equal(got.Bytes(), plain) {
				t.Errorf("pieces of %d bytes: other content, or %v", piece, err)
			}
		})
	}
	readers.Wait()
}

// A large file reads its table again and again, so a table may become corrupt while the file is open.
func TestFile_ReadsLengthsFromEitherTable(t *testing.T) {
	plain := make([]byte, (groupBlocks+3)*blockSize)
	for i := 0; i < len(plain); i += 1000 {
		plain[i] = byte(i / 7000)
	}
	stored := pack(t, plain, 1<<20)
	fs := diskWith(t, stored)
	f := open(t, fs).(*File)
	lost := func() int {
		got := make([]byte, len(plain))
		_, err := f.ReadAt(got, 0)
		must(t, err)
		return lostBlocks(t, got, plain)
	}
	const secondGroup = entrySize * groupBlocks
	must(t, fs.FlipBit(name, summarySize+secondGroup, 1))
	to := diskWith(t, nil)
	target, err := to.Open(name, vfs.Write)
	must(t, err)
	whole, err := f.CopyTo(target)
	must(t, err)
	if copied, _ := to.ReadFile(name); lost() != 0 || !whole || !bytes.Equal(copied, stored) || f.table.lengths != nil {
		t.Errorf("with one corrupt table %d blocks are lost, and a copy is whole: %t", lost(), whole)
	}
	must(t, fs.FlipBit(name, f.stored-f.summary.blocksStart()+secondGroup, 1))
	if lost() != 3 {
		t.Errorf("%d blocks are lost with the second group of both tables", lost())
	}
}

func TestFile_CorruptionCostsOnlyItsBlock(t *testing.T) {
	plain := content(2, 3*blockSize+100)
	stored := pack(t, plain, blockSize)
	ends := int(summary{size: int64(len(plain))}.blocksStart())
	check := func(t rapid.TB, at int, bit uint8) int {
		fs := diskWith(t, stored)
		must(t, fs.FlipBit(name, int64(at), bit))
		if got := LabelOf(open(t, fs)); got != label {
			t.Fatalf("a flip at %d: label %v", at, got)
		}
		return lostBlocks(t, readAll(t, fs), plain)
	}
	for i := range ends {
		if lost := check(t, i, uint8(i%8)) + check(t, len(stored)-1-i, uint8(i%8)); lost != 0 {
			t.Errorf("a flip %d bytes from an end costs %d blocks", i, lost)
		}
	}
	rapid.Check(t, func(t *rapid.T) {
		at := rapid.IntRange(ends, len(stored)-ends-2).Draw(t, "at")
		if lost := check(t, at, rapid.Uint8Range(0, 7).Draw(t, "bit")); lost != 1 {
			t.Fatalf("%d blocks are lost", lost)
		}
	})
}

func TestFile_CutKeepsTheBlocksBefore(t *testing.T) {
	plain := content(3, 3*blockSize+100)
	stored := pack(t, plain, blockSize)
	whole := open(t, diskWith(t, stored)).(*File)
	rapid.Check(t, func(t *rapid.T) {
		cut := rapid.Int64Range(summarySize, whole.stored).Draw(t, "cut")
		want := 0
		g, _, _ := whole.groupOf(0, nil)
		for number := range whole.summary.blocks() {
			if g.offset(number+1) > cut {
				want++
			}
		}
		if lost := lostBlocks(t, readAll(t, diskWith(t, stored[:cut])), plain); lost != want {
			t.Fatalf("%d blocks are lost, want %d", lost, want)
		}
	})
}

func TestOpen_TakesTheEndThatFitsTheFile(t *testing.T) {
	plain := content(4, 2*blockSize)
	for what, head := range map[string][]byte{
		"zeros":        make([]byte, 44),
		"a plain head": []byte("SIERRASG"),
		"another head": pack(t, []byte("other"), 5)[:42],
	} {
		stored := pack(t, plain, blockSize)
		copy(stored, head)
		if !bytes.Equal(readAll(t, diskWith(t, stored)), plain) {
			t.Errorf("%s: other content", what)
		}
	}
}

func TestOpen_WithoutTablesAllIsLost(t *testing.T) {
	plain := content(5, 2*blockSize)
	for _, at := range []int{10, summarySize} {
		stored := pack(t, plain, blockSize)
		stored[at] ^= 1
		stored[len(stored)-1-at] ^= 1
		fs := diskWith(t, stored)
		got := readAll(t, fs)
		if len(got) == 0 || bytes.Count(got, []byte{lostByte}) != len(got) || LabelOf(open(t, fs)) != (Label{}) {
			t.Errorf("flips at %d: %d bytes, not all of them lost, or a label", at, len(got))
		}
	}
}

func TestFile_FindsItsTablesLater(t *testing.T) {
	plain := content(5, 2*blockSize)
	stored := pack(t, plain, blockSize)
	wrong := bytes.Clone(stored)
	wrong[summarySize] ^= 1
	wrong[len(wrong)-1-summarySize] ^= 1
	fs := diskWith(t, wrong)
	f := open(t, fs).(*File)
	raw, err := fs.Open(name, vfs.Write)
	must(t, err)
	_, err = raw.WriteAt(stored, 0)
	must(t, err)
	got := make([]byte, len(plain))
	_, err = f.ReadAt(got, 0)
	must(t, err)
	isWhole, err := f.IsWhole()
	must(t, err)
	if !bytes.Equal(got, plain) || !isWhole || f.Codec() != Zstd || LabelOf(f) != LabelOf(open(t, fs)) {
		t.Errorf("other content, or whole: %t, codec %v, label %v", isWhole, f.Codec(), LabelOf(f))
	}
}

func TestOpen_AllocatesByTheFileOnDisk(t *testing.T) {
	fs := diskWith(t, summary{size: sizeMax}.append(nil))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f := open(t, fs)
	runtime.ReadMemStats(&after)
	if got := after.TotalAlloc - before.TotalAlloc; got > 1<<20 || !Is(f) {
		t.Errorf("%d bytes were allocated; packed: %v", got, Is(f))
	}
}

// reads counts the reads of a disk.
type reads int

func (r *reads) Before(vfs.Op) vfs.Verdict { return vfs.Verdict{} }

func (r *reads) After(op vfs.Op) {
	if op.Kind == vfs.OpRead {
		*r++
	}
}

func TestFile_OneReadGoesWrong(t *testing.T) {
	plain := content(6, 3*blockSize)
	fs := diskWith(t, pack(t, plain, blockSize))
	var all reads
	readAll(t, vfs.Inject(fs, &all))
	for n := 1; n <= int(all); n++ {
		for _, v := range []vfs.Verdict{{Flip: []vfs.Bit{{Byte: 1}}}, {Shift: 512}, {Shift: 1 << 20}} {
			if !bytes.Equal(readAll(t, vfs.Inject(fs, vfs.On(vfs.OpRead).Nth(n, v))), plain) {
				t.Errorf("read %d, %v: other content", n, v)
			}
		}
		failing := vfs.Inject(fs, vfs.FailNth(vfs.OpRead, name, n, vfs.ErrIO))
		if _, err := vfs.ReadFile(FS(failing), name, 1<<30); !errors.Is(err, vfs.ErrIO) {
			t.Errorf("read %d fails: %v", n, err)
		}
	}
}

func TestOpen_PlainFileCostsOneRead(t *testing.T) {
	// The file ends like a packed one, as a log may whose last event was made for that.
	fs := diskWith(t, append([]byte{0}, pack(t, content(7, 100), 100)...))
	var count reads
	if f := open(t, vfs.Inject(fs, &count)); Is(f) || LabelOf(f) != (Label{}) || count != 1 {
		t.Errorf("packed: %v, label %v, %d reads", Is(f), LabelOf(f), count)
	}
	if _, err := Open(vfs.Inject(fs, &count), "new", vfs.Write|vfs.Create|vfs.Excl); err != nil || count != 1 {
		t.Errorf("a new file: %v, %d reads", err, count-1)
	}
}

func TestFile_RefusesChangesUntilItIsUnpacked(t *testing.T) {
	plain := content(8, writeSize+100)
	fs := diskWith(t, pack(t, plain, blockSize))
	f := open(t, fs)
	_, err := f.WriteAt([]byte{1}, 0)
	for i, err := range []error{err, f.Truncate(1), f.Preallocate(1 << 20)} {
		if !errors.Is(err, ErrPacked) {
			t.Errorf("change %d: %v", i, err)
		}
	}
	must(t, errors.Join(f.Sync(), f.Close()))
	for range 2 {
		must(t, Unpack(fs, name))
		if got, err := fs.Durable(name); err != nil || !bytes.Equal(got, plain) || len(fs.Names()) != 1 {
			t.Fatalf("other content, or %v; files %v", err, fs.Names())
		}
	}
}

func TestFile_EvictDropsBlocks(t *testing.T) {
	fs := diskWith(t, pack(t, make([]byte, 100), 100))
	f, b := open(t, fs), make([]byte, 1)
	for _, want := range []byte{0, lostByte} {
		if _, err := f.ReadAt(b, 0); err != nil || b[0] != want {
			t.Fatalf("read %d, want %d: %v", b[0], want, err)
		}
		must(t, errors.Join(fs.FlipBit(name, summarySize+entrySize, 0), f.Evict()))
	}
}

func TestWriter_WantsTheSizeThatItWasTold(t *testing.T) {
	for _, size := range []int64{-1, 2, 4, sizeMax + 1} {
		w := NewWriter(open(t, diskWith(t, nil)), size, label)
		if errors.Join(w.Write([]byte("abc")), w.Finish()) == nil {
			t.Errorf("3 bytes pass for %d", size)
		}
	}
}

func TestRepairing_PutsOneBitRight(t *testing.T) {
	plain := content(9, 2*blockSize+100)
	files := [codecs][]byte{packBy(t, Deflate, plain, blockSize), packBy(t, Zstd, plain, blockSize)}
	rapid.Check(t, func(t *rapid.T) {
		stored := files[drawCodec(t)]
		fs := diskWith(t, stored)
		at := rapid.Int64Range(0, int64(len(stored)-1)).Draw(t, "at")
		must(t, fs.FlipBit(name, at, rapid.Uint8Range(0, 7).Draw(t, "bit")))
		if got, err := vfs.ReadFile(Repairing(fs), name, 1<<30); err != nil || !bytes.Equal(got, plain) {
			t.Fatalf("other content, or %v", err)
		}
	})
}

func TestFile_CopyToRepairsTablesAndRefusesBlocks(t *testing.T) {
	stored := pack(t, content(10, 2*readBlocks*blockSize+100), blockSize)
	for at, inTable := range map[int]bool{0: true, summarySize: true, len(stored) - 1: true, len(stored) / 2: false} {
		from, to := diskWith(t, stored), diskWith(t, nil)
		must(t, from.FlipBit(name, int64(at), 0))
		f := open(t, from).(*File)
		tablesWhole, err := f.IsWhole()
		copied, copyErr := f.CopyTo(open(t, to))
		got, readErr := to.ReadFile(name)
		must(t, errors.Join(err, copyErr, readErr))
		if tablesWhole == inTable || copied != inTable || bytes.Equal(got, stored) != inTable {
			t.Errorf("a flip at %d: tables whole: %v, copied: %v", at, tablesWhole, copied)
		}
	}
}
