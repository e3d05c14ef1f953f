package sorted

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"sierradb/core/event"
	"sierradb/internal/testkit/flatfile"
	"sierradb/vfs"
)

type failer interface {
	Fatal(...any)
	Helper()
}

func must(t failer, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

const prefixSize = 4

func keyOf(prefix uint32, n byte) []byte {
	return append(binary.BigEndian.AppendUint32(nil, prefix), n)
}

// write writes a file in which each key is its own value, and opens it again.
func write(t failer, p Path, l Layout, keys [][]byte) *File {
	t.Helper()
	w, err := Create(p, l, []byte("facts"))
	must(t, err)
	for _, key := range keys {
		must(t, w.Add(key, key, prefixSize))
	}
	f, err := w.Finish()
	must(t, err)
	must(t, errors.Join(f.Close(), p.FS.Rename(p.Name+vfs.TempSuffix, p.Name)))
	return reopen(t, p)
}

// writeFormat is write for a sparse file of any format.
func writeFormat(t failer, p Path, format int, keys [][]byte) *File {
	t.Helper()
	if format == Format {
		return write(t, p, Layout{Sparse: true}, keys)
	}
	flat := flatfile.File{Format: format, Seed: p.Seed, Sparse: true, Prefixes: uint64(len(keys)), Facts: []byte("facts")}
	for _, key := range keys {
		flat.Records = append(flat.Records, flatfile.Record{Key: key, Value: key, Prefix: prefixSize})
	}
	must(t, vfs.WriteFile(p.FS, p.Name, flat.Encode()))
	return reopen(t, p)
}

func reopen(t failer, p Path) *File {
	t.Helper()
	f, facts, err := Open(p)
	if err != nil || string(facts) != "facts" {
		t.Fatal("the file opens with ", facts, err)
	}
	return f
}

func newPath(cacheBytes int64) Path {
	return Path{FS: vfs.NewMem(vfs.MemOptions{}), Name: "file", Seed: 7, Cache: NewCache(cacheBytes)}
}

// evenKeys returns keys whose prefixes are even.
func evenKeys(n int) (keys [][]byte) {
	for i := range n {
		keys = append(keys, keyOf(uint32(2*i), 1))
	}
	return keys
}

func TestFile_FindsWhatASliceFinds(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		anyKey := rapid.Custom(func(t *rapid.T) []byte {
			return keyOf(rapid.Uint32Range(0, 200).Draw(t, "prefix"), rapid.Byte().Draw(t, "n"))
		})
		keys := rapid.SliceOfN(anyKey, rapid.IntRange(0, 400).Draw(t, "least"), 400).Draw(t, "keys")
		slices.SortFunc(keys, bytes.Compare)
		keys = slices.CompactFunc(keys, bytes.Equal)
		limit := rapid.Int64Range(0, 8*BlockSize).Draw(t, "cache")
		p := newPath(limit)
		f := writeFormat(t, p, rapid.IntRange(1, Format).Draw(t, "format"), keys)
		var r Reader
		for _, key := range keys {
			if !r.MayHave(f, &Prefix{Key: key[:prefixSize]}) {
				t.Fatalf("the filter denies %x", key)
			}
		}
		lookups := rapid.SliceOfN(anyKey, 10, 30).Draw(t, "lookups")
		slices.SortFunc(lookups[len(lookups)/2:], bytes.Compare) // these go on where the reader stands
		for _, key := range lookups {
			at, exact := slices.BinarySearchFunc(keys, key, bytes.Compare)
			want := func(what string, found bool, err error, i int) {
				if has := i >= 0 && i < len(keys); err != nil || found != has || has && !bytes.Equal(r.Value, keys[i]) {
					t.Fatalf("the %s of %x is %x, %t, %v; want record %d", what, key, r.Value, found, err, i)
				}
			}
			found, err := r.Ceiling(f, key)
			want("ceiling", found, err, at)
			var rest [][]byte
			for s := r.Seek(f, key); ; {
				more, err := s.Next()
				must(t, err)
				if !more {
					break
				}
				got, _ := s.Record()
				rest = append(rest, bytes.Clone(got))
			}
			if !slices.EqualFunc(rest, keys[at:], bytes.Equal) {
				t.Fatalf("a scan from %x has %x", key, rest)
			}
			if rapid.Bool().Draw(t, "only the ceiling") {
				continue
			}
			if !exact {
				at--
			}
			found, err = r.Floor(f, key)
			want("floor", found, err, at)
			if p.Cache.Bytes() > limit {
				t.Fatalf("the cache has %d bytes", p.Cache.Bytes())
			}
		}
		must(t, f.Close())
		if p.Cache.Bytes() != 0 {
			t.Fatalf("the cache keeps %d bytes of a closed file", p.Cache.Bytes())
		}
	})
}

func TestFile_FilterIsSmallAndRarelyWrong(t *testing.T) {
	const n = 200_000
	p := newPath(1 << 30)
	f := write(t, p, Layout{}, evenKeys(n))
	var r Reader
	wrong := 0
	for i := range uint32(n) {
		if r.MayHave(f, &Prefix{Key: keyOf(2*i+1, 0)[:prefixSize]}) {
			wrong++
		}
	}
	if wrong > n/1000 || p.Cache.Bytes() > 3*n || int64(r.Reads) > p.Cache.Bytes()/BlockSize+2 {
		t.Errorf("%d wrong answers, after %d reads into %d bytes", wrong, r.Reads, p.Cache.Bytes())
	}
	p.Cache.Resize(5 * BlockSize)
	if p.Cache.Bytes() > 5*BlockSize {
		t.Errorf("the cache has %d bytes after it was made smaller", p.Cache.Bytes())
	}
}

// Whatever block is corrupt, a lookup gives the right answer or an error, and a check finds the block.
func TestFile_CorruptBlockNeverMeansNo(t *testing.T) {
	keys := evenKeys(100)
	p := newPath(1 << 20)
	blocks := write(t, p, Layout{Sparse: true}, keys).Size() / BlockSize
	for block := range blocks - 2 {
		p := newPath(1 << 20)
		f := write(t, p, Layout{Sparse: true}, keys)
		h, err := p.FS.Open(p.Name, vfs.Write)
		must(t, err)
		_, err = h.WriteAt([]byte{0xff, 0xfe}, block*BlockSize+3)
		must(t, errors.Join(err, h.Sync(), h.Close()))
		var r Reader
		failed := 0
		for _, key := range keys {
			found, err := r.Floor(f, key)
			if errors.Is(err, event.ErrCorrupt) {
				failed++
			} else if !found || !bytes.Equal(r.Key, key) {
				t.Fatalf("block %d: the floor of %x is %x, %v", block, key, r.Key, err)
			}
			if !r.MayHave(f, &Prefix{Key: key[:prefixSize]}) {
				t.Fatalf("block %d: the filter denies %x", block, key)
			}
		}
		check, done := f.Check(p), false
		for !done && err == nil {
			done, err = check.Step()
		}
		if failed == 0 || !errors.Is(err, event.ErrCorrupt) {
			t.Errorf("block %d: %d lookups failed, and the check says %v", block, failed, err)
		}
	}
}

func TestCache_ServesManyGoroutines(t *testing.T) {
	keys := evenKeys(2000)
	p := newPath(12 * BlockSize)
	f := write(t, p, Layout{Sparse: true}, keys)
	var group sync.WaitGroup
	errs := make([]error, 4)
	for g := range errs {
		group.Go(func() {
			var r Reader
			for i := range keys {
				key := keys[i*(2*g+7)%len(keys)]
				if found, err := r.Floor(f, key); !found || !bytes.Equal(r.Key, key) {
					errs[g] = fmt.Errorf("the floor of %x is %x, %v", key, r.Key, err)
				}
			}
		})
	}
	group.Wait()
	must(t, errors.Join(append(errs, f.Close())...))
	if p.Cache.Bytes() != 0 {
		t.Errorf("the cache keeps %d bytes of a closed file", p.Cache.Bytes())
	}
}

// BenchmarkMayHave asks for random prefixes, with a cache that has all filters and one that has a tenth.
func BenchmarkMayHave(b *testing.B) {
	const n = 2_000_000
	p := newPath(0)
	f := write(b, p, Layout{}, evenKeys(n))
	for _, limit := range []int64{4 * n, n / 4} {
		b.Run(fmt.Sprint(limit, " bytes"), func(b *testing.B) {
			p.Cache.Resize(limit)
			var r Reader
			for i := uint32(0); b.Loop(); i++ {
				r.MayHave(f, &Prefix{Key: keyOf(i*2654435761%(2*n), 0)[:prefixSize]})
			}
		})
	}
}

func TestFile_OnlyLastingReadErrorsAreCorruption(t *testing.T) {
	const first = 3 // read behind those of Open
	reads := vfs.On(vfs.OpRead)
	f := func(fault vfs.Injector, want error) {
		t.Helper()
		p := newPath(1 << 20)
		must(t, write(t, p, Layout{}, evenKeys(10)).Close())
		p.FS = vfs.Inject(p.FS, fault)
		file, _, err := Open(p)
		must(t, err)
		_, err = new(Reader).Floor(file, keyOf(2, 1))
		if !errors.Is(err, want) || (file.Flaw() != nil) != (want == ErrRebuildable) {
			t.Errorf("%v: the lookup ends with %v, and the file has the flaw %v", fault, err, file.Flaw())
		}
	}
	f(reads.Nth(first, vfs.Verdict{Err: vfs.ErrIO}), nil)
	f(reads.From(first, vfs.Verdict{Err: vfs.ErrIO}), ErrRebuildable)
	f(reads.From(first, vfs.Verdict{Err: errors.New("bad message")}), ErrRebuildable)
	f(reads.From(first, vfs.Verdict{Err: vfs.ErrOpenFiles}), vfs.ErrOpenFiles)
	f(reads.From(first, vfs.Verdict{Err: vfs.ErrClosed}), vfs.ErrClosed)
}
