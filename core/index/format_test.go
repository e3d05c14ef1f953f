package index

import (
	"encoding/binary"
	"errors"
	"math"
	"path"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"sierradb/core/event"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"
)

// Files store these hashes. With other ones, a search would miss the events in the files of earlier releases.
func TestTermHash_NeverChanges(t *testing.T) {
	for text, want := range map[string]uint64{
		"": 0xfdb5836e50d8a06a, "Placed": 0xe46747a490736ce8, "8 bytes.": 0xe8cc7e14016bb2d6,
		"customer:1234567890": 0x1b11e07158d12cf1,
	} {
		if got := TermHash(7, TagTerm, text); got != want {
			t.Errorf("the hash of %q is %#x, want %#x", text, got, want)
		}
	}
}

// With other seeds, the files of earlier releases would count as corrupt.
func TestSeeds_NeverChange(t *testing.T) {
	o := Options{Dir: "b", Seed: 7}
	for name, want := range map[string]uint32{fileName(3, 9): 0x8f734ffc, termsName(fileName(3, 9)): 0x5add43a9} {
		if got := o.path(name).Seed; got != want {
			t.Errorf("the seed of %s is %#x, want %#x", name, got, want)
		}
	}
}

// wantOnlyWhole checks that b decodes to a value, and that each beginning of b is refused.
func wantOnlyWhole[T any](t rapid.TB, b []byte, want T, decode func([]byte) (T, error)) {
	t.Helper()
	if got, err := decode(b); err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v, %v; want %+v", got, err, want)
	}
	for n := range b {
		if got, err := decode(b[:n:n]); !errors.Is(err, errRecord) {
			t.Fatalf("%d of %d bytes give %+v, %v", n, len(b), got, err)
		}
	}
}

func TestFacts_AreReadOnlyWhole(t *testing.T) {
	learned := event.Place{Segment: 3, Offset: 800, Item: math.MaxUint16, CRC: 9}
	for format := 1; format <= sorted.Format; format++ {
		want := facts{Checkpoint: upTo(0, 9), first: 1, level: 2, events: 300, streams: 4, next: []uint64{5, 600}}
		switch format {
		case 2:
			want.terms, want.postings, want.clean, want.learned = 6, 700, 8, learned
		case sorted.Format:
			want.terms, want.postings, want.keyed = 6, 700, 8
		}
		b := appendFacts(nil, &want)
		if format < sorted.Format {
			b = flatFacts(want, format)
		}
		wantOnlyWhole(t, b, want, func(b []byte) (facts, error) { return decodeFacts(b, format) })
	}
	want := termsFacts{crc: 1000, clean: 2, learned: learned, pass: 400}
	wantOnlyWhole(t, want.encode(), want, decodeTermsFacts)
}

func TestLocations_AreReadAsWritten(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var at Location
		var want []Location
		for range rapid.IntRange(1, 8).Draw(t, "events") {
			if further := rapid.SampledFrom([]int{0, 0, 0, 1, 64}).Draw(t, "segments"); further > 0 {
				at = Location{Segment: at.Segment + further}
			}
			at.Offset += 8 * rapid.SampledFrom([]int64{0, 1, 127, 128, 129, 1<<14 - 1, 1 << 14, 1 << 21}).Draw(t, "words")
			at.Item = rapid.SampledFrom([]uint16{0, 0, 1, 128, math.MaxUint16}).Draw(t, "item")
			want = append(want, at)
		}
		got, rest, err := decodeLocations(nil, appendLocations(nil, want), uint64(len(want)))
		if err != nil || len(rest) > 0 || !slices.Equal(got, want) {
			t.Fatalf("got %v and %d more bytes, %v; want %v", got, len(rest), err, want)
		}
		b := appendLocations(nil, want)
		for n := range len(b) {
			if got, _, err := decodeLocations(nil, b[:n:n], uint64(len(want))); !errors.Is(err, errRecord) {
				t.Fatalf("%d bytes of %v give all locations: %v, %v", n, want, got, err)
			}
		}
	})
}

func TestStreamKey_MalformedIDIsRefused(t *testing.T) {
	for id, want := range map[string]error{
		"a\x00\xffb\x00\x01": nil, "a\x00b\x00\x01": errRecord, "ab\x00\x02": errRecord, "abc\x01": errRecord,
	} {
		key := append([]byte("s"+id), make([]byte, 16+2)...)
		if _, err := decodeStreamKey(key); !errors.Is(err, want) {
			t.Errorf("%q gives %v, want %v", id, err, want)
		}
	}
}

func TestNumbers_AreReadAsWritten(t *testing.T) {
	for n, want := range map[uint64]uint64{0: 0, 0x010203040506: 0x010203040506, numberMax + 1: numberMax} {
		if source, got, err := splitNumber(appendNumber([]byte("e"), n)); err != nil || string(source) != "e" || got != want {
			t.Errorf("%#x is read as %#x behind %q, %v", n, got, source, err)
		}
	}
}

func TestRun_RefusesMalformedRecords(t *testing.T) {
	key := appendNumber(appendPartitionKey(nil, 1), 0)
	value := func(events int, sequences ...byte) []byte {
		return append((&run{at: make([]Location, events)}).appendValue(nil), sequences...)
	}
	for what, record := range map[string][2][]byte{
		"no number":              {key[:numberSize], value(1)},
		"no value":               {key, nil},
		"no events":              {key, value(0)},
		"too many events":        {key, value(runLength + 1)},
		"too few locations":      {key, value(2)[:3]},
		"too few sequences":      {key, value(2, 1)},
		"too many sequences":     {key, value(1, 1, 1)},
		"a part of its sequence": {key, value(1, 0x80)},
	} {
		if err := new(run).decode(record[0], record[1]); !errors.Is(err, errRecord) {
			t.Errorf("a run with %s: %v", what, err)
		}
	}
}

func TestPostings_RefuseMalformedRecords(t *testing.T) {
	key := appendNumber(appendTermKey(nil, termRecord, 1, 0), 200)
	for what, value := range map[string][]byte{
		"a part of a distance": {0x80},
		"a sequence twice":     {1, 0},
		"a negative sequence":  binary.AppendUvarint(nil, 201),
		"too many sequences":   slices.Repeat([]byte{1}, runLength),
	} {
		if got, err := decodePostings([]uint64{7}, key, value); !errors.Is(err, errRecord) || len(got) != 1 {
			t.Errorf("a list with %s: %v, %v", what, got, err)
		}
	}
}

// rewrite replaces a file by one with valid checksums, other facts and no records.
func (x *aged) rewrite(name string, facts []byte) {
	w := healthy(sorted.Create(x.o.path(name), sorted.Layout{}, facts))
	x.must(errors.Join(healthy(w.Finish()).Close(), x.o.FS.Rename(name+vfs.TempSuffix, name)))
}

// A start uses no file that is not what its name says, and reports it.
func TestOpen_RefusesFilesThatDoNotBelong(t *testing.T) {
	const name, terms = "b/0000000001-0000000009.idx", "b/0000000001-0000000009.terms.idx"
	covering := func(first, last uint64) []byte {
		f := facts{first: first, Checkpoint: Checkpoint{Entry: last}, next: []uint64{5, 4}}
		return appendFacts(nil, &f)
	}
	for _, c := range []struct {
		what, name string
		facts      []byte
	}{
		{"another first entry", name, covering(2, 9)},
		{"another last entry", name, covering(1, 8)},
		{"malformed facts", name, covering(1, 9)[:12]},
		{"terms of another history", terms, termsFacts{crc: 1}.encode()},
		{"terms with malformed facts", terms, []byte{0}},
	} {
		x, d := onFailingDisk(t, sorted.Format)
		x.fill(1)
		x.catchUp()
		x.must(x.Close())
		x.rewrite(c.name, c.facts)
		opened, flaws := Open(x.o, healthy(d.List("b")), math.MaxUint64)
		if len(flaws) != 1 || !errors.Is(flaws[0], event.ErrCorrupt) || opened.uses(c.name) {
			t.Errorf("a file with %s is used: %t, %v", c.what, opened.uses(c.name), flaws)
		}
		x.must(opened.Close())
		if len(d.open) > 0 {
			t.Errorf("a file with %s stays open", c.what)
		}
	}
}

// The checksums of a file depend on its name, so no file can stand in for another one.
func TestReadFile_RefusesARenamedFile(t *testing.T) {
	x, d := onFailingDisk(t, sorted.Format)
	x.fill(1)
	x.catchUp()
	content := healthy(d.mem.ReadFile(x.files[0].name))
	for _, name := range []string{x.files[0].name, "b/" + fileName(2, 9), "b/" + fileName(1, 10)} {
		x.must(vfs.WriteFile(d, termsName(name), content))
		if _, err := ReadFile(x.o, termsName(path.Base(name)), nil); !errors.Is(err, event.ErrCorrupt) {
			t.Errorf("as %s, the file is read with %v", termsName(name), err)
		}
	}
}

func TestParseName_OnlyWhatTheIndexWrites(t *testing.T) {
	for _, name := range []string{
		"1-2.idx", "0000000001-0000000002.idx.idx", "0000000001-0000000002 copy.idx", "0000000001-0000000002",
		"0000000001.idx", "0000000001-0000000002.terms.terms.idx",
	} {
		if IsName(name) {
			t.Errorf("%s counts as an index file", name)
		}
	}
}
